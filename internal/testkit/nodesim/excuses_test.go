package nodesim

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestExcusesAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/start/GUARANTEES.md")
	testenv.Must(t, err)
	_, table, _ := strings.Cut(string(page), "| Situation | How to avoid it |\n| --- | --- |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| \**([^.]*)`).FindAllStringSubmatch(table, -1) {
		listed = append(listed, row[1])
	}
	slices.Sort(listed)
	if excused := slices.Compact(slices.Sorted(maps.Values(rows))); !slices.Equal(listed, excused) {
		t.Errorf("the manual lists %q, and the simulation excuses %q", listed, excused)
	}
}

// Each scenario must pass, and get as far as its text.
func TestMovesHaveTheirEffect(t *testing.T) {
	for scenario, text := range map[string]string{
		"package/false/keep-sole-copy:first/false/0/false/1/1":             "recover at n1: <nil>",
		"chart/false/put-back-unseen:follower/false/0/false/1/1":           "WAITING FOR A VOTER",
		"chart/false/put-back-together:follower/false/0/false/1/1":         "WRITES THAT THE CLUSTER HAS LOST",
		"chart/false/put-back-together-flagged:follower/false/0/false/1/1": "has caught up from its old copy",
		"chart/false/clone-in-partition:follower/false/0/false/1/1":        "it may be a clone",
		"archived/true/cut-power-in-write:follower/false/0/false/1/1":      "loses power",
		"expiring/false/freeze:first/false/0/false/1/1":                    "the archive has deleted only what has expired",
		"chart/false/read-slowly:first/false/0/false/1/1":                  "the slow reader has all",
	} {
		s, err := Parse(scenario)
		testenv.Must(t, err)
		s.Brief = testing.Short()
		t.Run(s.Moves[0], func(t *testing.T) {
			t.Parallel()
			testenv.Contains(t, strings.Join(newTally(t).run(s).Trace, "\n"), text)
		})
	}
}
