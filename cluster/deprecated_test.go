package cluster

import (
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDeprecatedImporting(t *testing.T) {
	h := parttest.New(t, fsm.LevelNewest)
	n := &Node{machine: h.Machine}
	expect := func(wantImporting, wantSynced bool) {
		t.Helper()
		if importing, synced := n.Importing(); importing != wantImporting || synced != wantSynced {
			t.Errorf("got %t, %t, want %t, %t", importing, synced, wantImporting, wantSynced)
		}
	}
	apply := func(step fsm.ImportStep) {
		body, err := fsm.AppendImport(nil, &step)
		testenv.Must(t, err)
		testenv.Must(t, h.Append(fsm.EntryImport, body))
	}
	expect(false, false)
	apply(fsm.ImportStep{Begin: &fsm.ImportSource{}})
	expect(true, false)
	running := h.Machine.Import()
	apply(fsm.ImportStep{ID: running.ID, Step: running.Step, Position: fsm.ImportPosition{Synced: true}})
	expect(true, true)
}
