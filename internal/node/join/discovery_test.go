package join

import (
	"strings"
	"testing"
)

// Only one node bootstraps, and only when all are present and a majority agrees on who they are.
func TestShouldBootstrap(t *testing.T) {
	all := []string{"n1", "n2", "n3"}
	for _, c := range []struct {
		what, self string
		g          discovery
		want       string // empty if the node bootstraps
	}{
		{"all are there", "n1", discovery{found: map[string][]string{"n2": all, "n3": all}}, ""},
		{"one has not looked yet", "n1", discovery{found: map[string][]string{"n2": all, "n3": nil}}, ""},
		{"nobody has looked yet", "n1", discovery{found: map[string][]string{"n2": nil, "n3": {"n3"}}}, "1 of 3 nodes have found"},
		{"not the lowest id", "n2", discovery{found: map[string][]string{"n1": all, "n3": all}}, "n1 will bootstrap"},
		{"a half", "n1", discovery{found: map[string][]string{"n2": all[:2]}, unreachable: []string{"c:1"}}, "2 of 3 nodes were found"},
		{"the other half", "n3", discovery{unreachable: []string{"a:1", "b:1"}}, "1 of 3 nodes were found"},
		{"a name stands for two of three", "n1", discovery{found: map[string][]string{"n2": all[:2]}}, "names 2 nodes"},
		{"more than were expected", "n1", discovery{found: map[string][]string{"n2": all, "n3": all, "n4": all}}, "names 4 nodes"},
		{"others are meant", "n1", discovery{found: map[string][]string{"n2": {"n2", "n3", "n4"}, "n3": {"n2", "n3", "n4"}}}, "1 of 3 nodes have found"},
	} {
		err := c.g.shouldBootstrap(c.self, 3)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.what, err, c.want)
		}
	}
}
