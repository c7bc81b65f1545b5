package nodesim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// recoverFrom follows docs/operate/DISASTER.md after the loss of all nodes but one. The others come back with --rejoin,
// and one of them without its volume if loseOne is set.
func (w *world) recoverFrom(survivor *machine, loseOne bool) {
	others := without(w.machinesOn(survivor.shard), survivor)
	w.kill(others...)
	w.pause()
	w.stop(survivor)
	w.pause()
	if w.recoverDirectory(survivor, false) {
		w.rejoinAt(survivor, others)
		if loseOne && len(others) > 0 {
			w.replaceVolume(others[0], w.newVolume())
		}
	}
	w.start(survivor)
	w.pause()
	w.startInAnyOrder(others)
	if killsOne := w.steps != nil && w.steps.kill.Step != 0; killsOne {
		w.endRival(survivor, others)
	}
}

// endRival follows "Giving way to a recovered cluster" if the other nodes have elected a leader among themselves, as
// they can while the survivor is down.
func (w *world) endRival(survivor *machine, others []*machine) {
	w.await(2*restartDelay, func() bool {
		n := w.nodeOf(survivor)
		return n != nil && n.Leading()
	})
	leadsOldCluster := func(m *machine) bool {
		n, recovered := w.nodeOf(m), w.nodeOf(survivor)
		bothLead := n != nil && recovered != nil && n.Leading() && recovered.Leading()
		return bothLead && cluster.Supersedes(recovered.Status().ClusterID, n.Status().ClusterID)
	}
	// Running nodes that meet the survivor get some seconds to elect a leader before they give way.
	if w.await(2*restartDelay, func() bool { return slices.ContainsFunc(others, leadsOldCluster) }) {
		w.abandonFor([]*machine{survivor}, others)
	}
}

// recoverRunning recovers beside a survivor that keeps running, while the others come back empty, as in Kubernetes.
func (w *world) recoverRunning(survivor *machine) {
	w.emptyAllBut(survivor)
	w.recoverQuorum(survivor.shard)
}

// recoverBesideEmpty stops the survivor to recover it, while the others run empty.
func (w *world) recoverBesideEmpty(survivor *machine) {
	w.emptyAllBut(survivor)
	w.pause()
	w.recoverStopped(survivor.shard)
}

// recoverBesideOldCopy loses one voter for good, while another is put back from a copy and so has no vote.
func (w *world) recoverBesideOldCopy(survivor *machine) {
	others := without(survivor.shard.main, survivor)
	copied, lost := others[0], others[1]
	w.kill(others...)
	w.rewind(copied, newestCopy, true)
	w.replaceVolume(lost, w.newVolume())
	w.start(copied)
	time.Sleep(restartDelay)
	w.recoverQuorum(survivor.shard)
	w.rejoinAt(survivor, []*machine{lost})
	w.start(lost)
}

// recoverOwnZone does the same by the survivor's zone, where each node has one of its own.
func (w *world) recoverOwnZone(survivor *machine) {
	for _, m := range survivor.shard.main {
		w.set("zone", m.String(), m)
		_, _ = w.admin(m).Do(w.ctx, m.respAddr(), "CONFIG", "SET", "zone", m.String()) // It may be down.
	}
	time.Sleep(2 * time.Second)
	w.emptyAllBut(survivor)
	w.recoverZoneUntilDone([]*machine{survivor}, survivor.String())
}

// emptyAllBut restarts the other main machines on empty volumes.
func (w *world) emptyAllBut(survivor *machine) {
	others := without(survivor.shard.main, survivor)
	w.kill(others...)
	for _, m := range others {
		w.replaceVolume(m, w.newVolume())
	}
	w.start(others...)
	time.Sleep(3 * time.Second)
}

// recoverLagging recovers from a node that has missed the latest writes.
func (w *world) recoverLagging(m *machine) {
	w.kill(m)
	time.Sleep(3 * time.Second)
	w.recoverFrom(m, false)
}

