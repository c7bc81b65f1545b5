package rollback

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// reign is what one leader has written: a no-op and then commands. Leaders that share a term differ in their seed.
type reign struct{ term, entries, seed uint64 }

// member is a node with a committed log and no goroutines, so it sends a report only when a check makes it.
type member struct {
	Host
	Store
	parttest.Raft
	*Monitor
	t        *testing.T
	entries  *raft.InmemStore
	snapshot Position
	progress []byte
	failed   error
	leader   *member
	dialErr  error
	logged   strings.Builder
}

func (m *member) Applied() uint64       { return m.Last }
func (m *member) Committed() uint64     { return m.Last }
func (m *member) SnapshotIndex() uint64 { return m.snapshot.Index }
func (m *member) Abort(err error)       { m.failed = err }
func (m *member) Failed() error         { return m.failed }

func (m *member) LoadProgress(v any) error { return json.Unmarshal(m.progress, v) }

func (m *member) SaveProgress(v any) (err error) {
	m.progress, err = json.Marshal(v)
	return err
}

func (m *member) Stats() map[string]string {
	s := m.Raft.Stats()
	s["last_snapshot_index"], s["last_snapshot_term"] = fmt.Sprint(m.snapshot.Index), fmt.Sprint(m.snapshot.Term)
	return s
}

func newMember(t *testing.T, reigns ...reign) *member {
	m := &member{t: t, entries: raft.NewInmemStore(), progress: []byte("{}")}
	m.Servers = parttest.Voters("self")
	for _, r := range reigns {
		for i := range r.entries {
			m.Last, m.LastTerm, m.Term = m.Last+1, r.term, r.term
			l := &raft.Log{Index: m.Last, Term: r.term, Type: raft.LogNoop}
			if i > 0 {
				l.Type, l.Data = raft.LogCommand, make([]byte, fsm.EntryHeaderBytes)
				binary.BigEndian.PutUint64(l.Data[2:], r.seed<<32|m.Last)
			}
			testenv.Must(t, m.entries.StoreLog(l))
		}
	}
	return m.restart()
}

func (m *member) restart() *member {
	network := parttest.Network(func(_ transport.Target, _ byte, req []byte) ([]byte, error) {
		if m.dialErr != nil {
			return nil, m.dialErr
		}
		return m.leader.HandleReport(transport.Identity{NodeID: "follower"}, req)
	})
	m.Monitor = NewMonitor(MonitorConfig{
		Addr: func() string { return "" },

		InstanceOf: func(string) string { return "" },
		ID:         "self", Profile: parttest.Profile, Store: m, SyncsLog: func() bool { return true }, Log: m.entries,
		Raft: &raftview.View{Raft: m}, RPC: m.Client("self", network), Logger: slog.New(slog.NewTextHandler(&m.logged, nil)),
	}, m)
	return m
}

type emptySnapshot struct{ raft.FSMSnapshot }

func (emptySnapshot) Persist(raft.SnapshotSink) error { return nil }

// compact replaces the whole log with a snapshot, and restarts the node at once.
func (m *member) compact() *member {
	testenv.Must(m.t, m.KeepHistory(emptySnapshot{}).Persist(nil))
	m.snapshot, m.entries = Position{Term: m.LastTerm, Index: m.Last}, raft.NewInmemStore()
	return m.restart()
}

// install offers a leader's snapshot. If that is accepted, the node restarts with it.
func (m *member) install(leader *member) error {
	m.leader = leader
	err := m.Screen(&raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ID: []byte("leader")}, Term: max(m.Term, leader.Term),
		LastLogIndex: leader.snapshot.Index, LastLogTerm: leader.snapshot.Term,
	})
	if err == nil {
		m.snapshot, m.entries = leader.snapshot, raft.NewInmemStore()
		m.Last, m.LastTerm, m.Term = m.snapshot.Index, m.snapshot.Term, leader.Term
		m.restart()
	}
	return err
}

// hear delivers a report that the leader has sent.
func (m *member) hear(leader *member) {
	report, err := json.Marshal(leader.report())
	testenv.Must(m.t, err)
	_, err = m.HandleReport(transport.Identity{NodeID: "leader"}, report)
	testenv.Must(m.t, err)
}

