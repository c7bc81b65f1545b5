package nodesim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/tools/clusteradmin"
)

// beyondHelp is a situation in which no design can keep every acknowledged write in service. docs/DISASTER.md has the
// same list. Even then the product must delete no last copy, and must say what has happened.
type beyondHelp string

const (
	// The survivor of a recovery lacked the write, or the old cluster took it while it could not reach the new one.
	recoveredWithout beyondHelp = "a recovery went without it"
	// So many voters were put back from copies, or lost, that the intact ones were no majority.
	majorityPutBack beyondHelp = "a majority was put back"
	// A copy in which a node is the only voter was started, and nothing told the node that there are others.
	soleVoterPutBack beyondHelp = "a sole voter was put back"
	// Empty nodes were told to begin a cluster, and no node that knew of the old one could reach them.
	nobodyCalled beyondHelp = "nobody called the empty nodes"
)

// ledger is what the clients were promised.
type ledger struct {
	keysMade int
	acked    []*write
	// destroyed has the keys whose last copy the operator has thrown away.
	destroyed map[string]bool
	// survivors has the keys on the survivor of each recovery, by the id of the cluster that it made.
	survivors map[string]map[string]bool
	// farSiteHad has keys that no takeover by the far site may lose.
	farSiteHad map[string]bool
	// mistake is a machine that was recovered although its cluster is alive. Its writes are taken in vain.
	mistake *machine
	// spare is a shard that clients must not use yet.
	spare *shard
	// excuse, once set, allows any loss of service or of writes.
	excuse beyondHelp
}

func (w *world) excuseLocked(why beyondHelp) {
	if w.ledger.excuse == "" {
		w.notef("beyond help: %s", why)
		w.ledger.excuse = why
	}
}

// acknowledge records a write, and checks that no two nodes take writes for one cluster. before is the newest write at
// the time when this one was sent.
func (w *world) acknowledge(wr *write, n *cluster.Node, before *write) {
	state, voters := n.Machine().Cluster(), n.Voters()
	w.mu.Lock()
	defer w.mu.Unlock()
	if wr.machine == w.ledger.mistake && wr.clusterID != before.clusterID {
		return
	}
	w.ledger.acked = append(w.ledger.acked, wr)
	s := wr.machine.shard
	switch {
	case state.LeadTerm != wr.term: // It is unknown in which term the write was taken.
		return
	case before == nil || cluster.Supersedes(wr.clusterID, before.clusterID):
	case cluster.Supersedes(before.clusterID, wr.clusterID): // See recoveredWithout, and checkOneCluster.
		return
	case wr.clusterID != before.clusterID:
		if !w.couldBeCalledLocked(wr) {
			w.excuseLocked(nobodyCalled)
		}
		w.twoLeadersLocked(wr, before)
	case wr.term < before.term, wr.term == before.term && wr.machine != before.machine:
		w.twoLeadersLocked(wr, before)
		return
	}
	s.newest, s.voters = wr, instancesOf(voters, state.Members)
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
	if w.ledger.excuse == "" {
		w.violatef("two leaders: %s took a write in term %d of cluster %s, after %s took one in term %d of cluster %s",
			wr.machine, wr.term, wr.clusterID, before.machine, before.term, before.clusterID)
	}
}

// couldBeCalledLocked reports whether a node of another cluster has been running within reach since before the cluster
// of a write began.
func (w *world) couldBeCalledLocked(wr *write) bool {
	const formsWithin = 5 * time.Second
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		n := m.nodeLocked()
		if n == nil || n.Removed() || !w.board.reaches(m, wr.machine) {
			return false
		}
		_, lists := n.Voters()[wr.machine.String()]
		id := m.volume.identity().ClusterID
		return id != "" && id != wr.clusterID && (lists || m.shard != wr.machine.shard) &&
			time.Since(m.process.started) > formsWithin
	})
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
		if m.nodeLocked() == n {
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
		if m.shard == s && named && !m.volume.rewound && id.ClusterID == s.newest.clusterID &&
			voters[id.NodeID] == id.Instance && (m.on || !onlyIfOn) {
			intact[id.NodeID] = true
		}
	}
	return len(intact) > len(voters)/2
}

// keysOnDisksLocked returns the keys on all volumes but the copies that the operator may put back.
func (w *world) keysOnDisksLocked() map[string]bool {
	keys := make(map[string]bool)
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
	w.stopTheWorld(func() {
		had := make(map[string]bool)
		m.volume.addKeys(had)
		m.volume = with
		left := w.keysOnDisksLocked()
		for key := range had {
			w.ledger.destroyed[key] = w.ledger.destroyed[key] || !left[key]
		}
	})
}

// watchHealth asks one node after the other for the verdict of "redoubt cluster check", and verifies it.
func (w *world) watchHealth() {
	const period = 1700 * time.Millisecond
	for i := 0; tick.Sleep(w.ctx, period); i++ {
		w.mu.Lock()
		m := w.machines[i%len(w.machines)]
		w.mu.Unlock()
		w.checkHealthClaim(m)
	}
}

