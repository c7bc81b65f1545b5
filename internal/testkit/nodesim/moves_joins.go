package nodesim

import (
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// The moves of this file leave a node outside the cluster that it is meant for. Each ends with that node's advice.

// addUsedMachine adds a machine that has run once, and whose join now names the main machines.
func (w *world) addUsedMachine(s *shard, writes int) *machine {
	defer w.suspendSteps()()
	added := w.addMachine(s)
	w.runOnce(added, writes)
	w.set("join", addresses(s.main...), added)
	return added
}

// joinInOutage gives join to a node that has run once, while all the others are down.
func (w *world) joinInOutage(m *machine) {
	added := w.addUsedMachine(m.shard, 0)
	w.kill(m.shard.main...)
	w.countStepsOf(added)
	w.start(added)
	w.shake(added)
	if n, _ := w.lookAt(added); n != nil && n.Leading() {
		w.violatef("two clusters: %s leads alone, although it has join", added)
	}
	w.followAdvice(added, life.Dormant)
	w.dismissForeign()
	w.start(m.shard.main...)
}

// joinWithWrites gives join to a node that has taken a write of its own.
func (w *world) joinWithWrites(m *machine) {
	added := w.addUsedMachine(m.shard, 1)
	w.setForeign(true, added)
	w.countStepsOf(added)
	w.start(added)
	w.shake(added, m)
	w.followAdvice(added, life.Apart)
	w.dismissForeign()
}

// dropJoin lets a node start over for a cluster that it cannot reach, and then replaces its join with bootstrap.
func (w *world) dropJoin(m *machine) {
	added := w.addUsedMachine(m.shard, 0)
	w.setForeign(true, added)
	w.set("node-id", "renamed", added)
	w.countStepsOf(added)
	w.board.isolate(added)
	w.start(added)
	w.expect(added, life.Joining)
	w.stop(added)
	w.board.isolate()
	w.set("join", "", added)
	w.set("bootstrap", "yes", added)
	w.start(added)
	w.shake(added)
	w.followAdvice(added, life.AwaitsFormer)
	w.dismissForeign()
}

// password is also the secret of the machines that are apart.
const password = "shared"

// bootstrapDenied starts a node with bootstrap, whose join names a master that refuses its login. Once the node has
// been refused, the master's silence must not let it begin a cluster. The clients are locked out meanwhile.
func (w *world) bootstrapDenied(m *machine) {
	added := w.addMachine(m.shard, "bootstrap", "yes", "join", m.respAddr(), "masterauth", "mistyped")
	resume := w.suspendSteps()
	w.set("masterauth", password, m)
	w.set("requirepass", password, m)
	w.restart(m)
	w.expectEnd(m, asOwnCluster)
	w.start(added)
	w.expect(added, life.Denied)
	time.Sleep(time.Second)
	resume()
	w.countStepsOf(added)
	w.shake(m, added)
	w.followAdvice(added, life.Denied)
	w.dismissForeign()
	w.set("requirepass", "", m)
	w.removePassword(m)
}

// removePassword lets the clients in again. A deleted line would not, because the cluster has taken the password.
func (w *world) removePassword(m *machine) {
	admin := w.admin(m)
	admin.Options.Password = password
	w.await(serviceLimit, func() bool {
		_, err := admin.Do(w.ctx, m.respAddr(), "CONFIG", "SET", "requirepass", "")
		w.notef("the password is removed at %s: %v", m, err)
		return err == nil || !w.asksForPassword(m)
	})
	w.restart(m)
}

func (w *world) asksForPassword(m *machine) bool {
	_, err := w.admin(m).Do(w.ctx, m.respAddr(), "PING")
	return err != nil
}

// bootstrapCalled starts a member without its volume, with bootstrap and without join.
func (w *world) bootstrapCalled(m *machine) {
	w.set("bootstrap", "yes", m)
	w.set("join", "", m)
	resume := w.suspendSteps() // A node that nobody calls begins anew.
	w.unmount(m)
	w.expect(m, life.Expected)
	time.Sleep(time.Second)
	resume()
	w.shake(m.shard.main...)
	w.followAdvice(m, life.Expected)
	if m.foreign { // The first cluster still lacks this member, so the operator gives the machine back to it, empty.
		w.stop(m)
		w.set("bootstrap-force", "", m)
		w.set("join", addresses(without(m.shard.main, m)...), m)
		w.emptyUnderOwnName(m)
	}
	w.excuseHealth("a member may have begun a cluster of its own")
}

// removeSurely repeats the removal until the node knows of it.
func (w *world) removeSurely(m *machine) {
	w.await(serviceLimit, func() bool {
		w.perform(cluster.OpRemove, m)
		return w.await(2*restartDelay, func() bool { return w.isIn(m, life.Removed) || w.isIn(m, life.ComebackWaits) })
	})
}

// removeForGood removes a node that no setting wants back.
func (w *world) removeForGood(m *machine) {
	w.removeSurely(m)
	w.shake(m.shard.main...)
	w.followAdvice(m, life.Removed)
}

// removeThenOutage restarts a removed node while its cluster is down.
func (w *world) removeThenOutage(m *machine) {
	w.removeSurely(m)
	time.Sleep(2 * time.Second)
	w.kill(m.shard.main...)
	w.start(m)
	w.shake(m)
	w.followAdvice(m, life.RemovedEarlier)
	w.followAdvice(m, life.Removed)
}

// removeWithSilentJoin removes a node that cluster-size wants back, but whose join names only a machine that is off.
func (w *world) removeWithSilentJoin(m *machine) {
	late := w.addMachine(m.shard, "join", addresses(without(m.shard.main, m)...))
	w.set("join", late.respAddr(), m)
	w.set("cluster-size", "3", m)
	w.restart(m)
	w.settle()
	w.removeSurely(m)
	w.shake(m)
	w.followAdvice(m, life.ComebackWaits)
}