func TestForkIsFoundWithoutTheLogs(t *testing.T) {
	ours := []reign{{1, 5, 0}, {3, 20, 0}}
	for name, c := range map[string]struct {
		theirs []reign
		forked bool
	}{
		"the same term goes on":        {[]reign{{1, 5, 0}, {3, 300, 0}}, false},
		"a new term follows":           {[]reign{{1, 5, 0}, {3, 20, 0}, {4, 300, 0}}, false},
		"terms without commands":       {[]reign{{1, 5, 0}, {3, 20, 0}, {4, 1, 0}, {6, 1, 0}, {7, 9, 0}}, false},
		"a new term begins early":      {[]reign{{1, 5, 0}, {3, 2, 0}, {4, 300, 0}}, true},
		"only the last entry is lost":  {[]reign{{1, 5, 0}, {3, 19, 0}, {4, 300, 0}}, true},
		"an earlier term goes on":      {[]reign{{1, 5, 0}, {2, 100, 0}, {4, 200, 0}}, true},
		"the term is reused":           {[]reign{{1, 5, 0}, {3, 300, 1}}, true},
		"the term is reused, and ends": {[]reign{{1, 5, 0}, {3, 100, 1}, {4, 200, 1}}, true},
		"the term is reused later":     {[]reign{{1, 6, 0}, {3, 300, 0}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			leader, heir := newMember(t, c.theirs...).compact(), newMember(t)
			testenv.Must(t, heir.install(leader)) // It has never seen the entries.
			for _, leader := range []*member{leader, heir} {
				for _, m := range []*member{newMember(t, ours...), newMember(t, ours...).compact()} {
					// One report is enough, since entries may arrive before the node's own exchange has ended.
					m.hear(leader)
					if m.Forked("leader") != c.forked {
						t.Errorf("after the leader's report, forked is %t", !c.forked)
					}
					if log := m.logged.String(); strings.Contains(log, "TWO HISTORIES") != c.forked {
						t.Errorf("after the leader's report, the log has %q", log)
					}
					err := m.restart().install(leader)
					if _, stopped := errors.AsType[*ForkError](m.failed); stopped != c.forked || (err != nil) != stopped {
						t.Errorf("refused with %v, failed with %v", err, m.failed)
					}
				}
			}
		})
	}
}

func TestSnapshotWaitsForAComparison(t *testing.T) {
	leader := newMember(t, reign{1, 5, 0}, reign{2, 50, 0}).compact()
	cutOff := func(err error, reigns ...reign) *member {
		m := newMember(t, reigns...)
		m.dialErr = err
		return m
	}
	m := cutOff(parttest.ErrDown, reign{1, 5, 0})
	m.hear(newMember(t, reign{1, 5, 0}))
	if err := m.install(leader); !errors.Is(err, errNotCompared) {
		t.Fatalf("with an outdated report: %v", err)
	}
	m.hear(leader)
	testenv.Must(t, m.install(leader))

	m = cutOff(parttest.ErrDown, reign{1, 6, 0})
	m.hear(leader)
	if err := m.install(leader); !errors.Is(err, errForked) {
		t.Errorf("across a fork: %v", err)
	}

	if err := cutOff(new(transport.RemoteError), reign{1, 5, 0}).install(leader); !errors.Is(err, errNotCompared) {
		t.Errorf("from a leader that answers with an error: %v", err)
	}
}

// A new member cannot dial the leader, and gets the snapshot ahead of the leader's report. Later it leads, and offers
// that snapshot to an old copy of the first node, which has led alone in term 2.
func TestNewMemberInheritsTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := newMember(t, reign{1, 20, 0}, reign{3, 50, 0}).compact()
		newcomer := newMember(t)
		newcomer.dialErr = parttest.ErrDown
		time.AfterFunc(reportPeriod, func() { newcomer.hear(leader) })
		testenv.Must(t, newcomer.install(leader))

		oldCopy := newMember(t, reign{1, 5, 0}, reign{2, 3, 0})
		if err := oldCopy.install(newcomer); !errors.Is(err, errForked) {
			t.Errorf("the old copy answers the snapshot with %v", err)
		}
	})
}

// The leader's report does not come, and a new member cannot ask for one.
func TestNewMemberGoesOnWithoutAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newcomer := newMember(t)
		newcomer.dialErr = parttest.ErrDown
		testenv.Must(t, newcomer.install(newMember(t, reign{1, 50, 0}).compact()))
	})
}

func TestHistoryOutlinesTheNewestTerms(t *testing.T) {
	var reigns []reign
	for term := range uint64(100) {
		reigns = append(reigns, reign{term + 1, 10, 0})
	}
	marks := newMember(t, reigns...).report().History
	var tail []Position
	for _, m := range marks[len(marks)-5:] {
		tail = append(tail, m.Position)
	}
	want := []Position{{99, 981}, {99, 982}, {99, 990}, {100, 991}, {100, 992}}
	if len(marks) < marksMax || len(marks) >= marksMax+3 || !slices.Equal(tail, want) {
		t.Errorf("%d marks that end in %v", len(marks), tail)
	}
}

// Nodes compare the first command of a term, so each must find it wherever the configurations lie.
func TestHistoryNotesTheFirstCommandOfATerm(t *testing.T) {
	const first, last = 2, 16
	for configuration := uint64(first + 1); configuration < last; configuration++ {
		at := func(index uint64) Mark {
			m := Mark{Position: Position{Term: 1, Index: index}}
			if index >= first && index != configuration {
				m.Sum = uint32(index)
			}
			return m
		}
		var h History
		h.Extend(at(last), func() Position { return Position{} }, at)
		if got := h.newest(); got != at(first) {
			t.Errorf("with a configuration at %d, it has noted %v", configuration, got)
		}
	}
}
