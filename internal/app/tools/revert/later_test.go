package revert

import (
	"bytes"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
)

// The values are the same in every case, so only the archive can tell.
func TestArchiveDecidesWhatIsAConflict(t *testing.T) {
	key := fsm.ChangedKey{Name: "k"}
	marks := map[string]string{
		"revert": markRevert + "this", "undo": markUndo + "this", "other": markRevert + "other", "other-undo": markUndo + "other",
	}
	for _, test := range []struct {
		history        string
		revert, ofUndo state
	}{
		{"", pending, done},
		{"application", conflict, done},
		{"revert", done, pending},
		{"revert application", done, conflict},
		{"revert undo", pending, done},
		{"revert undo application", conflict, done},
		{"revert undo revert", done, pending},
		{"other other-undo", pending, done},
	} {
		for undo, want := range map[bool]state{false: test.revert, true: test.ofUndo} {
			c := &change{ChangedKey: key, undo: undo}
			f := follower{byKey: map[fsm.ChangedKey]*change{key: c}}
			for i, writer := range strings.Fields(test.history) {
				note := func(call []string, keys ...fsm.ChangedKey) {
					e := &fsm.Effect{Unit: 1, Txn: true, Args: bytes.Split([]byte(strings.Join(call, "\n")), []byte("\n")), Keys: keys}
					f.note(pitr.Write{Effect: e, At: pitr.Stamp{Time: 1, Index: uint64(i), Unit: 1}})
				}
				if mark := marks[writer]; mark != "" {
					note(markCall(mark))
				}
				note(c.write(), key)
			}
			c.judge("this", 0)
			if c.state != want {
				t.Errorf("after %q, undo %t: the key is %s, want %s", test.history, undo, stateNames[c.state], stateNames[want])
			}
		}
	}
}
