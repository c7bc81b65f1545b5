// Package join brings a node into its cluster. It gathers the facts for package life, which decides, and carries out
// the verdicts. It asks other nodes at their client ports, because those are the addresses that operators configure.
//
// One place begins a cluster (Member.begin), one sets data aside (Joiner.startOver), and one deletes former data
// (formerData.dispose).
//
// The server calls the package in the order of its start:
//
//	the data directory is closed   New, and Joiner.Inspect
//	the data directory is open     Joiner.Open
//	the peer port is open          Member.Check
//	the Raft node is open          Member.Attach and Member.Settle
//	clients are served             Member.Settle again, and Member.Start, whose one goroutine Member.Close ends
//	a start has failed, or a       Joiner.Conclude
//	verdict has stopped the node
//
// Any goroutine may call the other methods of Member.
package join
