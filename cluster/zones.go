package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/members/zones"
	"github.com/redoubtdb/redoubt/fsm"
)

type (
	// ZoneStatus describes a zone, and what its loss would cost.
	ZoneStatus = api.ZoneStatus
	// ZoneCost is what the loss of a zone would cost.
	ZoneCost = api.ZoneCost
	// SiteReport is the part of a node's status that concerns zones.
	SiteReport = api.SiteReport
	// LogEnd says how far a node's log goes.
	LogEnd = api.LogEnd
)

// The costs of a zone's loss, from the least to the greatest.
const (
	CostNothing      = api.CostNothing
	CostAvailability = api.CostAvailability // writes stop until it is back, but another zone has all of them
	CostRecentWrites = api.CostRecentWrites // writes stop, and the newest are nowhere else
	CostAllData      = api.CostAllData      // no other zone has a copy
)

// Zones says what the loss of each zone would cost. It returns nil unless this node leads.
func (n *Node) Zones() []ZoneStatus {
	if !n.Leading() {
		return nil
	}
	var members []zones.Copy
	for _, s := range n.view.Servers() {
		id := string(s.ID)
		rec, _ := n.machine.Member(id)
		members = append(members, zones.Copy{
			ID: id, Zone: rec.Zone, Voter: s.Suffrage == raft.Voter, Witness: rec.Witness,
			Up: id == n.cfg.NodeID || n.probes.Alive(id), Lag: func() (time.Duration, bool) { return n.lagOf(id) },
		})
	}
	return zones.Costs(members)
}

// lagOf returns how far a member's log is behind the leader's. It is never less than the way there, which the next
// write will take.
func (n *Node) lagOf(id string) (_ time.Duration, known bool) {
	if id == n.cfg.NodeID {
		return 0, true
	}
	seen, known := n.probes.Get(id)
	if !known || seen.LastIndex == 0 {
		return 0, false
	}
	oneWay := seen.RoundTrip() / 2
	first, _ := n.cfg.Storage.Log().FirstIndex()
	stamp, lacks := n.stampNear(max(first, seen.LastIndex+1), 1)
	if !lacks {
		return oneWay, true
	}
	lag := time.Duration(n.LogTime()-stamp) * time.Millisecond
	if n.probes.Alive(id) { // It has gone on since it answered.
		lag -= n.cfg.Clock.Now().Sub(seen.At) + oneWay
	}
	return max(lag, oneWay), true
}

// stampSearchMax is how many of Raft's own entries, which have no timestamp, stampNear passes over.
const stampSearchMax = 16

// stampNear returns the timestamp of the first stored entry that has one, going from index in steps of 1 or -1.
func (n *Node) stampNear(index uint64, step int) (millis int64, ok bool) {
	for i := range stampSearchMax {
		var e raft.Log
		if n.cfg.Storage.Log().GetLog(index+uint64(i*step), &e) != nil {
			break
		}
		if h, _, err := fsm.DecodeEntry(e.Data); e.Type == raft.LogCommand && err == nil {
			return h.Time, true
		}
	}
	return 0, false
}

func (n *Node) siteReport() *SiteReport {
	self := n.Self()
	r := &SiteReport{Zone: self.Zone, LeaderZones: self.LeaderZones, Zones: n.Zones()}
	r.Log.Index, r.Log.Term = n.view.LastEntry()
	r.Log.Committed, r.Log.TimeMillis = max(n.commitIndex(), n.snapshotIndex()), n.machine.Now()
	if up, _ := n.LinkUp(); up {
		return r
	}
	// A node that has restarted applies nothing until there is a leader.
	r.Log.Committed = max(r.Log.Committed, min(n.cfg.Storage.Committed(), r.Log.Index))
	stamp, _ := n.stampNear(r.Log.Index, -1)
	r.Log.TimeMillis = max(r.Log.TimeMillis, stamp)
	return r
}

// For package zones, and for the parts that choose among voters.

// LeaderRank goes by the log where it can, so that all nodes agree on the order.
func (h raftHost) LeaderRank(id string) int {
	self := h.Self()
	rec, recorded := h.machine.Member(id)
	if !recorded && id == self.ID {
		rec = self
	}
	rec.Witness = h.IsWitness(id)
	return zones.Rank(self.LeaderZones, rec)
}

func (h raftHost) VoterRecords() (out []fsm.Member) {
	for s := range api.Others(h.view.Servers(), h.cfg.NodeID) {
		if rec, recorded := h.machine.Member(string(s.ID)); recorded && s.Suffrage == raft.Voter {
			out = append(out, rec)
		}
	}
	return out
}

func (h raftHost) Fit(ids []string) []string {
	asked, committed := h.cfg.Clock.Now(), h.commitIndex()
	h.peerDisks.Poll(slices.DeleteFunc(slices.Clone(h.view.Servers()), func(s raft.Server) bool {
		return !slices.Contains(ids, string(s.ID)) || !h.probes.Alive(string(s.ID))
	}))()
	shortcomings := h.Shortcomings()
	slices.SortStableFunc(ids, func(a, b string) int {
		return cmp.Or(h.LeaderRank(a)-h.LeaderRank(b), shortcomings[a]-shortcomings[b])
	})
	return slices.DeleteFunc(ids, func(id string) bool {
		r, _ := h.peerDisks.Get(id)
		return r.At.Before(asked) || h.peerDisks.Handicap(id) > 0 || r.Applied+fitLagEntriesMax < committed
	})
}

// fitLagEntriesMax is how far a member may be behind and still take over without a long pause.
const fitLagEntriesMax = 256
