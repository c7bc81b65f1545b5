package loading

import "time"

// Transfer describes the last snapshot that a node has begun to receive. Its numbers are zero if there was none.
type Transfer struct {
	Bytes, TotalBytes int64
	// LastRead is when the transfer began, or last got further.
	LastRead time.Time
	// Sender is the last known client address of the leader, or "".
	Sender string
	// Next is closed when a snapshot next begins to arrive, or has been loaded.
	Next <-chan struct{}
}

// Sync is what tells a follower that merely hears its leader from one that is in sync with it.
type Sync struct {
	// Behind is set from a start, and from the first byte of a snapshot, until the node has applied an index that
	// the leader has named after the start and after the snapshot was loaded. Ordinary lag does not set it.
	Behind bool
	// Never is set while the node has not caught up once since its start.
	Never bool
	// Halted is set while the node does not follow the log: it is parked or stuck, or has failed.
	Halted bool
	// AwaitsVote is set while the node is to get a vote, but has none yet.
	AwaitsVote bool
	// OutFor is how long the node is known to have been behind or halted.
	OutFor time.Duration
	// Bytes and TotalBytes are the progress of the snapshot that has put the node behind, and Idle is the time since
	// the last of those bytes.
	Bytes, TotalBytes int64
	Idle              time.Duration
	// Sender is that of the snapshot's Transfer.
	Sender string
}
