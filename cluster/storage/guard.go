package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/files/reaper"
)

// op identifies a kind of disk operation in errors, in Stalled and in Timings.
type op uint8

const (
	opLogAppend op = iota
	opLogTruncate
	opLogSync
	opLogMeta
	opLogRead
	opStable
	opIdentity
	opSnapshotWrite
	opSnapshotFinish
)

var opNames = [...]string{
	"log append", "log truncate", "log sync", "log segment", "log read", "stable write", "identity write",
	"snapshot write", "snapshot finish",
}

func (o op) String() string { return opNames[o] }

// watchSlots is the number of concurrent writes tracked for stalls. Further writes go untracked, which is harmless
// because Stalled reports only the oldest.
const watchSlots = 16

// guard is shared by all stores of a directory. It latches the first failure and tracks the writes in progress.
type guard struct {
	logger     *slog.Logger
	onFailure  func(error)
	stallLimit time.Duration
	base       time.Time

	firstErr atomic.Pointer[error]
	onDamage atomic.Pointer[func(datafiles.Damage) bool] // see CheckedFiles
	progress openProgress
	opened   atomic.Bool // until it is set, Open returns failures and onFailure is not called
	closed   atomic.Bool

	// suspended is the total time for which the process did not run, inferred from gaps between calls of stalled.
	// lastPoll is the time of the latest call.
	suspended, lastPoll atomic.Int64
	slots               [watchSlots]struct {
		start atomic.Int64 // a value of now, or 0 if the slot is free
		op    atomic.Uint32
	}
	timings [len(opNames)]timing // tracked writes only

	reaper reaper.Reaper
}

func newGuard(o Options) *guard {
	return &guard{logger: o.Logger, onFailure: o.OnFailure, stallLimit: o.StallLimit, base: time.Now()}
}

// err returns the reason why writes are refused, or nil.
func (g *guard) err() error {
	if g.closed.Load() {
		return ErrClosed
	}
	return g.failure()
}

func (g *guard) failure() error {
	if p := g.firstErr.Load(); p != nil {
		return *p
	}
	return nil
}

// fail fails the directory. It returns the first failure, which may be an earlier one than err.
func (g *guard) fail(o op, err error) error {
	if g.closed.Load() {
		return fmt.Errorf("%w: %s: %w", ErrClosed, o, err)
	}
	if errors.Is(err, ErrFailed) {
		return err
	}
	return g.latch(fmt.Errorf("%w: %s: %w", ErrFailed, o, err))
}

// latch records and reports err if it is the first failure, and returns the first.
func (g *guard) latch(err error) error {
	if !g.firstErr.CompareAndSwap(nil, &err) {
		return g.failure()
	}
	g.logger.Error("storage has failed; the node must stop", "err", err)
	if g.onFailure != nil && g.opened.Load() {
		go g.onFailure(err) // Close does not wait for it, so that the callback may close the directory.
	}
	return err
}

// write runs fn as a tracked write. An error or a panic fails the directory.
func (g *guard) write(o op, fn func() error) error {
	if err := g.err(); err != nil {
		return err
	}
	if err := g.watch(o, fn); err != nil {
		return g.fail(o, err)
	}
	return nil
}

// writeAllowENOSPC is like write, but a full disk does not fail the directory. It is for files that are of no use until
// they are complete, and are removed if they are not.
func (g *guard) writeAllowENOSPC(o op, fn func() error) error {
	if err := g.err(); err != nil {
		return err
	}
	err := g.watch(o, fn)
	switch {
	case err == nil:
		return nil
	case IsDiskFull(err) || errors.Is(err, ErrLowDiskSpace):
		return fmt.Errorf("%s: %w", o, err)
	}
	return g.fail(o, err)
}

func (g *guard) watch(o op, fn func() error) error {
	slot := g.begin(o)
	defer g.end(slot)
	return recoverPanic(fn)
}

// recoverPanic converts panics and memory faults into errors. bbolt reads through a memory map, where a bad page or an
// I/O error raises a fault that would otherwise kill the process.
func recoverPanic(fn func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(old)
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return fn()
}

// now returns the nanoseconds for which the process has run since base. It adds one because 0 marks a free slot.
func (g *guard) now() int64 { return int64(time.Since(g.base)) - g.suspended.Load() + 1 }

// pollGapMax is the longest gap between two calls of stalled that counts as running time. Calls come ten times a
// second, so a longer gap means that the process or the machine was suspended, not that the disk was slow.
const pollGapMax = int64(time.Second)

func (g *guard) accountSuspension() {
	now := int64(time.Since(g.base)) + 1
	if last := g.lastPoll.Swap(now); last != 0 && now-last > pollGapMax {
		g.suspended.Add(now - last - pollGapMax)
	}
}

// begin claims a slot for a write. It returns -1 if none is free.
func (g *guard) begin(o op) int {
	now := g.now()
	for i := range g.slots {
		if g.slots[i].start.CompareAndSwap(0, now) {
			g.slots[i].op.Store(uint32(o))
			return i
		}
	}
	return -1
}

func (g *guard) end(slot int) {
	if slot >= 0 {
		s := &g.slots[slot]
		g.timings[s.op.Load()].add(max(g.now()-s.start.Load(), 0))
		s.start.Store(0)
	}
}

// stalled returns the oldest write in progress, its age, and whether that has reached the limit.
func (g *guard) stalled() (string, time.Duration, bool) {
	g.accountSuspension()
	var oldest int64
	var name string
	for i := range g.slots {
		if start := g.slots[i].start.Load(); start != 0 && (oldest == 0 || start < oldest) {
			oldest, name = start, op(g.slots[i].op.Load()).String()
		}
	}
	if oldest == 0 {
		return "", 0, false
	}
	age := time.Duration(g.now() - oldest)
	return name, age, age >= g.stallLimit
}
