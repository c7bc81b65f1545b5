package history

import (
	"context"
	"encoding/json"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
)

type memoryStore struct {
	saved []byte
	saves int
}

func (s *memoryStore) LoadHistory(v any) error { return json.Unmarshal(s.saved, v) }

func (s *memoryStore) SaveHistory(v any) (err error) {
	s.saves++
	s.saved, err = json.Marshal(v)
	return err
}

// intervals gives each dashboard an interval that no earlier one has had.
var intervals atomic.Int64

func node(id, state string, ops, p99 int64) cluster.MemberStatus {
	end := intervals.Add(1) * 5000
	dashboard, _ := json.Marshal(info.Dashboard{
		RecentSeconds: 5, ElapsedMillis: end,
		Recent: []info.Sample{{Ops: ops, Commands: 5 * ops, P99: p99, Hits: 10, EndMillis: end}},
	})
	return cluster.MemberStatus{
		ID: id, State: state, Voter: true, StartedMillis: 1, Version: "1",
		Dashboard: dashboard,
	}
}

func led(members ...cluster.MemberStatus) cluster.ClusterStatus {
	return cluster.ClusterStatus{LeaderID: members[0].ID, Term: 2, Members: members}
}

func TestEvents(t *testing.T) {
	var r record
	st := led(node("a", "leader", 0, 0), node("b", "follower", 0, 0))
	expect := func(want string) {
		t.Helper()
		var got []string
		// The second call must add no events.
		for _, e := range append(r.changes(time.Now(), st), r.changes(time.Now(), st)...) {
			got = append(got, strings.TrimSpace(e.Node+" "+e.Text))
		}
		if text := strings.Join(got, "; "); text != want {
			t.Errorf("got %q, want %q", text, want)
		}
	}
	expect("a started, version 1; b started, version 1; a leads in term 2")
	st.Members[0].DiskLow = true
	expect("a refuses writes: its disk is nearly full")
	st.Members[0], st.LeaderID = cluster.MemberStatus{ID: "a", State: "unreachable", Voter: true}, ""
	expect("a does not answer; no leader is known")
	st.Members[0], st.LeaderID, st.Term = node("a", "leader", 0, 0), "a", 3
	st.Members[0].StartedMillis = 2
	expect("a restarted, version 1; a answers again; a has room on its disk again; a leads in term 3")
	st.Members[1] = cluster.MemberStatus{ID: "c", State: "follower"}
	expect("c joined the cluster; b was removed from the cluster")
	st.Members[1].Voter, st.Members[1].Drained = true, true
	expect("c became a voter; c was drained")
}

func (r *Recorder) observe(now time.Time, st cluster.ClusterStatus) {
	r.addSamples(now, st)
	r.addEvents(now, st)
}

func TestWindows(t *testing.T) {
	var r Recorder
	began := time.Unix(3600, 0)
	r.observe(began, led(node("a", "leader", 10, 900), node("b", "follower", 1, 1)))
	r.observe(began.Add(period), led(node("a", "leader", 30, 100), cluster.MemberStatus{ID: "b", State: "unreachable"}))
	if p := r.record.Points[0]; len(p) != 2 || len(p[0].Nodes) != 2 || len(p[1].Nodes) != 1 {
		t.Errorf("a dead node should keep its past and have no present: %v", p)
	}
	if b, err := r.Window(time.Hour); err != nil || !strings.Contains(string(b), `"a":{"n":2,"ops":20,"hits":2,"p99_us":900}`) {
		t.Errorf("a minute should have mean rates and the worst latency: %s, %v", b, err)
	}
	for i := range 2 * eventsMax {
		st := led(node("a", "leader", 0, 0))
		st.Term += uint64(i)
		r.observe(began.Add(time.Duration(i)*time.Hour), st)
	}
	if events, week := len(r.record.Events), len(r.record.Points[3]); events != eventsMax || week != 7*24 {
		t.Errorf("%d events and %d hours are kept", events, week)
	}
	r.observe(began, led(node("a", "leader", 0, 0)))
	if p := r.record.Points[0]; p[len(p)-1].At != began.Unix() {
		t.Error("nothing is recorded after the clock was set back")
	}
}

func TestSavesSeldomWhileIdleAndContinuesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memoryStore{saved: []byte("damaged")}
		run := func(ops int64) (r *Recorder, saves int) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute+time.Second)
			defer cancel()
			store.saves = 0
			status := func(context.Context) cluster.ClusterStatus { return led(node("a", "leader", ops, 0)) }
			r = New(status, func() (string, string) { return "a", "" }, store, slog.New(slog.DiscardHandler))
			r.Run(ctx)
			return r, store.saves
		}
		if _, saves := run(1); saves != 11 {
			t.Errorf("%d saves in ten busy minutes and at the stop", saves)
		}
		r, saves := run(0)
		if minutes := len(r.record.Points[1]); saves != 2 || minutes != 21 || len(r.record.Events) != 3 {
			t.Errorf("after ten idle minutes more: %d saves, %d minutes, events %v", saves, minutes, r.record.Events)
		}
	})
}

func TestShortFailoverIsRecordedAsShort(t *testing.T) {
	for offset := time.Duration(0); offset < period; offset += 300 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			crash := time.Now().Add(time.Minute + offset)
			polls := 0
			view := func() cluster.ClusterStatus {
				a, b := node("a", "unreachable", 0, 0), node("b", "candidate", 0, 0)
				st := cluster.ClusterStatus{Term: 3, Members: []cluster.MemberStatus{a, b}}
				switch since := time.Since(crash); {
				case since < 0:
					return led(node("a", "leader", 0, 0), node("b", "follower", 0, 0))
				case since > 500*time.Millisecond:
					st.Members[1].State = "leader"
					st.LeaderID = "b"
				case since > 250*time.Millisecond: // It is elected, and does not serve yet.
					st.LeaderID = "b"
				}
				return st
			}
			status := func(context.Context) cluster.ClusterStatus { polls++; return view() }
			r := New(status, func() (string, string) { return view().LeaderID, "" }, new(memoryStore), slog.New(slog.DiscardHandler))
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			r.Run(ctx)
			last := r.record.Events[len(r.record.Events)-1]
			if last.Text != "leads in term 3" || last.At > crash.Add(700*time.Millisecond).Unix() || polls > 32 {
				t.Errorf("a crash at %d gives %v, in %d polls", crash.Unix(), r.record.Events, polls)
			}
		})
	}
}

