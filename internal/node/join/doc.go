// Package join decides which cluster a starting node belongs to, and brings it there. It bootstraps a new cluster,
// joins an existing one, finds members that have moved, and replaces unusable data with the cluster's. It asks other
// nodes at their client ports, because those are the addresses that operators configure.
//
// Two rules hold throughout. A node does not start a second cluster next to one that it can detect, so a failed join
// never leads to a bootstrap. And data is set aside only if it holds no write or a majority does without it.
//
// The server calls the package from one goroutine, in the order of its startup:
//
//	the data directory is closed   Joiner.LeaveUnusedCluster, and Joiner.Rejoin after a failed start
//	the data directory is open     Joiner.Open
//	the peer port is open          Member.Check
//	the Raft node is open          Member.Attach
//	clients are served             Member.Start, whose goroutine Member.Close stops and waits for
//	the node has stopped           Joiner.SetAside, if Member.AwaitComeback has returned true
//
// Any goroutine may call the other methods of Member.
package join
