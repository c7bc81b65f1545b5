package nodesim

import (
	"maps"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/transport"
)

// beyondHelp is a situation in which no design can keep every acknowledged write in service. docs/start/GUARANTEES.md
// has the same list. Even then the product must delete no last copy, and must say what has happened.
type beyondHelp string

const (
	// The survivor of a recovery lacked the write, or the old cluster took it while it could not reach the new one.
	recoveredWithout beyondHelp = "A recovery goes without them"
	// So many voters were put back from copies, or lost, that the intact ones were no majority.
	majorityPutBack beyondHelp = "A majority is put back"
	// One voter was put back to the moment at which a second one stopped, which then vouches for it.
	putBackTogether beyondHelp = "A node is put back to when another stopped"
	// A copy in which a node is the only voter was started, and nothing has told the node that there are others. See
	// watchSoleVoter for when something has.
	soleVoterPutBack beyondHelp = "A sole voter is put back"
	// The clone of the only voter needs nobody's vote, so it leads unless its settings lead it to the original.
	soleVoterCloned beyondHelp = "A sole voter is cloned unseen"
	// Empty nodes were told to begin a cluster, and no node that knew of the old one had ever reached them.
	nobodyCalled beyondHelp = "An empty node begins anew"
)

// sameMoment is the row for all situations that look like a power cut or a first start.
const sameMoment = "The nodes that run are all from one earlier moment"

// rows has the row of the page for each excuse. There are no others.
var rows = map[beyondHelp]string{
	recoveredWithout: string(recoveredWithout), soleVoterCloned: string(soleVoterCloned),
	majorityPutBack: sameMoment, putBackTogether: sameMoment, soleVoterPutBack: sameMoment, nobodyCalled: sameMoment,
}

// copiesSoleVoter reports whether a copy leads without asking anyone.
func (why beyondHelp) copiesSoleVoter() bool {
	return why == soleVoterPutBack || why == soleVoterCloned
}

// excuse is the time in which one shard is beyond help and may have two histories. It ends once the cluster is healthy.
// The writes that are missing then stay excused, and everything else is checked again.
type excuse struct {
	// common has the keys that all those histories have, which no outcome may lose.
	common keySet
	// only is the reason, unless there are several.
	only  beyondHelp
	since time.Time
	// withdrawn is the sole voter that was the only reason, and has found that out. Only its own writes stay excused.
	withdrawn *machine
}

func (e *excuse) covers(wr *write) bool {
	if e.withdrawn != nil {
		return wr.machine == e.withdrawn && wr.at.After(e.since)
	}
	return !e.common[wr.key]
}

// excuseLocked declares a shard beyond help. common has the keys of the history that may replace the present one.
func (w *world) excuseLocked(s *shard, why beyondHelp, common keySet) {
	w.notef("beyond help: %s", why)
	if rows[why] == "" {
		w.violatef("no excuse: the manual does not know that %q", why)
	}
	if s.excuse == nil {
		s.excuse = &excuse{common: common, only: why, since: time.Now()}
	} else {
		s.excuse = &excuse{common: common.and(s.excuse.common)}
	}
	w.ledger.epoch++
	w.ledger.reasons = append(w.ledger.reasons, why)
}

func (w *world) anyExcuseLocked() bool {
	return slices.ContainsFunc(w.shards, func(s *shard) bool { return s.excuse != nil })
}

// endExcuses must be called while the cluster is healthy.
func (w *world) endExcuses() {
	w.mu.Lock()
	w.needsPerson = ""
	excused := w.anyExcuseLocked()
	w.mu.Unlock()
	if !excused {
		return
	}
	asked := time.Now()
	served, serves := w.readCluster()
	if !serves {
		return
	}
	w.stopTheWorld(func() {
		w.noteHeldLocked()
		for _, wr := range w.missingLocked(served, asked) {
			w.ledger.excused[wr.key] = w.isExcusedLocked(wr)
		}
		for _, s := range w.shards {
			if s.excuse != nil {
				s.excuse = nil
				s.excusedUntil = time.Now()
			}
		}
		w.ledger.epoch++
	})
	w.notef("the cluster is healthy, so nothing more is excused")
}

// missingLocked returns the writes that were acknowledged before a moment and are not among the keys.
func (w *world) missingLocked(keys keySet, moment time.Time) (missing []*write) {
	for _, wr := range w.ledger.acked {
		if wr.at.Before(moment) && !keys[wr.key] {
			missing = append(missing, wr)
		}
	}
	return missing
}

