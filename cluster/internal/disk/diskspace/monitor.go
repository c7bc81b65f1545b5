// Package diskspace keeps a full disk from stopping a node the way a broken one does (docs/adr/0010).
//
// Only a snapshot frees space, and it needs space itself, so a node keeps a reserve plus enough for one snapshot of the
// current data.
//
//   - The log may use the remaining (spare) space. A snapshot starts when half of it is used; see package compaction.
//   - While the snapshot is written, client writes are admitted in step with its progress, so they slow down
//     instead of stopping.
//   - If no snapshot would help, space is low. The node refuses writes that need memory, which leaves DEL and
//     FLUSHALL as the way out, and transfers leadership to a voter with space, if there is one.
//   - Below half of the reserve, space is critical. The node also rejects the leader's entries and snapshots, before
//     its log can fail. It keeps what it has acknowledged, and still votes, answers heartbeats and serves reads.
//   - It resumes by itself once there is space. To avoid flapping, that space must either include a margin of a quarter
//     of the reserve, or last for a few seconds.
//
// A leader also refuses writes that need memory while no quorum has space, and all writes while no quorum accepts
// entries, because their outcome would be unknown.
//
// Every node calls Monitor.Run once. The other methods are safe for concurrent use.
package diskspace

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskpeers"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const (
	// The reserve is at most 1/reserveShare of the disk.
	reserveShare = 8

	transferDelay  = 300 * time.Millisecond // lets peers notice first if all disks fill up together
	transferPeriod = 2 * time.Second        // between attempts to transfer leadership
	successorWait  = time.Second            // how long a leader refuses scripts too, while it expects to be replaced
	warnPeriod     = 10 * time.Second       // between warnings about rejected entries
	settleTime     = 3 * time.Second        // how long space within the margin must last to clear an alarm
	lowChecksMin   = 3                      // consecutive checks without space or a running snapshot
	writeWaitMax   = 3 * time.Second        // how long client writes wait for a snapshot to free space
	appendWaitMax  = 2 * time.Second        // the same for a leader's entries; below Profile.RPC
	deleteShare    = 4                      // deletions may use 1/n of the space above the floor per check

	// While a snapshot is written or sent to a follower, the log may use 1/n of the spare space per check.
	shareWriting = 20
	shareSending = 50
)

// Reserve returns the effective reserve for a disk of total bytes.
func Reserve(setting, total uint64) uint64 { return min(setting, total/reserveShare) }

// Floor returns the free space below which a node accepts nothing from a leader and writes no snapshot.
func Floor(reserve uint64) uint64 { return reserve / 2 }

// FileSystem is where a node stores its data.
type FileSystem interface {
	// DiskSpace returns the free and total bytes, or an error if they are unknown.
	DiskSpace() (free, total uint64, err error)
}

// Host is the node whose disk is monitored.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// Servers returns Raft's latest configuration, and LastIndex the end of its log.
	Servers() []raft.Server
	LastIndex() uint64
	// DataSize returns the memory that the data take, and the bytes appended to the log so far.
	DataSize() (memory int64, logged uint64)
	// ChooseSuccessor probes the voters and returns the best one to lead.
	ChooseSuccessor(ctx context.Context) (id string, ok bool)
	TransferLeadership(ctx context.Context, id string) error
}

// Writes is the node's queue of client writes. No method blocks.
type Writes interface {
	// InflightBytes returns the size of the entries that may not be on disk yet.
	InflightBytes() int64
	// SetRefusal applies a verdict to queued and future writes. Nil accepts them again. WriteError returns its error.
	SetRefusal(*Refusal)
	WriteError() error
	// RefuseQueued refuses the queued writes for which keep returns false.
	RefuseQueued(err error, keep func(*command.Proposal) bool)
	// Wake makes the queue call Admit again.
	Wake()
}

