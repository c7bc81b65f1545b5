package nodesim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
)

// ledger is what the clients were promised.
type ledger struct {
	keysMade int
	acked    []*write
	// refused has the error of each write that was surely not applied, by its key.
	refused map[string]string
	// destroyed has the keys whose last copy the operator has thrown away.
	destroyed  keySet
	recoveries []recovered
	// farSiteHad has keys that no takeover by the far site may lose.
	farSiteHad keySet
	// mistake is a machine that was recovered although its cluster is alive. Its writes are taken in vain.
	mistake *machine
	// reasons are those of all excuses so far, and excused has the keys that the ended ones have cost.
	reasons []beyondHelp
	excused keySet
	// epoch grows whenever an excuse begins or ends, and when the operator destroys the last copy of a write.
	epoch int
	// tuning is nil unless the scenario changes settings, and guard unless it changes passwords. Both fields are set
	// before the first node starts.
	tuning *tuning
	guard  *guard
}

func newLedger() ledger {
	return ledger{refused: make(map[string]string), destroyed: make(keySet), farSiteHad: make(keySet), excused: make(keySet)}
}

// acknowledge records a write, and checks that no two nodes take writes for one cluster. before is the newest write at
// the time when this one was sent.
func (w *world) acknowledge(wr *write, n *cluster.Node, before *write) {
	state, voters := n.Machine().Cluster(), n.Voters()
	w.mu.Lock()
	defer w.mu.Unlock()
	if wr.forwarded { // The node has applied the write, but may have been far behind when it got it.
		wr.clusterID = state.ID
	}
	if wr.machine == w.ledger.mistake && wr.clusterID != before.clusterID {
		return
	}
	w.ledger.acked = append(w.ledger.acked, wr)
	s := wr.machine.shard
	switch lead := s.leaderLocked(); {
	case wr.forwarded || state.LeadTerm != wr.term: // It is unknown who took the write, or in which term.
		return
	case before == nil || cluster.Supersedes(wr.clusterID, before.clusterID):
	case s.excuse != nil && len(s.excuse.common) > 0 && w.beganUncalledLocked(wr, before):
		w.excuseLocked(s, nobodyCalled, nil) // The new cluster shares no key with the histories of the first excuse.
	case s.excuse != nil: // Terms say nothing while there are two histories, so one leader is followed while it lasts.
		if lead != nil && lead != wr.machine {
			return
		}
	case cluster.Supersedes(before.clusterID, wr.clusterID): // See recoveredWithout, and checkOneCluster.
		return
	case wr.clusterID != before.clusterID:
		if w.wasCalledLocked(wr) {
			w.twoLeadersLocked(wr, before)
		} else {
			w.excuseLocked(s, nobodyCalled, nil)
		}
	case wr.term < before.term, wr.term == before.term && wr.machine != before.machine:
		w.twoLeadersLocked(wr, before)
		return
	}
	s.newest, s.voters = wr, instancesOf(voters, state.Members)
}

// wasCalledLocked reports whether the node that took a write has had reason to know of another cluster.
func (w *world) wasCalledLocked(wr *write) bool {
	return wr.machine.volume.calls >= callsToRemember || w.isCalledLocked(wr.machine, wr.clusterID)
}

// beganUncalledLocked reports whether a write went to a cluster that is no generation of the earlier write's, and whose
// node could not know of that one.
func (w *world) beganUncalledLocked(wr, before *write) bool {
	return slots.ShardID(wr.clusterID) != slots.ShardID(before.clusterID) && !w.wasCalledLocked(wr)
}

// instancesOf returns the instances of the voters, by name.
func instancesOf(voters map[string]bool, members []fsm.Member) map[string]string {
	instances := make(map[string]string)
	for _, rec := range members {
		if voters[rec.ID] {
			instances[rec.ID] = rec.Instance
		}
	}
	return instances
}

func (w *world) twoLeadersLocked(wr, before *write) {
	w.violatef("two leaders: %s took a write in term %d of cluster %s, after %s took one in term %d of cluster %s",
		wr.machine, wr.term, wr.clusterID, before.machine, before.term, before.clusterID)
}

// noteCaughtUp ends the time in which a volume counts as an old copy.
func (w *world) noteCaughtUp(m *machine, n *cluster.Node) {
	w.mu.Lock()
	rewound, newest := m.volume.rewound, m.shard.newest
	w.mu.Unlock()
	if !rewound || newest == nil {
		return
	}
	if st := n.Status(); st.OldCopy == "" && st.ClusterID == newest.clusterID && st.Term == newest.term &&
		st.AppliedIndex >= newest.index && time.Since(newest.at) < time.Second {
		w.mu.Lock()
		defer w.mu.Unlock()
		if m.nodeLocked() == n && m.process.volume == m.volume {
			m.volume.rewound = false
		}
	}
}