// checkHealthClaim requires that "healthy" is said only if each member runs on the directory that the leader has
// recorded, and has the writes that were acknowledged a while ago.
func (w *world) checkHealthClaim(asked *machine) {
	const lagMax = 3 * time.Second
	w.mu.Lock()
	s, excused := asked.shard, w.ledger.excuse != ""
	nodes := make(map[string]*cluster.Node)
	for _, m := range w.machines {
		nodes[m.respAddr()] = m.nodeLocked()
	}
	var settled *write
	for _, wr := range w.ledger.acked {
		if wr.machine.shard == s && wr.clusterID == s.newest.clusterID && time.Since(wr.at) > lagMax {
			settled = wr
		}
	}
	w.mu.Unlock()
	if nodes[asked.respAddr()] == nil || settled == nil || excused {
		return
	}
	st, err := w.admin(asked).Status(w.ctx, asked.respAddr())
	if err != nil || st.ClusterID != settled.clusterID || !(clusteradmin.Check{}).Accepts(st) {
		return
	}
	lead, led := st.Leader()
	if !led || nodes[lead.RespAddr] == nil {
		return
	}
	for _, member := range st.Members {
		n := nodes[member.RespAddr]
		rec, recorded := nodes[lead.RespAddr].Machine().Member(member.ID)
		if n == nil || !recorded {
			continue // It has changed since.
		}
		if rec.Instance != n.Self().Instance || n.Machine().Index() < settled.index {
			w.violatef("false health: %s says healthy, but %s runs on instance %.6s, not %.6s, or is at entry %d, not %d",
				asked, member.ID, n.Self().Instance, rec.Instance, n.Machine().Index(), settled.index)
		}
	}
}

// serviceLimit is how long a cluster may take to serve again, or to repair itself.
const serviceLimit = 90 * time.Second

// finish ends the faults, and checks the outcome.
func (w *world) finish(mustHeal bool) {
	w.board.isolate()
	healthy := w.settle()
	w.mu.Lock()
	excused := w.ledger.excuse != ""
	mustHeal = mustHeal && !excused && w.needsPerson == ""
	w.mu.Unlock()
	if mustHeal && !healthy && !w.await(serviceLimit, w.healthy) {
		w.violatef("no repair: the cluster has not become healthy by itself")
	}
	time.Sleep(2 * time.Second) // Nodes that have caught up decide about their former data.
	served, serves := make(map[string]bool), true
	for _, s := range w.shards {
		serves = w.readShard(s, served) && serves
	}
	w.checkOneCluster()
	w.checkWrites(served, serves)
}

// readShard adds the keys that a shard serves, and reports whether it does. It has to if a majority is intact.
func (w *world) readShard(s *shard, served map[string]bool) bool {
	var owed bool
	w.stopTheWorld(func() { owed = w.ledger.excuse == "" && w.majorityIntactLocked(s, true) })
	limit := time.Duration(0)
	if owed {
		limit = serviceLimit
	}
	serves := w.await(limit, func() bool {
		lead, asked := w.leader(s), time.Now()
		if lead == nil {
			return false
		}
		keys, err := w.readKeys(lead)
		for _, key := range keys {
			served[key] = true
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, wr := range w.ledger.acked {
			served[wr.key] = served[wr.key] || err == nil && !wr.at.Before(asked)
		}
		return err == nil
	})
	if owed && !serves {
		w.violatef("no service: a majority of %v is intact, but nobody leads", slices.Sorted(maps.Keys(s.voters)))
	}
	return serves
}

// checkOneCluster requires that the cluster that a recovery has replaced is gone, once the operator has done all that
// the manual asks for.
func (w *world) checkOneCluster() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wr := range w.ledger.acked {
		s := wr.machine.shard
		if time.Since(wr.at) < time.Second && wr.clusterID != s.newest.clusterID && s.leaderLocked() != nil &&
			w.ledger.excuse == "" && w.needsPerson == "" {
			w.violatef("two clusters: %s still takes writes beside %s", wr.machine, s.newest.machine)
			return
		}
	}
}

// checkWrites looks for every acknowledged write: in service if there is one, and in any case on some disk.
func (w *world) checkWrites(served map[string]bool, serves bool) {
	var lost, deleted []string
	var holders []*machine
	w.stopTheWorld(func() {
		onDisk, aside := w.keysOnDisksLocked(), make(map[string]bool)
		for _, wr := range w.ledger.acked {
			if served[wr.key] || w.ledger.destroyed[wr.key] || time.Since(wr.at) < time.Second {
				continue
			}
			aside[wr.key] = true
			if !onDisk[wr.key] {
				deleted = append(deleted, wr.key)
			} else if serves && w.ledger.excuse == "" && !w.recoveredWithoutLocked(wr) {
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

// recoveredWithoutLocked reports whether the survivor of a later generation than the write's did not have it.
func (w *world) recoveredWithoutLocked(wr *write) bool {
	for id, had := range w.ledger.survivors {
		if id != wr.clusterID && !cluster.Supersedes(wr.clusterID, id) && !had[wr.key] && !w.ledger.farSiteHad[wr.key] {
			w.notef("%s is beyond help: %s", wr.key, recoveredWithout)
			return true
		}
	}
	return false
}

// holdersLocked returns the machines that are on and have one of the keys.
func (w *world) holdersLocked(keys map[string]bool) (holders []*machine) {
	for _, m := range w.machines {
		has := make(map[string]bool)
		if m.on && len(keys) > 0 {
			m.volume.addKeys(has)
		}
		if slices.ContainsFunc(slices.Collect(maps.Keys(has)), func(key string) bool { return keys[key] }) {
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

// neverMeets reports whether empty nodes have begun a second cluster, and a machine is in one of the two while neither
// has a member at an address of the other. Nothing can tell them of each other then.
func (w *world) neverMeets(m *machine) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	calls := func(from, to *machine) bool {
		n := from.nodeLocked()
		return n != nil && slices.ContainsFunc(n.Machine().Cluster().Members, func(rec fsm.Member) bool {
			return rec.RespAddr == to.respAddr()
		})
	}
	return w.ledger.excuse == nobodyCalled && !slices.ContainsFunc(w.machines, func(o *machine) bool {
		foreign := o.on && o.volume.identity().ClusterID != m.volume.identity().ClusterID
		return foreign && (calls(m, o) || calls(o, m))
	})
}
