package transport

import (
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A relay's kernel acknowledges everything, so only what the peer itself sends shows that a connection works
// (docs/adr/0088). One goroutine therefore looks at all streams in each watchPeriod. The limits are numbers of such
// periods, so that a stall of this process is not blamed on the peer.
const (
	watchPeriod = time.Second

	// idlePeriodsMax is how long a dialer keeps a stream of raft's that carries neither requests nor pings. An older
	// one might be dead when an election needs it. An idle leader sends its heartbeats more often.
	idlePeriodsMax = 7
	// abandonPeriods is the silence after which an acceptor closes a stream. Its dialer has given it up well before.
	abandonPeriods = 12
)

// activity is what a stream's reader has done lately. At most one field is not zero, and neither while data arrive.
type activity struct {
	// silent counts the periods for which the reader has waited in vain.
	silent int
	// unread counts the periods for which nobody has tried to read, because this side is busy or expects nothing.
	unread int
}

// readMeter measures the activity of a stream without asking a clock for each read.
type readMeter struct {
	// steps grows when a read begins and when it ends, so it is odd during one.
	steps atomic.Uint64
	// Only sample uses these.
	sampled   uint64
	unchanged int
}

// sample must be called once in each period.
func (m *readMeter) sample() activity {
	steps := m.steps.Load()
	if steps != m.sampled {
		m.sampled, m.unchanged = steps, 0
		return activity{}
	}
	m.unchanged++
	if steps%2 == 1 {
		return activity{silent: m.unchanged}
	}
	return activity{unread: m.unchanged}
}

// Read implements net.Conn. A stream that is watched must be read through it, by one goroutine at a time.
func (s *stream) Read(b []byte) (int, error) {
	s.meter.steps.Add(1)
	defer s.meter.steps.Add(1)
	return s.Conn.Read(b)
}

// watch has check called in each period while the stream is open. All checks share a goroutine, and must not block.
func (s *stream) watch(check func(activity)) { s.check.Store(&check) }

// watchStreams runs the checks until the transport is closed.
func (t *Transport) watchStreams() {
	var open []*stream
	for tick.Wait(t.ctx, watchPeriod) {
		t.mu.Lock()
		for s := range t.streams {
			open = append(open, s)
		}
		t.mu.Unlock()
		for _, s := range open {
			if check := s.check.Load(); check != nil {
				(*check)(s.meter.sample())
			}
		}
		clear(open)
		open = open[:0]
	}
}

// closeIfAbandoned closes an inbound stream whose end was lost on the way, and which would count against ConnsMax for
// good.
func (s *stream) closeIfAbandoned(a activity) {
	if a.silent >= abandonPeriods {
		_ = s.Close()
	}
}
