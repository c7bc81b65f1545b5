package pacer

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// fakeHost is a host and a disk with a manual clock, which advances by cost for each write and by the length of each
// sleep.
type fakeHost struct {
	at       time.Time
	cost     time.Duration // of a write
	activity uint64        // the result of Activity
	busy     bool          // clients are served all the time
	urgent   bool
	strained bool
	ended    bool
	bytes    int64
	sleeps   []time.Duration
	got      bytes.Buffer // the output, if keeps is set
	keeps    bool
	longest  int // longest write, in bytes
	onPart   func()
	err      error
}

func newFakeHost() *fakeHost {
	return &fakeHost{at: time.Unix(1e9, 0), cost: 300 * time.Microsecond, busy: true}
}

func (d *fakeHost) Write(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}
	d.at = d.at.Add(d.cost)
	d.longest = max(d.longest, len(b))
	if d.onPart != nil {
		d.onPart()
	}
	if d.keeps {
		d.got.Write(b)
	}
	return len(b), nil
}

func (d *fakeHost) Now() time.Time { return d.at }

func (d *fakeHost) Sleep(t time.Duration) {
	d.at = d.at.Add(t)
	d.sleeps = append(d.sleeps, t)
}

func (d *fakeHost) Activity() uint64 {
	if d.busy {
		d.activity++
	}
	return d.activity
}

func (d *fakeHost) Strained() bool  { return d.strained }
func (d *fakeHost) Stopped() bool   { return d.ended }
func (d *fakeHost) Urgent() bool    { return d.urgent }
func (d *fakeHost) LogBytes() int64 { return d.bytes }

// write performs the given amount of work, and returns the time taken including sleeps.
func (d *fakeHost) write(t *testing.T, work time.Duration) time.Duration {
	t.Helper()
	return d.writeOn(t, NewWriter(d, d), work)
}

func (d *fakeHost) writeOn(t *testing.T, p *Writer, work time.Duration) time.Duration {
	t.Helper()
	began := d.at
	record := make([]byte, 1000)
	for range work / d.cost {
		if n, err := p.Write(record); n != len(record) || err != nil {
			t.Fatal(n, err)
		}
	}
	return d.at.Sub(began)
}

func (d *fakeHost) slept() (sum time.Duration) {
	for _, r := range d.sleeps {
		sum += r
	}
	return sum
}

// near compares durations with a tolerance for the current slice.
func near(got, want time.Duration) bool {
	return got > want-20*time.Millisecond && got < want+20*time.Millisecond
}

// While clients are active, the writer sleeps three quarters of the time, in short intervals.
func TestPaceIsAQuarter(t *testing.T) {
	d := newFakeHost()
	if took := d.write(t, 3*time.Second); !near(took, 12*time.Second) {
		t.Errorf("3 s of work took %s", took)
	}
	for _, r := range d.sleeps {
		if r > 6*workSlice {
			t.Fatalf("a rest of %s", r)
		}
	}
}

func TestBackgroundPaceIsAnEighth(t *testing.T) {
	d := newFakeHost()
	if took := d.writeOn(t, NewBackgroundWriter(d, d), 3*time.Second); !near(took, 24*time.Second) {
		t.Errorf("3 s of work took %s", took)
	}
}

// The writer sleeps only while clients are active.
func TestPaceIdle(t *testing.T) {
	d := newFakeHost()
	d.busy = false
	p := NewWriter(d, d)
	d.at = d.at.Add(idleAfter) // no client was active meanwhile
	if took := d.writeOn(t, p, 2*time.Second); took > 2*time.Second {
		t.Errorf("idle: 2 s of work took %s", took)
	}
	d.busy = true
	if took := d.writeOn(t, p, 2*time.Second); !near(took, 8*time.Second) {
		t.Errorf("with clients: 2 s of work took %s", took)
	}
	d.busy = false
	if took := d.writeOn(t, p, 2*time.Second); !near(took, 2*time.Second+idleAfter*3/4) {
		t.Errorf("without them again: 2 s of work took %s", took)
	}
}

// The writer stops sleeping once the snapshot is urgent.
func TestPaceUrgent(t *testing.T) {
	d := newFakeHost()
	p := NewWriter(d, d)
	d.writeOn(t, p, time.Second)
	d.urgent = true
	if took := d.writeOn(t, p, time.Second); took > time.Second {
		t.Errorf("1 s of work took %s", took)
	}
}

// Work that only computes never takes a node's only thread, however long it lasts and however much the log grows.
func TestComputingKeepsPausingOnOneThread(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for threads, want := range map[int]time.Duration{1: 4 * time.Second, 2: time.Second} {
		runtime.GOMAXPROCS(threads)
		d := newFakeHost()
		d.strained = true
		w := NewComputingWriter(d, d)
		d.writeOn(t, w, totalSleepMax)
		d.bytes = logGrowthMax
		if took := d.writeOn(t, w, time.Second); !near(took, want) {
			t.Errorf("with %d threads, 1 s of work took %s after the allowance, want %s", threads, took, want)
		}
	}
}

