// Package rollback notices that a data directory was put back from an older copy, and limits the harm (docs/adr/0047).
//
// Raft assumes that a node never forgets what it has acknowledged or whom it has voted for. A restored volume breaks
// that assumption. So members exchange reports, and each remembers how far all others had come. A Guard compares that
// memory with the local log and decides whether the node may vote and acknowledge. A History recognizes a fork: two
// nodes that have committed different entries at one index, because a rollback went unnoticed.
//
// Guard and History do no I/O and start no goroutine. A Monitor carries their reports and saves their state. All
// methods are safe for concurrent use.
package rollback
