package life

import (
	"math/rand/v2"
	"time"
)

// A dimension has the values that one fact can take, besides the zero value.
type dimension []func(*Facts)

func either(values ...func(*Facts)) dimension { return values }

// A space is the facts that differ from a base in any combination of some dimensions.
type space struct {
	base       Facts
	dimensions []dimension
}

func combinations(base Facts, dimensions ...dimension) space { return space{base, dimensions} }

// all yields every combination. Each is valid until the next.
func (s space) all(yield func(*Facts) bool) {
	levels := make([]Facts, len(s.dimensions)+1)
	levels[0] = s.base
	var descend func(depth int) bool
	descend = func(depth int) bool {
		if depth == len(s.dimensions) {
			return yield(&levels[depth])
		}
		for i := -1; i < len(s.dimensions[depth]); i++ {
			levels[depth+1] = levels[depth]
			if i >= 0 {
				s.dimensions[depth][i](&levels[depth+1])
			}
			if !descend(depth + 1) {
				return false
			}
		}
		return true
	}
	descend(0)
}

// draw returns one combination.
func (s space) draw(random *rand.PCG) *Facts {
	f := s.base
	for _, d := range s.dimensions {
		if i := random.Uint64() % uint64(len(d)+1); i > 0 {
			d[i-1](&f)
		}
	}
	return &f
}

var (
	usual     = Address{Peer: "usual:1", Client: "usual:2"}
	elsewhere = Address{Peer: "elsewhere:1", Client: "elsewhere:2"}
	us        = []string{"n1", "n2", "n3"}
)

func namesOthers(f *Facts) { f.Settings.NamesOthers, f.Settings.HasAddrs = true, true }

func hearsLeader(listing Listing) func(*Facts) {
	return func(f *Facts) {
		f.Others.Cluster = "n2:2"
		f.Others.Leader = Leader{Addr: "n2:2", ClusterID: "ours", Related: true, Listing: listing, Members: 2}
	}
}

// The dimensions of the settings.
var (
	named    = either(namesOthers, func(f *Facts) { namesOthers(f); f.Settings.Replica = true })
	founding = either(
		func(f *Facts) { f.Settings.Bootstrap = true },
		func(f *Facts) { f.Settings.Expect = 1 },
		func(f *Facts) { f.Settings.Expect = 3 },
	)
	force    = either(func(f *Facts) { f.Settings.Force = true })
	witness  = either(func(f *Facts) { f.Settings.Witness = true })
	oldCopy  = either(func(f *Facts) { f.Settings.OldCopy, f.Raft.AwaitsOthers, f.Raft.Behind = true, true, true })
	rejoin   = either(func(f *Facts) { f.Settings.Rejoin = true })
	sized    = either(func(f *Facts) { f.Settings.Size = 3 })
	standsIn = either(func(f *Facts) { f.Settings.StandsIn = true })
)