// Each sleep, their total, and the log's growth during them are all limited.
func TestPaceIsBounded(t *testing.T) {
	d := newFakeHost()
	if took := d.write(t, 2*time.Minute); !near(took, 2*time.Minute+totalSleepMax) {
		t.Errorf("2 minutes of work took %s", took)
	}
	if d.slept() > totalSleepMax {
		t.Errorf("rests of %s", d.slept())
	}

	d = newFakeHost()
	d.cost = 5 * time.Second // a very slow disk
	d.write(t, time.Minute)
	for _, r := range d.sleeps {
		if r != sleepMax {
			t.Fatalf("a rest of %s after a write of %s", r, d.cost)
		}
	}

	d = newFakeHost()
	d.bytes = 100
	p := NewWriter(d, d)
	d.bytes += logGrowthMax - 1
	if took := d.writeOn(t, p, time.Second); !near(took, 4*time.Second) {
		t.Errorf("before the log has grown 1 s of work took %s", took)
	}
	d.bytes++
	if took := d.writeOn(t, p, 2*time.Second); took > 2*time.Second+logCheckPeriod {
		t.Errorf("when the log had grown 2 s of work took %s", took)
	}
	d.bytes = 0
	if took := d.writeOn(t, p, time.Second); took > time.Second {
		t.Errorf("it rests again once it has begun to hurry: %s", took)
	}
}

// A large write arrives intact, in chunks with sleeps between them, and errors are returned.
func TestPaceWritesAll(t *testing.T) {
	d := newFakeHost()
	d.cost, d.keeps = workSlice, true
	long := make([]byte, 10*chunkBytes+7)
	for i := range long {
		long[i] = byte(i % 251)
	}
	p := NewWriter(d, d)
	if n, err := p.Write(long); n != len(long) || err != nil {
		t.Fatal(n, err)
	}
	if n, err := p.Write(nil); n != 0 || err != nil {
		t.Fatal(n, err)
	}
	if !bytes.Equal(d.got.Bytes(), long) || d.longest != chunkBytes || len(d.sleeps) < 10 {
		t.Errorf("%d bytes arrived, %d at once, %d rests", d.got.Len(), d.longest, len(d.sleeps))
	}
	parts := 0
	full := errors.New("full")
	d.onPart = func() {
		if parts++; parts == 2 {
			d.err = full
		}
	}
	if n, err := p.Write(long); n != 2*chunkBytes || !errors.Is(err, full) {
		t.Errorf("%d bytes, %v", n, err)
	}
}

func TestPaceEndsWithTheNode(t *testing.T) {
	d := newFakeHost()
	parts := 0
	d.onPart = func() { parts++; d.ended = parts == 2 }
	if n, err := NewWriter(d, d).Write(make([]byte, 4*chunkBytes)); n != 2*chunkBytes || !errors.Is(err, command.ErrClosed) {
		t.Errorf("%d bytes were written when the node stopped after the second part: %v", n, err)
	}
}

func TestPaceFollowsStrain(t *testing.T) {
	for pace, shares := range map[Pace][2]time.Duration{Background: {8, 24}, Awaited: {4, 16}, Eager: {1, 8}} {
		d := newFakeHost()
		w := &Writer{New(d, pace), d}
		for _, strained := range []bool{false, true, false} {
			d.strained = strained
			d.writeOn(t, w, 90*time.Millisecond) // It adapts.
			want := shares[0]
			if strained {
				want = shares[1]
			}
			if took := d.writeOn(t, w, 300*time.Millisecond); !near(took, want*300*time.Millisecond) {
				t.Errorf("%v, strained %v: 300 ms of work took %s", pace, strained, took)
			}
		}
	}
}

func TestLastingStrainDoesNotStopTheWork(t *testing.T) {
	d := newFakeHost()
	d.strained = true
	if took := d.write(t, time.Minute); !near(took, time.Minute+totalSleepMax) {
		t.Errorf("a minute of work took %s", took)
	}
	if last := d.sleeps[len(d.sleeps)-2]; last != 3*d.cost {
		t.Errorf("near the end of its allowance it sleeps for %s", last)
	}
}

func TestStrain(t *testing.T) {
	var s Strain
	now := time.Unix(1e9, 0)
	run := func(samples int, took time.Duration, asking bool) bool {
		for range samples {
			now = now.Add(took)
			s.Record(took, now)
			if asking {
				s.High(now)
			}
		}
		return s.High(now)
	}
	switch {
	case run(1000, time.Millisecond, false):
		t.Error("steady writes are strained")
	case !run(10_000, 2*time.Millisecond, true):
		t.Error("what background work causes is taken for usual")
	case s.High(now.Add(staleAfter)):
		t.Error("there is strain without writes")
	case run(10_000, 2*time.Millisecond, false):
		t.Error("a lasting change never becomes usual")
	}
}

// Read makes the host a file whose reads take as long as its writes.
func (d *fakeHost) Read(b []byte) (int, error) { return d.Write(b) }

func TestReaderYieldsToStrainButNotForASlowNetwork(t *testing.T) {
	const reads = 100
	for _, strained := range []bool{false, true} {
		h := newFakeHost()
		h.strained = strained
		r := NewReader(h, h)
		for range reads {
			if n, err := r.Read(make([]byte, 10)); n != 10 || err != nil {
				t.Fatalf("read %d bytes: %v", n, err)
			}
			h.at = h.at.Add(50 * time.Millisecond)
		}
		slept := time.Duration(0)
		for _, d := range h.sleeps {
			slept += d
		}
		work := 2 * reads * h.cost // Sending counts as much as reading.
		if (slept > 6*work) != strained || (slept > 0) != strained || slept > 7*work {
			t.Errorf("strained %v: slept %v for %v of work", strained, slept, work)
		}
	}
}
