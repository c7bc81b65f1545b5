// Package hotkeys finds the keys that cost a node the most time or traffic, for the command HOTKEYS.
//
// A Tracker runs one session at a time and keeps its results until the next one starts. Its memory is bounded however
// many keys there are. Any goroutine may call its methods. It starts no goroutine: the owner calls Expire periodically.
package hotkeys

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Options are the arguments of HOTKEYS START.
type Options struct {
	CPU, Net bool          // the metrics to rank keys by
	Count    int           // keys to report
	Duration time.Duration // 0 runs until Stop
	Sample   int           // one call in so many is counted, at least 1
	Slots    []int         // ascending; nil selects all
}

// Cost is what calls have taken.
type Cost struct {
	Time  time.Duration
	Bytes int64
}

func (c *Cost) add(more Cost) { c.Time, c.Bytes = c.Time+more.Time, c.Bytes+more.Bytes }

// Times is a reading of the wall clock and of the processor time of the process.
type Times struct {
	Wall      time.Time
	User, Sys time.Duration
}

// Report is the state of a session.
type Report struct {
	Options
	Active     bool
	Start, End Times
	// All counts every call with keys, Selected those in Slots, and Sampled those of them that were ranked.
	All, Selected, Sampled Cost
	// ByTime (nanoseconds) and ByBytes list the hottest key first.
	ByTime, ByBytes []Key
}

// Tracker is ready once Clock is set.
type Tracker struct {
	Clock func() Times

	active          atomic.Bool // written under mu
	mu              sync.Mutex
	session         *Report
	byTime, byBytes sketch
}

// Active reports whether a session runs. It takes no lock.
func (t *Tracker) Active() bool { return t.active.Load() }

// Start begins a session. It returns false if one is running.
func (t *Tracker) Start(o Options) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active.Swap(true) {
		return false
	}
	t.session, t.byTime, t.byBytes = &Report{Options: o, Start: t.Clock()}, sketch{}, sketch{}
	return true
}

// Stop ends the session. It returns false if none is running.
func (t *Tracker) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Active() {
		t.session.End = t.Clock()
	}
	return t.active.Swap(false)
}

// Expire ends a session whose duration is over.
func (t *Tracker) Expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.session; t.Active() && s.Duration > 0 {
		s.End = t.Clock()
		t.active.Store(s.End.Wall.Sub(s.Start.Wall) < s.Duration)
	}
}

// Reset drops the results. It returns false, and keeps them, if the session is still running.
func (t *Tracker) Reset() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.Active() {
		t.session, t.byTime, t.byBytes = nil, nil, nil
	}
	return !t.Active()
}

// Record divides the cost of a call evenly among its keys.
func (t *Tracker) Record(args [][]byte, keys []command.KeyRef, slot int, cost Cost) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.Active() {
		return
	}
	s := t.session
	s.All.add(cost)
	if _, selected := slices.BinarySearch(s.Slots, slot); !selected && s.Slots != nil {
		return
	}
	s.Selected.add(cost)
	if rand.IntN(s.Sample) != 0 {
		return
	}
	s.Sampled.add(cost)
	for _, k := range keys {
		if s.CPU {
			t.byTime.add(args[k.Pos], int64(cost.Time)/int64(len(keys)))
		}
		if s.Net {
			t.byBytes.add(args[k.Pos], cost.Bytes/int64(len(keys)))
		}
	}
}

// Report returns the results so far, or nil if there is no session.
func (t *Tracker) Report() *Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session == nil {
		return nil
	}
	r := *t.session
	if r.Active = t.Active(); r.Active {
		r.End = t.Clock()
	}
	r.ByTime, r.ByBytes = t.byTime.top(r.Count), t.byBytes.top(r.Count)
	return &r
}
