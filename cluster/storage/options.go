package storage

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// The kinds of log store.
const (
	LogWAL    = "wal"
	LogBoltDB = "boltdb"
)

// FsyncMode determines when the log is synced. The term, the vote, the identity, snapshots and configuration entries
// are synced immediately in every mode.
type FsyncMode uint8

const (
	// FsyncAlways syncs before an append returns.
	FsyncAlways FsyncMode = iota
	// FsyncEverySec syncs once a second, so a power loss can lose a second of acknowledged appends. It needs LogWAL.
	FsyncEverySec
	// FsyncNo syncs only at the end of a segment and in Close. It needs LogWAL.
	FsyncNo
)

// String returns the mode as a value of appendfsync.
func (m FsyncMode) String() string {
	switch m {
	case FsyncAlways:
		return "always"
	case FsyncEverySec:
		return "everysec"
	case FsyncNo:
		return "no"
	}
	return fmt.Sprintf("FsyncMode(%d)", uint8(m))
}

// ParseFsyncMode parses a value of appendfsync.
func ParseFsyncMode(s string) (FsyncMode, error) {
	for m := FsyncAlways; m <= FsyncNo; m++ {
		if m.String() == s {
			return m, nil
		}
	}
	return 0, fmt.Errorf("fsync mode %q: want always, everysec or no", s)
}

const (
	// EntryBytesMax is the largest log entry, data and extensions together. raft-wal does not read back entries above
	// 64 MiB; half of that leaves room for encoding.
	EntryBytesMax = 32 << 20

	// segmentBytesDefault is the size that raft-wal preallocates. Its own default of 64 MiB makes Open fail on a small
	// or nearly full disk, and frees space only in steps of that size. 16 MiB is enough to amortize the two fsyncs of a
	// rotation.
	segmentBytesDefault = 16 << 20
	// On a small disk a segment takes 1/segmentShare of the disk, but at least segmentBytesMin.
	segmentShare    = 64
	segmentBytesMin = 1 << 20
	// batchBytesMax bounds the memory of one append to the raw store and keeps raft-wal's 32-bit offsets in range.
	batchBytesMax = 64 << 20

	// On a small disk the space reserved from snapshots is capped at 1/snapshotReserveShare of the disk.
	snapshotReserveShare = 32

	snapshotsRetained = 2
	stallLimitDefault = 5 * time.Second
	syncInterval      = time.Second
	boltLockTimeout   = time.Second

	nodeIDBytesMax      = 256
	clusterIDBytesMax   = 256
	checksummedBytesMax = 16 << 20

	stableKeysMax       = 64
	stableKeyBytesMax   = 256
	stableValueBytesMax = 4 << 10

	// A sink buffers snapshotBufferBytes and syncs every snapshotSyncBytes, so that the final sync does not look like a
	// stall and log appends do not queue behind a gigabyte of dirty pages.
	snapshotBufferBytes = 256 << 10
	snapshotSyncBytes   = 1 << 20
)

// Options are a directory's settings. Nodes of a cluster need not agree on any of them.
type Options struct {
	// Path is the directory. It is created if it does not exist.
	Path string
	// IgnoredFiles lists unrelated files that may be in the directory, such as the server's log and configuration.
	IgnoredFiles []string
	// KeepOwner is for tools. If root opens another user's directory, new files then belong to that user, and symbolic
	// links that lead out of the directory are refused.
	KeepOwner bool
	// CheckPath, if set, is called on any goroutine before each file is created, renamed, removed or opened for writing,
	// and its error refuses that. It is for callers that have decided about the directory at Path before they open it.
	CheckPath func() error
	// NodeID has at most 256 bytes. If it is empty, the stored id is used and a new directory cannot be created.
	NodeID string
	// LogStore is LogWAL (the default) or LogBoltDB. It cannot be changed later.
	LogStore string
	// Fsync defaults to FsyncAlways, the only mode of LogBoltDB. Without syncs a power loss could corrupt bbolt's page
	// tree, which would lose the entire log rather than its last second.
	Fsync FsyncMode
	// OnFailure, if set, is called once on its own goroutine with the ErrFailed error. It may call Close, which does
	// not wait for it.
	OnFailure func(error)
	// SnapshotReserveBytes is the number of bytes that must stay free on the disk. A snapshot that would use them is
	// aborted.
	SnapshotReserveBytes uint64
	// Logger is slog.Default() if nil.
	Logger *slog.Logger
	// StallLimit is the age at which a write in progress counts as stalled. The default is 5 s.
	StallLimit time.Duration
	// MustSync, if set, selects further entries that are synced whatever Fsync says, as membership changes are.
	MustSync func(*raft.Log) bool
	// WrapLog, if set, wraps the raw log store below the checksums and the guard. Tests use it to inject faults.
	WrapLog func(raft.LogStore) raft.LogStore

	// SegmentBytes is the size of a log segment. The default depends on the size of the disk.
	SegmentBytes int

	// Tests use this field to drive openProgress.
	openTick <-chan time.Time
}

// anyPath is the check of a caller that takes the directory that it finds.
func anyPath() error { return nil }

// validate fills in defaults and rejects invalid options.
func (o *Options) validate() error {
	if o.Path == "" {
		return errors.New("storage: no path")
	}
	if len(o.NodeID) > nodeIDBytesMax {
		return fmt.Errorf("storage: node id of %d bytes: at most %d", len(o.NodeID), nodeIDBytesMax)
	}
	o.LogStore = cmp.Or(o.LogStore, LogWAL)
	o.StallLimit = cmp.Or(o.StallLimit, stallLimitDefault)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.CheckPath == nil {
		o.CheckPath = anyPath
	}
	if o.LogStore != LogWAL && o.LogStore != LogBoltDB {
		return fmt.Errorf("storage: log store %q: want %s or %s", o.LogStore, LogWAL, LogBoltDB)
	}
	if err := checkFsync(o.LogStore, o.Fsync); err != nil {
		return err
	}
	if o.StallLimit < 0 {
		return fmt.Errorf("storage: stall limit %v is negative", o.StallLimit)
	}
	return nil
}

// segmentBytesFor returns the segment size for a disk of total bytes.
func segmentBytesFor(total uint64) int {
	return int(min(max(total/segmentShare, segmentBytesMin), segmentBytesDefault)) &^ (segmentBytesMin - 1)
}

// checkFsync rejects a mode that the log store does not support.
func checkFsync(logStore string, m FsyncMode) error {
	if m > FsyncNo {
		return fmt.Errorf("storage: %v: unknown", m)
	}
	if logStore == LogBoltDB && m != FsyncAlways {
		return fmt.Errorf("%w: %s with %s could lose the whole log in a power cut; use %s, or the log store %s",
			ErrFsyncMode, m, LogBoltDB, FsyncAlways, LogWAL)
	}
	return nil
}
