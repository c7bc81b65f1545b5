package archive

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Without its step, a command that the cluster has skipped would run in a replay.
func TestCutKeepsSteps(t *testing.T) {
	step := link.Step{Link: 1, Batch: 2, User: []byte("u")}
	incr := [][]byte{[]byte("INCR"), []byte("n")}
	want := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
	want = command.AppendCall(step.Append(want), 0, incr)
	want = command.AppendCall(want, 0, incr)
	want = command.AppendTxn(step.Append(want), nil, []command.Call{{Args: incr}})
	whole := Entry{Type: TypeCommand, Data: command.AppendCall(bytes.Clone(want), 0, incr)}
	if got, ok := whole.Cut(3); !ok || !bytes.Equal(got.Data, want) {
		t.Errorf("%q, want %q", got.Data, want)
	}
}
