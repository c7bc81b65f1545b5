// Package shardadmin lists, adds and removes shards and moves slots, as a client.
//
// Operations keep no state of their own. They plan from the cluster's status and queue one migration at a time, which
// the cluster completes by itself. Any of them may therefore be interrupted, and continues when it is run again.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package shardadmin
