// Package defaults holds the default values that the table of settings and cluster.Config share, so that a simulated
// node runs with the values that a real one ships with. The fields of cluster.Config say what they mean.
package defaults

import "time"

// Membership.
const (
	PromoteAfter = time.Second
	VotersMin    = 3
)

// Writes.
const (
	BatchBytesGoal = 64 << 10
	BatchInflight  = 8
	EntryBytesMax  = 32 << 20
	QueueBytesMax  = 64 << 20
	WriteTimeout   = 1500 * time.Millisecond
)

// The log and its disk.
const (
	SnapshotThreshold = 16384 // entries
	SnapshotInterval  = 2 * time.Minute
	TrailingLogs      = 32768    // entries
	DiskReserve       = 64 << 20 // bytes; must cover a log segment plus the writes between two checks
)
