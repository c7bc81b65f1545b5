package nodesim

import (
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
	var listed []beyondHelp
	for _, row := range regexp.MustCompile(`(?m)^\| \**([^.]*)`).FindAllStringSubmatch(table, -1) {
		listed = append(listed, beyondHelp(row[1]))
	}
	if !slices.Equal(listed, situations) {
		t.Errorf("the manual lists %q, and the simulation excuses %q", listed, situations)
	}
}

// Each scenario must pass, and get as far as its text.
func TestMovesHaveTheirEffect(t *testing.T) {
	for scenario, text := range map[string]string{
		"package/false/keep-sole-copy:first/false/0/false/1/1":           "recover at n1: <nil>",
		"chart/false/put-back-unseen:follower/false/0/false/1/1":         "WRITES THAT THE CLUSTER HAS LOST",
		"chart/false/put-back-unseen-flagged:follower/false/0/false/1/1": "has caught up from its old copy",
		"chart/false/clone-in-partition:follower/false/0/false/1/1":      "WRITES THAT THE CLUSTER HAS LOST",
		"archived/true/cut-power-in-write:follower/false/0/false/1/1":    "loses power",
		"expiring/false/freeze:first/false/0/false/1/1":                  "the archive has deleted only what has expired",
		"chart/false/read-slowly:first/false/0/false/1/1":                "the slow reader has all",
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
