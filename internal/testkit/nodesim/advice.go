package nodesim

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
)

// This file is the operator who does what a node advises, and holds the node to the promise.

// way is one of the things that an advice offers.
type way struct {
	// words must be in the advice, so that the advice cannot change without this table.
	words string
	// moves names those that lead into the state and to which the words apply, with spaces between them.
	moves string
	act   func(*world, *machine)
	ends  ending
}

// ending is what an advice has promised.
type ending struct {
	text    string
	reached func(*world, *machine) bool
}

var (
	asMember     = ending{"a voter of the cluster that takes the clients' writes", (*world).servesTheClients}
	asOwnCluster = ending{"a node of a cluster of its own, which has a leader", (*world).servesApart}
	asRemoved    = ending{"a node that knows of its removal", func(w *world, m *machine) bool { return w.isIn(m, life.Removed) }}
	asStopped    = ending{"stopped, beside a healthy cluster", func(w *world, m *machine) bool { return w.processOf(m) == nil && w.healthy() }}
)

const (
	clonesOfSole = "clone-sole clone-sole-as-replica"
	toStayAlone  = "delete its join, replicaof and bootstrap-expect"
)

var stayAlone = makeForeignWith("join", "", "replicaof", "", "bootstrap-expect", "")

// advices has the ways out of each state that the moves lead into.
var advices = map[life.State][]way{
	life.Dormant: {
		{"start the nodes that its settings name", "join-in-outage found-from-image found-from-image-named", (*world).startNamed, asMember},
		{toStayAlone, "join-in-outage", stayAlone, asOwnCluster},
	},
	life.Clone: {
		{"to make it a replica", clonesOfSole, (*world).emptyUnderOwnName, asMember},
		{toStayAlone, clonesOfSole, stayAlone, asOwnCluster},
		{"a join that names only itself", "clone-sole-unnamed", (*world).nameOnlyItself, asOwnCluster},
	},
	life.Cloned: {
		{"back the other up, and stop it", "clone-sole-unseen", (*world).backUpAndStop, asStopped},
	},
	life.Shunning: {
		{"start the others at their new addresses", "clone-all", (*world).startNamed, asOwnCluster},
		{"name a member in join and restart it", "move-with-edited-join", (*world).restartWithJoin, asMember},
	},
	life.Outgrown: {
		{"start the other nodes", "put-back-sole put-back-sole-after-reboot", (*world).startNamed, asMember},
	},
	life.AwaitsOthers: {
		{"start them", "put-back-sole-flagged put-back-sole-in-outage", (*world).startNamed, asMember},
		{"start this node without --old-copy", "put-back-sole-flagged", (*world).startWithoutOldCopy, asMember},
	},
	life.Apart: {
		{"empty its data directory", "join-with-writes", (*world).emptyUnderOwnName, asMember},
		{toStayAlone, "join-with-writes", stayAlone, asOwnCluster},
	},
	life.AwaitsFormer: {
		{"name a running member in join", "drop-join", (*world).restartWithJoin, asMember},
		{"move its data directory away", "drop-join", (*world).beginEmpty, asOwnCluster},
	},
	life.Denied: {
		{"give this node the masterauth", "bootstrap-denied", (*world).restartWithPassword, asMember},
		{"start once with --bootstrap-force", "bootstrap-denied", makeForeignWith("bootstrap-force", "yes"), asOwnCluster},
	},
	life.Expected: {
		{"put it back", "bootstrap-called", (*world).remount, asMember},
		{"start this node with --join", "bootstrap-called", (*world).restartWithJoin, asMember},
		{"start once with --bootstrap-force", "bootstrap-called", makeForeignWith("bootstrap-force", "yes"), asOwnCluster},
	},
	life.Removed: {
		{"empty its data directory", "remove-for-good remove-then-outage", (*world).emptyUnderOwnName, asMember},
	},
	life.RemovedEarlier: {
		{"start a node of that cluster", "remove-then-outage", (*world).startNamed, asRemoved},
	},
	life.ComebackWaits: {
		{"it joins again by itself once that has changed", "remove-with-silent-join", (*world).startNamed, asMember},
		{"stop it if it is to stay out", "remove-with-silent-join", (*world).stop, asStopped},
	},
}

func (w *world) isIn(m *machine, state life.State) bool {
	_, v := w.lookAt(m)
	return v.State == state
}

// expect requires that a node gets into a state, and returns its advice there.
func (w *world) expect(m *machine, state life.State) (advice string, reached bool) {
	var v life.Verdict
	reached = w.await(settleLimit, func() bool {
		_, v = w.lookAt(m)
		return v.State == state
	})
	if !reached {
		w.violatef("wrong state: %s is %q, and should be %q", m, v.State, state)
	}
	return v.Advice, reached
}

