package cluster

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/disklatency"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A full disk must not stop a node the way a broken one does (docs/adr/0010). Only a snapshot frees space, and it needs
// space itself, so a node keeps a reserve plus enough for one snapshot of the current data.
//
//   - The log may use the remaining (spare) space. A snapshot starts when half of it is used; see snapshot_trigger.go.
//   - While the snapshot is written, client writes are admitted in step with its progress, so they slow down
//     instead of stopping.
//   - If no snapshot would help, space is low. The node refuses writes that need memory, which leaves DEL and
//     FLUSHALL as the way out, and transfers leadership to a voter with space, if there is one.
//   - Below half of the reserve, space is critical. The node also rejects the leader's entries and snapshots, before
//     its log can fail. It keeps what it has acknowledged, and still votes, answers heartbeats and serves reads.
//   - It resumes by itself once there is space, with a margin of a quarter of the reserve to avoid flapping.
//
// A leader also refuses writes that need memory while no quorum has space, and all writes while no quorum accepts
// entries, because their outcome would be unknown.

// ErrDiskFull is returned for writes that are refused because the disk is nearly full.
var ErrDiskFull = command.ErrDiskFull

const (
	// The reserve is at most 1/diskReserveShare of the disk.
	diskReserveShare = 8

	diskPollPeriod     = time.Second            // how often a leader polls its peers
	diskReportAgeMax   = 3 * diskPollPeriod     // older responses are ignored
	diskTransferDelay  = 300 * time.Millisecond // lets peers notice first if all disks fill up together
	diskTransferPeriod = 2 * time.Second        // between attempts to transfer leadership
	diskLogPeriod      = 10 * time.Second       // between warnings about rejected entries
	diskLowChecks      = 3                      // consecutive checks without space or a running snapshot
	diskWriteWaitMax   = 3 * time.Second        // how long client writes wait for a snapshot to free space
	diskAppendWaitMax  = 2 * time.Second        // the same for a leader's entries; below Profile.RPC
	diskDeleteShare    = 4                      // deletions may use 1/n of the space above the floor per check

	// While a snapshot is written or sent to a follower, the log may use 1/n of the spare space per check.
	diskShareWriting = 20
	diskShareSending = 50
)

// DiskReserve returns the effective reserve for a disk of total bytes.
func DiskReserve(setting, total uint64) uint64 { return min(setting, total/diskReserveShare) }

// DiskFloor returns the free space below which a node accepts nothing from a leader and writes no snapshot.
func DiskFloor(reserve uint64) uint64 { return reserve / 2 }

// spaceReporter is optionally implemented by a Storage.
type spaceReporter interface {
	// DiskSpace returns the free and total bytes of the storage's file system, or an error if they are unknown.
	DiskSpace() (free, total uint64, err error)
}

// diskMonitor tracks free space and throttles or refuses writes accordingly.
type diskMonitor struct {
	n       *Node
	fs      spaceReporter // nil if space is not monitored
	setting uint64        // Config.DiskReserve

	free, total      atomic.Uint64
	reserve          atomic.Uint64
	spare            atomic.Int64 // bytes that the log may still use; negative if the next snapshot does not fit
	credit           atomic.Int64 // spare bytes that client writes may use until the next check
	deleteCredit     atomic.Int64 // reserve bytes that writes needing no memory may use until then
	appendCredit     atomic.Int64 // bytes of a leader's entries that certainly fit until then
	starvedSince     atomic.Int64 // when a write began to wait for credit, in Unix nanoseconds, or 0
	snapshot         snapshotSizes
	compacting       atomic.Bool   // a snapshot is being taken to free space
	tight            atomic.Bool   // free space dictates when to snapshot; see snapshot_trigger.go
	sending          atomic.Int32  // snapshots being sent to followers
	compactionWanted atomic.Bool   // the log must be compacted to fit the leader's snapshot
	checked          chan struct{} // closed at the next check; guarded by mu

	low, critical atomic.Bool
	refusal       atomic.Pointer[refusal] // nil while client writes are accepted
	transferring  atomic.Bool             // a leadership transfer for lack of space is running
	warnedAt      atomic.Int64            // when rejected entries were last logged, in Unix nanoseconds

	latency     disklatency.Meter // see disk_slow.go
	handingOver atomic.Bool       // a leader is looking for a node with a faster disk

	mu    sync.Mutex
	peers map[string]peerDisk // each peer's last report

	// The remaining fields belong to the monitor's goroutine.
	polledAt, transferredAt time.Time
	lowChecks               int   // consecutive checks without enough space
	written                 int64 // progress of the running snapshot at the last check
}

