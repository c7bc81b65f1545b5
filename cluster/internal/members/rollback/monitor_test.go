package rollback

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// node has applied a log of three entries of term 1.
type node struct {
	Host
	failed error
}

func (*node) Applied() uint64       { return 3 }
func (*node) SnapshotIndex() uint64 { return 0 }
func (n *node) Abort(err error)     { n.failed = err }

func newMonitor(t *testing.T, n *node) *Monitor {
	log := raft.NewInmemStore()
	testenv.Must(t, log.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}, {Index: 3, Term: 1}}))
	r := &parttest.Raft{Term: 2, Last: 3, LastTerm: 1, Servers: parttest.Voters("n1")}
	return NewMonitor(MonitorConfig{
		Addr: func() string { return "" },

		ID: "n1", Profile: parttest.Profile, SyncsLog: func() bool { return true }, Raft: r.View(), Log: log,
		InstanceOf: func(string) string { return "" }, Store: &disk{progress: []byte("{}")}, Logger: parttest.Logger,
	}, n)
}

func TestNodeStopsBeforeItLosesACommittedEntry(t *testing.T) {
	for name, c := range map[string]struct {
		term  uint64
		entry raft.Log
		stops bool
	}{
		"the same entry":        {2, raft.Log{Index: 3, Term: 1}, false},
		"a new entry":           {2, raft.Log{Index: 4, Term: 2}, false},
		"another entry":         {2, raft.Log{Index: 3, Term: 2}, true},
		"from a deposed leader": {1, raft.Log{Index: 3, Term: 2}, false},
	} {
		n := new(node)
		err := newMonitor(t, n).Screen(&raft.AppendEntriesRequest{Term: c.term, Entries: []*raft.Log{&c.entry}})
		if _, stopped := errors.AsType[*ForkError](n.failed); stopped != c.stops || (err != nil) != c.stops {
			t.Errorf("%s for a committed index: refused with %v, failed with %v", name, err, n.failed)
		}
	}
}

func TestNoCampaignBeforeTheMonitorExists(t *testing.T) {
	var early *Monitor
	req := &raft.RequestVoteRequest{Term: 3}
	if early.CheckCampaign("n2", req) == nil {
		t.Error("the request may be sent")
	}
	testenv.Must(t, newMonitor(t, new(node)).CheckCampaign("n2", req))
}
