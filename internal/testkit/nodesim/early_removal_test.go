package nodesim

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// removeBeforeFirstData removes a new node that the cluster has accepted, but whose link lets no entries through. The
// node must say so, and join once it is restarted.
func (w *world) removeBeforeFirstData(m *machine) {
	s := m.shard
	w.writeLargeValue(w.leader(s))
	added := w.addMachine(s, "join", addresses(s.main...))
	w.board.dropLargeWrites(added)
	w.start(added)
	listed := func() bool {
		_, in := w.nodeOf(m).Machine().Member(added.String())
		return in
	}
	if !w.await(settleLimit, listed) {
		w.violatef("%s is not accepted", added)
	}
	w.perform(cluster.OpRemove, added)
	time.Sleep(15 * time.Second) // Raft gives up its last attempt to send the log to the removed node.
	w.board.dropLargeWrites(nil)
	reports := func() bool {
		st, err := w.admin(added).Status(w.ctx, added.respAddr())
		return err == nil && strings.Contains(st.JoinFailure, "has removed this node")
	}
	if !w.await(settleLimit, reports) {
		w.violatef("%s does not report its removal", added)
	}
	w.kill(added)
	w.start(added)
	if !w.await(settleLimit, func() bool { return w.votes(added) }) {
		w.violatef("%s does not join after a restart", added)
	}
}

func TestNodeReportsARemovalBeforeItsFirstData(t *testing.T) {
	moves = append(moves, move{name: "remove-early", make: (*world).removeBeforeFirstData})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "package", Moves: []string{"remove-early:first"}, Brief: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q:\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
}
