package nodesim

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// fault is something that keeps a running node from doing its job.
type fault struct {
	machine *machine
	what    string
	// noticeBy ends the time that the manual gives the product to notice it.
	noticeBy time.Time
	// noticeWithin is the length of that time. A new process of the machine has it again.
	noticeWithin time.Duration
	// lasts is called while the world is stopped. Once it is false, the fault is forgotten.
	lasts func() bool
}

// These are the times within which the product promises to notice a fault, for as little data as there are here.
const (
	noticeDirectory = 2 * time.Second
	noticeFullDisk  = 2 * time.Second
	noticeStuck     = 8 * time.Second
	noticeDamage    = 12 * time.Second
)

func (w *world) addFaultLocked(m *machine, what string, noticeWithin time.Duration, lasts func() bool) {
	w.notef("FAULT: %s %s", m, what)
	w.faults = append(w.faults, &fault{m, what, time.Now().Add(noticeWithin), noticeWithin, lasts})
}

func (w *world) forgetEndedFaultsLocked() {
	w.faults = slices.DeleteFunc(w.faults, func(f *fault) bool { return !f.lasts() })
}

// faultsOf returns a shard's faults that must have been noticed, and whether it has others that need not be yet.
func (w *world) faultsOf(s *shard) (overdue []*fault, young bool) {
	w.mu.Lock()
	none := len(w.faults) == 0
	w.mu.Unlock()
	if none {
		return nil, false
	}
	w.stopTheWorld(func() {
		w.forgetEndedFaultsLocked()
		for _, f := range w.faults {
			switch {
			case f.machine.shard != s:
			case time.Now().After(f.noticeBy):
				overdue = append(overdue, f)
			default:
				young = true
			}
		}
	})
	return overdue, young
}

