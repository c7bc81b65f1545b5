package shard

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Commits do not wait for a far site, so each shard's far site lags by its own amount. If the source of a move deleted
// its copy at once, its far site could do so before the target's had the keys, and the loss of the near site would take
// keys of any age with it.
//
// The target therefore withholds its report from the source until its far site has the last batch, or for
// slots.FarSiteWaitMax. To the protocol that is only a late report. The source keeps its release and the keys, and gets
// the slots back if the target is recovered without them.

var errAwaitsFarSite = errors.New("the target's far site has not received the slots of the last move yet")

// farSite follows, on a leader, the slots that have arrived and that its far site lacks.
type farSite struct {
	mu      sync.Mutex
	last    slots.Move // the newest move that has been noticed
	lacking slots.Set
	index   uint64 // a member that has applied this entry has all of lacking
	since   int64  // the log time at which the first of lacking arrived
	warned  bool   // of the newest move
}

// checkFarSite returns the slots that the far site lacks, and whether the source of the last move must still keep them.
// The time counts from the first of these moves, so a far site that is down delays a rebalance only once.
func (m *Manager) checkFarSite(s *slots.State) (lacking slots.Set, wait bool) {
	if s == nil || s.Fenced { // A fence needs every report, and decides anew who has which slots.
		return slots.Set{}, false
	}
	applied, exists := m.farSiteProgress()
	index, now := m.machine.Index(), m.node.UpcomingLogTime()
	f := &m.farSite
	f.mu.Lock()
	defer f.mu.Unlock()
	if !exists || applied >= f.index {
		f.lacking = slots.Set{}
	}
	arrived := exists && s.Import != nil && s.Import.Owned()
	if arrived && s.Import.Move != f.last {
		if f.lacking.Empty() {
			f.since = arrivalTime(s, now)
		}
		f.last, f.lacking, f.index, f.warned = s.Import.Move, f.lacking.Union(s.Import.Slots), index, false
	}
	if f.lacking.Empty() || now-f.since < slots.FarSiteWaitMax.Milliseconds() {
		return f.lacking, !f.lacking.Empty()
	}
	if !f.warned {
		f.warned = true
		m.log.Warn("THE FAR SITE LACKS SLOTS THAT HAVE MOVED HERE, and their source deletes its copy now: "+
			"if this site is lost before the far one has caught up, all their keys are lost",
			"slots", f.lacking.String(), "waited", slots.FarSiteWaitMax)
	}
	return f.lacking, false
}

// arrivalTime returns the log time of the import's last batch, so that a new leader does not begin the wait anew.
func arrivalTime(s *slots.State, now int64) int64 {
	if i := slices.IndexFunc(s.Migrations, func(m slots.Migration) bool { return m.ID == s.Import.Migration }); i >= 0 {
		return s.Migrations[i].UpdatedAt
	}
	return now
}

// farSiteProgress returns the highest index that a member of the far site is known to have applied. The far site is
// the members outside a zone that has a majority of the voters. Without such a zone, every commit is in two zones.
func (m *Manager) farSiteProgress() (applied uint64, exists bool) {
	zones, votes, voters := map[string]string{}, map[string]int{}, 0
	for id, voter := range m.node.Voters() {
		rec, _ := m.machine.Member(id)
		zones[id] = rec.Zone
		if voter {
			votes[rec.Zone]++
			voters++
		}
	}
	for near, n := range votes {
		if near != "" && 2*n > voters {
			maps.DeleteFunc(zones, func(_, zone string) bool { return zone == near })
			return m.progressOf(zones), len(zones) > 0
		}
	}
	return 0, false
}

// progressOf returns the highest index that one of the members is known to have applied.
func (m *Manager) progressOf(members map[string]string) (applied uint64) {
	if _, self := members[m.node.ID()]; self {
		return m.machine.Index()
	}
	for _, r := range m.node.Replicas() {
		if _, listed := members[r.ID]; listed {
			applied = max(applied, r.Applied)
		}
	}
	return applied
}

// withholdsReport reports whether a shard must not see this state yet.
func (m *Manager) withholdsReport(s *slots.State, from string) bool {
	if s.Import == nil || !s.Import.Owned() || s.Import.Source != from {
		return false
	}
	_, wait := m.checkFarSite(s)
	return wait
}
