// Package cluster is the Raft node. It batches proposals into log entries (propose.go), forwards them from followers
// (forward.go), applies the log (apply.go), confirms leadership for reads (read.go), tracks elections (leader.go) and
// stops (shutdown.go). The caller supplies storage, transport and clock, so the same code runs on disks and sockets,
// and in memory under virtual time.
//
// All else is done by parts, each a package under cluster/internal that declares the few methods it needs of the node.
// raft_parts.go wires those that guard Raft and manage the members, and services.go those that work on the data.
//
// Every proposal completes exactly once, with one of three outcomes. Applied means that its entry was committed and
// applied on this node. Refused means that it is not in the log and never will be. Unknown means that it was submitted,
// but leadership was lost or it timed out before it was applied here. Only api.OutcomeOf maps Raft's errors to
// outcomes.
//
// Open starts the node's goroutines, and Close stops them and waits, except for those that await a future which Raft
// has dropped. All methods of Node are safe for concurrent use. Replies are written, and applied proposals complete, on
// Raft's FSM goroutine, so a proposal's callbacks must not block.
package cluster