// The dimensions of the directory and of the memory.
var (
	contents = either(func(f *Facts) { f.Directory.Contents = Unused }, func(f *Facts) { f.Directory.Contents = Used })
	unused   = either(
		func(f *Facts) { f.Directory.Contents = Unused },
		func(f *Facts) { f.Directory.Contents, f.Directory.Written = Unused, true },
	)
	former = either(
		func(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "before-rejoin", Unused },
		func(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "before-rejoin", Used },
	)
	faults = either(
		func(f *Facts) { f.Directory.Fault = HalfSetAside }, func(f *Facts) { f.Directory.Fault = LeavesUnused },
		func(f *Facts) { f.Directory.Fault = LeavesRemoved }, func(f *Facts) { f.Directory.Fault = NewServerID },
		func(f *Facts) { f.Directory.Fault = Renamed }, func(f *Facts) { f.Directory.Fault = Unusable },
	)
	proofs = either(
		func(f *Facts) { f.Directory.Proof = Unproven }, func(f *Facts) { f.Directory.Proof = Proven },
		func(f *Facts) { f.Directory.Proof = Doubted },
	)
	noRoom   = either(func(f *Facts) { f.Directory.NoRoom = "the disk is full" })
	calledBy = either(
		func(f *Facts) { f.Directory.CalledBy = "node n9 of cluster old" },
		func(f *Facts) { // A used directory has no such mark, and an unused one is then held whatever its settings are.
			if f.Directory.Contents != Used {
				f.Directory.CalledBy, f.Directory.Marked = "according to a file, cluster old", true
			}
		},
	)
	copyOf     = either(func(f *Facts) { f.Directory.CopyOf = "n1 runs elsewhere" })
	met        = either(func(f *Facts) { f.Directory.BesideSuccessor = true })
	lastRan    = either(func(f *Facts) { f.Memory.Address = elsewhere }, func(f *Facts) { f.Memory.Address = Address{} })
	remembered = either(
		func(f *Facts) { f.Memory.Original = "n1:2" }, func(f *Facts) { f.Memory.OutgrownAt = "n2:2" },
		func(f *Facts) { f.Memory.Removed = true }, func(f *Facts) { f.Memory.Shunned = []Digest{1} },
	)
	wasDenied = either(func(f *Facts) { f.Memory.DeniedBy = "n3:2" })
)

// The dimensions of Raft, of the joins and of time.
var (
	held       = either(func(f *Facts) { f.Raft.Held = StartsHeld(f) }, func(f *Facts) { f.Raft.Withdrawn = true })
	leadership = either(func(f *Facts) { f.Raft.Led = true }, func(f *Facts) { f.Raft.Leaderless = time.Hour })
	removed    = either(func(f *Facts) { f.Raft.Removed = true })
	loading    = either(func(f *Facts) { f.Raft.Loading = true }, func(f *Facts) { f.Raft.Behind = false })
	relisted   = either(func(f *Facts) { f.Raft.OtherServerID = "n1" })
	joined     = either(
		func(f *Facts) { f.Join = Join{Tried: true, Failure: "refused"} },
		func(f *Facts) { f.Join = Join{Tried: true, Accepted: true} },
		func(f *Facts) { f.Join = Join{Tried: true, Accepted: true, Since: time.Hour} },
	)
	replacedSelf = either(func(f *Facts) { f.Join.ReplacedSelf = true })
	listened     = either(func(f *Facts) { f.Listened = listenAlone }, func(f *Facts) { f.Listened = time.Hour })
)

// The dimensions of the answers. unasked must be the last of them.
var (
	silence = either(
		func(f *Facts) { f.Others.Silent, f.Others.Failure = []string{"n3:2"}, "no route" },
		func(f *Facts) {
			f.Others.Silent, f.Others.Strangers, f.Others.Failure = []string{"n3:2"}, []string{"n3:2"}, "no route"
		},
		func(f *Facts) {
			f.Others.Silent, f.Others.Failure, f.Others.DeniedBy = []string{"n3:2"}, "WRONGPASS", "n3:2"
		},
	)
	leaders = either(
		func(f *Facts) { f.Others.Cluster = "n2:2" },
		hearsLeader(Unlisted), hearsLeader(Lost), hearsLeader(LostStandby), hearsLeader(Runs),
		func(f *Facts) { hearsLeader(Unlisted)(f); f.Others.Leader.Behind = true },
		func(f *Facts) { f.Others.Cluster, f.Others.Leader = "n2:2", Leader{Addr: "n2:2", ClusterID: "theirs"} },
	)
	anyCluster = either(func(f *Facts) { f.Others.Cluster = "n2:2" }, hearsLeader(Unlisted))
	clusters   = either(
		func(f *Facts) { f.Others.Cluster, f.Others.Foreign = "n2:2", "n2:2" },
		func(f *Facts) { f.Others.Cluster, f.Others.Foreign, f.Others.Successor = "n2:2", "n2:2", "later" },
		func(f *Facts) { f.Others.Cluster, f.Others.Twin, f.Others.OwnLed = "n2:2", "n2:2", true },
		func(f *Facts) { f.Others.Cluster, f.Others.OutgrownAt, f.Others.Grown = "n2:2", "n2:2", true },
		func(f *Facts) { f.Others.Cluster, f.Others.Grown = "n2:2", true },
		func(f *Facts) { f.Others.Cluster, f.Others.Rival = "n2:2", "n2:2" },
		func(f *Facts) { f.Others.Cluster, f.Others.Blocked = "n2:2", "n2:2" },
		func(f *Facts) {
			f.Memory.Contested, f.Others.Silent, f.Others.Failure, f.Others.MayRun = true, []string{"n2:2"}, "no route", "n2:2"
		},
	)
	called = either(
		func(f *Facts) { f.Others.Called, f.Others.CalledBy = "n2", "node n9 of cluster old" },
		func(f *Facts) { f.Others.CalledByOwn = true },
		func(f *Facts) { f.Others.Independent = true },
	)
	founders = either(
		func(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = us, 1, 3 },
		func(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = us, 2, 3 },
		func(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = []string{"n0", "n1", "n2"}, 3, 3 },
		func(f *Facts) { f.Others.Answers = 3 },
	)
	unasked = either(func(f *Facts) { f.Others = Others{} })
)

