// Package loading follows a node that starts: it first loads its snapshot, and then replays the log behind that. The
// log, INFO, the client port and the health checks all report the one Progress.
package loading

import (
	"fmt"
	"time"
)

// Progress is how far a start has come.
type Progress struct {
	Began   time.Time
	Elapsed time.Duration
	// SnapshotRead is how much of the snapshot's bytes the state machine has read.
	SnapshotBytes, SnapshotRead int64
	// Entries counts those that the log had behind the snapshot, and Replayed those that have been applied since.
	Entries, Replayed uint64
	// LogBytes is an estimate of their size.
	LogBytes int64
}

// Done reports whether the node has used all that it had on its disk. It may still lack newer entries.
func (p Progress) Done() bool { return p.SnapshotRead >= p.SnapshotBytes && p.Replayed >= p.Entries }

// String describes a start that is not done, as the predicate of a sentence about the node.
func (p Progress) String() string {
	if p.SnapshotRead < p.SnapshotBytes {
		return fmt.Sprintf("has loaded %d %% of its snapshot", 100*p.SnapshotRead/p.SnapshotBytes)
	}
	return fmt.Sprintf("has replayed %d of the %d entries of its log", p.Replayed, p.Entries)
}

// Info writes the fields that INFO persistence has in Redis while it loads.
func (p Progress) Info(field func(name string, value any)) {
	total := max(p.SnapshotBytes+p.LogBytes, 1)
	loaded := p.SnapshotRead
	if p.Entries > 0 {
		loaded += int64(float64(p.LogBytes) * float64(p.Replayed) / float64(p.Entries))
	}
	eta := int64(1) // Redis says so too before it has read anything.
	if loaded > 0 {
		eta = int64(p.Elapsed.Seconds() * float64(total-loaded) / float64(loaded))
	}
	field("loading_start_time", p.Began.Unix())
	field("loading_total_bytes", total)
	field("loading_rdb_used_mem", 0) // A snapshot does not record it.
	field("loading_loaded_bytes", loaded)
	field("loading_loaded_perc", fmt.Sprintf("%.2f", 100*float64(loaded)/float64(total)))
	field("loading_eta_seconds", eta)
}
