package nodesim

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
)

// move is something that an operator does, on purpose or by mistake.
type move struct {
	name string
	// make gets the machine that the move is about.
	make func(*world, *machine)
	// roles are the machines worth trying.
	roles []role
	// needs, if set, names the only beginnings to which the move applies, with spaces between them.
	needs string
}

// role picks a machine of the last shard.
type role string

const (
	first    role = "first" // the node that began the cluster, which leads until something happens
	follower role = "follower"
	standby  role = "standby"
)

var (
	both     = []role{first, follower}
	anyNode  = []role{first, follower, standby}
	theFirst = []role{first}
	another  = []role{follower}
	farNode  = []role{standby}
)

var moves = []move{
	{name: "lose", make: (*world).lose, roles: anyNode},
	{name: "miss-briefly", make: (*world).missBriefly, roles: theFirst},
	{name: "miss", make: (*world).miss, roles: both},
	{name: "miss-two", make: (*world).missTwo, roles: another},
	{name: "put-back-oldest", make: putBack(oldest, false), roles: anyNode},
	{name: "put-back-oldest-flagged", make: putBack(oldest, true), roles: both},
	{name: "put-back-any", make: putBack(anyCopy, false), roles: both},
	{name: "put-back-any-flagged", make: putBack(anyCopy, true), roles: theFirst},
	{name: "put-back-in-outage", make: putBackInOutage(false), roles: theFirst},
	{name: "put-back-in-outage-flagged", make: putBackInOutage(true), roles: theFirst},
	{name: "put-back-majority", make: (*world).putBackMajority, roles: another},
	{name: "clone", make: (*world).clone, roles: both},
	{name: "clone-in-partition", make: (*world).cloneInPartition, roles: another},
	{name: "put-back-unseen", make: putBackBesideAbsent{}.make, roles: another},
	{name: "put-back-together", make: putBackBesideAbsent{together: true}.make, roles: another},
	{name: "put-back-together-flagged", make: putBackBesideAbsent{together: true, flagged: true}.make, roles: another},
	{name: "keep-sole-copy", make: (*world).keepSoleCopy, roles: theFirst, needs: "package"},
	{name: "swap", make: swap(false), roles: theFirst},
	{name: "swap-with-names", make: swap(true), roles: theFirst},
	{name: "rejoin", make: (*world).damageAndRejoin, roles: anyNode},
	{name: "mount-late", make: (*world).mountLate, roles: both},
	{name: "unmount-running", make: (*world).unmountRunning, roles: theFirst},
	{name: "swap-running", make: (*world).swapRunning, roles: both},
	{name: "delete-running", make: (*world).deleteRunning, roles: both},
	{name: "overwrite-running", make: (*world).overwriteRunning, roles: both},
	{name: "delete-all-running", make: (*world).deleteAllRunning, roles: theFirst},
	{name: "fill-disk", make: (*world).fillDisk, roles: both},
	{name: "fill-all-disks", make: (*world).fillAllDisks, roles: theFirst},
	{name: "store-nothing", make: (*world).storeNothing, roles: another},
	{name: "apply-nothing", make: (*world).applyNothing, roles: both},
	{name: "cut-power-in-write", make: (*world).cutPowerInWrite, roles: both},
	{name: "freeze", make: (*world).freeze, roles: both},
	{name: "depose", make: (*world).depose, roles: theFirst},
	{name: "interrupt", make: (*world).interrupt, roles: theFirst},
	{name: "overfill-replies", make: (*world).overfillReplies, roles: theFirst},
	{name: "read-slowly", make: (*world).readSlowly, roles: both},
	{name: "damage-snapshot", make: damage{snapshot: true}.make, roles: another},
	{name: "damage-entry", make: damage{}.make, roles: another},
	{name: "damage-needed-snapshot", make: damage{snapshot: true, needed: true}.make, roles: theFirst},
	{name: "damage-needed-entry", make: damage{needed: true}.make, roles: theFirst},
	{name: "remove", make: (*world).remove, roles: both},
	{name: "grow-and-shrink", make: (*world).growAndShrink, roles: theFirst},
	{name: "shrink-and-grow", make: (*world).shrinkAndGrow, roles: theFirst},
	{name: "restart-all", make: (*world).restartAll, roles: theFirst},
	{name: "recover", make: func(w *world, m *machine) { w.recoverFrom(m, true) }, roles: both},
	{name: "recover-running", make: (*world).recoverRunning, roles: both},
	{name: "recover-beside-empty", make: (*world).recoverBesideEmpty, roles: both},
	{name: "recover-beside-old-copy", make: (*world).recoverBesideOldCopy, roles: theFirst},
	{name: "recover-own-zone", make: (*world).recoverOwnZone, roles: another, needs: "chart"},
	{name: "recover-lagging", make: (*world).recoverLagging, roles: another},
	{name: "recover-cut-off", make: (*world).recoverCutOff, roles: another},
	{name: "recover-cut-off-again", make: (*world).recoverCutOffAgain, roles: theFirst},
	{name: "switch-zone", make: (*world).switchZone, roles: farNode, needs: "sites"},
	{name: "takeover", make: takeover{}.make, roles: farNode, needs: "sites"},
	{name: "takeover-twice", make: takeover{byAll: true}.make, roles: farNode, needs: "sites"},
	{name: "takeover-remove", make: takeover{remove: true}.make, roles: farNode, needs: "sites"},
	{name: "takeover-early-boot", make: takeover{bootsEarly: true}.make, roles: farNode, needs: "sites"},
	{name: "takeover-rebuild", make: takeover{rebuild: true}.make, roles: farNode, needs: "sites"},
	{name: "takeover-remove-rebuild", make: takeover{remove: true, rebuild: true}.make, roles: farNode, needs: "sites"},
	{name: "rebuild-then-takeover", make: (*world).rebuildThenTakeOver, roles: farNode, needs: "sites"},
	{name: "takeover-after-move", make: (*world).takeOverAfterMove, roles: farNode, needs: "shard-sites"},
	{name: "crowd", make: (*world).crowd, roles: theFirst},
	{name: "silence-connection", make: (*world).silenceConnection, roles: theFirst},
	{name: "relay-forgets", make: (*world).forgetAtRelay, roles: anyNode},
	{name: "wrong-secret", make: (*world).startWithWrongSecret, roles: both},
	{name: settingsMove + "set", make: ifKept((*world).setEverywhere), roles: anyNode},
	{name: settingsMove + "tool", make: ifKept((*world).setByTool), roles: both},
	{name: settingsMove + "edit", make: ifKept(rollout{}.make), roles: anyNode},
	{name: settingsMove + "edit-one", make: ifKept(rollout{minority: true}.make), roles: both},
	{name: settingsMove + "edit-interrupted", make: ifKept(rollout{interrupted: true}.make), roles: both},
	{name: settingsMove + "rewrite", make: ifKept((*world).rewriteThenSet), roles: theFirst},
	{name: settingsMove + "delete", make: ifKept(deletion{}.make), roles: theFirst},
	{name: settingsMove + "delete-after-set", make: ifKept(deletion{afterSet: true}.make), roles: theFirst},
	{name: settingsMove + "harmful-edit", make: harmfulRule{}.make, roles: another},
	{name: settingsMove + "harmful-newcomer", make: harmfulRule{emptied: true}.make, roles: both},
	{name: passwordMove + "set", make: ifKept((*world).setPasswordEverywhere), roles: anyNode},
	{name: passwordMove + "cut-off", make: ifKept(missedChange{}.make), roles: anyNode},
	{name: passwordMove + "stall", make: ifKept(missedChange{stalls: true}.make), roles: another},
	{name: passwordMove + "stall-and-lead", make: ifKept(missedChange{stalls: true, leads: true}.make), roles: another},
	{name: passwordMove + "overtake", make: ifKept((*world).overtakeLeader), roles: another},
	{name: passwordMove + "restart", make: ifKept((*world).restartOutOfReach), roles: both},
	{name: passwordMove + "edit", make: ifKept((*world).editPassword), roles: both},
	{name: passwordMove + "stale-files", make: ifKept((*world).restoreStaleFiles), roles: theFirst},
	{name: passwordMove + "newcomers", make: ifKept((*world).addStaleNewcomers), roles: both},
	{name: passwordMove + "replicas", make: ifKept((*world).keepOwnPasswords), roles: theFirst, needs: "replicas"},
	{name: passwordMove + "upgrade", make: upgradeRoll{}.make, roles: theFirst, needs: lastLevels},
	{name: passwordMove + "upgrade-differing", make: upgradeRoll{differs: true}.make, roles: both, needs: lastLevels},
	{name: "lose-shard", make: (*world).loseShard, roles: theFirst, needs: "shards"},
	{name: "reshard", make: (*world).reshard, roles: theFirst, needs: "outgrown"},
	{name: "found-from-image", make: foundFromImage(false), roles: theFirst, needs: images},
	{name: "found-from-image-named", make: foundFromImage(true), roles: theFirst, needs: images},
	{name: "clone-sole", make: cloneSole("join"), roles: theFirst, needs: singles},
	{name: "clone-sole-as-replica", make: cloneSole("replicaof"), roles: theFirst, needs: singles},
	{name: "clone-sole-unnamed", make: cloneSole(""), roles: theFirst, needs: "single"},
	{name: "clone-sole-unseen", make: (*world).cloneSoleUnseen, roles: theFirst, needs: singles},
	{name: "clone-all", make: (*world).cloneAll, roles: theFirst, needs: trios},
	{name: "clone-shards", make: (*world).cloneShards, roles: theFirst, needs: "two-shards"},
	{name: "boot-all-without-volumes", make: (*world).bootAllWithoutVolumes, roles: theFirst, needs: singles + " " + trios},
	{name: "clone-stopped", make: (*world).cloneStopped, roles: both, needs: trios},
	{name: "clone-stopped-unseen", make: (*world).cloneStoppedUnseen, roles: another, needs: trios},
	{name: "move-with-edited-join", make: (*world).moveWithEditedJoin, roles: both, needs: trios},
	{name: "put-back-sole", make: putBackSole(false), roles: theFirst, needs: trios},
	{name: "put-back-sole-after-reboot", make: putBackSole(true), roles: theFirst, needs: trios},
	{name: "put-back-sole-flagged", make: (*world).putBackSoleFlagged, roles: theFirst, needs: trios},
	{name: "put-back-sole-in-outage", make: (*world).putBackSoleInOutage, roles: theFirst, needs: trios},
	{name: "join-in-outage", make: (*world).joinInOutage, roles: theFirst, needs: trios},
	{name: "join-with-writes", make: (*world).joinWithWrites, roles: theFirst, needs: trios},
	{name: "drop-join", make: (*world).dropJoin, roles: theFirst, needs: trios},
	{name: "bootstrap-denied", make: (*world).bootstrapDenied, roles: theFirst, needs: singles},
	{name: "bootstrap-called", make: (*world).bootstrapCalled, roles: both, needs: trios},
	{name: "remove-for-good", make: (*world).removeForGood, roles: both, needs: trios},
	{name: "remove-then-outage", make: (*world).removeThenOutage, roles: both, needs: trios},
	{name: "remove-with-silent-join", make: (*world).removeWithSilentJoin, roles: both, needs: trios},
}