// recoverCutOff recovers a node that was only cut off from the others. The operator later notices the mistake, and
// empties that node as docs/operate/DISASTER.md says.
func (w *world) recoverCutOff(m *machine) {
	w.board.isolate(m)
	time.Sleep(3 * time.Second)
	w.stop(m)
	w.stopTheWorld(func() {
		w.ledger.mistake = m
		// The others may lack a quorum when they meet it, and other shards take it for the true one.
		killsOne := w.steps != nil && w.steps.kill.Step != 0
		if killsOne || len(w.shards) > 1 {
			w.excuseLocked(m.shard, recoveredWithout, m.volume.keys())
		}
	})
	recovered := w.recoverDirectory(m, true)
	w.start(m)
	time.Sleep(3 * time.Second)
	w.board.isolate()
	time.Sleep(8 * time.Second)
	w.pause()
	if recovered {
		w.lose(m)
	}
	w.stopTheWorld(func() { w.ledger.mistake = nil })
}

// recoverCutOffAgain makes that mistake while the others still have the settings of an earlier recovery from this node.
func (w *world) recoverCutOffAgain(m *machine) {
	others := without(w.machinesOn(m.shard), m)
	w.rejoinAt(m, others)
	for _, other := range others {
		w.stop(other)
		w.start(other)
		w.settle()
	}
	w.recoverCutOff(m)
}

// recoverDirectory runs "redoubt cluster recover DIR" for a machine that is off, and reports whether it was accepted.
func (w *world) recoverDirectory(m *machine, force bool) bool {
	s, err := recovery.Examine(w.ctx, w.admin(m), m.volume.path)
	if err == nil {
		defer s.Close()
		err = s.Check(force)
	}
	var id string
	if err == nil {
		id, err = s.Recover(w.ctx, force)
	}
	w.notef("recover %s: %s %v", m, id, err)
	if err != nil {
		return false
	}
	if len(w.shards) > 1 {
		w.excuseHealth("the survivor may have lost the keys of slots that it had received")
	}
	w.stopTheWorld(func() {
		m.volume.rewound = false
		if w.ledger.mistake != m {
			w.noteRecoveryLocked(m.shard, id, m.volume.keys())
		}
	})
	return true
}

// sites returns the machines of the site that votes, those of the other site, and that site's zone.
func (w *world) sites(s *shard) (near, far []*machine, zone string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Contains(s.far, s.newest.machine) {
		return s.far, s.main, "a"
	}
	return s.main, s.far, "b"
}

func (w *world) switchZone(m *machine) {
	_, far, zone := w.sites(m.shard)
	for range 3 {
		_, err := clusteradmin.Switch(w.ctx, w.admin(far[0]), zone, settleLimit, func(clusteradmin.Step) {})
		w.notef("switch-zone %s: %v", zone, err)
		if err == nil {
			return
		}
		time.Sleep(restartDelay)
	}
}

// takeover is the loss of the site that votes. The other site takes over, and the old one returns.
type takeover struct {
	byAll      bool // every far node runs the recovery, at the same moment
	remove     bool // the operator removes the lost members
	bootsEarly bool // the old site boots by itself before the link between the sites is back
	rebuild    bool // the old site has lost its volumes
}

func (o takeover) make(w *world, m *machine) {
	near, far, zone := w.sites(m.shard)
	w.board.isolate(far...) // The near site takes some writes that the far one never gets.
	time.Sleep(time.Second)
	w.kill(near...)
	w.board.isolate()
	time.Sleep(2 * time.Second)
	w.pause()
	if o.byAll {
		var operators sync.WaitGroup
		for _, at := range far {
			operators.Go(func() { _ = w.recoverZone(at, zone) })
		}
		operators.Wait()
	}
	if !w.recoverZoneUntilDone(far, zone) {
		w.start(near...)
		return
	}
	for _, old := range near {
		if o.remove {
			w.perform(cluster.OpRemove, old)
		}
		if o.rebuild {
			w.replaceVolume(old, w.newVolume())
		}
	}
	if o.bootsEarly {
		w.board.isolate(far...)
	}
	if o.bootsEarly || o.rebuild && !o.remove { // They start with the settings that they had.
		w.start(near...)
		time.Sleep(8 * time.Second)
		w.board.isolate()
		time.Sleep(8 * time.Second)
		w.abandonFor(far, near)
		w.kill(near...)
	}
	w.pause()
	w.rejoinAt(far[0], near)
	w.startInAnyOrder(near)
	w.settle()
	w.checkStandbys(near)
}

