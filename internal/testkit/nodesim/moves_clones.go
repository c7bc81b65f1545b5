package nodesim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// The moves of this file copy whole machines. Each ends with the advice of the node that is the copy (advice.go).

// shake lets two accidents hit some machines that are on. A node must be the same afterwards, whatever it has to
// remember for that.
func (w *world) shake(machines ...*machine) {
	const length = 4 * time.Second
	for range 2 {
		victims := machines
		if w.random.IntN(2) == 0 {
			victims = []*machine{machines[w.random.IntN(len(machines))]}
		}
		cut, kill := w.random.IntN(2) == 0, w.random.IntN(3) > 0
		w.notef("SHAKE %v: cut off %t, killed %t", victims, cut, kill)
		if cut {
			w.board.isolateEach(victims...)
		}
		if kill {
			w.kill(victims...)
			w.startInAnyOrder(victims)
		}
		time.Sleep(time.Duration(w.random.Int64N(int64(length))))
		w.board.isolateEach()
	}
}

// runOnce lets a machine that is off be a cluster of its own for a moment, in which it takes some writes.
func (w *world) runOnce(m *machine, writes int) {
	w.setForeign(true, m)
	w.set("bootstrap", "yes", m)
	w.start(m)
	w.expectEnd(m, asOwnCluster)
	time.Sleep(time.Second)
	for range writes {
		if _, err := w.admin(m).Do(w.ctx, m.respAddr(), "INCR", "own"); err != nil {
			w.violatef("no beginning: %s takes no write: %v", m, err)
		}
	}
	w.stop(m)
	w.set("bootstrap", "", m)
	w.setForeign(false, m)
}

// foundFromImage boots three founders from one image. The third is late, so the first has to wait. If they are named,
// each has a node-id in its settings.
func foundFromImage(named bool) func(*world, *machine) {
	return func(w *world, m *machine) {
		all := m.shard.main
		w.stopTheWorld(func() {
			for _, other := range without(all, m) {
				other.volume = w.copyOf(m.volume)
			}
		})
		w.set("node-id", "", all...)
		if named {
			w.set("node-id", m.volume.identity().NodeID, m)
			for _, other := range without(all, m) {
				w.set("node-id", other.String(), other)
			}
		}
		w.set("bootstrap-expect", "3", all...)
		w.set("join", addresses(all...), all...)
		w.startInAnyOrder(all[:2])
		w.shake(all[:2]...)
		w.followAdvice(m, life.Dormant)
		for _, other := range without(all, m) {
			w.expectEnd(other, asMember)
		}
	}
}

// copyMachine adds a machine that is off, with another's name, join and volume. It claims no excuse.
func (w *world) copyMachine(m *machine) *machine {
	twin := w.addMachine(m.shard, "node-id", m.String(), "join", m.settings["join"])
	w.stopTheWorld(func() { twin.volume = w.copyOf(m.volume) })
	return twin
}

// cloneSole starts a clone of the only voter, whose setting, join or replicaof, names the original. Without a setting,
// only the clone's former address leads there. Once the clone has seen the original, it must not lead even while that
// is down.
func cloneSole(setting string) func(*world, *machine) {
	return func(w *world, m *machine) {
		twin := w.copyMachine(m)
		switch setting {
		case "replicaof":
			w.set(setting, fmt.Sprint(m.ip(), " ", m.respPort()), twin)
		case "join":
			w.set(setting, m.respAddr(), twin)
			w.set("bootstrap", "yes", twin) // That line is in the original's file.
		}
		w.countStepsOf(twin)
		resume := func() {}
		if w.killsLeader() { // The clone would then be unseen.
			resume = w.suspendSteps()
		}
		w.start(twin)
		w.expect(twin, life.Clone)
		time.Sleep(time.Second)
		resume()
		w.shake(m, twin)
		w.followAdvice(twin, life.Clone)
		w.dismissForeign()
	}
}

// cloneSoleUnseen starts such a clone in a partition, so that both lead. That must show once the partition is over
// and the clone's join names the original.
func (w *world) cloneSoleUnseen(m *machine) {
	twin := w.copyMachine(m)
	w.stopTheWorld(func() { w.excuseLocked(m.shard, soleVoterCloned, twin.volume.keys()) })
	w.countStepsOf(twin)
	w.board.isolate(twin)
	w.start(twin)
	w.expectEnd(twin, asOwnCluster)
	time.Sleep(3 * time.Second)
	w.board.isolate()
	w.set("join", m.respAddr(), twin)
	w.restart(twin)
	w.shake(m, twin)
	w.followAdvice(twin, life.Cloned)
}

// cloneAll makes a second cluster from copies of all stopped members, whose join names only the clones. One original
// stays off, so that its place is free. The operator then empties the second cluster.
func (w *world) cloneAll(m *machine) {
	originals := m.shard.main
	w.kill(originals...)
	var clones []*machine
	for _, original := range originals {
		clones = append(clones, w.copyMachine(original))
	}
	w.setForeign(true, clones...)
	w.set("join", addresses(clones...), clones...)
	w.start(without(originals, m)...)
	w.countStepsOf(clones[0])
	w.start(clones[0])
	w.shake(clones[0])
	w.followAdvice(clones[0], life.Shunning)
	w.shake(clones...)
	w.flushClones(clones)
	w.start(m)
	w.expectEnd(m, asMember)
	w.checkWrites()
	w.dismissForeign()
}