func (w *world) pick(r role) *machine {
	s := w.shards[len(w.shards)-1]
	switch {
	case r == standby:
		return s.far[0]
	case r == first:
		return s.main[0]
	case w.leader(s) == s.main[2]:
		return s.main[1]
	}
	return s.main[2]
}

func without(machines []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(other *machine) bool { return other == m })
}

// perform runs "redoubt cluster OP NODE" at the leader. It may fail, as it may for an operator.
func (w *world) perform(op string, m *machine) {
	var lead *machine
	if w.await(restartDelay, func() bool { lead = w.leader(m.shard); return lead != nil }) {
		w.notef("%s %s: %v", op, m, clusteradmin.Perform(w.ctx, w.admin(lead), op, m.String()))
	}
}

// remove removes a running node, which comes back because cluster-size wants it.
func (w *world) remove(m *machine) {
	if m.settings["cluster-size"] == "" {
		w.excuseHealth("a removed node stays out")
	}
	w.perform(cluster.OpRemove, m)
}

// resize sets cluster-size on the main machines, which can change while they run.
func (w *world) resize(s *shard, size string) {
	w.set("cluster-size", size, s.main...)
	for _, m := range s.main {
		_, _ = w.admin(m).Do(w.ctx, m.respAddr(), "CONFIG", "SET", "cluster-size", size) // It may be down.
	}
}

