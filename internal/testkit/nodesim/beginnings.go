package nodesim

import (
	_ "embed" // for the recorded volumes
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// beginning is a way in which a cluster came to be. Its log still tells of it, unless there is a snapshot.
type beginning struct {
	name  string
	build func(*world)
	// sampled keeps a beginning out of most pairs of moves and most kills, because it is costly or much like another.
	sampled bool
	// special leaves only the moves that need this beginning.
	special bool
}

var beginnings = []beginning{
	{name: "grown", build: func(w *world) { w.grow(w.addShard()) }},
	{name: "chart", build: func(w *world) { w.beginAlike(w.addShard(), chartSettings) }},
	{name: "package", build: (*world).beginPackage},
	{name: "guide", build: func(w *world) { w.beginGuide("no") }, sampled: true},
	{name: "tutorial", build: (*world).beginTutorial, sampled: true},
	{name: "compose", build: func(w *world) { w.beginAlike(w.addPlainShard(), composeSettings) }, sampled: true},
	{name: "archived", build: (*world).beginArchived, sampled: true},
	{name: "expiring", build: (*world).beginExpiring, sampled: true},
	{name: "witness", build: func(w *world) { w.beginGuide("yes") }, sampled: true},
	{name: "recovered", build: (*world).beginRecovered},
	{name: "upgraded", build: func(w *world) { w.upgrade("yes") }},
	{name: "upgrading", build: func(w *world) { w.upgrade("no") }},
	{name: "sites", build: (*world).beginSites},
	{name: "shards", build: (*world).beginShards, sampled: true},
	{name: "two-shards", build: func(w *world) { w.twoShards("") }, special: true},
	{name: "shard-sites", build: (*world).beginShardSites, special: true},
	{name: "outgrown", build: (*world).beginOutgrown, special: true},
	{name: "image", build: func(w *world) { w.beginImage(false) }, special: true},
	{name: "image-apart", build: func(w *world) { w.beginImage(true) }, special: true},
	{name: "single", build: func(w *world) { w.beginSingle(false) }, special: true},
	{name: "single-apart", build: func(w *world) { w.beginSingle(true) }, special: true},
	{name: "trio", build: func(w *world) { w.beginTrio(false) }, special: true},
	{name: "trio-apart", build: func(w *world) { w.beginTrio(true) }, special: true},
	{name: "replicas", build: (*world).beginReplicas, special: true},
	{name: "level-18", build: func(w *world) { w.beginAtLevel18(false) }, special: true},
	{name: "level-18-kept", build: func(w *world) { w.beginAtLevel18(true) }, special: true},
}

// The moves that follow an advice need a known world, so that its promise can be checked. They have these beginnings.
const (
	images  = "image image-apart"
	singles = "single single-apart"
	trios   = "trio trio-apart"
)

// addBareShard adds three machines that have neither join nor cluster-size. apart is that of machine.
func (w *world) addBareShard(apart bool) *shard {
	s := w.addMachines(&shard{held: make(keySet), apart: apart})
	w.set("cluster-size", "", s.main...)
	w.set("join", "", s.main...)
	return s
}

// beginImage leaves all machines off. The first has run once, as a package does when it is installed.
func (w *world) beginImage(apart bool) {
	first := w.addBareShard(apart).main[0]
	w.set("node-id", "", first)
	w.runOnce(first, 0)
}

// beginSingle has one node, which takes writes.
func (w *world) beginSingle(apart bool) {
	first := w.addBareShard(apart).main[0]
	w.set("bootstrap", "yes", first)
	w.start(first)
	w.formed()
	w.snapshot(first)
}

// beginTrio grows to three nodes, which are then restarted with the settings that the guide ends with.
func (w *world) beginTrio(apart bool) {
	s := w.addBareShard(apart)
	w.setJoins(s, packageJoins)
	w.grow(s)
	w.set("bootstrap", "", s.main[0])
	w.setJoins(s, guideJoins)
	w.restart(s.main...)
	w.formed()
}

// addShard adds three machines that are off.
func (w *world) addShard() *shard { return w.addMachines(&shard{held: make(keySet)}) }

func (w *world) addMachines(s *shard) *shard {
	w.shards = append(w.shards, s)
	for range 3 {
		s.main = append(s.main, w.addMachine(s, "cluster-size", "3"))
	}
	w.set("join", addresses(s.main...), s.main...)
	return s
}

// formed waits until the cluster is healthy. A beginning that fails is a fault of its own.
func (w *world) formed() {
	if !w.settle() {
		w.violatef("no beginning: the cluster has not formed")
	}
}

// grow starts one node, which takes writes and is then joined by the others.
func (w *world) grow(s *shard) {
	// There are more than fit into one message, so that a node that copies the log passes the time of one voter.
	const writesAlone = 40
	first := s.main[0]
	w.set("bootstrap", "yes", first)
	w.start(first)
	w.formed()
	w.writeKeys(first, writesAlone)
	w.snapshot(first)
	w.keepCopies(first)
	w.stopTheWorld(func() { first.earlier[len(first.earlier)-1].beforeOthers = true })
	w.start(s.main[1:]...)
	w.formed()
}

func (w *world) beginRecovered() {
	s := w.addShard()
	w.grow(s)
	w.recoverFrom(s.main[1], false)
	w.formed()
}

// recorded has the volumes of three nodes that ran release 0.3.0. They grew from n1, of which n1-alone is a copy
// from before the others joined.
//
//go:embed testdata/0.3.0.tar.gz
var recorded []byte

// upgrade starts the recorded nodes. If finalize is "no", the cluster rises only to the level of the last release.
func (w *world) upgrade(finalize string) {
	s, volumes := w.addShard(), w.unpack(recorded)
	for _, m := range s.main {
		m.volume = volumes[m.String()]
	}
	s.main[0].earlier = []*volume{volumes["n1-alone"]}
	w.keepCopies(s.main[1:]...)
	w.set("auto-finalize-upgrade", finalize, s.main...)
	w.start(s.main...)
	w.formed()
	w.snapshot(s.main...)
}

// beginSites has three voters in zone a, whose settings name only each other, and three standbys in zone b.
func (w *world) beginSites() {
	s := w.addShard()
	w.set("zone", "a", s.main...)
	w.beginAlike(s, chartSettings)
	for range 3 {
		s.far = append(s.far, w.addMachine(s, "zone", "b", "standby", "yes", "join", addresses(s.main...)))
	}
	w.set("join", addresses(s.all()...), s.far...)
	w.start(s.far...)
	w.formed()
}

// twoShards makes one cluster of two, and gives the second some slots. Both are in a zone, unless that is empty.
func (w *world) twoShards(zone string) *shardadmin.Operation {
	first, second := w.addShard(), w.addShard()
	w.set("zone", zone, w.machines...)
	w.set("bootstrap-expect", "3", second.main...)
	w.stopTheWorld(func() { second.spare = true }) // A new shard must be empty.
	w.start(second.main...)
	w.shards = w.shards[:1]
	w.grow(first)
	o := &shardadmin.Operation{Admin: w.admin(first.main[0]), Yes: true, Patience: settleLimit, UI: terminal.Discard()}
	if _, err := o.Add(w.ctx, []string{second.main[0].respAddr()}, ""); err != nil {
		w.violatef("no beginning: add-shard: %v", err)
	}
	if _, err := o.MoveSlots(w.ctx, "0-5000", second.main[0].respAddr()); err != nil {
		w.violatef("no beginning: move-slots: %v", err)
	}
	w.stopTheWorld(func() { second.spare = false })
	w.shards = append(w.shards, second)
	w.formed()
	return o
}

// beginShardSites has two shards in zone a, each with one standby in zone b.
func (w *world) beginShardSites() {
	w.twoShards("a")
	for _, s := range w.shards {
		s.far = []*machine{w.addMachine(s, "zone", "b", "standby", "yes", "join", addresses(s.main...))}
		w.start(s.far...)
	}
	w.formed()
}

// beginShards has two shards, and slots that begin to move just as the operator makes the first move.
func (w *world) beginShards() {
	o := w.twoShards("")
	w.afterBeginning = func() {
		w.running.Go(func() {
			_, err := o.Rebalance(w.ctx, shardadmin.BySlots)
			w.notef("rebalance has ended: %v", err)
		})
		time.Sleep(time.Duration(w.random.IntN(200)) * time.Millisecond)
	}
}

// snapshot has nodes take a snapshot, if the scenario asks for that.
func (w *world) snapshot(machines ...*machine) {
	for _, m := range machines {
		if !w.hasSnapshot {
			return
		}
		if err := clusteradmin.Snapshot(w.ctx, w.admin(m)); err != nil {
			w.violatef("no beginning: snapshot of %s: %v", m, err)
		}
	}
}

// keepCopies takes a snapshot of each machine's volume, as a cloud provider does while the node runs.
func (w *world) keepCopies(machines ...*machine) {
	w.stopTheWorld(func() {
		for _, m := range machines {
			m.earlier = append(m.earlier, w.copyOf(m.volume))
		}
	})
}
