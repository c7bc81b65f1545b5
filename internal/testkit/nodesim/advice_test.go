package nodesim

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// followedElsewhere names a test for each state that no move leads into.
var followedElsewhere = map[life.State]struct{ file, test string }{
	life.RemovedEarly: {"early_removal_test.go", "TestNodeReportsARemovalBeforeItsFirstData"},
	life.Joining:      {"../../../cmd/redoubt/proxy_lists_test.go", "TestListsOfAddressesWhenTheFirstMachineIsReplaced"},
	// The simulated network has no firewall for single ports.
	life.Unreached: {"../../../cmd/redoubt/mismatch_test.go", "TestMismatches"},
	// Two copies must each ask the other before either leads, which no order of starts makes sure.
	life.Contested: {"../../app/node/join/copies_test.go", "TestCloneOfASoleVoter"},
	// The advice is to follow that of the clone, which the move clone-sole does.
	life.Original: {"../../app/node/join/copies_test.go", "TestCloneOfASoleVoter"},
}

func TestEachAdviceIsFollowed(t *testing.T) {
	for _, state := range life.Advised() {
		other, elsewhere := followedElsewhere[state]
		if (len(advices[state]) > 0) == elsewhere {
			t.Errorf("the state %s has an advice, so it needs one entry, in advices or in followedElsewhere", state)
		}
		if elsewhere {
			source, err := os.ReadFile(other.file)
			testenv.Must(t, err)
			testenv.Contains(t, string(source), "func "+other.test+"(")
		}
	}
}

// Each way is taken after each move that leads to it.
//
//test:check
func TestAdvicesKeepTheirPromises(t *testing.T) {
	for state, ways := range advices {
		for _, y := range ways {
			for name := range strings.FieldsSeq(y.moves) {
				t.Run(fmt.Sprint(name, ", ", y.words), func(t *testing.T) {
					t.Parallel()
					s := firstScenarioOf(name)
					s.way = y.words
					trace := strings.Join(newTally(t).run(s).Trace, "\n")
					testenv.Contains(t, trace, fmt.Sprintf("which is %s: %s", state, y.words))
				})
			}
		}
	}
}

// The original of a clone that has taken its place exits, so it has no state with an advice.
//
//test:check
func TestClonesOfStoppedMembers(t *testing.T) {
	for name, text := range map[string]string{
		"clone-stopped":        "has taken its place back from its clone",
		"clone-stopped-unseen": "it may be a clone",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := firstScenarioOf(name)
			s.way = keepOriginal
			testenv.Contains(t, strings.Join(newTally(t).run(s).Trace, "\n"), text)
		})
	}
}

// These moves check their own promises.
//
//test:check
func TestClonedShardsAndMarks(t *testing.T) {
	for _, s := range []Scenario{
		firstScenarioOf("clone-shards"), firstScenarioOf("boot-all-without-volumes"),
		{Beginning: "trio-apart", Moves: []string{"boot-all-without-volumes:first"}, Brief: testing.Short()},
	} {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			if r := newTally(t).run(s); r.BeyondHelp {
				t.Error("a loss would have been excused")
			}
		})
	}
}

// The first node's join names the others, and its copy is from before they joined.
//
//test:check
func TestSoleVoterPutBackWithoutAFlagHasNoExcuse(t *testing.T) {
	for _, move := range []string{"put-back-oldest:first", "put-back-in-outage:first"} {
		if r := newTally(t).run(Scenario{Beginning: "guide", Moves: []string{move}, Brief: testing.Short()}); r.BeyondHelp {
			t.Errorf("%s: a loss would have been excused", move)
		}
	}
}

func firstScenarioOf(name string) Scenario {
	m := moves[slices.IndexFunc(moves, func(m move) bool { return m.name == name })]
	return Scenario{
		Beginning: strings.Fields(m.needs)[0], Moves: []string{name + ":" + string(m.roles[0])}, Seed: 1, PauseSeconds: 1,
		Brief: testing.Short(),
	}
}
