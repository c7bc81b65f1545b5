package rollback

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

// server is the voter a beside b and c, with a monitor whose goroutines may run. It is in term 4, and has applied 10 of
// its 12 entries of that term. Its fields are set before the monitor is made.
type server struct {
	*Monitor
	parttest.Raft
	disk
	applied      atomic.Uint64
	snapshot     uint64
	hearsLeader  bool
	unsynced     bool
	leads        bool
	confirmErr   error
	catchUpErr   error
	reportOf     func(id string) (Report, error)
	answerOthers func(method byte) ([]byte, error) // the calls that are no reports
	failure      error
	stranger     ForgottenMember // the one without which it leads alone
	withdrawn    bool

	callsMu sync.Mutex
	calls   map[string]int // the reports sent, by member
}

// disk is a Store.
type disk struct {
	diskMu    sync.Mutex
	progress  []byte
	writes    int
	writeErr  error
	committed atomic.Uint64
}

func (d *disk) LoadProgress(v any) error { return json.Unmarshal(d.progress, v) }
func (d *disk) Committed() uint64        { return d.committed.Load() }

func (d *disk) SaveCommitted(index uint64) error {
	d.committed.Store(index)
	return nil
}

func (d *disk) SaveProgress(v any) error {
	d.diskMu.Lock()
	defer d.diskMu.Unlock()
	d.writes++
	d.progress, _ = json.Marshal(v)
	return d.writeErr
}

// newServer makes a server whose peers are down. prepare may change it, and its monitor's configuration.
func newServer(t *testing.T, prepare func(*server, *MonitorConfig)) *server {
	s := &server{
		Raft:     parttest.Raft{Term: 4, Last: 12, LastTerm: 4, Servers: parttest.Voters(three...)},
		reportOf: func(string) (Report, error) { return Report{}, parttest.ErrDown }, calls: make(map[string]int),
		answerOthers: func(byte) ([]byte, error) { return nil, parttest.ErrDown },
	}
	s.applied.Store(10)
	s.progress = []byte("{}")
	life := parttest.Life(t)
	cfg := MonitorConfig{
		Addr: func() string { return "" },

		ID: "a", Instance: "i", InstanceOf: func(string) string { return "" }, Profile: parttest.Profile, Store: &s.disk,
		SyncsLog: func() bool { return !s.unsynced }, Stopping: life.Closing(), Raft: &raftview.View{Raft: s},
		Log: newMember(t, reign{4, 12, 0}).entries, RPC: s.Client("a", s), Life: life, Logger: parttest.Logger,
	}
	if prepare != nil {
		prepare(s, &cfg)
	}
	s.Monitor = NewMonitor(cfg, s)
	return s
}

func peersAnswer(s *server, _ *MonitorConfig) {
	s.reportOf = func(string) (Report, error) { return Report{}, nil }
}

func oldCopy(_ *server, cfg *MonitorConfig) { cfg.OldCopy = true }

func (s *server) Applied() uint64                           { return s.applied.Load() }
func (s *server) WaitFor(uint64) (<-chan struct{}, func())  { return nil, func() {} }
func (s *server) WaitApplied(context.Context, uint64) error { return s.catchUpErr }
func (s *server) SnapshotIndex() uint64                     { return s.snapshot }
func (s *server) Abort(err error)                           { s.failure = err }
func (s *server) Failed() error                             { return s.failure }

func (s *server) LeadsAloneWithout(m ForgottenMember) bool { return m.NodeID != "" && m == s.stranger }
func (s *server) ReviewDirectory()                         { s.withdrawn = s.Forgotten() != "" }

func (s *server) ConfirmOwnLeadership() (term, last uint64, leads bool, err error) {
	return s.Term, s.Last, s.leads, s.confirmErr
}

func (s *server) LastContact() time.Time {
	if s.hearsLeader {
		return time.Now()
	}
	return time.Time{}
}

// Go implements peerrpc.Network.
func (s *server) Go(to transport.Target, method byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	if method != peerrpc.MethodProgress {
		resp, err := s.answerOthers(method)
		done(resp, transport.Identity{}, err)
		return
	}
	s.callsMu.Lock()
	s.calls[to.NodeID]++
	s.callsMu.Unlock()
	report, err := s.reportOf(to.NodeID)
	resp, _ := json.Marshal(report)
	done(resp, transport.Identity{NodeID: to.NodeID}, err)
}

// run runs the monitor's goroutines for d.
func (s *server) run(d time.Duration) {
	s.Start()
	time.Sleep(d)
	s.cfg.Life.Wait()
}

func (s *server) trust() {
	answerPlainly(s.guard, "b")
	answerPlainly(s.guard, "c")
}
