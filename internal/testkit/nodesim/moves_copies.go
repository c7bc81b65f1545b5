package nodesim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
)

// putBackBesideAbsent puts a node back to a moment at which a second one was off already, and starts those two without
// the third.
type putBackBesideAbsent struct {
	// together takes the copy just after the second node has stopped. Only --old-copy can then save the later writes.
	together, flagged bool
}

func (o putBackBesideAbsent) make(w *world, m *machine) {
	all, absent := w.machinesOn(m.shard), without(m.shard.main, m)[1]
	w.kill(absent)
	time.Sleep(2 * time.Second)
	if !o.together {
		w.awaitAbsence(m, absent)
	}
	w.keepCopies(m)
	time.Sleep(3 * time.Second)
	w.kill(all...)
	w.rewind(m, newestCopy, o.flagged)
	if !o.flagged && m.volume.hasCompany(absent) {
		w.stopTheWorld(func() { w.excuseLocked(m.shard, putBackTogether, m.volume.keys()) })
	}
	w.start(m, absent)
	time.Sleep(15 * time.Second)
	if o.together {
		w.set("rejoin", "yes", all...)
	}
	w.start(all...)
}

// awaitAbsence gives a node the time to save that a voter is no longer in its company.
func (w *world) awaitAbsence(m, absent *machine) {
	w.await(10*time.Second, func() (saved bool) {
		w.stopTheWorld(func() { saved = !m.volume.hasCompany(absent) })
		return saved
	})
}

// hasCompany reports whether another machine's node could vouch for the volume.
func (v *volume) hasCompany(other *machine) bool {
	var progress struct {
		Absent []string `json:"absent"`
	}
	view, err := storage.OpenLiveView(v.path)
	return err != nil || view.Progress(&progress) != nil || !slices.Contains(progress.Absent, other.String())
}

// cloneInPartition starts a clone beside a node that is cut off from the original, so that both sides could have a
// majority.
func (w *world) cloneInPartition(m *machine) {
	twin := w.addClone(m)
	w.board.isolate(twin, without(m.shard.main, m)[1])
	w.start(twin)
	time.Sleep(20 * time.Second)
	w.kill(twin)
	w.pause()
	w.board.isolate()
}

// keepSoleCopy lets a sole voter find out that it is an old copy, and then loses all other nodes. It must go on
// refusing, also after a restart, until the operator has recovered the cluster from it.
func (w *world) keepSoleCopy(m *machine) {
	putBackInOutage(false)(w, m)
	withdrawn := func() bool { return isWithdrawn(w.nodeOf(m)) }
	if !w.await(settleLimit, withdrawn) {
		return // watchSoleVoter knows whether it had to.
	}
	w.checkRefuses(m)
	others := without(w.machinesOn(m.shard), m)
	w.kill(others...)
	w.stop(m)
	w.start(m)
	w.await(settleLimit, withdrawn)
	w.checkRefuses(m)
	w.recoverQuorum(m.shard)
	w.rejoinAt(m, others)
	w.start(others...)
}

// checkRefuses requires that a withdrawn node serves no data, and still gives a backup.
func (w *world) checkRefuses(m *machine) {
	if !w.undisturbed {
		return
	}
	for _, addr := range []string{m.respAddr(), m.standaloneAddr()} {
		for _, line := range []string{"GET k", "SET k v", "DBSIZE", "EVAL return(redis.call('GET','k')) 0"} {
			if reply, err := w.admin(m).Do(w.ctx, addr, strings.Fields(line)...); err == nil {
				w.violatef("a known old copy serves: %s at %s gets %q", line, addr, reply.Text())
			} else {
				w.notef("%s at %s: %v", line, addr, err)
			}
		}
	}
	if keys, err := w.backUp(m); len(keys) == 0 {
		w.violatef("no backup: %s has withdrawn, and gives no keys: %v", m, err)
	}
}

func isWithdrawn(n *cluster.Node) bool { return n != nil && errors.Is(n.Failed(), cluster.ErrOldCopy) }

// watchSoleVoter requires that a node withdraws for good if a member that it has forgotten calls it, and never without
// an old copy.
func (w *world) watchSoleVoter(m *machine, n *cluster.Node) {
	const remindersMax = int(6 * time.Second / clientPeriod)
	clusterID := n.Machine().Cluster().ID
	voters, _ := n.Suffrage()
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.nodeLocked() != n {
		return
	}
	v := m.process.volume
	switch {
	case isWithdrawn(n):
		v.withdrawnFrom = clusterID
		if len(w.ledger.reasons) == 0 {
			w.violatef("a false alarm: %s: %v", m, n.Failed())
		}
		if e := m.shard.excuse; e != nil && e.only.copiesSoleVoter() {
			e.withdrawn = m
		}
	case voters != 1 || !n.Leading() || clusterID == "": // A new cluster may have got its id since that was read.
		v.reminders = 0
	case v.withdrawnFrom == clusterID, v.reminders > remindersMax:
		w.violatef("a known old copy serves: %s leads alone, though a member that it has forgotten has called it", m)
	case slices.ContainsFunc(w.machines, func(o *machine) bool { return w.remindsLocked(o, m, n) }):
		v.reminders++
	default:
		v.reminders = 0
	}
}

// remindsLocked reports whether a machine calls the node n on m as a member of its cluster, and n has never heard of
// it.
func (w *world) remindsLocked(caller, m *machine, n *cluster.Node) bool {
	c := caller.nodeLocked()
	if c == nil || c.Removed() || c.Failed() != nil || !w.board.reaches(caller, m) {
		return false
	}
	rec, _ := c.Machine().Member(n.ID())
	calls := rec.Instance == n.Self().Instance && rec.RaftAddr == m.raftAddr() && c.Machine().Cluster().ID == n.Machine().Cluster().ID
	_, known := n.Voters()[c.ID()]
	if !calls || known || n.Machine().Retired(c.Self().Instance) {
		return false
	}
	// After a restart the caller may not have applied its own recovery yet.
	return !cluster.Supersedes(caller.process.volume.identity().ClusterID, n.Machine().Cluster().ID)
}
