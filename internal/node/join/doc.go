// Package join decides which cluster a starting node belongs to, and brings it there. It bootstraps a new cluster,
// joins an existing one, finds members that have moved, and replaces unusable data with the cluster's. It asks other
// nodes at their client ports, because those are the addresses that operators configure.
//
// docs/adr/0055 tells the life of a member, and has the table of what a node decides from
// what it has and hears. Four rules hold throughout:
//
//   - A node begins no cluster once it has heard of one, so a failed join never leads to a bootstrap.
//   - A node starts over only if its data hold no write, or if a cluster that has a leader does without them.
//   - Its former data are deleted only with proof that the cluster holds their writes, or at an operator's command.
//   - No setting makes a cluster that has a leader give way to a recovered one. That takes an operator's command.
//
// For example, a node with rejoin finds its log damaged. It has the leader remove it, moves its files into a folder,
// and starts again empty, with a new instance and so a new server id. It joins and copies the data. Then it compares
// the former data with the cluster's history, and deletes them, or names them in the status.
//
// The server calls the package from one goroutine, in the order of its startup:
//
//	the data directory is closed   Joiner.LeaveUnusedCluster, and Joiner.Rejoin after a failed start
//	the data directory is open     Joiner.Open
//	the peer port is open          Member.Check
//	the Raft node is open          Member.Attach
//	clients are served             Member.BootstrapUnlessCalled, and Member.Start, whose goroutines Member.Close ends
//	the node has stopped           Joiner.StartOver, if Member.AwaitComeback has returned true
//
// Any goroutine may call the other methods of Member.
package join