// Every interval counts once in every window, however the polls fall, and across restarts of member and recorder.
func TestEveryIntervalCountsOnce(t *testing.T) {
	const released = `{"points":[[],[{"at_s":3540,"nodes":{"a":{"n":12,"ops":1,"p99_us":7}}}],[],[]],"term":2}`
	store, began := &memoryStore{saved: []byte(released)}, time.Unix(3600, 0)
	r := New(nil, nil, store, slog.New(slog.DiscardHandler))
	var recent []info.Sample
	var started, total int64
	interval := func(millis, commands, slowest int64) {
		in := info.Sample{Commands: commands, Max: slowest, Millis: millis, EndMillis: millis}
		if n := len(recent); n > 0 {
			in.EndMillis += recent[n-1].EndMillis
		}
		recent, total = append(recent, in), total+commands
	}
	poll := func(lateMillis int64) {
		elapsed := recent[len(recent)-1].EndMillis + lateMillis
		d, err := json.Marshal(info.Dashboard{Recent: recent, RecentSeconds: 5, ElapsedMillis: elapsed})
		testenv.Must(t, err)
		m := cluster.MemberStatus{ID: "a", State: "leader", StartedMillis: started + 1, Dashboard: d}
		r.observe(began.Add(time.Duration(started+elapsed)*time.Millisecond), led(m))
	}
	interval(5000, 30, 1)
	poll(400)
	poll(4990)
	interval(5000, 200_000, 900_000) // No poll finds it as the newest.
	interval(5000, 30, 1)
	poll(400)
	r.save()
	interval(20_000, 3, 1)
	interval(2000, 500, 1)
	r = New(nil, nil, store, slog.New(slog.DiscardHandler))
	poll(0)
	recent, started = nil, 38_000
	interval(2000, 700, 1)
	poll(400)
	for i, points := range r.record.Points {
		sum, periods, slowest := 0.0, 0, int64(0)
		for _, p := range points {
			if s := p.Nodes["a"]; p.At >= began.Unix() {
				sum += float64(s.Ops) * float64(s.Count) * period.Seconds()
				periods, slowest = periods+s.Count, max(slowest, s.Max)
			}
		}
		if math.Abs(sum-float64(total)) > 1 || periods != 8 || slowest != 900_000 {
			t.Errorf("steps of %s: %.0f of %d commands in %d periods: %v", windows[i].step, sum, total, periods, points)
		}
	}
	if old := r.record.Points[1][0].Nodes["a"]; old.P99 != 7 {
		t.Errorf("the stored history is gone: %+v", old)
	}
}

// A node crashes at any moment after a failover. What it has saved must tell the failover's end, or else own up to a gap.
func TestCrashLeavesNoSilentGap(t *testing.T) {
	const gap = "has no record of the next"
	for after, want := range map[time.Duration]string{
		200 * time.Millisecond: "leads in term 2; " + gap + "; late: leads in term 3",
		2 * time.Second:        "leads in term 2; no leader is known; leads in term 3; " + gap,
	} {
		synctest.Test(t, func(t *testing.T) {
			failover := time.Now().Add(70 * time.Second)
			view := func() cluster.ClusterStatus {
				st := led(node("a", "leader", 1, 0))
				if since := time.Since(failover); since > time.Second {
					st.Term = 3
				} else if since >= 0 {
					st.LeaderID = ""
				}
				return st
			}
			run := func(store Store, length time.Duration) *Recorder {
				status := func(context.Context) cluster.ClusterStatus { return view() }
				r := New(status, func() (string, string) { return view().LeaderID, "" }, store, slog.New(slog.DiscardHandler))
				ctx, cancel := context.WithTimeout(t.Context(), length)
				defer cancel()
				r.Run(ctx)
				return r
			}
			disk := &crashingStore{crash: failover.Add(after)}
			run(disk, time.Hour)
			var got []string
			for _, e := range run(&disk.memoryStore, time.Minute).record.Events[1:] {
				if e.Gap {
					e.Text = e.Text[:len(gap)]
				} else if e.Late {
					e.Text = "late: " + e.Text
				}
				got = append(got, e.Text)
			}
			if text := strings.Join(got, "; "); text != want {
				t.Errorf("a crash after %s: got %q, want %q", after, text, want)
			}
		})
	}
}

// crashingStore keeps nothing that is saved after the crash.
type crashingStore struct {
	memoryStore
	crash time.Time
}

func (s *crashingStore) SaveHistory(v any) error {
	if time.Now().After(s.crash) {
		return nil
	}
	return s.memoryStore.SaveHistory(v)
}

func TestFrozenNodeTellsOfItsGap(t *testing.T) {
	var r Recorder
	began := time.Unix(3600, 0)
	for _, after := range []time.Duration{0, period, period + time.Minute} {
		r.observe(began.Add(after), led(node("a", "leader", 0, 0)))
	}
	if e := r.record.Events; len(e) != 3 || !e[2].Gap || e[2].At != 3605 || !strings.Contains(e[2].Text, " 1m0s") {
		t.Errorf("the events are %+v", e)
	}
}
