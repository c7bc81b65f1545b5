// Package disklatency notices a disk that works but is slow, and compares it with those of other nodes (docs/adr/0045).
// A Meter measures the log's writes, which are the same on all nodes, and probes a disk that has none. A Watcher keeps
// a node with a slow disk from leading.
package disklatency

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
)

const (
	// A write is slow from slowWrite on, not counting the time that its size takes at bytesPerSecondMin.
	slowWrite         = 150 * time.Millisecond
	bytesPerSecondMin = 20 << 20

	// A disk is slow once slow writes add up to raiseAt within window, and until they add up to less than clearBelow.
	window     = 30 * time.Second
	raiseAt    = 3 * time.Second
	clearBelow = time.Second

	// A node judges its own disk by the last ownSpan, and the others by the longer peerSpan, which therefore includes
	// their writes of the same entries.
	ownSpan  = 3 * time.Second
	peerSpan = 5 * time.Second
	// betterFactor is how many times faster a disk must be to count as clearly better.
	betterFactor = 4

	// An idle disk is probed every probeHealthy, or every probeSlow while it is slow.
	probeHealthy = 5 * time.Second
	probeSlow    = time.Second

	// pollGapMax is the longest gap between two calls that counts as running time. The rest of it means that the
	// process was frozen, not that the disk was slow.
	pollGapMax = 500 * time.Millisecond
)

// Report is what a node tells others about its disk.
type Report struct {
	Slow bool
	// Longest is the longest recent slow write, or 0. A slow disk reports its whole window, so that it does not pass
	// for a good one between two stalls.
	Longest time.Duration
}

// Meter measures one disk. Poll must be called several times a second. The zero value is ready, and safe for concurrent
// use.
type Meter struct {
	// Strain has the times of the log's writes.
	Strain pacer.Strain

	mu       sync.Mutex
	lastCall time.Time
	now      time.Duration // how long the process has run, as of lastCall
	running  [2]write      // by kind; a zero end means none
	slowOnes []write       // those that ended within window; each lasted slowWrite, which limits their number
	lastEnd  time.Duration
	lastSlow bool
	slow     bool
	stalled  bool
}

// The kinds of writes. Those of one kind never overlap.
const (
	kindLog = iota
	kindProbe
)

// write holds times of Meter.now. The allowance for its size is added to start.
type write struct{ start, end time.Duration }

func (w write) took() time.Duration { return w.end - w.start }

// lock also advances the clock.
func (m *Meter) lock() {
	m.mu.Lock()
	now := time.Now()
	m.now += min(max(now.Sub(m.lastCall), 0), pollGapMax)
	m.lastCall = now
}

func (m *Meter) begin(kind, bytes int) {
	m.lock()
	defer m.mu.Unlock()
	m.running[kind] = write{m.now + time.Duration(bytes)*time.Second/bytesPerSecondMin, m.now}
}

func (m *Meter) end(kind int) {
	m.lock()
	defer m.mu.Unlock()
	w := write{m.running[kind].start, m.now}
	if kind == kindLog {
		m.Strain.Record(m.now-m.running[kind].end, m.lastCall)
	}
	m.running[kind] = write{}
	m.lastEnd, m.lastSlow = m.now, w.took() >= slowWrite
	if m.lastSlow {
		m.slowOnes = append(m.slowOnes, w)
	}
}

// sumLocked returns the total and the longest of the slow writes that are running or ended within span.
func (m *Meter) sumLocked(span time.Duration) (total, longest time.Duration) {
	add := func(w write) {
		if w.took() >= slowWrite && m.now-w.end <= span {
			total, longest = total+w.took(), max(longest, w.took())
		}
	}
	for _, w := range m.slowOnes {
		add(w)
	}
	for _, w := range m.running {
		if w.end != 0 {
			add(write{w.start, m.now})
		}
	}
	return total, longest
}

// Poll updates the verdict, and reports whether it has changed.
func (m *Meter) Poll() (changed bool) {
	m.lock()
	defer m.mu.Unlock()
	m.slowOnes = slices.DeleteFunc(m.slowOnes, func(w write) bool { return m.now-w.end > window })
	total, _ := m.sumLocked(window)
	was := m.slow
	m.slow = total >= raiseAt || was && total >= clearBelow
	return m.slow != was
}

// pollStall notes whether a few long writes have taken the disk's last span, and no fast one has followed. Clients
// would time out before such a disk counts as slow.
func (m *Meter) pollStall(span time.Duration) {
	m.lock()
	defer m.mu.Unlock()
	total, longest := m.sumLocked(span)
	running, _ := m.sumLocked(0)
	m.stalled = total >= span && longest >= span/2 && (running > 0 || m.lastSlow)
}

// Stalled reports whether writes were stuck at the disk when it was last checked.
func (m *Meter) Stalled() bool {
	m.lock()
	defer m.mu.Unlock()
	return m.stalled
}

// Report returns the verdict of the last Poll.
func (m *Meter) Report() Report {
	m.lock()
	defer m.mu.Unlock()
	span := peerSpan
	if m.slow {
		span = window
	}
	_, longest := m.sumLocked(span)
	return Report{m.slow, longest}
}

// WorseThan reports whether this disk is slow or stalled, has shown it just now, and the other is clearly better. The
// other must have stored the entries that this one has.
func (m *Meter) WorseThan(other Report) bool {
	m.lock()
	defer m.mu.Unlock()
	_, longest := m.sumLocked(ownSpan)
	return (m.slow || m.stalled) && longest > 0 && longest >= betterFactor*other.Longest
}

// ProbeIfIdle measures probe, a small synced write, if nothing was written for a while. After a slow write it does so
// at once, so that the verdict comes within seconds however few writes there are. Calls must not overlap.
func (m *Meter) ProbeIfIdle(probe func()) {
	m.lock()
	pause := probeHealthy
	if m.slow {
		pause = probeSlow
	} else if m.lastSlow {
		pause = 0
	}
	due := m.running[kindLog].end == 0 && m.now-m.lastEnd >= pause
	m.mu.Unlock()
	if due {
		m.begin(kindProbe, 0)
		defer m.end(kindProbe)
		probe()
	}
}

// Measure returns store with its appends measured. They must not overlap.
func (m *Meter) Measure(store raft.LogStore) raft.LogStore { return measuredLog{store, m} }

type measuredLog struct {
	raft.LogStore
	m *Meter
}

func (l measuredLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l measuredLog) StoreLogs(entries []*raft.Log) error {
	bytes := 0
	for _, e := range entries {
		bytes += len(e.Data)
	}
	l.m.begin(kindLog, bytes)
	defer l.m.end(kindLog)
	return l.LogStore.StoreLogs(entries)
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l measuredLog) IsMonotonic() bool {
	m, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}
