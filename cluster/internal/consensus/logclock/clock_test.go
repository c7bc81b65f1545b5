package logclock

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var clockEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// voterClock gives a wall clock's error as a function of elapsed time. ok is false while the node is unreachable.
type voterClock func(elapsed time.Duration) (off time.Duration, ok bool)

func off(d time.Duration) voterClock {
	return func(time.Duration) (time.Duration, bool) { return d, true }
}

// offFrom is off by d from one moment to another.
func offFrom(from, to, d time.Duration) voterClock {
	return func(e time.Duration) (time.Duration, bool) {
		if e >= from && e < to {
			return d, true
		}
		return 0, true
	}
}

func silent(time.Duration) (time.Duration, bool) { return 0, false }

// readAt gives a log clock one reading of all voters.
func readAt(c *Clock, clocks []voterClock, logged time.Time, elapsed time.Duration) {
	var ranges []Range
	for _, v := range clocks {
		if off, ok := v(elapsed); ok {
			zero := clockEpoch.Add(off)
			ranges = append(ranges, Range{zero, zero})
		}
	}
	c.Observe(ranges, len(clocks), logged, elapsed)
}

// Each case says which clocks are wrong when, and how far log time may deviate from the true time.
func TestLogClock(t *testing.T) {
	const s, h = time.Second, time.Hour
	for _, tt := range []struct {
		name   string
		clocks []voterClock  // this node's first
		logged time.Duration // the error of the log's newest timestamp at the start
		at     time.Duration // when log time is checked
		want   time.Duration // the expected error then
		most   time.Duration // never further ahead than this
	}{
		{"right", []voterClock{off(0), off(0), off(0)}, -s, 60 * s, 0, 0},
		{"the leader's is ahead for half a second", []voterClock{offFrom(20*s, 20*s+s/2, h), off(0), off(0)}, 0, 60 * s, 0, 0},
		{"the leader's is ahead for good", []voterClock{offFrom(20*s, h, h), off(0), off(0)}, 0, 60 * s, 0, 0},
		{"elected with a wrong clock", []voterClock{off(h), off(0), off(0)}, -s, 60 * s, 0, 0},
		{"elected with a wrong clock while one voter is down", []voterClock{off(h), off(0), silent}, -s, 60 * s, 0, 0},
		{"behind, while one voter is down", []voterClock{off(-h), off(0), silent}, 0, 60 * s, 0, 0},
		{"another's is wrong while the third is down", []voterClock{off(0), off(h), silent}, -s, 60 * s, 0, 0},
		{"a majority's is wrong for half a second", []voterClock{offFrom(20*s, 20*s+s/2, h), offFrom(20*s, 20*s+s/2, h), off(0)}, 0, 60 * s, 0, 0},
		{"all were behind, and are set right", []voterClock{offFrom(0, 20*s, -h), offFrom(0, 21*s, -h), offFrom(0, 22*s, -h)}, -h, 60 * s, 0, 0},
		{"all were ahead, and are set right", []voterClock{offFrom(0, 20*s, h), offFrom(0, 21*s, h), offFrom(0, 22*s, h)}, h - s, 3 * h, 0, h},
		{"the log is ahead", []voterClock{off(0), off(0), off(0)}, h, h, h / 2, h},
		{"alone, ahead for half a second", []voterClock{offFrom(20*s, 20*s+s/2, h)}, 0, 60 * s, 0, 0},
		{"alone, a jump that lasts", []voterClock{offFrom(20*s, h, h)}, 0, 60 * s, h, h},
		{"alone, back for good", []voterClock{offFrom(20*s, 3*h, -h)}, 0, 3*h - s, -h, 0},
		{"two that have the same time", []voterClock{offFrom(20*s, h, h), offFrom(20*s, h, h)}, 0, 60 * s, h, h},
		{"two that have not", []voterClock{offFrom(20*s, h, h), off(0)}, 0, 60 * s, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var c Clock
			logged := clockEpoch.Add(tt.logged)
			readAt(&c, tt.clocks, logged, 0)
			c.BeginTerm(logged, 0)
			var got time.Duration
			for e := time.Duration(0); e <= tt.at; e += Period {
				readAt(&c, tt.clocks, logged, e)
				got = c.Stamp(e).Sub(clockEpoch.Add(e))
				if got > tt.most {
					t.Fatalf("after %s log time is %s ahead", e, got)
				}
			}
			if (got - tt.want).Abs() > 2*Period {
				t.Errorf("off by %s, want %s", got, tt.want)
			}
		})
	}
}