// followAdvice requires that a node gets into a state, takes one of the ways that it offers there, and requires the end
// that was promised.
func (w *world) followAdvice(m *machine, state life.State) {
	advice, reached := w.expect(m, state)
	if !reached {
		return
	}
	chosen := w.chooseWay(state)
	if !strings.Contains(advice, chosen.words) {
		w.violatef("other advice: %s says %q, without %q", m, advice, chosen.words)
	}
	w.pause()
	w.notef("ADVICE to %s, which is %s: %s", m, state, chosen.words)
	chosen.act(w, m)
	w.expectEnd(m, chosen.ends)
}

func (w *world) chooseWay(state life.State) way {
	ways := slices.DeleteFunc(slices.Clone(advices[state]), func(y way) bool {
		return !slices.Contains(strings.Fields(y.moves), w.move)
	})
	if i := slices.IndexFunc(ways, func(y way) bool { return y.words == w.way }); i >= 0 {
		return ways[i]
	}
	return ways[w.random.IntN(len(ways))]
}

func (w *world) expectEnd(m *machine, e ending) {
	if !w.await(serviceLimit, func() bool { return e.reached(w, m) }) {
		_, v := w.lookAt(m)
		w.violatef("broken promise: %s should end as %s, and is %q: %s", m, e.text, v.State, v.Text())
	}
}

func (w *world) servesTheClients(m *machine) bool {
	lead := w.leader(m.shard)
	_, v := w.lookAt(m)
	return lead != nil && w.isMember(m, lead) && w.votes(m) && v.Standing == life.InOrder
}

func (w *world) servesApart(m *machine) bool {
	n, v := w.lookAt(m)
	if n == nil || v.Standing > life.Doubtful {
		return false
	}
	_, leader, _ := n.Leadership()
	return leader != ""
}

// restart stops machines, and starts them with the settings that they have now.
func (w *world) restart(machines ...*machine) {
	for _, m := range machines {
		w.stop(m)
	}
	w.start(machines...)
}

// startNamed starts the machines that a node's join names.
func (w *world) startNamed(m *machine) {
	named := strings.Split(m.settings["join"], ",")
	w.startInAnyOrder(slices.DeleteFunc(slices.Clone(w.machines), func(o *machine) bool {
		return !slices.Contains(named, o.respAddr())
	}))
}

func (w *world) setForeign(foreign bool, machines ...*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range machines {
		m.foreign = foreign
	}
}

// dismissForeign switches the foreign machines off for good.
func (w *world) dismissForeign() {
	w.kill(slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.foreign })...)
}

// makeForeignWith restarts a node with settings that make it a cluster of its own: pairs of a name and a value.
func makeForeignWith(settings ...string) func(*world, *machine) {
	return func(w *world, m *machine) {
		w.stop(m)
		w.setForeign(true, m)
		for pair := range slices.Chunk(settings, 2) {
			w.set(pair[0], pair[1], m)
		}
		w.start(m)
	}
}

func (w *world) nameOnlyItself(m *machine) { makeForeignWith("join", m.respAddr())(w, m) }

// emptyUnderOwnName starts a machine as a new node. Its join must name a member.
func (w *world) emptyUnderOwnName(m *machine) {
	w.stop(m)
	w.setForeign(false, m)
	w.set("node-id", m.String(), m)
	w.set("bootstrap", "", m)
	w.beginEmpty(m)
}

func (w *world) restartWithJoin(m *machine) {
	w.stop(m)
	w.setForeign(false, m)
	w.set("join", addresses(w.machinesOn(m.shard)...), m)
	w.start(m)
}

func (w *world) restartWithPassword(m *machine) {
	w.set("masterauth", password, m)
	w.restart(m)
}

// backUpAndStop requires that the backup has the writes that the node has acknowledged.
func (w *world) backUpAndStop(m *machine) {
	var owed keySet
	var err error
	complete := w.await(settleLimit, func() bool { // The node may be killed meanwhile.
		owed = w.keysTakenBy(m)
		var saved keySet
		saved, err = w.backUp(m)
		return err == nil && len(owed.and(saved)) == len(owed)
	})
	if !complete {
		w.violatef("no backup: %s does not give its %d writes: %v", m, len(owed), err)
	}
	w.stop(m)
}

func (w *world) keysTakenBy(m *machine) keySet {
	w.mu.Lock()
	defer w.mu.Unlock()
	keys := make(keySet)
	for _, wr := range w.ledger.acked {
		if wr.machine == m {
			keys[wr.key] = true
		}
	}
	return keys
}

// startWithoutOldCopy gives the other nodes up, so that the old copy's history is the cluster's from now on.
func (w *world) startWithoutOldCopy(m *machine) {
	w.stop(m)
	w.set("join", "", m)
	w.stopTheWorld(func() {
		m.volume.flagged = false
		w.excuseLocked(m.shard, soleVoterPutBack, m.volume.keys())
	})
	w.start(m)
}