// majorityIntactLocked reports whether a majority of the voters have their own volumes, with all that they promised.
// The leader of the newest write may have changed the voters since, and then those count too.
func (w *world) majorityIntactLocked(s *shard, onlyIfOn bool) bool {
	if n := s.newest.machine.nodeLocked(); n != nil && onlyIfOn && n.Machine().Index() >= s.newest.index &&
		s.newest.machine.volume.identity().ClusterID == s.newest.clusterID &&
		!w.mostAreIntactLocked(s, instancesOf(n.Voters(), n.Machine().Cluster().Members), true) {
		return false
	}
	return w.mostAreIntactLocked(s, s.voters, onlyIfOn)
}

func (w *world) mostAreIntactLocked(s *shard, voters map[string]string, onlyIfOn bool) bool {
	intact := make(map[string]bool)
	for _, m := range w.machines {
		id := m.volume.identity()
		named := m.settings["node-id"] == "" || m.settings["node-id"] == id.NodeID
		if m.shard == s && named && !m.volume.rewound && !m.volume.isDamaged() && id.ClusterID == s.newest.clusterID &&
			voters[id.NodeID] == id.Instance && (m.on || !onlyIfOn) {
			intact[id.NodeID] = true
		}
	}
	return len(intact) > len(voters)/2
}

// keysOnDisksLocked returns the keys on all volumes but the copies that the operator may put back.
func (w *world) keysOnDisksLocked() keySet {
	keys := make(keySet)
	volumes := slices.Clone(w.shelf)
	for _, m := range w.machines {
		volumes = append(append(volumes, m.volume), m.unmounted...)
	}
	for _, v := range volumes {
		v.addKeys(keys)
	}
	return keys
}

// replaceVolume gives a machine that is off another volume, and throws the old one away.
func (w *world) replaceVolume(m *machine, with *volume) {
	w.stopTheWorld(func() { w.destroyLocked(func() { m.volume = with }) })
}

// serviceLimit is how long a cluster may take to serve again, or to repair itself.
const serviceLimit = 90 * time.Second

// finish ends the faults, and checks the outcome. If a majority is lost, the operator first recovers it.
func (w *world) finish(mustHeal bool) {
	w.board.isolate()
	healthy := w.settle()
	w.mu.Lock()
	excused := w.anyExcuseLocked()
	// Without cluster-size, a node that was removed or that names no other node waits for the operator.
	byItself := mustHeal && !excused && w.needsPerson == "" && w.machines[0].settings["cluster-size"] != ""
	w.mu.Unlock()
	if byItself && !healthy && !w.await(serviceLimit, w.healthy) {
		w.violatef("no repair: the cluster has not become healthy by itself")
	}
	for _, s := range w.shards {
		w.restoreService(s)
	}
	w.checkOutcome()
}

// restoreService requires that a shard serves by itself if a majority is intact, and else recovers it.
func (w *world) restoreService(s *shard) {
	var owed bool
	w.stopTheWorld(func() { owed = !w.anyExcuseLocked() && w.majorityIntactLocked(s, true) })
	serves := func() bool { return w.leader(s) != nil }
	if owed && !w.await(serviceLimit, func() bool { return serves() || w.awaitsMissingVoter(s) }) {
		w.violatef("no service: a majority of %v is intact, but nobody leads", slices.Sorted(maps.Keys(s.voters)))
	}
	if !w.await(2*restartDelay, func() bool { return w.someoneLeads(s) }) && w.hasData(s) {
		w.recoverQuorum(s)
		w.settle()
	}
}

// awaitsMissingVoter reports whether a node says that it waits for a voter, and some voter is indeed not intact or off.
func (w *world) awaitsMissingVoter(s *shard) (awaits bool) {
	w.stopTheWorld(func() {
		for name, instance := range s.voters {
			awaits = awaits || !w.mostAreIntactLocked(s, map[string]string{name: instance}, true)
		}
	})
	return awaits && slices.ContainsFunc(w.machinesOn(s), func(m *machine) bool {
		n := w.nodeOf(m)
		return n != nil && n.Status().Awaits != ""
	})
}

// hasData reports whether a machine of the shard that is on has been in a cluster with its volume.
func (w *world) hasData(s *shard) (has bool) {
	on := w.machinesOn(s)
	w.stopTheWorld(func() {
		has = slices.ContainsFunc(on, func(m *machine) bool { return m.volume.identity().HasState })
	})
	return has
}

// repairAll requires that the manual's steps make a cluster healthy of which any member is left. Those for shards,
// which may have to be given up, are not taken.
func (w *world) repairAll() {
	if w.healthy() {
		return
	}
	defer w.checkOutcome()
	for _, s := range w.shards {
		w.repair(s)
	}
	s := w.shards[0]
	if w.settle() || len(w.shards) > 1 || len(w.runningSurvivors(s)) == 0 || w.await(serviceLimit, w.healthy) {
		return
	}
	_, err := (clusteradmin.Check{}).Run(w.ctx, w.admin(w.runningSurvivors(s)[0]))
	w.violatef("no repair by the manual: the cluster is not healthy after its steps: %v", err)
}

