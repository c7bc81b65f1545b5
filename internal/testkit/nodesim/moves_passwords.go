package nodesim

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// The moves of this file change the password of the default user, and give nodes the chance to forget that.

// passwordMove begins their names.
const passwordMove = "password-"

// setPasswordEverywhere is setEverywhere for the password, by CONFIG SET or by ACL SETUSER.
func (w *world) setPasswordEverywhere(m *machine) {
	shards := w.shards
	for range 3 { // Without a fault the intruders come at once, before any node or shard has caught up by itself.
		w.rotate(shards[0])
		w.intrudeEverywhere()
	}
	var ways []func(passwordCommand) bool
	if m.settings["witness"] != "yes" {
		ways = append(ways, func(c passwordCommand) bool { return w.setPasswordAt(m, m.respAddr(), c, shards) })
		if len(shards) == 1 { // With several shards, the standalone port serves only proxies.
			ways = append(ways, func(c passwordCommand) bool { return w.setPasswordAt(m, m.standaloneAddr(), c, shards) })
		}
	}
	if a := w.proxied; a != nil {
		ways = append(ways, func(c passwordCommand) bool { return w.setPasswordThroughProxy(a, c, shards) })
	}
	for _, way := range ways {
		command := []passwordCommand{byConfig, byACL}[w.random.IntN(2)]
		w.underFire(shards, "a change of the password", func() (string, error) {
			if !way(command) {
				return "", errors.New("it is not acknowledged")
			}
			return "", nil
		})
		w.intrudeEverywhere()
	}
}

// missedChange changes the password while a node cannot learn of that, and goes on accepting the old one. Intruders who
// use the old one are still there when the node catches up.
type missedChange struct {
	// stalls lets the node reach the others, but apply nothing. Otherwise it is cut off.
	stalls bool
	// leads has the node take over as it catches up.
	leads bool
}

func (o missedChange) make(w *world, m *machine) {
	defer w.holdTuner()()
	old := w.rotate(m.shard)
	time.Sleep(pollPeriod)
	p := w.processOf(m)
	if p == nil || o.stalls && w.leader(m.shard) == m {
		return
	}
	defer w.allowCatchingUp(m.shard)
	if o.stalls {
		p.stalled.Store(true)
		defer p.stalled.Store(false)
	} else {
		w.board.isolate(m)
		defer w.board.isolate()
		w.await(2*restartDelay, func() bool { lead := w.leader(m.shard); return lead != nil && lead != m })
	}
	if w.rotate(m.shard) == "" {
		return
	}
	time.Sleep(delayMin)
	w.intrudeWithAllAims(m, old)
	if o.leads {
		w.running.Go(func() { w.perform(cluster.OpTransfer, m) })
		time.Sleep(pollPeriod)
		return
	}
	time.Sleep(3 * intruderPeriod)
}

func (w *world) intrudeWithAllAims(m *machine, password string) {
	for _, addr := range []string{m.respAddr(), m.standaloneAddr(), m.httpAPIAddr()} {
		for a := range aims {
			w.running.Go(w.newIntruder(m, addr, password, a).run)
		}
	}
}

// overtakeLeader changes the password at a follower while the leader applies nothing. The follower shows the change, so
// intruders must get nothing from the leader. The follower must not acknowledge the change meanwhile.
func (w *world) overtakeLeader(m *machine) {
	defer w.holdTuner()()
	old := w.rotate(m.shard)
	time.Sleep(pollPeriod)
	lead, shards := w.leader(m.shard), w.shards
	if lead == nil || lead == m || m.settings["witness"] == "yes" || w.isReplica(m) {
		return
	}
	p, n := w.processOf(lead), w.nodeOf(lead)
	if p == nil || n == nil {
		return
	}
	defer w.allowCatchingUp(m.shard)
	p.stalled.Store(true)
	defer p.stalled.Store(false)
	time.Sleep(pollPeriod) // An entry that is being applied gets through.
	w.running.Go(func() {
		if w.setPasswordAt(m, m.respAddr(), byConfig, shards) && p.stalled.Load() && n.Leading() {
			w.violatef("a change of users is acknowledged early: %s has not applied it", lead)
		}
	})
	time.Sleep(intruderPeriod)
	w.readSettings(m)
	time.Sleep(delayMin)
	w.intrudeWithAllAims(lead, old)
	time.Sleep(intruderPeriod)
}

// restartOutOfReach restarts a node that cannot learn from the others what its snapshot lacks. It has seen the change
// of the password, so it must not even admit a client with the old one.
func (w *world) restartOutOfReach(m *machine) {
	defer w.holdTuner()()
	old := w.rotate(m.shard)
	w.askForSnapshot(m)
	latest := w.rotate(m.shard)
	time.Sleep(time.Second)
	w.kill(m)
	w.board.isolate(m)
	defer w.allowCatchingUp(m.shard)
	defer w.board.isolate()
	w.start(m)
	if !w.await(restartDelay, func() bool { return w.nodeOf(m) != nil }) || !w.undisturbed || m.settings["witness"] == "yes" {
		return
	}
	for _, text := range []string{"", foundingPassword, old} {
		if w.admits(m, text) {
			w.violatef("a restart brings a password back: %s accepts %q", m, text)
		}
	}
	if !w.admits(m, latest) {
		w.violatef("locked out: %s refuses %q after its restart", m, latest)
	}
}

