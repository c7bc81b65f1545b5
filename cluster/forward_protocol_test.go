package cluster

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// A duplicate of a refused request must not be logged once this node leads, because the sender has already retried.
func TestDuplicateOfRefusedForward(t *testing.T) {
	n := &Node{machine: fsm.New(), proposer: new(proposer)}
	body := make([]byte, 0, 64)
	for _, v := range []uint64{7, 1, 3, 5, 5} { // origin, serial, term, attempt, oldest
		body = binary.LittleEndian.AppendUint64(body, v)
	}
	ask := func() forward.Result {
		answer, err := n.handleForward(transport.Identity{NodeID: "n2"}, body)
		testenv.Must(t, err)
		return forward.ResultOf(answer, nil)
	}
	if e := ask(); e.Outcome != command.Refused || !e.Retryable {
		t.Fatalf("a node that does not lead says %+v", e)
	}
	n.serving.Store(&leaderTerm{term: 3})
	if e := ask(); e.Outcome != command.Unknown || !strings.Contains(e.Err.Error(), forward.ErrDuplicate.Error()) {
		t.Errorf("the second copy: %+v", e)
	}
}
