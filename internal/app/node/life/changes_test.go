package life

import "time"

// Each function here changes the facts in one way. The dimensions and the examples are made of them.

func hasNotAsked(f *Facts) { f.Others = Others{} }

func hearsCluster(f *Facts) { f.Others.Cluster = "n2:2" }

func hasUnusedFormer(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "before-rejoin", Unused }

func hasUsedFormer(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "before-rejoin", Used }

func isCalled(f *Facts) { f.Directory.CalledBy = "node n9 of cluster old" }

// A used directory has no such mark, and an unused one is then held whatever its settings are.
func findsMark(f *Facts) {
	if f.Directory.Contents != Used {
		f.Directory.CalledBy, f.Directory.Marked = "according to a file, cluster old", true
	}
}

func isForced(f *Facts) { f.Settings.Force = true }

func failedToJoin(f *Facts) { f.Join = Join{Tried: true, Failure: "refused"} }

func justAccepted(f *Facts) { f.Join = Join{Tried: true, Accepted: true} }

func acceptedLongAgo(f *Facts) { f.Join = Join{Tried: true, Accepted: true, Since: time.Hour} }

func remembersDenial(f *Facts) { f.Memory.DeniedBy = "n3:2" }

func silentMember(f *Facts) { f.Others.Silent, f.Others.Failure = []string{"n3:2"}, "no route" }

func silentStranger(f *Facts) {
	f.Others.Silent, f.Others.Strangers, f.Others.Failure = []string{"n3:2"}, []string{"n3:2"}, "no route"
}

func refusedLogin(f *Facts) {
	f.Others.Silent, f.Others.Failure, f.Others.DeniedBy = []string{"n3:2"}, "WRONGPASS", "n3:2"
}

func isWitness(f *Facts) { f.Settings.Witness = true }

func isReplica(f *Facts) { namesOthers(f); f.Settings.Replica = true }

func hasBootstrap(f *Facts) { f.Settings.Bootstrap = true }

func expectsOne(f *Facts) { f.Settings.Expect = 1 }

func expectsThree(f *Facts) { f.Settings.Expect = 3 }

func isUnused(f *Facts) { f.Directory.Contents = Unused }

func isWritten(f *Facts) { f.Directory.Contents, f.Directory.Written = Unused, true }

func isUsed(f *Facts) { f.Directory.Contents = Used }

func remembersOriginal(f *Facts) { f.Memory.Original = "n1:2" }

func wasOutgrown(f *Facts) { f.Memory.OutgrownAt = "n2:2" }

func wasRemoved(f *Facts) { f.Memory.Removed = true }

func shuns(f *Facts) { f.Memory.Shunned = []Digest{1} }

func hearsForeign(f *Facts) { f.Others.Cluster, f.Others.Foreign = "n2:2", "n2:2" }

func hearsSuccessor(f *Facts) {
	f.Others.Cluster, f.Others.Foreign, f.Others.Successor = "n2:2", "n2:2", "later"
}

func hearsTwin(f *Facts) { f.Others.Cluster, f.Others.Twin, f.Others.OwnLed = "n2:2", "n2:2", true }

func hearsLaterState(f *Facts) {
	f.Others.Cluster, f.Others.OutgrownAt, f.Others.Grown = "n2:2", "n2:2", true
}

func hearsOtherVoter(f *Facts) { f.Others.Cluster, f.Others.Grown = "n2:2", true }

func hearsClone(f *Facts) { f.Others.Cluster, f.Others.Blocked = "n2:2", "n2:2" }

func ranElsewhere(f *Facts) { f.Memory.Address = elsewhere }

func forgotAddress(f *Facts) { f.Memory.Address = Address{} }

func hearsThreeNodes(f *Facts) { f.Others.Founders, f.Others.Agreed, f.Others.Nodes = us, 1, 3 }

func isLoading(f *Facts) { f.Raft.Loading = true }

func caughtUp(f *Facts) { f.Raft.Behind = false }

func hasReplacedSelf(f *Facts) { f.Join.ReplacedSelf = true }

func hasSize(f *Facts) { f.Settings.Size = 3 }

func hearsLeaderBehind(f *Facts) { hearsLeader(Unlisted)(f); f.Others.Leader.Behind = true }

func hearsForeignLeader(f *Facts) {
	f.Others.Cluster, f.Others.Leader = "n2:2", Leader{Addr: "n2:2", ClusterID: "theirs"}
}

func isLed(f *Facts) { f.Raft.Led = true }

func lacksLeader(f *Facts) { f.Raft.Leaderless = time.Hour }

func hasOtherID(f *Facts) { f.Raft.OtherServerID = "n1" }

func refusedAsCopy(f *Facts) { f.Directory.CopyOf = "n1 runs elsewhere" }

func isOldCopy(f *Facts) { f.Settings.OldCopy, f.Raft.AwaitsOthers, f.Raft.Behind = true, true, true }

func unproven(f *Facts) { f.Directory.Proof = Unproven }

func proven(f *Facts) { f.Directory.Proof = Proven }

func doubted(f *Facts) { f.Directory.Proof = Doubted }

func besideSuccessor(f *Facts) { f.Directory.BesideSuccessor = true }

func hasRejoin(f *Facts) { f.Settings.Rejoin = true }

func listenedLong(f *Facts) { f.Listened = time.Hour }

func diskIsFull(f *Facts) { f.Directory.NoRoom = "the disk is full" }

func isStandIn(f *Facts) { f.Settings.StandsIn = true }
