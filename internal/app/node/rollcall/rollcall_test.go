package rollcall

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/transport"
)

// member is the one other node, as the transport shows it. It takes work to answer a question, and responds to nothing
// while it is frozen.
type member struct {
	Peers
	work      time.Duration
	pingErr   error
	frozen    atomic.Bool
	removed   atomic.Bool
	questions atomic.Int64
	pings     atomic.Int64
	calls     sync.WaitGroup
}

const callTimeout = 5 * time.Second

var errTimeout = errors.New("timeout")

func (*member) Handle(byte, func(transport.Identity, []byte) ([]byte, error))             {}
func (*member) HandleFast(byte, func(transport.Identity, []byte, []byte) ([]byte, error)) {}

func (m *member) Go(_ transport.Target, method byte, req []byte, _ time.Time,
	done func([]byte, transport.Identity, error)) {
	m.calls.Go(func() {
		work, err := m.work, error(nil)
		if method == methodPing {
			m.pings.Add(1)
			work = 0
			err = m.pingErr
		} else {
			m.questions.Add(1)
		}
		for start := time.Now(); m.frozen.Load() || time.Since(start) < work; time.Sleep(time.Millisecond) {
			if time.Since(start) >= callTimeout {
				err = errTimeout
				break
			}
		}
		done(req, transport.Identity{}, err)
	})
}

func (m *member) others() []transport.Target {
	if m.removed.Load() {
		return nil
	}
	return []transport.Target{{NodeID: "n2"}}
}

// start returns a function that asks the member and reports how long that took, in virtual time.
func start(t *testing.T, m *member) func() (time.Duration, error) {
	c := New(Config{Peers: m, Others: m.others})
	m.calls.Go(func() { c.Run(t.Context()) })
	t.Cleanup(m.calls.Wait)
	return func() (took time.Duration, err error) {
		began := time.Now()
		c.Each(t.Context(), func(ask func([]byte) ([]byte, error)) { _, err = ask([]byte("?")) })
		return time.Since(began), err
	}
}

func TestBusyMemberIsAwaited(t *testing.T) {
	for _, pingErr := range []error{nil, &transport.RemoteError{Text: "no handler"}} {
		synctest.Test(t, func(t *testing.T) {
			ask := start(t, &member{work: 3 * time.Second, pingErr: pingErr})
			if took, err := ask(); err != nil {
				t.Errorf("with pings that get %v: %v after %v", pingErr, err, took)
			}
		})
	}
}

func TestFrozenMemberCostsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{}
		ask := start(t, m)
		m.frozen.Store(true)
		if took, err := ask(); !errors.Is(err, ErrSilent) || took != checksMax*checkPeriod {
			t.Errorf("the first call: %v after %v", err, took)
		}
		for range 60 {
			time.Sleep(time.Second)
			if took, err := ask(); !errors.Is(err, ErrSilent) || took != 0 {
				t.Fatalf("a later call: %v after %v", err, took)
			}
		}
		if questions, pings := m.questions.Load(), m.pings.Load(); questions != 1 || pings > 15 {
			t.Errorf("%d questions and %d pings have piled up", questions, pings)
		}
		m.frozen.Store(false)
		time.Sleep(2 * checkPeriod)
		if _, err := ask(); err != nil {
			t.Errorf("the first call after its return: %v", err)
		}
	})
}

func TestRemovedMemberIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{}
		ask := start(t, m)
		m.frozen.Store(true)
		_, _ = ask()
		m.removed.Store(true)
		time.Sleep(time.Second)
		before := m.pings.Load()
		time.Sleep(time.Minute)
		if more := m.pings.Load() - before; more != 0 {
			t.Errorf("%d more pings", more)
		}
	})
}
