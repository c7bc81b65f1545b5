// Package rollback notices that a data directory was put back from an older copy, and limits the harm (docs/adr/0047).
//
// Raft assumes that a node never forgets what it has acknowledged or whom it has voted for. A restored volume breaks
// that assumption. So members exchange reports, and each remembers how far all others had come. A Guard compares that
// memory with the local log and decides whether the node may vote and acknowledge. A History recognizes a fork: two
// nodes that have committed different entries at one index, because a rollback went unnoticed.
//
// The package does no I/O and starts no goroutine. Its owner carries the reports and saves the State. All methods are
// safe for concurrent use.
package rollback
