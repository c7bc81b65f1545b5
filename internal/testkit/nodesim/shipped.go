package nodesim

// The settings with which we tell users to form a cluster. TestSettingsAreTheShippedOnes compares them with the files.

// joins says for each of three nodes which of them its join names, counted from 1.
type joins [3][]int

var (
	// The first node of the package has bootstrap, and the others name the nodes that were there before them.
	packageJoins = joins{nil, {1}, {1, 2}}
	// Replicas name their master alone.
	tutorialJoins = joins{nil, {1}, {1}}
	// Those who join nodes by hand are told to remove bootstrap in the end.
	guideJoins = joins{{2, 3}, {1, 3}, {1, 2}}

	// All containers or pods have the same settings, and a join that names all. The guide's file is like that of
	// compose. Only the chart has cluster-size.
	composeSettings = map[string]string{"bootstrap-expect": "3"}
	chartSettings   = map[string]string{"bootstrap-expect": "3", "rejoin": "yes", "follower-writes": "forward"}
)

func (w *world) setJoins(s *shard, all joins) {
	for i, numbers := range all {
		var named []*machine
		for _, number := range numbers {
			named = append(named, s.main[number-1])
		}
		w.set("join", addresses(named...), s.main[i])
	}
}

// addPlainShard adds three machines without cluster-size, so that a removed node stays out.
func (w *world) addPlainShard() *shard {
	s := w.addShard()
	w.set("cluster-size", "", s.main...)
	return s
}

// beginPackage joins nodes by hand and keeps bootstrap, as many who run the package have.
func (w *world) beginPackage() {
	s := w.addPlainShard()
	w.setJoins(s, packageJoins)
	w.grow(s)
}

// beginGuide joins nodes by hand as the guide says. If witness is "yes", the third node is one.
func (w *world) beginGuide(witness string) {
	s := w.addPlainShard()
	w.setJoins(s, packageJoins)
	w.set("witness", witness, s.main[2])
	w.grow(s)
	w.set("bootstrap", "", s.main[0])
	w.setJoins(s, guideJoins) // They count from the next start.
}

// beginTutorial joins machines that have no raft-addr, as a tutorial for Redis has it. The first keeps bootstrap,
// which a node without any settings has too.
func (w *world) beginTutorial() {
	s := w.addMachines(&shard{held: make(keySet), apart: true})
	w.set("cluster-size", "", s.main...)
	w.setJoins(s, tutorialJoins)
	w.grow(s)
}

// beginAlike starts three nodes with the same settings.
func (w *world) beginAlike(s *shard, settings map[string]string) {
	for name, value := range settings {
		w.set(name, value, s.main...)
	}
	w.start(s.main...)
	w.formed()
	w.keepCopies(s.main...)
	w.snapshot(s.main...)
}
