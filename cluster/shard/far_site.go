package shard

import (
	"cmp"
	"errors"
	"maps"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Commits do not wait for a far site, so each shard's far site lags by its own amount. If the source of a move deleted
// its copy at once, its far site could do so before the target's had the keys, and the loss of the near site would take
// keys of any age with it.
//
// The target therefore withholds its report from the source until its far site has the last batch, however long that
// takes. To the protocol that is only a late report. The source keeps its release and the keys, and gets the slots back
// if the target is recovered without them. Such a wait holds up restores and fences, so a move does not even begin
// while the far site is down.

const farSiteAdvice = "; start the nodes of that site, or give the site up with redoubt cluster remove"

var (
	errAwaitsFarSite = errors.New("the target's far site has not received the slots of the last move yet" + farSiteAdvice)
	errFarSiteBehind = errors.New("the target's far site is behind, so no move begins" + farSiteAdvice)
)

// farSite follows, on a leader, the slots that have arrived and that its far site lacks.
type farSite struct {
	mu      sync.Mutex
	last    slots.Move // the newest move that has been noticed
	lacking slots.Set
	index   uint64 // a member that has applied this entry has all of lacking
	// probe is the entry that the far site must apply before the next move begins, or 0 if no move has asked yet.
	probe uint64
}

// checkFarSite returns the slots that the far site lacks. Their source must keep them.
func (m *Manager) checkFarSite(s *slots.State) (lacking slots.Set) {
	if s == nil || s.Fenced { // A fence needs every report, and decides anew who has which slots.
		return slots.Set{}
	}
	applied, exists := m.farSiteProgress()
	index := m.machine.Index()
	f := &m.farSite
	f.mu.Lock()
	defer f.mu.Unlock()
	if !exists || applied >= f.index {
		f.lacking = slots.Set{}
	}
	if exists && s.Import != nil && s.Import.Owned() && s.Import.Move != f.last {
		f.last, f.lacking, f.index = s.Import.Move, f.lacking.Union(s.Import.Slots), index
	}
	return f.lacking
}

// farSiteFollows reports whether the far site, if there is one, has applied all that this leader had at the first of
// the calls since the last success. A busy log is always ahead of a far site, so the present index would not do.
func (m *Manager) farSiteFollows() bool {
	applied, exists := m.farSiteProgress()
	index := m.machine.Index()
	f := &m.farSite
	f.mu.Lock()
	defer f.mu.Unlock()
	f.probe = cmp.Or(f.probe, index)
	if exists && applied < f.probe {
		return false
	}
	f.probe = 0
	return true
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
	return !m.checkFarSite(s).Empty()
}
