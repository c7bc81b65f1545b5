package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// A duplicate of a refused request must not be logged once this node leads, because the sender has already retried.
func TestDuplicateOfRefusedForward(t *testing.T) {
	n := &Node{machine: fsm.New()}
	body := make([]byte, 0, 64)
	for _, v := range []uint64{7, 1, 3, 5, 5} { // origin, serial, term, attempt, oldest
		body = binary.LittleEndian.AppendUint64(body, v)
	}
	ask := func() forwardResult {
		answer, err := n.handleForward(transport.Identity{NodeID: "n2"}, body)
		testenv.Must(t, err)
		return decodeForwardResult(answer)
	}
	if e := ask(); e.outcome != command.Refused || !e.retryable {
		t.Fatalf("a node that does not lead says %+v", e)
	}
	n.serving.Store(&leaderTerm{term: 3})
	if e := ask(); e.outcome != command.Unknown || !strings.Contains(e.err.Error(), errDuplicate.Error()) {
		t.Errorf("the second copy: %+v", e)
	}
}

func TestDedupIsBounded(t *testing.T) {
	var h dedup
	for origin := range uint64(3 * dedupOriginsMax) {
		if !h.firstDelivery("n2", origin, 1, 1) || h.firstDelivery("n2", origin, 1, 1) {
			t.Fatalf("process %d", origin)
		}
	}
	if len(h.byOrigin) != dedupOriginsMax || h.nodeOf(3*dedupOriginsMax-1) != "n2" || h.nodeOf(0) != "" {
		t.Errorf("%d processes are remembered", len(h.byOrigin))
	}
}

func TestForwardResultEncoding(t *testing.T) {
	for _, e := range []forwardResult{
		{outcome: command.Applied, index: 1 << 40},
		{outcome: command.Refused, err: command.ErrNotLeader, retryable: true},
		{outcome: command.Refused, err: fmt.Errorf("%w: 3 bytes are left", command.ErrDiskFull)},
		{outcome: command.Unknown, err: command.ErrLeadershipLost},
		{outcome: command.Unknown, err: errors.New("something else")},
	} {
		got := decodeForwardResult(e.encode())
		if got.outcome != e.outcome || got.index != e.index || got.retryable != e.retryable || (got.err == nil) != (e.err == nil) {
			t.Errorf("%+v came back as %+v", e, got)
		}
		if e.err == nil {
			continue
		}
		for _, kind := range wireErrors[1:] {
			if errors.Is(e.err, kind) != errors.Is(got.err, kind) || e.err.Error() != got.err.Error() {
				t.Errorf("%v came back as %v", e.err, got.err)
			}
		}
	}
	good := forwardResult{outcome: command.Applied, index: 7}.encode()
	for n := range good {
		if e := decodeForwardResult(good[:n]); e.outcome != command.Unknown || e.err == nil {
			t.Errorf("%d bytes: %+v", n, e)
		}
	}
	for _, first := range []byte{0, 9, 255} {
		b := bytes.Clone(good)
		b[0], b[2] = first, first
		if e := decodeForwardResult(b); e.outcome != command.Unknown || e.err == nil {
			t.Errorf("%x: %+v", b, e)
		}
	}
}
