package nodesim

import (
	"strings"
	"testing"
)

// The copy is from before the first join opened its peer port, and is started as the manual advises: with join and
// old-copy. It finds the members ahead of their first call.
func TestOldCopyWithAClosedPeerPortCatchesUp(t *testing.T) {
	moves = append(moves, move{name: "put-back-with-join", make: func(w *world, m *machine) {
		w.set("join", addresses(m.shard.main...), m)
		putBackInOutage(true)(w, m)
		if !w.settle() {
			w.violatef("%s does not catch up", m)
		}
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "tutorial", Moves: []string{"put-back-with-join:first"}, Brief: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q:\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
}