// baseFacts are those of the node n1 at its usual address, which has asked and has heard of nothing.
func baseFacts(stage Stage, c Contents, r Raft) Facts {
	return Facts{
		Stage: stage, Settings: Settings{NodeID: "n1", Address: usual}, Raft: r, Memory: Memory{Address: usual},
		Directory: Directory{Contents: c, ClusterID: "ours"},
		Others:    Others{Asked: true, Founders: us[:1], Agreed: 1, Nodes: 1},
	}
}

// spaces returns the facts that the rules of each stage read. In the stage Running, the size of the node's
// configuration decides which facts those are.
func spaces() []space {
	sole, shared := Raft{Members: 1, Sole: true}, Raft{Members: 3}
	return []space{
		combinations(baseFacts(Closed, Empty, Raft{}),
			faults, contents, former, noRoom, named, founding, rejoin, listened, leaders, clusters[:1], unasked),
		combinations(baseFacts(Starting, Used, Raft{}),
			unused, former, copyOf, lastRan, named, oldCopy, standsIn, clusters, unasked),
		combinations(baseFacts(Running, Empty, Raft{}),
			former, calledBy[:1], wasDenied, named[:1], founding, force, witness, joined, listened,
			either(silence[0], silence[2]), anyCluster, called[:1], founders, unasked),
		combinations(baseFacts(Running, Used, sole),
			unused, former[1:], calledBy[:1], lastRan[:1], remembered[:2], named, founding, force, oldCopy, held, leadership[:1],
			listened[1:], silence[:1], clusters, called, unasked),
		combinations(baseFacts(Running, Used, sole),
			unused, calledBy[1:], lastRan[:1], named[:1], founding, force, oldCopy, held[:1], silence[1:2], clusters, unasked),
		combinations(baseFacts(Running, Used, Raft{Members: 1, Sole: true, Led: true, Forgotten: "n2"}),
			lastRan[:1], remembered[:2], named, founding, oldCopy, clusters, unasked),
		combinations(baseFacts(Running, Used, shared),
			proofs, copyOf, met, remembered, named[:1], oldCopy, held[:1], leadership, loading, relisted, clusters, unasked),
		combinations(baseFacts(Running, Used, shared),
			removed, noRoom, remembered, named[:1], founding, sized, replacedSelf, leadership, loading, leaders, unasked),
	}
}

func allFacts(yield func(*Facts) bool) {
	for _, s := range spaces() {
		for f := range s.all {
			if !yield(f) {
				return
			}
		}
	}
}

// someFacts yields the same sample of allFacts at every call.
func someFacts(yield func(*Facts) bool) {
	const perSpace = 30_000
	random := rand.NewPCG(1, 2)
	for _, s := range spaces() {
		for range perSpace {
			if !yield(s.draw(random)) {
				return
			}
		}
	}
}
