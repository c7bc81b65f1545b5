package archtest

import (
	"os"
	"path/filepath"
	"testing"
)

// entriesMax is about as many names as a newcomer takes in at a glance.
const entriesMax = 22

func TestGroupedFoldersStaySmall(t *testing.T) {
	for _, dir := range []string{"cluster/internal", "fsm/internal", "internal/base", "integration"} {
		if entries, err := os.ReadDir(filepath.Join("../..", dir)); err != nil || len(entries) > entriesMax {
			t.Errorf("%s has %d entries (%v): put the new one into the group whose doc.go describes it", dir, len(entries), err)
		}
	}
}
