package nodesim

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The soak has all moves about passwords. Each test here is the smallest scenario that notices when one rule is broken.

func runGuarded(t *testing.T, text string) {
	t.Parallel()
	s, err := Parse(text)
	testenv.Must(t, err)
	s.Brief = testing.Short()
	if r := newTally(t).run(s); r.intrusions == 0 && !strings.Contains(lastLevels, s.Beginning) {
		t.Error("no intruder has tried a password")
	}
}

func TestLoginAtACutOffNodeDoesNotLast(t *testing.T) {
	runGuarded(t, "chart/false/password-cut-off:follower/false/0/false/1/1")
}

func TestLaggingFollowerForwardsNoIntrudersWrite(t *testing.T) {
	runGuarded(t, "chart/false/password-stall:follower/false/0/false/1/1")
}

func TestLaggingLeaderLogsNoIntrudersWrite(t *testing.T) {
	runGuarded(t, "chart/false/password-overtake:follower/false/0/false/1/1")
}

// These followers forward no writes.
func TestLaggingFollowerRelaysNoIntrudersMessage(t *testing.T) {
	runGuarded(t, "grown/false/password-stall:follower/false/0/false/1/1")
}

func TestLaggingFollowerAsksNoShardForAnIntruder(t *testing.T) {
	runGuarded(t, "shards/false/password-stall:follower/false/0/false/1/1")
}

func TestRestartedNodeRemembersThePassword(t *testing.T) {
	runGuarded(t, "chart/false/password-restart:follower/false/0/false/2/1")
}

func TestPasswordHoldsInAllShards(t *testing.T) {
	runGuarded(t, "shards/false/password-set:follower/false/0/false/1/1")
}

func TestEditedPasswordHoldsInAllShards(t *testing.T) {
	runGuarded(t, "shards/false/password-edit:first/false/0/false/1/1")
}

func TestStaleFilesBringNoPasswordBack(t *testing.T) {
	runGuarded(t, "chart/false/password-stale-files:first/false/0/false/1/1")
}

func TestUpgradeKeepsOnlyWhatAllAgreeOn(t *testing.T) {
	runGuarded(t, "level-18/false/password-upgrade-differing:follower/false/0/false/1/1")
}

//test:check
func TestPasswordsThroughFaults(t *testing.T) {
	for _, text := range []string{
		"grown/true/password-newcomers:first/false/0/false/2/1",
		"replicas/false/password-replicas:first/false/0/false/1/1",
		"level-18-kept/true/password-upgrade:first/false/0/false/1/1",
		"grown/true/recover-lagging:follower/false/0/false/1/1/guarded",
	} {
		t.Run(text, func(t *testing.T) { runGuarded(t, text) })
	}
}

// Some applications connect anew for each request, so each of their writes comes from a login on trial.
func TestNewLoginWritesThroughAHandover(t *testing.T) {
	moves = append(moves, move{name: "hand-over", make: func(w *world, m *machine) {
		var clients sync.WaitGroup
		defer clients.Wait()
		for _, at := range slices.Repeat(m.shard.main, 4) {
			clients.Go(func() {
				for range 20 {
					if _, err := w.admin(at).Do(w.ctx, at.respAddr(), "SET", "k", ""); err != nil {
						w.violatef("a handover fails a write: %v", err)
					}
				}
			})
		}
		time.Sleep(flightTimeMax)
		w.perform(cluster.OpTransfer, m)
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	newTally(t).run(Scenario{Beginning: "chart", Moves: []string{"hand-over:follower"}, Brief: true})
}