// Config configures a Monitor.
type Config struct {
	// FS is nil if space is not monitored. The monitor then admits everything.
	FS      FileSystem
	Reserve uint64 // the setting, in bytes
	Host    Host
	Writes  Writes
	Peers   *diskpeers.Table
	Self    string // the node's ID
	Clock   api.Clock
	Group   *lifecycle.Group
	Log     *slog.Logger
}

// Monitor tracks free space and throttles or refuses writes accordingly.
type Monitor struct {
	cfg Config
	// Snapshots must be told of every snapshot that is written or installed.
	Snapshots SnapshotSizes

	free, total      atomic.Uint64
	reserve          atomic.Uint64
	spare            atomic.Int64 // bytes that the log may still use; negative if the next snapshot does not fit
	credit           atomic.Int64 // spare bytes that client writes may use until the next check
	deleteCredit     atomic.Int64 // reserve bytes that writes needing no memory may use until then
	appendCredit     atomic.Int64 // bytes of a leader's entries that certainly fit until then
	starvedSince     atomic.Int64 // when a write began to wait for credit, in Unix nanoseconds, or 0
	compacting       atomic.Bool  // a snapshot is being taken to free space
	tight            atomic.Bool  // free space dictates when to snapshot
	sending          atomic.Int32 // snapshots being sent to followers
	compactionWanted atomic.Bool  // the log must be compacted to fit the leader's snapshot

	low, critical alarm
	transferring  atomic.Bool  // a leadership transfer for lack of space is running
	warnedAt      atomic.Int64 // when rejected entries were last logged, in Unix nanoseconds

	mu      sync.Mutex
	checked chan struct{} // closed at the next check

	// The remaining fields belong to the monitor's goroutine.
	polledAt, transferredAt time.Time
	lowSince                time.Time
	lowChecks               int   // consecutive checks without enough space
	written                 int64 // progress of the running snapshot at the last check
}

// New returns a Monitor, which admits everything until Run has made its first check.
func New(cfg Config) *Monitor {
	d := &Monitor{cfg: cfg, checked: make(chan struct{})}
	d.credit.Store(math.MaxInt64)
	d.spare.Store(math.MaxInt64)
	return d
}

// Space returns the free and total bytes as of the last check, or zeros if space is not monitored.
func (d *Monitor) Space() (free, total uint64) { return d.free.Load(), d.total.Load() }

// Low reports whether the node refuses writes for lack of space.
func (d *Monitor) Low() bool { return d.low.Load() }

// Critical reports whether the node rejects a leader's entries too.
func (d *Monitor) Critical() bool { return d.critical.Load() }

// Run checks the disk until the node closes.
func (d *Monitor) Run() {
	if d.cfg.FS != nil {
		d.check()
		d.cfg.Group.EveryTick(d.cfg.Host.LastIndex, d.busy, d.check)
	}
}

// busy reports whether space is short, or writes may be waiting for the credit of the next check.
func (d *Monitor) busy() bool {
	return d.tight.Load() || d.low.Load() || d.lowChecks > 0 || d.starvedSince.Load() != 0 || d.Snapshots.Writing()
}

func (d *Monitor) check() {
	free, total, err := d.cfg.FS.DiskSpace()
	if err != nil {
		d.cfg.Log.Debug("failed to read the free disk space", "err", err)
		d.credit.Store(math.MaxInt64)
		d.appendCredit.Store(math.MaxInt64)
		d.spare.Store(math.MaxInt64)
		return
	}
	reserve := Reserve(d.cfg.Reserve, total)
	d.free.Store(free)
	d.total.Store(total)
	d.reserve.Store(reserve)
	now, leading := d.cfg.Clock.Now(), d.cfg.Host.Leading()
	d.grantCredit(int64(min(free, math.MaxInt64)), int64(min(reserve, math.MaxInt64)))
	if d.updateAlarm(&d.low, d.lowWatermarks(free, reserve), "writes are refused") {
		d.lowSince = now
		d.transferredAt = now.Add(transferDelay - transferPeriod)
	}
	floor := Floor(reserve)
	if d.Snapshots.Writing() {
		floor += uint64(d.Snapshots.remaining())
	}
	d.updateAlarm(&d.critical, watermarks{free, floor, floor + reserve/8}, "entries from the leader are declined")
	if leading && now.Sub(d.polledAt) >= diskpeers.PollPeriod {
		d.polledAt = now
		d.cfg.Peers.Poll(d.cfg.Host.Servers())
	}
	d.cfg.Writes.SetRefusal(d.currentRefusal(leading))
	d.wake(now, leading)
	if d.low.Load() && leading && now.Sub(d.transferredAt) >= transferPeriod {
		d.transferredAt = now
		if d.transferring.CompareAndSwap(false, true) {
			d.cfg.Group.Go(d.transferLeadership)
		}
	}
}

