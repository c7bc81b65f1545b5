package nodesim

import (
	"testing"
	"time"
)

// A follower starts while it gets the leader's heartbeats but not its entries, so watchLink has time to hear a false
// claim. It must say that it is in sync once the entries come.
func TestFollowerIsInSyncOnlyOnceItHasCaughtUp(t *testing.T) {
	startBehind := func(w *world, m *machine) {
		lead := w.leader(m.shard)
		w.kill(m)
		w.board.dropLargeWrites(m)
		if !w.writeLargeValue(lead) {
			w.violatef("no effect: the large value was not written")
		}
		w.writeKeys(lead, 1)
		time.Sleep(time.Second)
		w.start(m)
		time.Sleep(restartDelay + 3*time.Second)
		w.board.dropLargeWrites(nil)
		w.allowCatchingUp(m.shard)
		if !w.await(settleLimit, func() bool { n := w.nodeOf(m); return n != nil && w.checkLinkClaim(m, n) }) {
			w.violatef("never in sync: %s", m)
		}
	}
	moves = append(moves, move{name: "start-behind", make: startBehind})
	defer func() { moves = moves[:len(moves)-1] }()
	newTally(t).run(Scenario{Beginning: "chart", Snapshot: true, Moves: []string{"start-behind:follower"}, Brief: true})
}
