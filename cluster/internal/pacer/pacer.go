// Package pacer slows down a node's background work, so that it leaves CPU and disk to clients (docs/adr/0015).
//
// Work runs in slices that are short beside the latency of a write, and sleeps after each for some multiple of the time
// that the slice took. That multiple rises while the node's writes are slower than usual (see Strain), and falls back
// when they are not. There is no sleep while no client is active, or while disk space or memory is tight.
//
// All work ends in bounded time, because it has an allowance: two minutes of sleep, or 256 MiB of growth of the log.
// After half of that it no longer heeds the strain, and after all of it it runs at full speed, unless that would take
// the node's only thread from the clients.
//
// A Pacer, Writer or Reader belongs to one goroutine, on which it also calls its Host.
package pacer

import (
	"io"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
)

// Pace is the least and the most that work sleeps, as multiples of the time that it runs.
type Pace struct {
	least, most float64
	// keepsPausing is set for work that sleeps even after its allowance.
	keepsPausing bool
}

var (
	// Background is for work that nobody is waiting for. It gets an eighth of a core at most.
	Background = Pace{least: 7, most: 23}
	// Awaited is for work that a peer or an operator is waiting for. It gets a quarter of a core at most.
	Awaited = Pace{least: 3, most: 15}
	// Steady is for work that grows with the writes that arrive while it sleeps. It gets a seventh of a core at least.
	Steady = Pace{least: 3, most: 6}
	// Eager is for work that takes a whole core unless that harms writes.
	Eager = Pace{least: 0, most: 7}
)

// Computing returns the pace for work that never waits for a disk or the network. Without pauses it would all but stop
// the clients of a node with one thread, because Go looks at the network only every 10 ms while all threads are busy.
func (p Pace) Computing() Pace {
	p.keepsPausing = sparethread.Regular() == 1
	return p
}

const (
	workSlice = 250 * time.Microsecond
	// sleepMax limits one sleep, in case a slow disk has stretched the slice. totalSleepMax limits their sum.
	sleepMax      = 250 * time.Millisecond
	totalSleepMax = 2 * time.Minute
	// idleAfter is the time without clients after which work runs at full speed.
	idleAfter = time.Second
	// chunkBytes is the most that is written at once.
	chunkBytes = 64 << 10
	// logGrowthMax is half of the size that triggers a snapshot. It is checked every logCheckPeriod.
	logGrowthMax   = 256 << 20
	logCheckPeriod = time.Second
	// With each slice the multiple rises quickly under strain, and otherwise falls slowly.
	rise, fall = 1.5, 0.98
)

// Host is the node on which the work runs.
type Host interface {
	// Now returns a monotonic time.
	Now() time.Time
	// Sleep waits for d, or until the node stops.
	Sleep(d time.Duration)
	// Activity returns a counter that changes when clients are served.
	Activity() uint64
	// Strained reports whether writes take longer than usual just now.
	Strained() bool
	// Stopped reports whether the node is shutting down.
	Stopped() bool
	// Urgent reports whether the node needs the work done quickly, to free disk space or memory.
	Urgent() bool
	// LogBytes returns the size of the log on disk, or 0 if it is unknown.
	LogBytes() int64
}

// Pacer makes one piece of work alternate between running and sleeping.
type Pacer struct {
	host     Host
	pace     Pace
	multiple float64 // how many times as long as the last slice the next sleep is

	sliceStart   time.Time     // when the current slice began
	slept        time.Duration // the total so far
	activity     uint64        // the last result of Host.Activity
	activeAt     time.Time     // when that last changed
	logCheckedAt time.Time     // when the log's size was last checked
	logBytes     int64         // the log's size at the start
	logGrowth    int64         // the most that it has exceeded that
}

// New returns a Pacer for work that begins now.
func New(h Host, pace Pace) *Pacer {
	now := h.Now()
	return &Pacer{
		host: h, pace: pace, multiple: pace.least,
		sliceStart: now, activity: h.Activity(), activeAt: now, logCheckedAt: now, logBytes: h.LogBytes(),
	}
}