// watermarks holds the free space, the level below which an alarm is raised, and the level that clears it at once.
type watermarks struct{ free, raiseBelow, clearAt uint64 }

// lowWatermarks returns the space that client writes need: the reserve plus the next snapshot. A shortage only counts
// after it has lasted several checks with no snapshot running.
func (d *Monitor) lowWatermarks(free, reserve uint64) watermarks {
	// Credit never covers the last bytes. Without a margin, writes would starve just short of the limit and the disk
	// would never be reported as full.
	next := d.NextSnapshotSize()
	margin := min(next/16, int64(reserve/8))
	need := reserve + uint64(max(next+margin-int64(reserve/64), 0)) // a tiny snapshot fits in the reserve
	if !d.low.Load() {
		if free >= need || d.compacting.Load() || d.Snapshots.Writing() {
			d.lowChecks = 0
			return watermarks{free: free}
		}
		if d.lowChecks++; d.lowChecks < lowChecksMin {
			return watermarks{free: free}
		}
	}
	return watermarks{free, need, need + reserve/4}
}

// NextSnapshotSize estimates the size of a snapshot taken now.
func (d *Monitor) NextSnapshotSize() int64 {
	return d.Snapshots.estimate(d.cfg.Host.DataSize())
}

// fullError returns the error that clients see.
func (d *Monitor) fullError() error {
	const mib = 1 << 20
	free, total, reserve := d.free.Load(), d.total.Load(), d.reserve.Load()
	if next := d.NextSnapshotSize(); free >= reserve {
		return fmt.Errorf("%w: the data of node %s take %d MiB, and the next snapshot needs as much again, "+
			"but its %d MiB disk has %d MiB left and %d MiB are reserved; delete data or enlarge the disk",
			command.ErrDiskFull, d.cfg.Self, next/mib, total/mib, free/mib, reserve/mib)
	}
	return fmt.Errorf("%w: node %s has %d MiB left on its disk and refuses writes below %d MiB",
		command.ErrDiskFull, d.cfg.Self, free/mib, reserve/mib)
}

// alarm is a state of too little space. Any goroutine may load it.
type alarm struct {
	atomic.Bool
	lackedAt time.Time // the last check that found too little space
}

// updateAlarm raises or clears an alarm, and reports whether it has just been raised. The margin cannot be required for
// good: a disk that worked within it before another program's file came and went would never work again.
func (d *Monitor) updateAlarm(a *alarm, r watermarks, what string) bool {
	now, lacks := d.cfg.Clock.Now(), r.free < r.raiseBelow
	if lacks {
		a.lackedAt = now
	}
	switch was := a.Load(); {
	case !was && lacks:
		a.Store(true)
		d.cfg.Log.Warn("the disk is nearly full; "+what+" until space is freed",
			"free_bytes", r.free, "wanted_bytes", r.clearAt)
		return true
	case was && (r.free >= r.clearAt || now.Sub(a.lackedAt) >= settleTime):
		a.Store(false)
		d.cfg.Log.Info("disk space has recovered; cleared: "+what, "free_bytes", r.free)
	}
	return false
}