// Under random clock faults, log time runs at half speed or more, never follows a minority, and converges once the
// clocks are correct.
func TestLogClockHistories(t *testing.T) {
	const most = time.Minute // the largest error of a clock
	for seed := range testenv.Size[uint64](30, 100) {
		rng := rand.New(rand.NewPCG(seed, 1))
		voters := 1 + rng.IntN(5)
		minority := voters > 2 && rng.IntN(2) == 0 // only the first clocks are ever wrong
		offs, down := make([]time.Duration, voters), make([]bool, voters)
		clocks := make([]voterClock, voters)
		for i := range clocks {
			clocks[i] = func(time.Duration) (time.Duration, bool) { return offs[i], !down[i] }
		}
		var c Clock
		readAt(&c, clocks, clockEpoch, 0)
		c.BeginTerm(clockEpoch, 0)
		elapsed, last := time.Duration(0), clockEpoch
		run := func(readings int) {
			for range readings {
				elapsed += Period
				readAt(&c, clocks, clockEpoch, elapsed)
				now := c.Stamp(elapsed)
				if passed := now.Sub(last); passed < Period/slowdown {
					t.Fatalf("seed %d: log time moved by %s in %s", seed, passed, Period)
				}
				if off := now.Sub(clockEpoch.Add(elapsed)); minority && off != 0 {
					t.Fatalf("seed %d: a minority of wrong clocks has moved log time by %s", seed, off)
				}
				last = now
			}
		}
		for range rng.IntN(30) {
			i := rng.IntN(voters)
			if minority {
				i = rng.IntN((voters - 1) / 2)
			}
			offs[i], down[i] = time.Duration(rng.Int64N(int64(2*most)))-most, i > 0 && rng.IntN(3) == 0
			run(rng.IntN(2 * settleReadings))
		}
		clear(offs)
		clear(down)
		run(settleReadings + int(slowdown*most/Period))
		if off := last.Sub(clockEpoch.Add(elapsed)); off != 0 {
			t.Fatalf("seed %d: all clocks are right, and log time is off by %s", seed, off)
		}
	}
}

// A stale sample of one wrong clock and a fresh sample of another form a majority for one reading. A term that begins
// just then must ignore it.
func TestLogClockIgnoresTheLastReadingAlone(t *testing.T) {
	c := &Clock{}
	right := []voterClock{off(0), off(0), off(0)}
	for e := time.Duration(0); e < 20*time.Second; e += Period {
		readAt(c, right, clockEpoch, e)
	}
	at := 20 * time.Second
	readAt(c, []voterClock{off(0), off(2 * time.Second), off(time.Hour)}, clockEpoch.Add(at), at)
	c.BeginTerm(clockEpoch.Add(at), at)
	if ahead := c.Stamp(at).Sub(clockEpoch.Add(at)); ahead != 0 {
		t.Errorf("log time is %s ahead", ahead)
	}
}

func TestLogClockForgetsAnOutdatedMajority(t *testing.T) {
	var c Clock
	c.SetProvisional(true)
	readAt(&c, []voterClock{off(time.Hour)}, clockEpoch, 0)
	c.SetProvisional(false)
	readAt(&c, []voterClock{off(time.Hour), off(0), silent}, clockEpoch, 0)
	c.BeginTerm(clockEpoch, 0)
	if ahead := c.Stamp(0).Sub(clockEpoch); ahead != 0 {
		t.Errorf("log time is %s ahead", ahead)
	}
}