// Yield sleeps if the current slice is used up. The work calls it every few microseconds or tens of them.
func (p *Pacer) Yield() {
	now := p.host.Now()
	took := now.Sub(p.sliceStart)
	if took < workSlice {
		return
	}
	p.sliceStart = now
	p.observe(now)
	used := max(float64(p.slept)/float64(totalSleepMax), float64(p.logGrowth)/logGrowthMax)
	overdue := used >= 1 && !p.pace.keepsPausing
	if overdue || p.host.Urgent() || now.Sub(p.activeAt) >= idleAfter {
		return
	}
	if used < 0.5 && p.host.Strained() {
		p.multiple = min(max(p.multiple, 1)*rise, p.pace.most)
	} else {
		p.multiple = max(p.multiple*fall, p.pace.least)
	}
	if p.multiple < 1 { // A timer cannot wait so briefly.
		return
	}
	pause := min(time.Duration(float64(took)*p.multiple), sleepMax)
	if !p.pace.keepsPausing {
		pause = min(pause, totalSleepMax-p.slept)
	}
	p.host.Sleep(pause)
	p.sliceStart = p.host.Now() // Short sleeps last much longer than requested.
	p.slept += p.sliceStart.Sub(now)
}

// Waited says that so much of the current slice was spent waiting, which does not count as work.
func (p *Pacer) Waited(d time.Duration) { p.sliceStart = p.sliceStart.Add(max(d, 0)) }

func (p *Pacer) observe(now time.Time) {
	if work := p.host.Activity(); work != p.activity {
		p.activity, p.activeAt = work, now
	}
	if now.Sub(p.logCheckedAt) >= logCheckPeriod {
		p.logCheckedAt = now
		p.logGrowth = max(p.logGrowth, p.host.LogBytes()-p.logBytes)
	}
}

// Writer paces work that writes. Time spent producing the data counts as work too.
type Writer struct {
	pacer *Pacer
	w     io.Writer
}

// NewWriter returns a writer that passes its data to w at the pace Awaited.
func NewWriter(w io.Writer, h Host) *Writer { return &Writer{New(h, Awaited), w} }

// NewBackgroundWriter returns one with the pace Background.
func NewBackgroundWriter(w io.Writer, h Host) *Writer { return &Writer{New(h, Background), w} }

// NewComputingWriter is NewWriter for a w that only computes, such as a hash.
func NewComputingWriter(w io.Writer, h Host) *Writer { return &Writer{New(h, Awaited.Computing()), w} }

// Slept returns how long the writer has slept so far.
func (w *Writer) Slept() time.Duration { return w.pacer.slept }

// Write writes b in chunks. It fails once the node stops, because finishing might take longer than a supervisor waits
// for the process to exit.
func (w *Writer) Write(b []byte) (int, error) {
	for done := 0; ; {
		if w.pacer.host.Stopped() {
			return done, command.ErrClosed
		}
		n, err := w.w.Write(b[done:min(len(b), done+chunkBytes)])
		done += n
		if err != nil {
			return done, err
		}
		w.pacer.Yield()
		if done == len(b) {
			return done, nil
		}
	}
}

// Reader paces work that sends what it reads. The time between two reads may be a wait for the network, so it counts
// as work only up to the time of the read before it.
type Reader struct {
	pacer *Pacer
	r     io.Reader
	// The last read has ended at readAt, and has taken took.
	readAt time.Time
	took   time.Duration
}

// NewReader returns a reader that passes on the data of r at the pace Eager.
func NewReader(r io.Reader, h Host) *Reader {
	return &Reader{pacer: New(h, Eager), r: r, readAt: h.Now()}
}

func (r *Reader) Read(b []byte) (int, error) {
	host := r.pacer.host
	r.pacer.Waited(host.Now().Sub(r.readAt) - r.took)
	r.pacer.Yield()
	began := host.Now()
	n, err := r.r.Read(b)
	r.readAt = host.Now()
	r.took = r.readAt.Sub(began)
	return n, err
}
