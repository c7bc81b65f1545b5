package stats

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// LatencyMonitor records commands that reached latency-monitor-threshold, with fast commands as a separate event. The
// zero value is empty, and any goroutine may use it.
type LatencyMonitor struct {
	mu     sync.Mutex
	events map[string]*latencyEvents
}

const latencySamplesMax = 160 // per event, at most one a second, as in Redis

// latencyEvents are one event's samples, oldest first.
type latencyEvents struct {
	samples []latencySample
	maximum int64 // ms, of all samples since the last reset
}

// latencySample is the longest time that an event took within one second.
type latencySample struct{ At, Millis int64 } // At is in Unix seconds.

// The events that are measured.
const (
	eventCommand     = "command"
	eventFastCommand = "fast-command"
)

// LatencyEvent names the event under which a slow command is noted.
func LatencyEvent(s *command.Spec) string {
	if s.Is(command.Fast) {
		return eventFastCommand
	}
	return eventCommand
}

// Add records an event. Within one second only the longest is kept.
func (m *LatencyMonitor) Add(event string, took time.Duration, now time.Time) {
	s := latencySample{now.Unix(), took.Milliseconds()}
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.events[event]
	if e == nil {
		if m.events == nil {
			m.events = make(map[string]*latencyEvents)
		}
		e = &latencyEvents{}
		m.events[event] = e
	}
	e.maximum = max(e.maximum, s.Millis)
	if n := len(e.samples); n > 0 && e.samples[n-1].At == s.At {
		e.samples[n-1].Millis = max(e.samples[n-1].Millis, s.Millis)
		return
	}
	if len(e.samples) == latencySamplesMax {
		e.samples = append(e.samples[:0], e.samples[1:]...)
	}
	e.samples = append(e.samples, s)
}

// History returns an event's samples, oldest first, and the longest time ever; nil if there are none.
func (m *LatencyMonitor) History(event string) (samples []latencySample, maximum int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.events[event]
	if e == nil {
		return nil, 0
	}
	return append(samples, e.samples...), e.maximum
}

// Names lists the events that have samples.
func (m *LatencyMonitor) Names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.events))
}

// Reset deletes the named events, or all if none is named, and returns how many it deleted.
func (m *LatencyMonitor) Reset(names ...string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.events)
	maps.DeleteFunc(m.events, func(name string, _ *latencyEvents) bool {
		return len(names) == 0 || slices.Contains(names, name)
	})
	return before - len(m.events)
}
