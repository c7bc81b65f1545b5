// Package rollback notices that a data directory was put back from an older copy, and limits the harm (docs/adr/0047).
//
// Raft assumes that a node never forgets what it has acknowledged or whom it has voted for. A restored volume breaks
// that assumption under the same server id, and nothing in the directory shows it. So members exchange reports, and
// each remembers how far all others had come. A Guard compares that memory with the local log. The node is unchecked
// after its start, behind if a member remembers more than its directory holds, and trusted otherwise. The invariant is
// that a node that is behind counts toward no quorum, until either a majority without it has brought it up to date, or
// all voters have said how far their logs go.
//
// A History recognizes a fork: two nodes that have committed different entries at one index, because a rollback went
// unnoticed. The invariant is that a node never lets Raft replace an entry that it knows to be committed. It stops
// instead, and keeps its data.
//
// For example, n1 and n2 commit entry 100 while n3 lags at 90. n1 dies, and n2 is put back to entry 80. n2 and n3 are a
// majority, and could elect n3. But n3 remembers n2 at entry 90, so n2 is behind and does not vote, and the cluster
// waits for n1. Had n3 been put back too, the two would go on from 80, and n1 would stop when it returned.
//
// Guard and History do no I/O and start no goroutine. A Monitor carries their reports and saves their state. All
// methods are safe for concurrent use.
package rollback
