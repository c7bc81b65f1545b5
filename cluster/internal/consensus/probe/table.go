// Package probe asks the other members for their term, progress and clock, and keeps their last responses. Reads,
// promotions, transfers and the log's clock all rest on this one small message.
//
// A Table is safe for concurrent use. It starts no goroutine: responses are recorded on the transport's, and it probes
// only when it is asked to.
package probe

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logclock"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft is the node's Raft instance.
type Raft interface {
	// Servers returns the latest configuration.
	Servers() []raft.Server
	CurrentTerm() uint64
	LastIndex() uint64
	CommitIndex() uint64
}

// Table keeps each peer's last response.
type Table struct {
	raft      Raft
	rpc       *peerrpc.Client
	clock     api.Clock
	profile   api.Profile
	quorumRTT atomic.Int64 // see NetworkDelay

	mu       sync.Mutex
	probes   map[string]Record
	reported map[string]progress // see RecordApplied
}

// Record is a peer's last response.
type Record struct {
	Response
	Instance string // the responder's data directory; a node may rejoin with a new one
	At       time.Time
	// CommitAtSend is the local commit index when the probe was sent, which the peer must have applied to count as
	// caught up. In a busy cluster it would never reach a later one.
	CommitAtSend uint64
	// Disconnected is set if a later probe could not connect to the peer, as after the peer's process has ended.
	Disconnected bool

	clock logclock.Range
	// rtt is the shortest recent round trip, which approximates the network delay without queueing.
	rtt time.Duration
}

// RoundTrip returns the shortest recent round trip to the peer.
func (r Record) RoundTrip() time.Duration { return r.rtt }

type progress struct {
	applied uint64
	at      time.Time
}

// NewTable returns an empty table.
func NewTable(r Raft, rpc *peerrpc.Client, clock api.Clock, profile api.Profile) *Table {
	return &Table{
		raft: r, rpc: rpc, clock: clock, profile: profile,
		probes: make(map[string]Record), reported: make(map[string]progress),
	}
}

// Record stores a response that has just arrived, given the elapsed time and the commit index when the probe was sent.
func (t *Table) Record(peer transport.Identity, r Response, sent time.Duration, commit uint64) {
	wall, elapsed := time.UnixMilli(r.WallMillis), t.clock.Elapsed()
	seen := Record{
		Response: r, Instance: peer.Instance, At: t.clock.Now(), CommitAtSend: commit, rtt: elapsed - sent,
		clock: logclock.Range{Earliest: wall.Add(-elapsed), Latest: wall.Add(time.Millisecond - sent)},
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.probes[peer.NodeID]; ok {
		seen.rtt = min(seen.rtt, last.rtt+seen.At.Sub(last.At)/rttAging)
	}
	t.probes[peer.NodeID] = seen
}

// Get returns a peer's last response.
func (t *Table) Get(id string) (Record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, ok := t.probes[id]
	return r, ok
}

// Sample implements logclock.Peers.
func (t *Table) Sample(id string) (logclock.Range, time.Time, bool) {
	r, ok := t.Get(id)
	return r.clock, r.At, ok
}

// AliveWithin is how recently a node must have responded to count as reachable, unless two heartbeats take longer.
const AliveWithin = 2 * time.Second

// Alive reports whether a peer has responded recently.
func (t *Table) Alive(id string) bool {
	r, ok := t.Get(id)
	return ok && t.clock.Now().Sub(r.At) < max(AliveWithin, 2*t.profile.Heartbeat)
}

// RecordApplied stores an applied index that a peer has just reported in its status.
func (t *Table) RecordApplied(id string, applied uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reported[id] = progress{applied, t.clock.Now()}
}

// LastKnown returns a peer's applied index from its most recent response of either kind.
func (t *Table) LastKnown(id string) (applied uint64, at time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	st, reported := t.reported[id]
	if r, probed := t.probes[id]; probed && (!reported || r.At.After(st.at)) {
		return r.Applied, r.At, true
	}
	return st.applied, st.at, reported
}

// Drop forgets a peer.
func (t *Table) Drop(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.probes, id)
	delete(t.reported, id)
}

// ageMax is the age from which the response of a server that has applied the whole log is refreshed.
const ageMax = 700 * time.Millisecond

// Refresh is ProbeEach for periodic callers. It skips the servers that can have no progress to report.
func (t *Table) Refresh(servers []raft.Server) {
	now, term, last := t.clock.Now(), t.raft.CurrentTerm(), t.raft.LastIndex()
	t.ProbeEach(slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool {
		seen, ok := t.Get(string(s.ID))
		return ok && !seen.Disconnected && seen.Term == term && seen.Applied == last && now.Sub(seen.At).Abs() < ageMax
	}), func() {})
}

// ProbeEach probes the other servers in the background, and calls done once for each response or failure.
func (t *Table) ProbeEach(servers []raft.Server, done func()) {
	began, sent, commit := t.clock.Now(), t.clock.Elapsed(), t.raft.CommitIndex()
	for s := range api.Others(servers, t.rpc.Self) {
		record := func(resp []byte, peer transport.Identity, err error) {
			defer done()
			if errors.Is(err, transport.ErrDial) || errors.Is(err, transport.ErrBackoff) {
				t.noteDisconnected(string(s.ID), began)
			}
			if err != nil {
				return
			}
			if r, err := Decode(resp); err == nil {
				t.Record(peer, r, sent, commit)
			}
		}
		t.rpc.Go(t.rpc.Target(s), peerrpc.MethodProbe, Request(0), began.Add(peerrpc.Timeout), record)
	}
}

// noteDisconnected records that a probe could not connect, unless the peer has responded since that probe began.
func (t *Table) noteDisconnected(id string, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if seen, ok := t.probes[id]; ok && !seen.At.After(began) {
		seen.Disconnected = true
		t.probes[id] = seen
	}
}

// All probes the other nodes and waits up to limit for them. Decisions based on reachability start with it, because a
// new leader's information is stale or missing.
func (t *Table) All(ctx context.Context, limit time.Duration) {
	servers := t.raft.Servers()
	answered := make(chan struct{}, len(servers))
	t.ProbeEach(servers, func() { answered <- struct{}{} })
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for range api.Others(servers, t.rpc.Self) {
		select {
		case <-answered:
		case <-timeout.C:
			return
		case <-ctx.Done():
			return
		case <-t.rpc.Closing:
			return
		}
	}
}

const (
	// networkDelayMin is the round trip from which overlapping entries and read-index rounds saves more time than
	// their smaller batches cost.
	networkDelayMin = time.Millisecond
	// rttAging lets the shortest known round trip grow by a millisecond every five seconds, because routes change.
	rttAging = 5000
)

// MeasureNetwork derives NetworkDelay from the leader's probes, and returns it.
func (t *Table) MeasureNetwork(servers []raft.Server) time.Duration {
	var rtts []time.Duration
	for _, s := range servers {
		if seen, ok := t.Get(string(s.ID)); ok && s.Suffrage == raft.Voter && t.Alive(string(s.ID)) {
			rtts = append(rtts, seen.rtt)
		}
	}
	slices.Sort(rtts)
	var rtt time.Duration
	if need := api.CountVoters(servers) / 2; need > 0 && need <= len(rtts) && rtts[need-1] >= networkDelayMin {
		rtt = rtts[need-1]
	}
	t.quorumRTT.Store(int64(rtt))
	return rtt
}

// NetworkDelay is the round trip to the nearest majority, or 0 if that is less than networkDelayMin.
func (t *Table) NetworkDelay() time.Duration { return time.Duration(t.quorumRTT.Load()) }