// endure lets a shard's faults last until they must have been noticed, and takes the status at its word. It returns
// when the operator has had time to look.
func (w *world) endure(s *shard) {
	for _, young := w.faultsOf(s); young; _, young = w.faultsOf(s) {
		time.Sleep(time.Second)
	}
	for _, m := range w.machinesOn(s) {
		w.checkHealthClaim(m)
	}
	if overdue, _ := w.faultsOf(s); len(overdue) > 0 {
		for _, victims := range w.failuresOf(s) {
			w.challenge(s, victims)
		}
	}
	w.pause()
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

// checkHealthClaim requires that "healthy" is said only if no voter has a fault, and each member runs on the directory
// that the leader has recorded, and has the writes that were acknowledged a while ago.
func (w *world) checkHealthClaim(asked *machine) {
	overdue, young := w.faultsOf(asked.shard)
	w.mu.Lock()
	nodes := make(map[string]*cluster.Node)
	for _, m := range w.machines {
		nodes[m.respAddr()] = m.nodeLocked()
	}
	overdue = slices.DeleteFunc(overdue, func(f *fault) bool {
		return f.machine.process != nil && time.Since(f.machine.process.started) < f.noticeWithin
	})
	settled := w.settledWriteLocked(asked.shard)
	mayLag := young || time.Now().Before(asked.shard.catchesUpBy)
	w.mu.Unlock()
	if nodes[asked.respAddr()] == nil || settled == nil {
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
	lasting, _ := w.faultsOf(asked.shard)
	for _, f := range overdue {
		votes := slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool {
			return m.Voter && m.RespAddr == f.machine.respAddr()
		})
		if votes && slices.Contains(lasting, f) {
			w.violatef("false health: %s says healthy, but %s %s", asked, f.machine, f.what)
		}
	}
	for _, member := range st.Members {
		n := nodes[member.RespAddr]
		rec, recorded := nodes[lead.RespAddr].Machine().Member(member.ID)
		if n == nil || !recorded {
			continue // It has changed since.
		}
		if rec.Instance != n.Self().Instance || (!mayLag && staysBehind(n, settled.index)) {
			w.violatef("false health: %s says healthy, but %s runs on instance %.6s, not %.6s, or is at entry %d, not %d",
				asked, member.ID, n.Self().Instance, rec.Instance, n.Machine().Index(), settled.index)
		}
	}
}

// staysBehind reports whether a node lacks an entry, and is not just applying its backlog. A node is healthy again as
// soon as it advances, and Raft's backoff can delay that until ten seconds after its fault has ended.
func staysBehind(n *cluster.Node, index uint64) bool {
	const backlogTime = 50 * time.Millisecond
	if n.Machine().Index() >= index {
		return false
	}
	time.Sleep(backlogTime)
	return n.Machine().Index() < index
}

// settledWriteLocked returns the newest write that every healthy member of a shard must have applied, or nil.
func (w *world) settledWriteLocked(s *shard) *write {
	const lagMax = 3 * time.Second
	for _, wr := range slices.Backward(w.ledger.acked) {
		if s.excuse != nil || wr.at.Before(s.excusedUntil) {
			return nil
		}
		if wr.machine.shard == s && wr.clusterID == s.newest.clusterID && time.Since(wr.at) > lagMax {
			return wr
		}
	}
	return nil
}

// failuresOf lists what a healthy shard must survive: a restart of all nodes, and the death of each. The restart is
// first, because a shard that loses one node after the other may repair each of them.
func (w *world) failuresOf(s *shard) [][]*machine {
	all := w.machinesOn(s)
	return slices.AppendSeq([][]*machine{all}, slices.Chunk(all, 1))
}

// challengeOnce tries one failure of one shard.
func (w *world) challengeOnce() {
	s := w.shards[w.random.IntN(len(w.shards))]
	failures := w.failuresOf(s)
	w.challenge(s, failures[w.random.IntN(len(failures))])
}

// challenge takes the status at its word. If that says healthy and claims to tolerate a failure, it kills one node, or
// restarts all of them, and service must return with every write that was in service or is acknowledged meanwhile.
func (w *world) challenge(s *shard, victims []*machine) {
	if !w.claimsTolerance(s) {
		return
	}
	asked := time.Now()
	owed, serves := w.readCluster()
	if !serves {
		return
	}
	defer w.suspendSteps()() // The claim is about one failure.
	w.notef("CHALLENGE: %v", victims)
	if len(victims) == 1 {
		w.expectNoErrors(without(w.machinesOn(s), victims[0])...)
		defer w.expectNoErrors()
	}
	w.provokeProxied()
	w.kill(victims...)
	killed := time.Now()
	if len(victims) > 1 {
		w.startInAnyOrder(victims)
	}
	var lacks int
	returns := w.await(serviceLimit, func() bool {
		if w.newestWrite(s).at.Before(killed) {
			return false
		}
		w.addAcked(owed, asked)
		served, serves := w.readCluster()
		lacks = len(owed) - len(owed.and(served))
		return serves && lacks == 0
	})
	switch {
	case returns:
	case lacks > 0:
		w.violatef("not tolerated: the status said healthy, but after the death of %v, %d writes are gone", victims, lacks)
	default:
		w.violatef("not tolerated: the status said healthy, but after the death of %v no write is taken", victims)
	}
	w.start(victims...)
	w.settle()
}

// claimsTolerance reports whether a shard passes "redoubt cluster check" and says that a voter may fail. It is not
// asked about faults that it has had no time to notice.
func (w *world) claimsTolerance(s *shard) bool {
	_, young := w.faultsOf(s)
	w.mu.Lock()
	lead, excused := s.leaderLocked(), w.anyExcuseLocked()
	w.mu.Unlock()
	if young || excused || lead == nil {
		return false
	}
	if _, err := (clusteradmin.Check{}).Run(w.ctx, w.admin(lead)); err != nil {
		return false
	}
	st, err := w.admin(lead).Status(w.ctx, lead.respAddr())
	return err == nil && st.CanLose > 0
}

// addAcked adds the keys of the writes that were acknowledged since a moment.
func (w *world) addAcked(keys keySet, since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wr := range w.ledger.acked {
		if !wr.at.Before(since) {
			keys[wr.key] = true
		}
	}
}