func (w *world) growAndShrink(m *machine) {
	s := m.shard
	w.resize(s, "5")
	var added []*machine
	for range 2 {
		added = append(added, w.addMachine(s, "cluster-size", "5", "join", addresses(s.main...), "zone", m.settings["zone"],
			"auto-finalize-upgrade", m.settings["auto-finalize-upgrade"]))
	}
	w.start(added...)
	w.settle()
	w.resize(s, "3")
	for _, extra := range slices.Backward(added) {
		w.scaleDown(extra)
	}
}

func (w *world) shrinkAndGrow(m *machine) {
	s := m.shard
	w.resize(s, "1")
	w.scaleDown(s.main[2])
	w.scaleDown(s.main[1])
	w.keepCopies(m)
	w.resize(s, "3")
	w.start(s.main...)
}

// scaleDown stops a node as Kubernetes does: it gets time to wait until the others can do without it.
func (w *world) scaleDown(m *machine) {
	_, _ = w.admin(m).Do(w.ctx, m.respAddr(), "CONFIG", "SET", "shutdown-quorum-timeout", "20") // It may be down.
	w.stop(m)
	removed := func() bool {
		lead := w.leader(m.shard)
		if lead == nil {
			return false
		}
		n := w.nodeOf(lead)
		if n == nil {
			return false
		}
		_, in := n.Voters()[m.String()]
		return !in
	}
	if !w.await(settleLimit/2, removed) {
		w.start(m) // It was killed before it could leave, and the others need it.
		w.excuseHealth("a change of size was interrupted")
	}
}

// restartAll cuts the power of all machines, which then boot in any order.
func (w *world) restartAll(m *machine) {
	all := w.machinesOn(m.shard)
	w.kill(all...)
	w.startInAnyOrder(all)
}

func (w *world) startInAnyOrder(machines []*machine) {
	for _, i := range w.random.Perm(len(machines)) {
		w.start(machines[i])
		time.Sleep([]time.Duration{0, 300 * time.Millisecond, 4 * time.Second}[w.random.IntN(3)])
	}
}
