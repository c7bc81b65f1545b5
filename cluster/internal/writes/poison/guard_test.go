package poison

import (
	"encoding/json"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// machine is a node's directory and its current process.
type machine struct {
	*Guard
	t     *testing.T
	store *raft.InmemStore
	word  uint64
	old   bool // an old build may have run
}

func (m *machine) Load() uint64            { return m.word }
func (m *machine) Store(word uint64) error { m.word = word; return nil }
func (m *machine) Reset() error            { return m.Store(0) }

const bad = 5

func entry(index, term uint64) *raft.Log {
	return &raft.Log{Index: index, Term: term, Data: fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})}
}

func verdict(index, term uint64, v Verdict) []*raft.Log {
	body, _ := json.Marshal(v)
	head := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryVoid})
	return []*raft.Log{{Index: index, Term: term, Data: append(head, body...)}}
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, store: raft.NewInmemStore()}
	m.kill()
	for i := range uint64(bad + 2) {
		_ = m.store.StoreLog(entry(i+1, 1))
	}
	return m
}

func (m *machine) kill() {
	var err error
	fail := func(err error) { m.t.Error(err) }
	m.Guard, err = Open(Config{Stable: m.store, Log: m.store, Progress: m, Proves: !m.old, Fail: fail})
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) finish(index uint64) { testenv.Must(m.t, m.Finish(index)) }

func (m *machine) show() { testenv.Must(m.t, m.Show()) }

func (m *machine) cutPower() { m.word = 0; m.kill() }

// reach replays the log and begins the entry at index, unless the node parks.
func (m *machine) reach(index uint64) {
	for i := uint64(1); i <= index; i++ {
		logs := []*raft.Log{entry(i, 1)}
		if m.Admit(logs) == 0 {
			m.Park(logs)
			return
		}
		_, _ = m.Begin(logs[0])
		if i < index {
			m.finish(i)
		}
	}
}

func (m *machine) dieUntilParked() {
	for m.reach(bad); m.Parked() == nil; m.reach(bad) {
		m.kill()
	}
}

func TestProof(t *testing.T) {
	for name, tc := range map[string]struct {
		first func(m *machine) // ends the first attempt
		want  Answer
	}{
		"killed":                  {func(m *machine) { m.kill() }, Unseen},
		"killed, then power cuts": {func(m *machine) { m.kill(); m.cutPower(); m.reach(bad); m.cutPower() }, Unseen},
		"killed, then earlier":    {func(m *machine) { m.kill(); m.reach(bad - 2); m.kill() }, Unseen},
		"power cut":               {func(m *machine) { m.cutPower() }, Doubtful},
		"slow, power cut":         {func(m *machine) { m.Watch(); m.Watch(); m.cutPower() }, Unseen},
		"slow, finished":          {func(m *machine) { m.Watch(); m.Watch(); m.finish(bad); m.cutPower() }, Finished},
		"finished, killed":        {func(m *machine) { m.finish(bad); m.kill() }, Finished},
		"finished, power cut":     {func(m *machine) { m.finish(bad); m.cutPower() }, Doubtful},
		"finished when repeated":  {func(m *machine) { m.kill(); m.reach(bad); m.finish(bad); m.cutPower() }, Finished},
		"killed in the next":      {func(m *machine) { m.reach(bad + 1); m.kill() }, Finished},
		"shown":                   {func(m *machine) { m.show(); m.kill() }, Doubtful},
		"shown when repeated":     {func(m *machine) { m.kill(); m.reach(bad); m.show(); m.cutPower() }, Doubtful},
		"old build":               {func(m *machine) { m.old = true; m.kill(); m.old = false }, Doubtful},
	} {
		m := newMachine(t)
		m.reach(bad)
		tc.first(m)
		m.dieUntilParked()
		if got, err := m.Ask(bad, bad-1, Ballot{}); got != tc.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", name, got, err, tc.want)
		}
	}
}

// failedStore is a stable store that can no longer be written.
type failedStore struct{ raft.StableStore }

func (failedStore) Set(_, _ []byte) error { return io.ErrShortWrite }

// The caller of Show and Finish holds the state machine's lock, so its goroutine must not end.
func TestProofThatCannotBeRemovedIsAnError(t *testing.T) {
	for name, remove := range map[string]func(*Guard) error{
		"Show":   (*Guard).Show,
		"Finish": func(g *Guard) error { return g.Finish(bad) },
	} {
		m := newMachine(t)
		m.reach(bad)
		m.Watch()
		m.Watch()
		m.cfg.Stable = failedStore{m.store}
		if err := remove(m.Guard); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("%s lets a client see an entry whose proof stays: %v", name, err)
		}
	}
}

