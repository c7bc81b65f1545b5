package progress

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

// world is n1, which is watched, and the peers that answer it. The test runs the rounds, so nothing needs a lock.
type world struct {
	*Watcher
	applied  uint64
	arriving int64
	peers    map[string]*api.NodeStatus // CommitIndex is what a probe reports as applied
	// narrow loses the answers that are larger than a probe's.
	narrow bool
}

func (w *world) Applied() uint64      { return w.applied }
func (w *world) ArrivingBytes() int64 { return w.arriving }
func (w *world) Removed() bool        { return false }
func (w *world) ReplacingData() bool  { return false }
func (w *world) Obstacle() string     { return "" }

func (w *world) answer(to transport.Target, method byte, _ []byte) ([]byte, error) {
	st := w.peers[to.NodeID]
	switch {
	case st == nil:
		return nil, errors.New("connection refused")
	case method == peerrpc.MethodProbe:
		return probe.Response{Applied: st.CommitIndex}.Append(nil), nil
	case w.narrow:
		return nil, errors.New("timed out")
	}
	return json.Marshal(st)
}

// run calls step before each of ten rounds, and reports whether n1 is stuck then.
func (w *world) run(step func()) (stuck bool) {
	for range 10 {
		time.Sleep(period)
		step()
		w.round()
	}
	return w.Stall().For >= api.StuckAfter
}

// inWorld starts with n1 and n3 at entry 1, and the leader n2 at entry 1000.
func inWorld(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{applied: 1, peers: map[string]*api.NodeStatus{
			"n2": {State: "leader", CommitIndex: 1000, AppliedIndex: 1000},
			"n3": {State: "follower", CommitIndex: 1, AppliedIndex: 1},
		}}
		r := &parttest.Raft{Servers: parttest.Voters("n1", "n2", "n3")}
		w.Watcher = New(Config{
			Raft: r.View(), RPC: r.Client("n1", parttest.Network(w.answer)), Life: parttest.Life(t),
			Logger: slog.New(slog.DiscardHandler),
		}, w)
		test(t, w)
	})
}

func TestWhoIsStuck(t *testing.T) {
	for name, c := range map[string]struct {
		step               func(w *world)
		stuck, othersServe bool
	}{
		"lacks one entry":           {func(w *world) { w.applied = 999 }, true, true},
		"is up to date":             {func(w *world) { w.applied = 1000 }, false, false},
		"advances slowly":           {func(w *world) { w.applied++ }, false, false},
		"gets a large message":      {func(w *world) { w.arriving += 10_000 }, false, false},
		"never gets all of it":      {func(w *world) { w.arriving = (w.arriving + 10_000) % 30_000 }, true, true},
		"gets only small packets":   {func(w *world) { w.arriving += 100 }, true, true},
		"all hang in one entry":     {func(w *world) { w.peers["n2"].AppliedIndex = 1 }, false, false},
		"only a witness is further": {func(w *world) { w.peers["n2"].Witness = true }, true, false},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			if stuck := w.run(func() { c.step(w) }); stuck != c.stuck || w.Stall().OthersServe != c.othersServe {
				t.Errorf("%s: %+v", name, w.Stall())
			}
		})
	}
}

func TestStallEndsOnlyByAdvancing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.run(func() {})
		if !w.run(func() { clear(w.peers) }) || w.Stall().OthersServe {
			t.Errorf("the others are gone: %+v", w.Stall())
		}
		w.applied++
		if stall := w.Stall(); stall != (Stall{}) {
			t.Errorf("it has advanced: %+v", stall)
		}
	})
}

func TestNodeWithoutAnswersDoesNotJudgeItself(t *testing.T) {
	for name, c := range map[string]struct {
		step     func(w *world)
		informed bool
	}{
		"all answer":                 {func(*world) {}, true},
		"nobody answers":             {func(w *world) { clear(w.peers) }, false},
		"only probes are answered":   {func(w *world) { w.narrow = true }, false},
		"it advances all the same":   {func(w *world) { clear(w.peers); w.applied++ }, true},
		"a probe finds none further": {func(w *world) { w.narrow = true; w.applied = 1000 }, true},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.run(func() { c.step(w) })
			if w.Informed() != c.informed {
				t.Errorf("%s: Informed is %t", name, w.Informed())
			}
		})
	}
}

func TestSnapshotIsProgressUnlessItKeepsFailing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		begin := func() io.Reader { return w.Receive(strings.NewReader(strings.Repeat("x", 100)), 100) }
		read := func(r io.Reader) { _, _ = r.Read(make([]byte, 1)) } // The reader has bytes enough.
		slow := begin()
		if w.run(func() { read(slow) }) || !w.Receiving() {
			t.Errorf("a snapshot arrives: %+v", w.Stall())
		}
		if !w.run(func() {}) {
			t.Error("the snapshot has stopped, but the node is not stuck")
		}
		if !w.run(func() { read(begin()) }) {
			t.Error("every snapshot fails at once, but the node is not stuck")
		}
	})
}

func TestStillFor(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.run(func() { clear(w.peers) })
		if d := w.StillFor(); d < api.StuckAfter {
			t.Errorf("it has applied nothing, but is still for only %s", d)
		}
		w.applied++
		if d := w.StillFor(); d != 0 {
			t.Errorf("it has just applied an entry, but is still for %s", d)
		}
		w.run(func() { w.arriving += 10_000 })
		if d := w.StillFor(); d != 0 {
			t.Errorf("a large message arrives, but it is still for %s", d)
		}
	})
}

func TestPeerStall(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.run(func() {})
		if behind, further := w.PeerStall("n3", 1), w.PeerStall("n2", 1000); behind < api.StuckAfter || further != 0 {
			t.Errorf("n3 has stalled for %s, and n2 for %s", behind, further)
		}
		if d := w.PeerStall("n3", 2); d != 0 {
			t.Errorf("n3 has advanced, but has stalled for %s", d)
		}
	})
}

func TestWhoIsCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		step   func(w *world)
		cutOff bool
	}{
		"hears nobody":               {func(w *world) { clear(w.peers) }, true},
		"hears nobody, but advances": {func(w *world) { clear(w.peers); w.applied++ }, false},
		"hears a majority":           {func(w *world) { delete(w.peers, "n2") }, false},
		"gets only small answers":    {func(w *world) { w.narrow = true }, true},
		"knows that it is stuck":     {func(*world) {}, false},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.run(func() { c.step(w) })
			if d := w.CutOffFor(); (d >= api.StuckAfter) != c.cutOff {
				t.Errorf("%s: cut off for %s", name, d)
			}
		})
	}
}

func TestFrozenProcessIsNotCutOff(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.run(func() {})
		time.Sleep(time.Minute)
		clear(w.peers) // The calls that were in flight have timed out.
		w.round()
		if d := w.CutOffFor(); d >= api.StuckAfter {
			t.Errorf("cut off for %s after one round", d)
		}
	})
}
