package resp_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// roundsBackend counts read-index rounds and proposals, and lets a test change the world during a round.
type roundsBackend struct {
	*resptest.Backend
	rounds, proposals    atomic.Int64
	duringRound          atomic.Pointer[func() error]
	diskFull, memoryFull atomic.Bool
	ahead                atomic.Int64 // is how far the clock is ahead of the log's
}

func (b *roundsBackend) ConfirmRead() error {
	b.rounds.Add(1)
	if change := b.duringRound.Swap(nil); change != nil {
		return (*change)()
	}
	return nil
}

func (b *roundsBackend) ConfirmReadAsync(done func(error)) { done(b.ConfirmRead()) }
func (b *roundsBackend) MemoryIsFull() bool                { return b.memoryFull.Load() }
func (b *roundsBackend) Time() time.Time                   { return time.Now().Add(time.Duration(b.ahead.Load())) }

func (b *roundsBackend) WriteError() error {
	if b.diskFull.Load() {
		return command.ErrDiskFull
	}
	return nil
}

func (b *roundsBackend) Propose(ps ...*command.Proposal) {
	b.proposals.Add(int64(len(ps)))
	fickleBackend{b.Backend}.Propose(ps...)
}

// onRound makes the next round call change, and end with its error.
func (b *roundsBackend) onRound(change func() error) { b.duringRound.Store(&change) }

// apply returns a change that another client's write makes.
func (b *roundsBackend) apply(line string) func() error {
	return func() error {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			args = append(args, []byte(word))
		}
		p := command.NewProposal(command.Discard)
		p.AddCall(0, args)
		b.Backend.Propose(p)
		return p.Err
	}
}

// expectCost fails unless work takes that many rounds and proposals.
func (b *roundsBackend) expectCost(t *testing.T, what string, rounds, proposals int64, work func()) {
	t.Helper()
	b.rounds.Store(0)
	b.proposals.Store(0)
	work()
	if r, p := b.rounds.Load(), b.proposals.Load(); r != rounds || p != proposals {
		t.Errorf("%s has taken %d rounds and %d proposals, want %d and %d", what, r, p, rounds, proposals)
	}
}

func (b *roundsBackend) expect(t *testing.T, c *respclient.Conn, commands, want string, rounds, proposals int64) {
	t.Helper()
	b.expectCost(t, commands, rounds, proposals, func() { expectPipeline(t, c, commands, want) })
}

// withRounds runs a test with event loops and without them. The key lock has the value held.
func withRounds(t *testing.T, test func(*testing.T, *roundsBackend, *resptest.Server), lines ...string) {
	for name, noLoops := range map[string]bool{"loops": false, "goroutines": true} {
		t.Run(name, func(t *testing.T) {
			b := new(roundsBackend)
			s := resptest.StartWith(t, func(o *resp.Options) {
				b.Backend = o.Backend.(*resptest.Backend)
				o.Backend = b
				o.NoEventLoops = noLoops
			}, lines...)
			expect(t, s.Dial(t), "OK", "SET", "lock", "held", "PX", "600000")
			test(t, b, s)
		})
	}
}

func TestNoOpTakesARoundAndNoEntry(t *testing.T) {
	for _, level := range []string{"linearizable", "lease", "stale"} {
		withRounds(t, func(t *testing.T, b *roundsBackend, s *resptest.Server) {
			c := s.Dial(t)
			b.expect(t, c, "RPOP q", "nil", 1, 0)
			b.expect(t, c, "SET lock mine NX PX 100, GET lock, SETNX lock mine, ZPOPMIN z, SMOVE a b m", "nil held 0 [] 0", 1, 0)
			b.expect(t, c, "RPOP q, SET other 1", "nil OK", 0, 1)
			b.expect(t, c, "MULTI, RPOP q, EXEC", "OK QUEUED [nil]", 0, 1)
			b.expect(t, c, "SET free mine NX", "OK", 0, 1)
		}, "read-consistency "+level)
	}
}

func TestNoOpIsJudgedAfterItsRound(t *testing.T) {
	withRounds(t, func(t *testing.T, b *roundsBackend, s *resptest.Server) {
		c := s.Dial(t)
		b.onRound(b.apply("LPUSH q job"))
		b.expect(t, c, "LLEN q, RPOP empty, RPOP q, LLEN q", "1 nil job 0", 1, 1)
		b.onRound(b.apply("DEL lock"))
		b.expect(t, c, "SET lock mine NX", "OK", 1, 1)
		b.onRound(func() error { return command.ErrNotConfirmed })
		b.expect(t, c, "RPOP q", "nil", 1, 1)
		b.onRound(func() error {
			b.Follow(true)
			return nil
		})
		b.expect(t, c, "RPOP q", "-READONLY", 1, 1)
	})
}

func TestWhatAnEntryMightRefuseIsNoNoOp(t *testing.T) {
	withRounds(t, func(t *testing.T, b *roundsBackend, s *resptest.Server) {
		c := s.Dial(t)
		b.memoryFull.Store(true)
		b.expect(t, c, "SET lock mine NX", "nil", 0, 1)
		b.expect(t, c, "RPOP q", "nil", 1, 0)
		b.memoryFull.Store(false)
		b.diskFull.Store(true)
		b.expect(t, c, "RPOP q", "nil", 0, 1)
		b.diskFull.Store(false)
		b.ahead.Store(int64(time.Hour)) // The entry would be stamped behind the lock's deadline.
		b.expect(t, c, "SET lock mine NX", "nil", 0, 1)
	})
}

func TestNoOpFollowsAWriteInDoubtThroughTheLog(t *testing.T) {
	withRounds(t, func(t *testing.T, b *roundsBackend, s *resptest.Server) {
		c := s.Dial(t)
		b.expect(t, c, "LPUSH q unknown", "-UNKNOWN", 0, 1)
		b.expect(t, c, "RPOP q", "nil", 0, 1)
		b.expect(t, c, "RPOP q", "nil", 1, 0)
	})
}

func TestNoOpsOfAProxy(t *testing.T) {
	b := new(roundsBackend)
	_, dial := startStandalone(t, func(inner resp.Backend) resp.Backend {
		b.Backend = inner.(*resptest.Backend)
		return b
	})
	l, other := openLink(t, dial()), dial()
	b.expectCost(t, "a batch of no-ops", 1, 0, func() { l.expect(3, "RPOP q, GET k, SETNX k w", "nil v 0") })
	l.expectSettled(other, "[]")

	// The numbers of a batch that needs the log after all are those that the proxy has given.
	b.onRound(b.apply("LPUSH q job"))
	b.expectCost(t, "a batch that finds a job", 1, 1, func() { l.expect(3, "RPOP empty, GET k, RPOP q", "nil v job") })
	l.expectSettled(other, "[nil v job]")

	b.expectCost(t, "a batch in two pieces", 0, 2, func() {
		l.expect(2, "RPOP q", "nil")
		expectPipeline(t, l.Conn, "LPUSH later job", "1")
	})
	l.expectSettled(other, "[nil 1]")

	l.batch--
	b.expectCost(t, "a batch that is settled", 0, 1, func() { l.expect(1, "RPOP q", "-SKIPPED") })
	b.ahead.Store(int64(20 * time.Second))
	b.expectCost(t, "a batch on an aging link", 0, 1, func() { l.expect(1, "RPOP q", "nil") })
	b.ahead.Store(0)
	l.id = "1"
	b.expectCost(t, "a batch without a link", 0, 1, func() { l.expect(1, "RPOP q", "-NOLINK") })
}