func TestProofThatCannotBeStoredEndsTheGoroutine(t *testing.T) {
	m := newMachine(t)
	m.reach(bad)
	var failure error
	m.cfg.Stable, m.cfg.Fail = failedStore{m.store}, func(err error) { failure = err }
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.Watch()
		m.Watch()
		t.Error("the caller goes on without the record")
	}()
	<-ended
	if !errors.Is(failure, io.ErrShortWrite) {
		t.Errorf("the node is told: %v", failure)
	}
}

func TestDeathsElsewhereDoNotPark(t *testing.T) {
	m := newMachine(t)
	for i := range uint64(20) {
		m.reach(2 + i%2)
		m.kill()
		m.reach(bad)
		m.cutPower()
		if m.Admit([]*raft.Log{entry(2, 1), entry(3, 1), entry(bad, 1)}) != 3 {
			t.Fatal("parked in round", i)
		}
	}
}

func TestPromiseBindsUntilTheLogAnswers(t *testing.T) {
	b := Ballot{Term: 2, Serial: 2}
	for name, tc := range map[string]struct {
		logs           []*raft.Log
		released, void bool
	}{
		"same term":          {logs: []*raft.Log{entry(9, 2)}},
		"earlier attempt":    {logs: verdict(9, 2, Verdict{Index: bad, Ballot: Ballot{2, 1}})},
		"given up":           {logs: verdict(9, 2, Verdict{Index: bad, Ballot: b}), released: true},
		"next term":          {logs: []*raft.Log{entry(9, 3)}, released: true},
		"verdict comes late": {logs: verdict(9, 3, Verdict{Index: bad, Ballot: b, Void: true}), released: true},
		"void":               {logs: verdict(9, 2, Verdict{Index: bad, Ballot: b, Void: true}), released: true, void: true},
	} {
		m := newMachine(t)
		m.dieUntilParked()
		if got, err := m.Ask(bad, bad-1, b); got != Unseen {
			t.Fatal(got, err)
		}
		m.cutPower()
		m.reach(bad)
		m.Park(tc.logs)
		req := &raft.AppendEntriesRequest{Entries: []*raft.Log{entry(bad, 1)}}
		if sent := m.Rewrite(req) == nil; sent != tc.released || IsStandIn(req.Entries[0]) != tc.void {
			t.Errorf("%s: sent %v: %+v", name, sent, req.Entries[0])
		}
		if _, err := m.Ask(bad, bad-1, b); (err != nil) != (tc.released && !tc.void) {
			t.Errorf("%s: a repeated request: %v", name, err)
		}
		_ = m.Retry()
		if _, resumes := m.Resume(); resumes != tc.released {
			t.Errorf("%s: resumes: %v", name, resumes)
		}
	}
}

func TestSnapshotThatSkipsTheVerdictDropsTheEntry(t *testing.T) {
	m := newMachine(t)
	m.dieUntilParked()
	_, _ = m.Ask(bad, bad-1, Ballot{2, 1})
	if err := m.Restored(100); err != nil {
		t.Fatal(err)
	}
	if first, _ := m.store.FirstIndex(); first != bad+1 || m.Parked() != nil {
		t.Errorf("the log begins at %d; parked at %v", first, m.Parked())
	}
}

func TestNodeThatAppliedAVoidEntryStops(t *testing.T) {
	m := newMachine(t)
	m.reach(bad + 1)
	logs := verdict(9, 2, Verdict{Index: bad, Ballot: Ballot{2, 1}, Void: true})
	if _, err := m.Begin(logs[0]); !errors.Is(err, ErrDiverged) {
		t.Error(err)
	}
}

func TestDescriptionHasEachCommandAndNoValues(t *testing.T) {
	p := command.NewProposal(command.Discard)
	for _, name := range []string{"set", "SET", "sort", "set"} {
		p.AddCall(0, [][]byte{[]byte(name), []byte("key\n"), []byte("secret")})
	}
	if got, want := describeCalls(p.Body), `SET "key\n" ... and 2 more; SORT "key\n" ...`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestApplyingAllocatesNothing(t *testing.T) {
	m, logs := newMachine(t), []*raft.Log{entry(1, 1)}
	if n := testing.AllocsPerRun(10, func() { m.Admit(logs); _, _ = m.Begin(logs[0]); _ = m.Finish(1) }); n != 0 {
		t.Error(n)
	}
}