func (w *world) checkOutcome() {
	time.Sleep(2 * time.Second) // Nodes that have caught up decide about their former data.
	w.checkOneCluster()
	w.checkWrites()
	w.checkSettings()
	w.checkPasswords()
}

// checkOneCluster requires that the cluster that a recovery has replaced is gone, once the operator has done all that
// the manual asks for.
func (w *world) checkOneCluster() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wr := range w.ledger.acked {
		s := wr.machine.shard
		if time.Since(wr.at) < time.Second && wr.clusterID != s.newest.clusterID && s.leaderLocked() != nil && s.excuse == nil {
			w.violatef("two clusters: %s still takes writes beside %s", wr.machine, s.newest.machine)
			return
		}
	}
}

// checkWrites looks for every acknowledged write: in service if there is one, and in any case on some disk.
func (w *world) checkWrites() {
	asked := time.Now()
	served, serves := w.readCluster()
	if len(w.shards) > 1 { // The keys of a slot that moves between two reads are in neither.
		again, _ := w.readCluster()
		maps.Copy(served, again)
	}
	var lost, deleted []string
	var holders []*machine
	w.stopTheWorld(func() {
		w.noteHeldLocked()
		onDisk, aside := w.keysOnDisksLocked(), make(keySet)
		for _, wr := range w.missingLocked(served, asked) {
			if w.ledger.destroyed[wr.key] {
				continue
			}
			aside[wr.key] = true
			if !onDisk[wr.key] {
				deleted = append(deleted, wr.key)
			} else if serves && !w.isExcusedLocked(wr) {
				lost = append(lost, wr.key)
			}
		}
		holders = w.holdersLocked(aside)
	})
	if len(deleted) > 0 {
		w.violatef("deleted: %d acknowledged writes are on no disk, from %s to %s", len(deleted), deleted[0], deleted[len(deleted)-1])
	}
	if len(lost) > 0 {
		w.violatef("lost: the cluster serves without %d acknowledged writes, from %s to %s", len(lost), lost[0], lost[len(lost)-1])
	}
	for _, m := range holders {
		if serves && !w.tellsOfLostWrites(m) && !w.neverMeets(m) {
			w.violatef("silent: %s has writes that the cluster lacks, and no status says so", m)
		}
	}
}

// holdersLocked returns the machines that are on and have one of the keys.
func (w *world) holdersLocked(keys keySet) (holders []*machine) {
	for _, m := range w.machines {
		has := make(keySet)
		if m.on && len(keys) > 0 {
			m.volume.addKeys(has)
		}
		if len(has.and(keys)) > 0 {
			holders = append(holders, m)
		}
	}
	return holders
}

// tellsOfLostWrites reports whether an operator who looks at a machine finds out that something is amiss there.
func (w *world) tellsOfLostWrites(m *machine) bool {
	reply, err := w.admin(m).Do(w.ctx, m.respAddr(), "REDOUBT", "STATUS")
	if err != nil || strings.Contains(reply.Str, "lost-writes-") {
		return true // It does not start, which it explains, or it names the data that it keeps.
	}
	_, err = (clusteradmin.Check{}).Run(w.ctx, w.admin(m))
	return err != nil
}

// neverMeets reports whether empty nodes or the copy of a sole voter have begun a second cluster, and a machine is in
// one of the two while neither has a member at an address of the other. Nothing can tell them of each other then.
func (w *world) neverMeets(m *machine) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	calls := func(from, to *machine) bool {
		n := from.nodeLocked()
		return n != nil && slices.ContainsFunc(n.Machine().Cluster().Members, func(rec fsm.Member) bool {
			return rec.RespAddr == to.respAddr()
		})
	}
	meets := func(o *machine) bool { return calls(m, o) || calls(o, m) }
	alone := func(o *machine) bool {
		n := o.nodeLocked()
		return n != nil && len(n.Machine().Cluster().Members) == 1
	}
	var foreign, apart []*machine
	for _, o := range w.machines {
		if o.nodeLocked() != nil && o.shard == m.shard && alone(o) != alone(m) {
			apart = append(apart, o)
		}
		if o.on && o.volume.identity().ClusterID != m.volume.identity().ClusterID {
			foreign = append(foreign, o)
		}
	}
	begunAnew := slices.Contains(w.ledger.reasons, nobodyCalled) && !slices.ContainsFunc(foreign, meets)
	begunAlone := slices.ContainsFunc(w.ledger.reasons, beyondHelp.copiesSoleVoter) &&
		len(apart) > 0 && !slices.ContainsFunc(apart, meets)
	return begunAnew || begunAlone
}
