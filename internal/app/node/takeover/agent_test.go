package takeover

import (
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// recoveryBy returns a recovery of farNode's cluster, in which that node and the survivor take part.
func recoveryBy(survivor string, ballot uint64) agreement.Takeover {
	return agreement.Takeover{
		From: "c", To: cluster.NextGeneration("c", time.UnixMilli(0), 0, ballot), Term: 5, Ballot: ballot,
		Survivor: survivor, Members: []string{"far", survivor}, Last: agreement.Position{Term: 2, Index: 5},
	}
}

// promise runs both phases, and returns the text of the first error.
func promise(a *Agent, req agreement.Takeover) string {
	_, err := admin(a, false, clusterclient.OpPrepareTakeover, req)
	if err == nil {
		_, err = admin(a, false, clusterclient.OpExpectTakeover, req)
	}
	return fmt.Sprint(err)
}

const accepted = "<nil>"

func TestPromiseOutlivesARestart(t *testing.T) {
	d, _, older := farNode(t)
	first := recoveryBy("x", 5)
	testenv.Contains(t, promise(NewAgent(d), first), accepted)

	a := NewAgent(d)
	testenv.Contains(t, promise(a, recoveryBy("x", 4)), `"ballot":5`)
	testenv.Contains(t, promise(a, recoveryBy("y", 6)), `"survivor":"x"`)
	_, err := admin(a, false, clusterclient.OpTakeOver, older)
	testenv.Contains(t, fmt.Sprint(err), "another recovery has begun")
	if a.Met(first.To) == nil {
		t.Fatal("the node no longer follows the recovery that it has promised itself to")
	}

	forced := recoveryBy("y", 7)
	forced.Force = true
	testenv.Contains(t, promise(a, forced), accepted)
	if a.Met(first.To) != nil || a.Met(forced.To) == nil {
		t.Error("the node follows the wrong recovery")
	}
}

func TestEntriesOfALeaderEndAPromise(t *testing.T) {
	d, opts, _ := farNode(t)
	a, first := NewAgent(d), recoveryBy("x", 5)
	testenv.Contains(t, promise(a, first), accepted)
	testenv.Must(t, d.Log().StoreLogs(entries(6, "2")))
	if NewAgent(d).Met(first.To) != nil {
		t.Error("the promise holds after a restart")
	}
	testenv.Contains(t, promise(a, recoveryBy("y", 1)), "has received entries")
	testenv.Must(t, d.Close())
	testenv.Contains(t, fmt.Sprint(a.Met(first.To).Execute(opts, time.Now())), "has received entries")
}

func TestSurvivorTakesOverOnce(t *testing.T) {
	d, opts, _ := farNode(t)
	a, first, second := NewAgent(d), recoveryBy("far", 1), recoveryBy("far", 2)
	testenv.Contains(t, promise(a, first), accepted)
	testenv.Contains(t, promise(a, second), accepted)
	_, err := admin(a, false, clusterclient.OpTakeOver, first)
	testenv.Contains(t, fmt.Sprint(err), `"ballot":2`)
	o, err := admin(a, false, clusterclient.OpTakeOver, second)
	testenv.Must(t, err)
	testenv.Contains(t, promise(a, recoveryBy("far", 3)), second.To)
	if _, servers := execute(t, d, opts, o); servers != "[{Voter far far:1}]" {
		t.Errorf("the members that took no part are kept: %s", servers)
	}
}

func TestOlderCommandsAtOnce(t *testing.T) {
	d, _, first := farNode(t)
	first.Voters = []string{"far", "x"}
	a, second := NewAgent(d), first
	second.To += "1"
	for _, req := range []agreement.Takeover{first, second} {
		_, err := admin(a, false, clusterclient.OpExpectTakeover, req)
		testenv.Must(t, err)
	}
	if a.Met(first.To) == nil || a.Met(second.To) == nil {
		t.Error("the node would not follow the command that the survivor obeys")
	}
	second.Voters = []string{"far"} // x may be restarting as the survivor
	_, err := admin(a, false, clusterclient.OpTakeOver, second)
	testenv.Contains(t, fmt.Sprint(err), "another recovery has begun with node x")
	testenv.Contains(t, promise(a, recoveryBy("y", 1)), `"survivor":"x"`)
}
