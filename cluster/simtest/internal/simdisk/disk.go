// Package simdisk is the simulated data directory of package simdisk: a log, a stable store and snapshots in memory,
// whose writes can be slow, hang or fail, and of which a crash keeps only what a real disk would. It knows nothing of
// nodes or of the network. Its delays are meant for virtual time.
package simdisk

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// ErrDisk is an injected disk failure. As in package storage, every later write fails too.
var ErrDisk = errors.New("simulated disk: input/output error")

// Disk is the data directory of one node. It implements cluster.Storage. Safe for concurrent use.
//
// A crash preserves all synced writes and a random prefix of the later ones, including those in progress. The last of
// them may be torn. StoreLogs syncs before it returns, unless the disk is Lazy.
type Disk struct {
	owner string
	// Observer may be replaced while no process uses the disk.
	Observer Observer
	Starting atomic.Bool // the node is still opening and cannot be notified of a failure

	applyMark applyMark

	mu              sync.Mutex
	rng             *rand.Rand
	log             logFile
	stable          map[string][]byte
	pendingVoteTerm []byte           // the term of a vote that waits for its candidate
	snapshots       []*savedSnapshot // oldest first
	snapSerial      int
	instance        string
	clusterID       string
	level           uint32
	hints           hints

	device
	unfinished int           // bytes of the snapshots that are being written
	latency    time.Duration // added to every write
	hang       chan struct{} // writes wait until it is closed
	failNext   bool
	failed     bool
	orphan     bool // its process was killed, so writes no longer matter
	onFailure  func(error)
	inflight   []*diskWrite // oldest first
}

// hints are the files that a node can do without.
type hints struct {
	routingTable []byte
	progress     []byte // JSON
	committed    uint64
	cache        map[string][]byte
}

// device is the properties of a disk that outlast a crash.
type device struct {
	size       int           // in bytes; 0 means unlimited
	occupied   int           // bytes used by other programs
	free       uint64        // if not 0, overrides the reported free bytes
	delayMax   time.Duration // longest delay of a write, at least delayFloor
	delayFloor time.Duration
	rate       int // bytes of log entries per second; 0 means unlimited
	lazy       bool
	logSync    string // what LogSync admits to; empty means "always"
}

// diskWrite is one write. apply performs it, and applyTorn performs the part that survives a crash. Both run with the
// lock held.
type diskWrite struct {
	op        string
	since     time.Time
	bytes     int // of log entries
	apply     func(d *Disk) error
	applyTorn func(d *Disk)
}

// Observer checks the invariants of a cluster against what its disks do. All methods but BeforeWrite are called with
// the disk's lock held.
type Observer interface {
	// BeforeWrite is called before any write takes effect.
	BeforeWrite()
	// Stored is called for entries that are about to be appended to log, and Synced once they would survive a crash.
	Stored(owner string, log Extent, entries []*raft.Log)
	Synced(instance string, entries []*raft.Log)
	// VotersAt returns the voters of a configuration entry, which the observer may have decoded before.
	VotersAt(e *raft.Log) []string
}

// New returns an empty disk of size bytes, or an unlimited one for zero. Each write takes a random time up to delay.
func New(owner, instance string, size int, delay time.Duration, rng *rand.Rand, o Observer) *Disk {
	d := newDisk(owner, instance, rng, o)
	d.size, d.delayFloor, d.delayMax = size, delay, delay
	return d
}

func newDisk(owner, instance string, rng *rand.Rand, o Observer) *Disk {
	return &Disk{owner: owner, Observer: o, rng: rng, stable: make(map[string][]byte), instance: instance}
}

// Fork returns the disk as a crash leaves it. d stays with the dead process, whose writes now finish immediately and
// have no effect.
func (d *Disk) Fork() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.crashImageLocked()
	d.orphan = true
	if d.hang != nil {
		close(d.hang)
		d.hang = nil
	}
	return f
}

// Copy returns a crash-consistent copy of a disk that stays in use.
func (d *Disk) Copy() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.crashImageLocked()
	f.rng = rand.New(rand.NewPCG(d.rng.Uint64(), 3))
	return f
}

// CopyFor is Copy for another owner.
func CopyFor(owner string, d *Disk) *Disk {
	c := d.Copy()
	c.owner = owner
	return c
}

// Owner returns the name by which the Observer knows a disk.
func Owner(d *Disk) string { return d.owner }

// crashImageLocked returns a new disk with the data that would survive a crash.
func (d *Disk) crashImageLocked() *Disk {
	f := newDisk(d.owner, d.instance, d.rng, d.Observer)
	var complete bool
	f.log, complete = d.log.afterCrash(d.rng)
	maps.Copy(f.stable, d.stable)
	f.hints = d.hints
	f.hints.cache = d.cacheAfterCrashLocked()
	f.snapshots, f.snapSerial, f.clusterID, f.level = slices.Clone(d.snapshots), d.snapSerial, d.clusterID, d.level
	f.device = d.device
	if complete { // otherwise all later writes are lost too
		for _, c := range d.inflight[:d.rng.IntN(len(d.inflight)+1)] {
			c.applyTorn(f)
		}
	}
	return f
}

// SetDelay delays each write randomly by up to limit or the delay given to New, whichever is longer.
func (d *Disk) SetDelay(limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delayMax = max(limit, d.delayFloor)
}

// SetRate limits the bytes of log entries written per second. Zero removes the limit.
func (d *Disk) SetRate(bytes int) { store(&d.mu, &d.rate, bytes) }

// Lazy makes the disk lie about fsync: from now on, log writes return without being synced.
func (d *Disk) Lazy() { store(&d.mu, &d.lazy, true) }