// noteHeldLocked brings shard.held up to date. The world must be stopped.
func (w *world) noteHeldLocked() {
	if len(w.shards) == 1 {
		return
	}
	for _, m := range w.machines {
		m.volume.addKeys(m.shard.held)
	}
}

// isExcusedLocked reports whether the cluster may serve without a write.
func (w *world) isExcusedLocked(wr *write) bool {
	if w.ledger.excused[wr.key] {
		return true
	}
	for _, s := range w.shards {
		touches := wr.machine.shard == s || s.held[wr.key]
		if touches && s.excuse != nil && s.excuse.covers(wr) {
			return true
		}
	}
	return !w.ledger.farSiteHad[wr.key] && slices.ContainsFunc(w.ledger.recoveries, func(r recovered) bool { return r.lacks(wr) })
}

// recovered is a recovery that has taken place.
type recovered struct {
	shard     *shard
	clusterID string // the one that it has made
	had       keySet // the keys on its survivor
	held      keySet // shard.held at that time
	at        time.Time
}

// noteRecoveryLocked records a recovery from a survivor that had some keys. The world must be stopped.
func (w *world) noteRecoveryLocked(s *shard, clusterID string, had keySet) {
	w.noteHeldLocked()
	w.ledger.recoveries = append(w.ledger.recoveries, recovered{s, clusterID, had, maps.Clone(s.held), time.Now()})
}

// lacks reports whether a write belongs to a history that the recovery has replaced, and its survivor did not have it.
func (r recovered) lacks(wr *write) bool {
	replaced := r.held[wr.key] // It came from another shard with its slot.
	if wr.machine.shard == r.shard {
		// A survivor that was put back to before an earlier recovery does not supersede the cluster which that one made.
		replaced = cluster.Supersedes(r.clusterID, wr.clusterID) || wr.at.Before(r.at)
	}
	return replaced && !r.had[wr.key]
}

// destroyLocked runs an act of the operator that throws data away, and records the keys whose last copy goes with them.
// The world must be stopped.
func (w *world) destroyLocked(act func()) {
	w.noteHeldLocked()
	had := w.keysOnDisksLocked()
	act()
	left := w.keysOnDisksLocked()
	destroyedBefore := len(w.ledger.destroyed)
	for key := range had {
		if !left[key] {
			w.ledger.destroyed[key] = true
		}
	}
	// The settings that were changed among those writes are gone too, so the history has ended.
	if len(w.ledger.destroyed) > destroyedBefore {
		w.ledger.epoch++
	}
}

// callsToRemember is how often an empty node must be found within reach of a caller before it has surely been called.
const callsToRemember = int(3 * time.Second / clientPeriod)

// noteCall counts the moments at which a cluster is calling an empty node. Such a node has no excuse for beginning
// another cluster, however long ago that was.
func (w *world) noteCall(m *machine, n *cluster.Node) {
	clusterID := n.Machine().Cluster().ID
	w.mu.Lock()
	defer w.mu.Unlock()
	switch newest := m.shard.newest; {
	case newest == nil || m.nodeLocked() != n || m.volume != m.process.volume:
	case clusterID == newest.clusterID:
		m.volume.calls = 0
	case clusterID == "" && w.isCalledLocked(m, ""):
		m.volume.calls++
	}
}

// isCalledLocked reports whether a node of another cluster than the given one counts on a machine, and has been running
// for long enough to call it.
func (w *world) isCalledLocked(called *machine, clusterID string) bool {
	const formsWithin = 5 * time.Second
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		n := m.nodeLocked()
		if n == nil || n.Removed() || !w.board.reaches(m, called) || time.Since(m.process.started) <= formsWithin {
			return false
		}
		_, lists := n.Voters()[called.String()]
		leadsAnotherShard := m.shard != called.shard && n.Leading()
		id := m.volume.identity().ClusterID
		return id != "" && id != clusterID && (lists && !lacksAddress(n, called) || leadsAnotherShard)
	})
}

// lacksAddress reports whether n has no address for a member. That happens when another member has taken the address
// over.
func lacksAddress(n *cluster.Node, member *machine) bool {
	return slices.ContainsFunc(n.OtherMembers(), func(to transport.Target) bool {
		_, _, err := net.SplitHostPort(to.Addr)
		return to.NodeID == member.String() && err != nil
	})
}

// excuseHealth records that the cluster need not become healthy by itself. That ends when it is healthy.
func (w *world) excuseHealth(why string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.needsPerson = why
}