// cloneShards clones the running machines of all shards as the manual says, and lets one more node join each set of
// clones. The operator then empties the clones. Neither side may ever call the other.
func (w *world) cloneShards(*machine) {
	var sets [][]*machine
	for _, s := range w.shards {
		var clones []*machine
		for _, original := range s.main {
			clones = append(clones, w.copyMachine(original))
		}
		sets = append(sets, clones)
		w.set("join", addresses(clones...), clones...)
	}
	all := slices.Concat(sets...)
	w.setForeign(true, all...)
	w.forbidCalls(all)
	w.countStepsOf(all[0])
	w.startInAnyOrder(all)
	w.shake(all...)
	for _, clones := range sets {
		w.flushClones(clones)
		joiner := w.addMachine(clones[0].shard, "join", addresses(clones...))
		all = append(all, joiner)
		w.setForeign(true, joiner)
		w.forbidCalls(all)
		w.start(joiner)
		w.expectEnd(joiner, asOwnCluster)
	}
	w.shake(all...)
	time.Sleep(5 * time.Second)
	w.checkWrites()
	w.dismissForeign()
}

// forbidCalls makes each call between one of the machines and any other machine a violation.
func (w *world) forbidCalls(machines []*machine) {
	machines = slices.Clone(machines)
	w.board.watchCalls(func(from, to *machine) {
		if slices.Contains(machines, from) != slices.Contains(machines, to) {
			w.violatef("clones meet their originals: %s calls %s", from, to)
		}
	})
}

func (w *world) flushClones(clones []*machine) {
	flushed := w.await(settleLimit, func() bool {
		return slices.ContainsFunc(clones, func(c *machine) bool {
			n, _ := w.lookAt(c)
			if n == nil || !n.Leading() {
				return false
			}
			_, err := w.admin(c).Do(w.ctx, c.respAddr(), "FLUSHALL")
			return err == nil
		})
	})
	if !flushed {
		w.violatef("broken promise: the clones take no write")
	}
}

const keepOriginal = "stop the other, and start this node again"

// cloneStopped lets a clone take the place of a stopped member. The original then exits at each start, and its last
// words offer to keep either.
func (w *world) cloneStopped(m *machine) {
	w.kill(m)
	twin := w.copyMachine(m)
	w.start(twin)
	w.expectEnd(twin, asMember)
	w.settle()
	w.shake(without(w.machinesOn(m.shard), twin)...)
	w.settle()
	w.stopTheWorld(func() { m.volume.rewound = true })
	w.start(m)
	refused := w.await(settleLimit, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		_, isCopy := errors.AsType[*cluster.CopyError](m.lastExit)
		return isCopy && strings.Contains(m.lastExit.Error(), keepOriginal)
	})
	if !refused {
		w.violatef("wrong state: %s does not exit beside the clone that has taken its place", m)
	}
	w.pause()
	if w.way != keepOriginal && w.random.IntN(3) == 0 {
		w.set("node-id", m.String()+"-anew", m)
		w.beginEmpty(m)
	} else {
		w.kill(twin)
		w.restart(m)
	}
	w.expectEnd(m, asMember)
}

// cloneStoppedUnseen is putBackBesideAbsent with a clone in place of the old copy.
func (w *world) cloneStoppedUnseen(m *machine) {
	absent := without(m.shard.main, m)[1]
	w.kill(absent)
	time.Sleep(2 * time.Second)
	twin := w.copyMachine(m)
	time.Sleep(3 * time.Second)
	w.kill(m.shard.main...)
	w.stopTheWorld(func() { twin.volume.rewound = true })
	w.countStepsOf(twin)
	w.start(twin, absent)
	time.Sleep(15 * time.Second)
	w.start(without(m.shard.main, m)...)
}

// moveWithEditedJoin moves a member to another machine, and mistypes the join there. The node then looks like one of
// the clones of cloneAll.
func (w *world) moveWithEditedJoin(m *machine) {
	w.kill(m)
	moved := w.copyMachine(m)
	w.replaceVolume(m, w.newVolume())
	w.set("join", w.addMachine(m.shard).respAddr(), moved)
	w.countStepsOf(moved)
	w.start(moved)
	w.shake(moved)
	w.followAdvice(moved, life.Shunning)
}

// putBackSole starts a copy from the time when the first node was alone, without --old-copy. A node that its join names
// answers, so nothing is excused. That node lacks the last writes, so the copy must not vote for it either. If rebooted
// is set, that node has just started, and has applied nothing yet.
func putBackSole(rebooted bool) func(*world, *machine) {
	return func(w *world, m *machine) {
		others := without(m.shard.main, m)
		intact, lagging := others[0], others[1]
		resume := w.suspendSteps()
		w.board.isolate(lagging)
		time.Sleep(3 * time.Second)
		w.kill(m, intact)
		w.board.isolate()
		if rebooted {
			w.restart(lagging)
			time.Sleep(2 * time.Second)
		}
		old := w.copyOf(m.earlier[0])
		old.rewound = true
		w.replaceVolume(m, old)
		resume()
		w.start(m)
		w.expect(m, life.Outgrown)
		time.Sleep(3 * time.Second)
		w.shake(m, lagging)
		w.followAdvice(m, life.Outgrown)
	}
}

// putBackSoleFlagged starts such a copy with --old-copy, while all other nodes are down.
func (w *world) putBackSoleFlagged(m *machine) {
	w.kill(m.shard.main...)
	w.rewind(m, oldest, true)
	w.start(m)
	w.shake(m)
	w.followAdvice(m, life.AwaitsOthers)
}

// putBackSoleInOutage does the same without the flag. The node's join names the others, so nothing is excused.
func (w *world) putBackSoleInOutage(m *machine) {
	w.kill(m.shard.main...)
	old := w.copyOf(m.earlier[0])
	old.rewound = true
	w.replaceVolume(m, old)
	w.start(m)
	w.shake(m)
	w.followAdvice(m, life.AwaitsOthers)
}
