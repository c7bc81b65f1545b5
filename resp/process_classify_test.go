package resp

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestManualListsWhatEndsABatch(t *testing.T) {
	var rows strings.Builder
	for act, a := range actions {
		if a.why != "" {
			rows.WriteString("| " + a.commands + " | " + a.why + " |\n")
		} else if a.alone {
			t.Errorf("action %d ends a batch for no stated reason", act)
		}
	}
	if !strings.Contains(testenv.ReadText(t, "../docs/reference/PERFORMANCE.md"), "--- |\n"+rows.String()+"\n") {
		t.Errorf("PERFORMANCE.md needs a table with these rows:\n%s", &rows)
	}
}
