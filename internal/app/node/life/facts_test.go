package life

import "math/rand/v2"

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
	named    = either(namesOthers, isReplica)
	founding = either(hasBootstrap, expectsOne, expectsThree)
	force    = either(isForced)
	witness  = either(isWitness)
	oldCopy  = either(isOldCopy)
	rejoin   = either(hasRejoin)
	sized    = either(hasSize)
	standsIn = either(isStandIn)
)

// The dimensions of the directory and of the memory.
var (
	contents = either(func(f *Facts) { f.Directory.Contents = Unused }, isUsed)
	unused   = either(isUnused, isWritten)
	former   = either(hasUnusedFormer, hasUsedFormer)
	faults   = either(
		func(f *Facts) { f.Directory.Fault = HalfSetAside }, func(f *Facts) { f.Directory.Fault = LeavesUnused },
		func(f *Facts) { f.Directory.Fault = LeavesRemoved }, func(f *Facts) { f.Directory.Fault = NewServerID },
		func(f *Facts) { f.Directory.Fault = Renamed }, func(f *Facts) { f.Directory.Fault = Unusable },
	)
	proofs     = either(unproven, proven, doubted)
	noRoom     = either(diskIsFull)
	calledBy   = either(isCalled, findsMark)
	copyOf     = either(refusedAsCopy)
	met        = either(besideSuccessor)
	lastRan    = either(ranElsewhere, forgotAddress)
	remembered = either(remembersOriginal, wasOutgrown, wasRemoved, shuns)
	wasDenied  = either(remembersDenial)
)

// The dimensions of Raft, of the joins and of time.
var (
	held         = either(func(f *Facts) { f.Raft.Held = StartsHeld(f) }, func(f *Facts) { f.Raft.Withdrawn = true })
	leadership   = either(isLed, lacksLeader)
	removed      = either(func(f *Facts) { f.Raft.Removed = true })
	loading      = either(isLoading, caughtUp)
	relisted     = either(hasOtherID)
	joined       = either(failedToJoin, justAccepted, acceptedLongAgo)
	replacedSelf = either(hasReplacedSelf)
	listened     = either(func(f *Facts) { f.Listened = listenAlone }, listenedLong)
)

// The dimensions of the answers. unasked must be the last of them.
var (
	silence = either(silentMember, silentStranger, refusedLogin)
	leaders = either(
		hearsCluster,
		hearsLeader(Unlisted), hearsLeader(Lost), hearsLeader(LostStandby), hearsLeader(Runs),
		hearsLeaderBehind,
		hearsForeignLeader,
	)
	anyCluster = either(hearsCluster, hearsLeader(Unlisted))
	clusters   = either(
		hearsForeign,
		hearsSuccessor,
		hearsTwin,
		hearsLaterState,
		hearsOtherVoter,
		func(f *Facts) { f.Others.Cluster, f.Others.Rival = "n2:2", "n2:2" },
		hearsClone,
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
		hearsThreeNodes,
		func(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = us, 2, 3 },
		func(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = []string{"n0", "n1", "n2"}, 3, 3 },
		func(f *Facts) { f.Others.Answers = 3 },
	)
	unasked = either(hasNotAsked)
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
			either(silentMember, refusedLogin), anyCluster, called[:1], founders, unasked),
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