type peerDisk struct {
	low, acceptsEntries bool // NodeStatus.DiskLow and TakesEntries
	mayLead             bool // it is neither parked nor an old copy
	latency             disklatency.Report
	lastIndex           uint64
	at                  time.Time
}

func newDiskMonitor(n *Node) *diskMonitor {
	d := &diskMonitor{n: n, peers: make(map[string]peerDisk), checked: make(chan struct{})}
	d.credit.Store(math.MaxInt64)
	d.spare.Store(math.MaxInt64)
	if n.cfg.DiskReserve > 0 {
		d.fs, _ = n.cfg.Storage.(spaceReporter)
		d.setting = uint64(n.cfg.DiskReserve)
	}
	return d
}

// DiskSpace returns the free bytes on this node's disk and whether space is low, or zero values if it is not monitored.
func (n *Node) DiskSpace() (free uint64, short bool) {
	return n.disk.free.Load(), n.disk.low.Load()
}

func (d *diskMonitor) run() {
	if d.fs != nil {
		d.check()
		d.n.everyTick(d.busy, d.check)
	}
}

// busy reports whether space is short, or writes may be waiting for the credit of the next check.
func (d *diskMonitor) busy() bool {
	return d.tight.Load() || d.low.Load() || d.lowChecks > 0 || d.starvedSince.Load() != 0 || d.snapshot.writing()
}

func (d *diskMonitor) check() {
	free, total, err := d.fs.DiskSpace()
	if err != nil {
		d.n.log.Debug("failed to read the free disk space", "err", err)
		d.credit.Store(math.MaxInt64)
		d.appendCredit.Store(math.MaxInt64)
		d.spare.Store(math.MaxInt64)
		return
	}
	reserve := DiskReserve(d.setting, total)
	d.free.Store(free)
	d.total.Store(total)
	d.reserve.Store(reserve)
	now, leading := d.n.cfg.Clock.Now(), d.n.Leading()
	d.grantCredit(int64(min(free, math.MaxInt64)), int64(min(reserve, math.MaxInt64)))
	if d.updateAlarm(&d.low, d.lowWatermarks(free, reserve), "writes are refused") {
		d.transferredAt = now.Add(diskTransferDelay - diskTransferPeriod)
	}
	floor := DiskFloor(reserve)
	if d.snapshot.writing() {
		floor += uint64(d.snapshot.remaining())
	}
	d.updateAlarm(&d.critical, watermarks{free, floor, floor + reserve/8}, "entries from the leader are declined")
	if leading && now.Sub(d.polledAt) >= diskPollPeriod {
		d.polledAt = now
		d.pollPeers()
	}
	d.n.proposer.setRefusal(d.currentRefusal(leading))
	d.wake(now)
	if d.low.Load() && leading && now.Sub(d.transferredAt) >= diskTransferPeriod {
		d.transferredAt = now
		if d.transferring.CompareAndSwap(false, true) {
			d.n.spawn(d.transferLeadership)
		}
	}
}

// watermarks holds the free space, the level below which an alarm is raised, and the level at which it is cleared.
type watermarks struct{ free, raiseBelow, clearAt uint64 }

// lowWatermarks returns the space that client writes need: the reserve plus the next snapshot. A shortage only counts
// after it has lasted several checks with no snapshot running.
func (d *diskMonitor) lowWatermarks(free, reserve uint64) watermarks {
	// Credit never covers the last bytes. Without a margin, writes would starve just short of the limit and the disk
	// would never be reported as full.
	next := d.nextSnapshotSize()
	margin := min(next/16, int64(reserve/8))
	need := reserve + uint64(max(next+margin-int64(reserve/64), 0)) // a tiny snapshot fits in the reserve
	if !d.low.Load() {
		if free >= need || d.compacting.Load() || d.snapshot.writing() {
			d.lowChecks = 0
			return watermarks{free: free}
		}
		if d.lowChecks++; d.lowChecks < diskLowChecks {
			return watermarks{free: free}
		}
	}
	return watermarks{free, need, need + reserve/4}
}