// DeferSyncs is like Lazy, but the disk says so, as a data directory does with appendfsync no.
func (d *Disk) DeferSyncs() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lazy, d.logSync = true, "no"
}

// LogSync implements cluster.Storage.
func (d *Disk) LogSync() string { return cmp.Or(load(&d.mu, &d.logSync), "always") }

// Hang makes writes wait until Unhang, or until the process is killed.
func (d *Disk) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hang == nil && !d.orphan {
		d.hang = make(chan struct{})
	}
}

// Unhang resumes writes.
func (d *Disk) Unhang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hang != nil {
		close(d.hang)
		d.hang = nil
	}
}

// FailNextWrite makes the next write and all later ones fail. Their data may still appear after a crash.
func (d *Disk) FailNextWrite() { store(&d.mu, &d.failNext, true) }

// FailInNextEntry fails the disk while its node applies the next entry. The node cannot store its progress, and so
// turns to the record of package poison, whose write fails too.
func (d *Disk) FailInNextEntry() { d.applyMark.failed.Store(true) }

// write runs do as an atomic write.
func (d *Disk) write(op string, do func(d *Disk) error) error {
	return d.run(&diskWrite{op: op, apply: do, applyTorn: func(d *Disk) { _ = do(d) }})
}

// run performs a write after its simulated delay.
func (d *Disk) run(c *diskWrite) error {
	c.since = time.Now()
	d.mu.Lock()
	d.inflight = append(d.inflight, c)
	hang, delay := d.hang, time.Duration(0)
	if d.delayMax > 0 && !d.orphan {
		delay = time.Duration(d.rng.Int64N(int64(d.delayMax)))
	}
	if !d.orphan {
		delay += d.latency
		if d.rate != 0 {
			delay += time.Duration(c.bytes) * time.Second / time.Duration(d.rate)
		}
	}
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	if delay > 0 {
		time.Sleep(delay)
	}
	d.Observer.BeforeWrite()
	fail, err := d.commit(c)
	replay.Notef("%s disk: %s of %d: %v", d.owner, c.op, c.bytes, err)
	if fail != nil {
		fail(err)
	}
	return err
}

// commit applies or fails a write. On the first failure it also returns the callback, to be run without the lock.
func (d *Disk) commit(c *diskWrite) (fail func(error), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed && !d.orphan {
		return nil, ErrDisk // the write stays in flight, so it may survive a crash
	}
	if d.failNext && !d.orphan {
		d.failed = true
		return d.onFailure, fmt.Errorf("%s: %w", c.op, ErrDisk)
	}
	if !d.fitsLocked(c.bytes) {
		d.failed = true
		return d.onFailure, fmt.Errorf("%s: %w: %w", c.op, ErrDisk, errNoSpace)
	}
	d.inflight = slices.DeleteFunc(d.inflight, func(o *diskWrite) bool { return o == c })
	return nil, c.apply(d)
}

// Blank reports whether raft has never written to the disk.
func (d *Disk) Blank() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.log.Entries) == 0 && len(d.stable) == 0 && len(d.snapshots) == 0
}

// HasFailed reports whether a write has failed.
func (d *Disk) HasFailed() bool { return load(&d.mu, &d.failed) }

// Stalled implements cluster.Storage.
func (d *Disk) Stalled() (op string, waiting time.Duration, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.inflight) == 0 || d.failed {
		return "", 0, false
	}
	return d.inflight[0].op, time.Since(d.inflight[0].since), true
}

// Instance implements cluster.Storage.
func (d *Disk) Instance() string { return d.instance }

// ClusterID implements cluster.Storage.
func (d *Disk) ClusterID() string { return load(&d.mu, &d.clusterID) }

// SetClusterID implements cluster.Storage.
func (d *Disk) SetClusterID(id string) error {
	return d.write("the identity", func(d *Disk) error { d.clusterID = id; return nil })
}

// Level implements cluster.Storage.
func (d *Disk) Level() uint32 { return load(&d.mu, &d.level) }

// SetLevel implements cluster.Storage.
func (d *Disk) SetLevel(level uint32) error {
	return d.write("the identity", func(d *Disk) error { d.level = level; return nil })
}

// Log, Stable and Snapshots implement cluster.Storage.
func (d *Disk) Log() raft.LogStore            { return diskLog{d} }
func (d *Disk) Stable() raft.StableStore      { return diskStable{d} }
func (d *Disk) Snapshots() raft.SnapshotStore { return diskSnapshots{d} }

// SetLatency adds latency to every write, as a throttled volume does. Zero removes it.
func (d *Disk) SetLatency(latency time.Duration) { store(&d.mu, &d.latency, latency) }

// Probe takes as long as SetLatency and Hang make a write take.
func (d *Disk) Probe() {
	if hang := load(&d.mu, &d.hang); hang != nil {
		<-hang
	}
	time.Sleep(load(&d.mu, &d.latency))
}

// SetLazy is Lazy, with a way back.
func (d *Disk) SetLazy(on bool) { store(&d.mu, &d.lazy, on) }

// OnFailure sets the function that the first failed write calls.
func (d *Disk) OnFailure(f func(error)) { store(&d.mu, &d.onFailure, f) }

// Reseed gives a fork a source of chance of its own.
func (d *Disk) Reseed(rng *rand.Rand) { store(&d.mu, &d.rng, rng) }

// load reads a field that mu guards.
func load[T any](mu *sync.Mutex, field *T) T {
	mu.Lock()
	defer mu.Unlock()
	return *field
}

// store writes a field that mu guards.
func store[T any](mu *sync.Mutex, field *T, v T) {
	mu.Lock()
	defer mu.Unlock()
	*field = v
}

// FallibleStable implements cluster.Storage.
func (d *Disk) FallibleStable() raft.StableStore { return d.Stable() }
