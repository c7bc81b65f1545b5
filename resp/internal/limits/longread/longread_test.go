package longread

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
)

type client struct {
	presence atomic.Uint32
	deadline time.Time
	paused   time.Duration
}

func (c *client) Presence() caller.Presence { return caller.Presence(c.presence.Load()) }
func (c *client) Deadline() time.Time       { return c.deadline }
func (c *client) Paused(d time.Duration)    { c.paused += d }

func admitted(l *Limiter, read command.LongRead) (n int) {
	for n < 100 && new(l.NewPass(new(client))).AllowCopy(read) {
		n++
	}
	return n
}

func TestLanesLimitCoresAndBytes(t *testing.T) {
	for read, want := range map[command.LongRead]int{
		{Bytes: 1}: 8, {Large: true, Bytes: 1}: 4, {Bytes: 300}: 2, {Large: true, Bytes: 5000}: 1,
	} {
		if got := admitted(NewLimiter(8, 800), read); got != want {
			t.Errorf("%+v: %d run at once, want %d", read, got, want)
		}
	}
}

// reader imitates the state machine and a connection. It works in slices of 10 ms, and starts again from the beginning
// when its read is abandoned.
type reader struct {
	client
	slices atomic.Int64 // counts the slices of all attempts together
	took   time.Duration
	err    error
	done   chan struct{}
}

const (
	slice       = 10 * time.Millisecond
	briefSlices = 5
)

func startRead(l *Limiter, length time.Duration, bytes int64) *reader {
	r, began := &reader{done: make(chan struct{})}, time.Now()
	go func() {
		defer close(r.done)
		pass := l.NewPass(r)
		defer pass.Leave()
		for r.err == nil && !r.attempt(&pass, int(length/slice), bytes) {
			read, _ := pass.Refused()
			r.err = pass.Wait(context.Background(), read)
		}
		r.took = time.Since(began)
	}()
	return r
}

func (r *reader) attempt(pass *Pass, slices int, bytes int64) bool {
	if !pass.Begin(command.LongRead{Bytes: bytes}, 0) {
		return false
	}
	for i := range slices {
		if i >= briefSlices && !pass.Pace(command.LongRead{Large: true, Bytes: bytes}, i<<20) {
			return false
		}
		time.Sleep(slice)
		r.slices.Add(1)
	}
	return true
}

func (r *reader) leave() {
	r.presence.Store(uint32(caller.Gone))
	<-r.done
}

// Copies of the second size are so large that the limit on bytes allows only one copy in each lane.
func TestLongReadKeepsNoShorterOneWaiting(t *testing.T) {
	for _, bytes := range []int64{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLimiter(2, 100)
			long := []*reader{startRead(l, time.Hour, bytes), startRead(l, time.Hour, bytes)}
			time.Sleep(3 * time.Second)
			before := long[0].slices.Load() + long[1].slices.Load()
			short := startRead(l, 300*time.Millisecond, bytes)
			<-short.done
			beside := long[0].slices.Load() + long[1].slices.Load() - before
			if short.took != 300*time.Millisecond || beside > 15 {
				t.Errorf("the short read took %v, beside %d slices of the others", short.took, beside)
			}
			for _, r := range long {
				r.leave()
				if r.err != ErrGone || bytes == 1 && r.paused == 0 {
					t.Errorf("a long read ended with %v, after pauses of %v", r.err, r.paused)
				}
			}
		})
	}
}

func TestSilentClientYieldsButIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter(2, 100)
		long := startRead(l, time.Hour, 1)
		time.Sleep(time.Minute)
		silent := startRead(l, 200*time.Millisecond, 1)
		silent.presence.Store(uint32(caller.Silent))
		<-silent.done
		long.leave()
		if silent.err != nil || silent.took < time.Second || long.paused > 0 {
			t.Errorf("it ended with %v after %v, and the other paused for %v", silent.err, silent.took, long.paused)
		}
	})
}

func TestShorterReadsDoNotStarveALongOne(t *testing.T) {
	for _, bytes := range []int64{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLimiter(2, 100)
			long := startRead(l, 5*time.Second, bytes)
			previous := startRead(l, 200*time.Millisecond, bytes)
			for began := time.Now(); long.slices.Load() < 500; {
				next := startRead(l, 200*time.Millisecond, bytes)
				<-previous.done
				previous = next
				if time.Since(began) > time.Minute {
					t.Fatalf("the long read has done %d slices", long.slices.Load())
				}
			}
			previous.leave()
			long.leave()
		})
	}
}

func TestCopiesAreLimitedAndAllReadsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter(2, 100)
		var all []*reader
		for range 40 {
			all = append(all, startRead(l, time.Second, 1))
		}
		for most := 0; l.Large() > 0 || most == 0; time.Sleep(slice) {
			l.mu.Lock()
			copies := 0
			for _, turn := range l.turns {
				copies += min(int(turn.state), 1)
			}
			l.mu.Unlock()
			const lanesMax = 4 // the lanes that a read of one second passes through
			if most = max(most, copies); most > copiesPerSeat+lanesMax {
				t.Fatalf("%d copies", most)
			}
		}
		for _, r := range all {
			<-r.done
			if r.err != nil || r.slices.Load() > 250 {
				t.Errorf("%v, after %d slices for a read of 100", r.err, r.slices.Load())
			}
		}
	})
}

func TestWaitEndsAtTheDeadline(t *testing.T) {
	for _, large := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, read := NewLimiter(1, 100), command.LongRead{Large: large}
			c := &client{deadline: time.Now().Add(time.Second)}
			running, late := l.NewPass(new(client)), l.NewPass(c)
			if !running.AllowCopy(read) || late.AllowCopy(read) {
				t.Fatal("one read should run")
			}
			if err := late.Wait(t.Context(), read); err != context.DeadlineExceeded || !time.Now().Equal(c.deadline) {
				t.Errorf("%v, %v after the deadline", err, time.Since(c.deadline))
			}
			running.Leave()
			if admitted(l, read) != 1 {
				t.Error("the read has kept its place")
			}
		})
	}
}

func TestOnlyLargeReadsAreReported(t *testing.T) {
	l, running := NewLimiter(1, 100), false
	l.OnLarge = func(on bool) { running = on }
	p, shorter := l.NewPass(new(client)), l.NewPass(new(client))
	p.AllowCopy(command.LongRead{})
	if running {
		t.Error("a brief read was reported")
	}
	p.Begin(command.LongRead{Large: true}, 1000)
	if !shorter.Begin(command.LongRead{Large: true}, 10) {
		t.Error("a read that cannot pause keeps a shorter one from starting")
	}
	shorter.Leave()
	if !running {
		t.Error("a large read was not reported")
	}
	p.Leave()
	if running {
		t.Error("its end was not reported")
	}
}
