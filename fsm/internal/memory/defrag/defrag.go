// Package defrag copies the strings that keep sparse spans of the Go heap alive (docs/adr/0071).
//
// Go never moves an object, and a span holds objects of one size class. When the sizes of values shift, a few survivors
// keep the spans of their class, whose free slots ("holes") no other size can use. A pass first counts the strings in
// each span, and then copies all strings out of the sparsest ones. The allocator puts the copies into the holes of
// other spans, so they take no new memory.
//
// A Defragmenter belongs to the writer of the databases. It changes addresses, and nothing that a command can observe.
package defrag

import (
	"math"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Allocation is a heap object without pointers. The zero value stands for a key that cannot move.
type Allocation struct {
	Address uintptr
	Bytes   int
}

// Database has the keys that are objects of the heap.
type Database interface {
	// Allocations visits them in the order of their hashes.
	Allocations(from uint64, yield func(hash uint64, a Allocation) bool)
	// Move copies the string of a hash, and returns the copy.
	Move(hash uint64) Allocation
	// TakeTurnover returns the bytes of the strings that have come or gone since its last call.
	TakeTurnover() int64
}

// Dataset describes the databases for one step. A pass goes on if they are replaced, and only moves in vain.
type Dataset struct {
	Bytes     int64
	Databases int
	Database  func(index int) Database
}

const (
	// A pass is considered once turnoverBytesMin plus 1/turnoverShare of the data have come or gone. That bounds the work
	// that is spent on holes which no string is to blame for.
	turnoverBytesMin = 8 << 20
	turnoverShare    = 8
	// Under writes, holes of 1/busyShare of the data or of busyBytesMin are tolerated. Near the heap's limit that falls
	// to 1/busyShare of the room, but not below 1/restShare of the limit.
	busyShare    = 4
	busyBytesMin = 32 << 20
	// At rest, a pass leaves holes of restBytesMin plus 1/restShare of the data.
	restBytesMin = 1 << 20
	restShare    = 16
	// stepsPerLook keeps most steps from reading the runtime's figures.
	stepsPerLook = 8
)

// Defragmenter decides when a pass is due, and runs it in small steps. The zero value is ready.
type Defragmenter struct {
	pass *pass
	// These are the turnover since the last pass began, and since the last one at rest did.
	sincePass, sinceRest int64
	// peak is the highest size of the data since the last pass. A flush shows only as a fall from it.
	peak int64
	// steps counts the calls of Step, and caughtUpAt is that count at the last CatchUp.
	steps, caughtUpAt uint64
	// toleratedAt is the last collection after which the holes were seen to be tolerable.
	toleratedAt uint64
}

// Note adds the turnover of a database.
func (d *Defragmenter) Note(turnover int64) {
	d.sincePass += turnover
	d.sinceRest += turnover
}

// Running reports whether a pass has begun and not ended.
func (d *Defragmenter) Running() bool { return d.pass != nil }

// Step is called for every 256 KiB or so that are written. It returns the bytes that it has copied.
func (d *Defragmenter) Step(data Dataset) (copied int64) {
	d.peak = max(d.peak, data.Bytes)
	d.steps++
	if d.steps%stepsPerLook == 0 && d.mayBegin() {
		tolerated := toleratedBytes(data.Bytes)
		if d.holesPersist(tolerated) && d.changed(d.sincePass, data) {
			d.begin(tolerated/2, data)
		}
	}
	return d.advance(data)
}

// CatchUp is Step for a timer. If writes have paused, it tolerates fewer holes, and does not wait for a collection to
// reveal them.
func (d *Defragmenter) CatchUp(data Dataset) (copied int64) {
	if resting := d.steps == d.caughtUpAt; resting && d.mayBegin() && d.changed(d.sinceRest, data) {
		d.begin(restBytesMin+data.Bytes/restShare, data)
		d.sinceRest = 0
	}
	d.caughtUpAt = d.steps
	return d.advance(data)
}

// mayBegin is false in a process whose heap nobody watches. A simulation must not depend on addresses.
func (d *Defragmenter) mayBegin() bool {
	limit, _ := heaproom.Watched()
	return d.pass == nil && limit > 0
}

func toleratedBytes(data int64) int64 {
	usual := max(data/busyShare, busyBytesMin)
	limit, _ := heaproom.Watched()
	return min(usual, max((limit-data)/busyShare, limit/restShare))
}

// holesPersist reports whether there have been too many from one collection to the next. Each collection leaves holes,
// which the following writes fill unless their sizes have shifted. Far too many do not wait for that proof.
func (d *Defragmenter) holesPersist(tolerated int64) bool {
	holes, collections := heaproom.Holes()
	if holes <= tolerated {
		d.toleratedAt = collections
	}
	return collections > d.toleratedAt+1 || holes > tolerated+tolerated/2
}

func (d *Defragmenter) changed(turnover int64, data Dataset) bool {
	return max(turnover, d.peak-data.Bytes) >= turnoverBytesMin+data.Bytes/turnoverShare
}

func (d *Defragmenter) begin(goal int64, data Dataset) {
	d.pass = newPass(goal, math.MaxInt64)
	d.sinceRest = max(d.sinceRest, d.peak-data.Bytes)
	d.sincePass = 0
	d.peak = data.Bytes
}

func (d *Defragmenter) advance(data Dataset) (copied int64) {
	if d.pass == nil {
		return 0
	}
	copied, done := d.pass.step(data)
	if done {
		d.pass = d.pass.successor()
	}
	heaproom.Defrag.Running.Store(d.pass != nil)
	return copied
}