// restartWithLine restarts machines one after the other with a line of requirepass, or without one.
func (w *world) restartWithLine(text string, machines ...*machine) {
	for _, m := range machines {
		w.stop(m)
		w.stopTheWorld(func() { w.writePasswordLocked(m, text) })
		w.start(m)
		w.settle()
		w.inspect(m)
	}
}

// editPassword rolls a new password out to the files of one shard. It must become that of all shards.
func (w *world) editPassword(m *machine) {
	defer w.holdTuner()()
	old := w.ledger.guard.founding
	if w.random.IntN(2) == 0 { // The edit also replaces what a command has set.
		w.setPasswordAt(m, m.respAddr(), func(text string) []string { old = text; return byACL(text) }, w.shards)
	}
	w.rollPasswordOut(old, append([]*machine{m}, without(w.machinesOn(m.shard), m)...)...)
}

// rollPasswordOut returns the new password, which must have replaced the old one in the end.
func (w *world) rollPasswordOut(old string, machines ...*machine) string {
	parts := w.beginChange(passwordGroup, w.shards...)
	w.stopTheWorld(func() {
		for _, c := range parts {
			c.edit = &edit{}
		}
	})
	text := passwordOf(parts[0])
	w.restartWithLine(text, machines...)
	if w.undisturbed {
		w.expectPassword(text, "", old)
	}
	return text
}

// restoreStaleFiles edits all files back to a password that the cluster has had, as the rollback of a deployment does,
// and then deletes the line. Neither may change the password.
func (w *world) restoreStaleFiles(m *machine) {
	defer w.holdTuner()()
	old := w.rotate(m.shard)
	latest := w.rotate(m.shard)
	for _, text := range []string{old, ""} {
		w.restartWithLine(text, w.machinesOn(m.shard)...)
		w.intrudeEverywhere()
		if w.undisturbed {
			w.expectPassword(latest, "", old)
		}
	}
}

// addStaleNewcomers empties a node whose file has an old password, and then one whose file has none. Each of them
// leads once it has joined.
func (w *world) addStaleNewcomers(m *machine) {
	defer w.holdTuner()()
	old := w.rotate(m.shard)
	latest := w.rotate(m.shard)
	for _, text := range []string{old, ""} {
		if !w.settle() || w.historyOf(m.shard) == "" || len(w.machinesOn(m.shard)) < 3 {
			return
		}
		w.kill(m)
		w.set("bootstrap", "", m)
		w.set("join", addresses(without(w.machinesOn(m.shard), m)...), m)
		w.replaceVolume(m, w.newVolume())
		w.stopTheWorld(func() { w.writePasswordLocked(m, text) })
		w.board.isolate(m) // Intruders get in before the node can know anything.
		w.start(m)
		time.Sleep(time.Second)
		for a := range aims {
			w.running.Go(w.newIntruder(m, m.respAddr(), text, a).run)
		}
		time.Sleep(2 * intruderPeriod)
		w.board.isolate()
		if w.settle() && w.undisturbed {
			w.perform(cluster.OpTransfer, m)
			w.expectPassword(latest, "", old)
		}
	}
}

func ownPassword(m *machine) string { return fmt.Sprint("own-", m) }

// beginReplicas follows Redis's usual guide. The replicas have replicaof, and each has a requirepass of its own.
func (w *world) beginReplicas() {
	s := w.addPlainShard()
	w.set("join", "", s.main...)
	w.set("replicaof", strings.Replace(s.main[0].respAddr(), ":", " ", 1), s.main[1:]...)
	w.stopTheWorld(func() {
		for _, m := range s.main[1:] {
			w.writePasswordLocked(m, ownPassword(m))
		}
	})
	w.grow(s)
}

// keepOwnPasswords changes the cluster's password by a command and by an edit at the master alone, and a replica's own
// by a command. Through that and a failover, each replica must accept its own password, and no other node may.
func (w *world) keepOwnPasswords(master *machine) {
	defer w.holdTuner()()
	replicas := without(master.shard.main, master)
	own := map[*machine]string{replicas[0]: ownPassword(replicas[0]), replicas[1]: ownPassword(replicas[1])}
	check := func(clusters string) {
		if !w.settle() || !w.undisturbed {
			return
		}
		w.expectPassword(clusters, "")
		for _, owner := range replicas {
			for _, m := range master.shard.main {
				if admits := w.admits(m, own[owner]); admits != (m == owner) {
					w.violatef("a replica's own password: that of %s gets in at %s: %t", owner, m, admits)
				}
			}
		}
	}
	latest := w.rotate(master.shard)
	check(latest)
	own[replicas[1]] += "-changed"
	_, err := w.admin(replicas[1]).Do(w.ctx, replicas[1].respAddr(), byConfig(own[replicas[1]])...)
	w.notef("%s changes its own password: %v", replicas[1], err)
	check(latest)
	w.perform(cluster.OpTransfer, replicas[0])
	check(latest)
	check(w.rollPasswordOut(latest, master))
}
