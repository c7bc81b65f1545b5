// Package pinned holds a property of every command to a file, so that a change of it shows in a review.
package pinned

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("pin", false, "add new commands to the files of pinned properties")

// Commands compares each command's property with its line in a file. With -pin it adds the lines of new commands. It
// never changes a line: that is for a person to do.
func Commands(t *testing.T, file string, table *command.Table, property func(*command.Spec) string) {
	t.Helper()
	lines := slices.Collect(strings.Lines(testenv.ReadText(t, file)))
	pins := map[string]string{}
	for _, line := range lines {
		name, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		pins[name] = want
	}
	for spec := range table.Each {
		got := property(spec)
		switch want, known := pins[spec.Name]; {
		case !known && *rewrite:
			lines = append(lines, spec.Name+" "+got+"\n")
		case !known:
			t.Errorf("%s lacks %s: run make rewrite", file, spec.Name)
		case got != want:
			t.Errorf("%s is %q, and %s says %q", spec.Name, got, file, want)
		}
	}
	if *rewrite {
		slices.Sort(lines)
		testenv.WriteFile(t, file, strings.Join(lines, ""))
	}
}