// nextSnapshotSize estimates the size of a snapshot taken now.
func (d *diskMonitor) nextSnapshotSize() int64 {
	return d.snapshot.estimate(d.n.machine.Memory(), d.n.logs.AppendedBytes())
}

// grantCredit sets how much the log may grow until the next check.
func (d *diskMonitor) grantCredit(free, reserve int64) {
	writing, inflight := d.snapshot.writing(), d.n.proposer.inflightBytes()
	left, written := d.nextSnapshotSize(), int64(0)
	if writing {
		left, written = d.snapshot.remaining(), d.snapshot.written.Load()
	}
	progress := max(written-d.written, 0)
	d.written = written
	spare := free - reserve - left - inflight
	d.spare.Store(spare)
	credit := max(spare, 0)
	had := min(d.credit.Load(), credit)
	switch {
	case d.low.Load():
		credit = 0
	case writing:
		share := max(1./diskShareWriting, float64(progress)/float64(left+progress+1))
		credit = min(had+int64(share*float64(credit)), credit)
	case d.sending.Load() > 0: // the follower must fetch these entries before the next compaction
		credit = min(had+credit/diskShareSending, credit)
	}
	d.credit.Store(credit)
	d.deleteCredit.Store(max(free-reserve/2-inflight, 0) / diskDeleteShare)
	d.appendCredit.Store((free - reserve) / 2)
}

// awaitCredit waits until the given bytes may be logged, or returns why they may not.
func (d *diskMonitor) awaitCredit(bytes int) error {
	timeout := time.NewTimer(diskWriteWaitMax)
	defer timeout.Stop()
	for {
		changed := d.nextCheck()
		if err := d.n.WriteError(); err != nil || d.fs == nil || takeCredit(&d.credit, bytes) {
			return err
		}
		select {
		case <-changed:
		case <-timeout.C:
			return d.fullError()
		case <-d.n.closing:
			return command.ErrClosed
		}
	}
}

// nextCheck returns a channel that is closed at the next check.
func (d *diskMonitor) nextCheck() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.checked
}

// wake resumes the goroutines that wait for space, and refuses client writes that have waited too long.
func (d *diskMonitor) wake(now time.Time) {
	d.mu.Lock()
	close(d.checked)
	d.checked = make(chan struct{})
	d.mu.Unlock()
	since := d.starvedSince.Load()
	if since == 0 {
		return
	}
	if now.UnixNano()-since > int64(diskWriteWaitMax) {
		d.starvedSince.Store(0)
		deleteCredit := int(d.deleteCredit.Load())
		d.n.proposer.refuseQueued(d.fullError(), func(p *command.Proposal) bool { return len(p.Body) < deleteCredit && !fsm.NeedsMemory(p.Body) })
	}
	d.n.proposer.signal()
}

// fullError returns the error that clients see.
func (d *diskMonitor) fullError() error {
	const mib = 1 << 20
	free, total, reserve := d.free.Load(), d.total.Load(), d.reserve.Load()
	if next := d.nextSnapshotSize(); free >= reserve {
		return fmt.Errorf("%w: the data of node %s take %d MiB, and the next snapshot needs as much again, but its %d MiB disk has %d MiB left and %d MiB are reserved; delete data or enlarge the disk",
			ErrDiskFull, d.n.cfg.NodeID, next/mib, total/mib, free/mib, reserve/mib)
	}
	return fmt.Errorf("%w: node %s has %d MiB left on its disk and refuses writes below %d MiB", ErrDiskFull, d.n.cfg.NodeID, free/mib, reserve/mib)
}

// updateAlarm raises or clears an alarm, and reports whether it has just been raised.
func (d *diskMonitor) updateAlarm(on *atomic.Bool, r watermarks, what string) bool {
	switch was := on.Load(); {
	case !was && r.free < r.raiseBelow:
		on.Store(true)
		d.n.log.Warn("the disk is nearly full; "+what+" until space is freed", "free_bytes", r.free, "wanted_bytes", r.clearAt)
		return true
	case was && r.free >= r.clearAt:
		on.Store(false)
		d.n.log.Info("disk space has recovered; cleared: "+what, "free_bytes", r.free)
	}
	return false
}