// abandonFor runs "redoubt cluster abandon" at each old machine that still runs in the cluster from before a takeover.
func (w *world) abandonFor(recovered, old []*machine) {
	for _, m := range old {
		for _, successor := range recovered {
			p, err := clusteradmin.PlanAbandonment(w.ctx, w.admin(m), m.volume.identity().ClusterID, successor.respAddr())
			if err == nil {
				w.notef("abandon at %s: %v", m, p.Run(w.ctx))
				break
			}
		}
	}
}

// rebuildThenTakeOver rebuilds the lost site before anybody thinks of the other one.
func (w *world) rebuildThenTakeOver(m *machine) {
	near, far, zone := w.sites(m.shard)
	time.Sleep(time.Second)
	w.kill(near...)
	for _, old := range near {
		w.replaceVolume(old, w.newVolume())
	}
	time.Sleep(3 * time.Second)
	w.start(near...)
	time.Sleep(7 * time.Second)
	w.pause()
	w.recoverZoneUntilDone(far, zone)
	w.pause()
	w.kill(near...)
	w.rejoinAt(far[0], near)
	w.start(near...)
}

// takeOverAfterMove moves slots to a shard whose standby is down, and then loses the near site. The keys that the far
// site has had must not be lost.
func (w *world) takeOverAfterMove(behind *machine) {
	source, target := w.shards[0], w.shards[1]
	w.stopTheWorld(func() { source.far[0].volume.addKeys(w.ledger.farSiteHad) })
	w.kill(behind)
	ctx, cancel := context.WithTimeout(w.ctx, 10*time.Second)
	defer cancel()
	o := &shardadmin.Operation{Admin: w.admin(source.main[0]), Yes: true, Patience: settleLimit, UI: terminal.Discard()}
	_, err := o.Rebalance(ctx, shardadmin.BySlots)
	w.notef("rebalance has ended: %v", err)
	time.Sleep(2 * time.Second)
	w.kill(slices.Concat(source.main, target.main)...)
	w.start(behind)
	time.Sleep(4 * time.Second)
	w.recoverZoneUntilDone(source.far, "b")
}

// recoverZoneUntilDone repeats the command, as its messages advise, and reports whether the zone leads.
func (w *world) recoverZoneUntilDone(far []*machine, zone string) bool {
	for range 3 {
		if w.recoverZone(far[0], zone) == nil {
			return true
		}
		time.Sleep(restartDelay)
	}
	if w.undisturbed {
		w.violatef("no takeover: recover --zone %s keeps failing", zone)
	}
	w.excuseHealth("the site could not be recovered")
	return slices.Contains(far, w.leader(far[0].shard))
}

// recoverZone runs "redoubt cluster recover --zone" at a machine.
func (w *world) recoverZone(at *machine, zone string) error {
	o := recovery.Options{Zone: zone, NoArchive: true, Patience: settleLimit}
	plans, err := recovery.PlanZone(w.ctx, w.admin(at), o)
	for _, p := range plans {
		if err == nil {
			err = w.runPlan(p, o)
		}
	}
	w.notef("recover --zone %s at %s: %v", zone, at, err)
	return err
}

// runPlan runs a recovery, and notes what its survivor had.
func (w *world) runPlan(p *recovery.Plan, o recovery.Options) error {
	var s *shard
	var had keySet
	w.stopTheWorld(func() {
		for _, m := range w.machines {
			if m.settings["node-id"] == p.Survivor && m.on {
				s = m.shard
				had = m.volume.keys()
			}
		}
	})
	from := p.ClusterID
	err := p.Run(w.ctx, o, terminal.Discard())
	if s != nil && p.ClusterID != from && !p.Overtaken {
		w.stopTheWorld(func() { w.noteRecoveryLocked(s, p.ClusterID, had) })
	}
	if len(w.shards) > 1 {
		w.excuseHealth("the survivor may have lost the keys of slots that it had received")
	}
	return err
}

// checkStandbys requires that a site that has returned does not vote.
func (w *world) checkStandbys(returned []*machine) {
	time.Sleep(2 * time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range returned {
		if _, votes := m.shard.voters[m.String()]; votes && m.shard.excuse == nil && w.needsPerson == "" {
			w.violatef("no standby: %s votes again after the other site took over", m)
		}
	}
}
