// Package clusterclient reaches a running Redoubt cluster over its RESP ports, for the tools and for a node that joins.
// Where package respclient speaks to one server of any kind, this one knows leaders, shards and their slots.
//
// Dial makes one connection; an Admin finds the leader and the shards. An Admin belongs to one goroutine, keeps no
// connection between calls, and bounds every wait. ChooseAddr picks its node from a list, by the Purpose of
// the command.
//
// A tool that keeps connections to a shard's leader holds them in a Leader, and one that routes keys in Leaders.
// Neither repeats a command. An Asker does, so it is only for commands that are safe to repeat.
//
// Below it, package errcode reads error replies, and package retry says which errors may pass and tries again.
package clusterclient
