// Package followers shows a node's followers as Redis shows its replicas, and counts them for WAIT. A count is never
// too high: it rests on probes, and on the quorum that a commit implies. A Set is safe for concurrent use.
package followers

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Replica is what the leader knows of a follower.
type Replica struct {
	ID, RespAddr, RaftAddr string
	Voter, Witness         bool
	Online                 bool
	Applied                uint64
	// Lag is how long ago the follower answered last.
	Lag time.Duration
	// TLSPort is that of fsm.Member.
	TLSPort int
}

// Raft is the node's Raft instance.
type Raft interface {
	// Servers returns the latest configuration, and ConfigurationIndex the index of its entry.
	Servers() []raft.Server
	ConfigurationIndex() uint64
	CommitIndex() uint64
}

// Config configures a Set. All fields are required.
type Config struct {
	Raft   Raft
	Probes *probe.Table
	Member func(id string) (fsm.Member, bool) // a member's record in the log
	Self   string                             // the node's ID
	Clock  api.Clock
	Group  *lifecycle.Group
	Commit time.Duration // api.Profile.Commit, which paces the probes of waiting clients
}

// Set is the other members of a node's cluster.
type Set struct {
	cfg      Config
	probedAt atomic.Int64 // when Wait last probed the followers, in Unix nanoseconds
}

// New returns a Set.
func New(cfg Config) *Set { return &Set{cfg: cfg} }

// roundTimeout is how long the followers have to respond to one round of probes.
const roundTimeout = 300 * time.Millisecond

// List returns every member but this node, as of its last probe.
func (rs *Set) List() []Replica {
	now := rs.cfg.Clock.Now()
	var out []Replica
	for s := range api.Others(rs.cfg.Raft.Servers(), rs.cfg.Self) {
		id := string(s.ID)
		r := Replica{ID: id, Voter: s.Suffrage == raft.Voter, Online: rs.cfg.Probes.Alive(id)}
		if m, ok := rs.cfg.Member(id); ok {
			r.RespAddr, r.RaftAddr, r.Witness, r.TLSPort = m.RespAddr, m.RaftAddr, m.Witness, m.TLSPort
		}
		if seen, ok := rs.cfg.Probes.Get(id); ok {
			r.Applied, r.Lag = seen.Applied, now.Sub(seen.At)
			r.Online = r.Online && !seen.Disconnected // Redis too drops a replica as soon as its connection ends.
		}
		out = append(out, r)
	}
	return out
}

// Count returns how many followers certainly have the entry at index, which this node must have applied. As in
// INFO, a follower that is not online is left out.
func (rs *Set) Count(index uint64) int {
	// The entry is committed, so a quorum that includes this node has it.
	voters := api.CountVoters(rs.cfg.Raft.Servers())
	if rs.cfg.Raft.ConfigurationIndex() > rs.cfg.Raft.CommitIndex() {
		voters-- // a node that is being added may not have counted when the entry was committed
	}
	sure, count := voters/2, 0
	for _, r := range rs.List() {
		if r.Online && r.Applied >= index {
			count++
		}
	}
	return max(sure, count)
}

// Wait waits until want followers have the entry at index, or until ctx ends, and returns how many have it. For
// index 0 it counts the followers that respond.
func (rs *Set) Wait(ctx context.Context, index uint64, want int) int {
	if index == 0 {
		return rs.waitReachable(ctx, want)
	}
	period := max(rs.cfg.Commit, time.Millisecond)
	for {
		got := rs.Count(index)
		if got >= want {
			return got
		}
		now, last := rs.cfg.Clock.Now().UnixNano(), rs.probedAt.Load()
		if now-last > int64(period/2) && rs.probedAt.CompareAndSwap(last, now) { // waiters share one probe
			rs.cfg.Probes.ProbeEach(rs.cfg.Raft.Servers(), func() {})
		}
		if !rs.cfg.Group.Sleep(ctx, period) {
			return rs.Count(index)
		}
	}
}

// waitReachable waits until want followers respond, or until ctx ends. Witnesses do not count as Redis replicas.
func (rs *Set) waitReachable(ctx context.Context, want int) int {
	for last := 0; ; {
		began, got := rs.cfg.Clock.Now(), 0
		rs.cfg.Probes.All(ctx, roundTimeout)
		for _, r := range rs.List() {
			if seen, ok := rs.cfg.Probes.Get(r.ID); ok && !r.Witness && !seen.At.Before(began) {
				got++
			}
		}
		if ctx.Err() != nil {
			return max(last, got) // the last round may have been cut short
		}
		last = got
		if got >= want || !rs.cfg.Group.Sleep(ctx, tick.Busy) {
			return got
		}
	}
}
