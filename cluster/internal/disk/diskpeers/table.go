// Package diskpeers keeps what the other members have lately said of their disks, for a leader that must decide whether
// a quorum has space or who should succeed it. A Table is safe for concurrent use.
package diskpeers

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
)

const (
	// PollPeriod is how often a leader should poll its peers, and how long they have to respond.
	PollPeriod   = time.Second
	reportAgeMax = 3 * PollPeriod // older responses are ignored
)

// Report is the part of a peer's status that concerns its disk.
type Report struct {
	Low       bool   // it refuses writes for lack of space
	Critical  bool   // it does not even accept a leader's entries
	Free      uint64 // in bytes, or 0 if it is not monitored
	Slow      bool
	Longest   time.Duration // its longest recent slow write, or 0
	MayLead   bool          // it is not parked, outvoted, an old copy or stopping
	LastIndex uint64
	Applied   uint64
	At        time.Time // when it arrived

	status *api.NodeStatus
}

// Table holds each peer's last report.
type Table struct {
	rpc   *peerrpc.Client
	group *lifecycle.Group

	mu      sync.Mutex
	reports map[string]Report
}

// New returns an empty table.
func New(rpc *peerrpc.Client, g *lifecycle.Group) *Table {
	return &Table{rpc: rpc, group: g, reports: make(map[string]Report)}
}

// Poll asks the other servers for their status in the background. The returned function waits for them.
func (t *Table) Poll(servers []raft.Server) (wait func()) { return t.PollWithin(servers, PollPeriod) }

// PollWithin is Poll with a limit of its own on the time for a response.
func (t *Table) PollWithin(servers []raft.Server, limit time.Duration) (wait func()) {
	var wg sync.WaitGroup
	for s := range api.Others(servers, t.rpc.Self) {
		wg.Add(1)
		t.group.Go(func() {
			defer wg.Done()
			t.poll(s, limit)
		})
	}
	return wg.Wait
}

func (t *Table) poll(s raft.Server, limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var st api.NodeStatus
	if err := t.rpc.CallJSON(ctx, t.rpc.Target(s), peerrpc.MethodStatus, nil, &st); err != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reports[st.ID] = Report{
		Low: st.DiskLow, Critical: st.DiskLow && !st.TakesEntries, Free: st.DiskFreeBytes,
		Slow: st.DiskSlow, Longest: time.Duration(st.DiskStallMillis) * time.Millisecond,
		MayLead:   st.Parked == nil && st.Outvoted == "" && st.OldCopy == "" && st.Awaits == "" && st.Stopping == "",
		LastIndex: st.LastIndex, Applied: st.AppliedIndex, At: t.rpc.Now(), status: &st,
	}
}

// Get returns a peer's report, or the zero value if it has not reported recently.
func (t *Table) Get(id string) (Report, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r, ok := t.reports[id]; ok && t.rpc.Now().Sub(r.At) <= reportAgeMax {
		return r, true
	}
	return Report{}, false
}

// Statuses returns the whole responses of the servers that have reported recently. They must not be changed.
func (t *Table) Statuses(servers []raft.Server) (all []*api.NodeStatus) {
	for _, s := range servers {
		if r, ok := t.Get(string(s.ID)); ok {
			all = append(all, r.status)
		}
	}
	return all
}

// Handicap ranks a peer as a leader. Lower is better.
func (t *Table) Handicap(id string) int {
	switch r, ok := t.Get(id); {
	case ok && !r.MayLead:
		return 3
	case r.Low:
		return 2
	case r.Slow:
		return 1
	}
	return 0
}
