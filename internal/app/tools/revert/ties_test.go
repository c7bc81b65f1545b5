package revert

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
)

// A suggestion rests on this: the record gives the groups that a run with --ignore will find.
func TestRecordGivesTheGroupsWithoutAKey(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		all, ignoring := newTies(), newTies()
		for range 8 {
			if random.IntN(5) == 0 {
				a, b := random.IntN(3), random.IntN(3)
				all.addSwap(a, b)
				ignoring.addSwap(a, b)
			}
			keys := []fsm.ChangedKey{{Name: "journal"}}
			for range random.IntN(4) {
				keys = append(keys, fsm.ChangedKey{DB: random.IntN(2), Name: fmt.Sprint(random.IntN(9))})
			}
			all.addWrite(keys)
			ignoring.addWrite(keys[1:])
		}
		predicted := all.without([]string{"journal"})
		rootOf := func(key fsm.ChangedKey) keyID {
			id := ignoring.id(key)
			return ignoring.groups.root(id)
		}
		for a, i := range all.ids {
			for b, j := range all.ids {
				if tied := rootOf(a) == rootOf(b); tied != (predicted.root(i) == predicted.root(j)) {
					t.Fatalf("seed %d: %v and %v are tied: %t, but the record says otherwise", seed, a, b, tied)
				}
			}
		}
	}
}

func TestSuggestionNamesOnlyTheHubsThatMatter(t *testing.T) {
	names, gain := fewest([]string{"journal", "useless", "counter", "account"}, func(names []string) int {
		switch {
		case !slices.Contains(names, "journal") || !slices.Contains(names, "counter"):
			return 0
		case slices.Contains(names, "account"):
			return 100
		}
		return 80
	})
	if !slices.Equal(names, []string{"journal", "counter"}) || gain != 80 {
		t.Errorf("got %v with a gain of %d", names, gain)
	}
}
