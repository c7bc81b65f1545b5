package forward

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestDedupIsBounded(t *testing.T) {
	var h Dedup
	for origin := range uint64(3 * dedupOriginsMax) {
		if !h.firstDelivery("n2", origin, 1, 1) || h.firstDelivery("n2", origin, 1, 1) {
			t.Fatalf("process %d", origin)
		}
	}
	if len(h.byOrigin) != dedupOriginsMax || h.NodeOf(3*dedupOriginsMax-1) != "n2" || h.NodeOf(0) != "" {
		t.Errorf("%d processes are remembered", len(h.byOrigin))
	}
}

func TestForwardResultEncoding(t *testing.T) {
	for _, e := range []Result{
		{Outcome: command.Applied, Index: 1 << 40},
		{Outcome: command.Refused, Err: command.ErrNotLeader, Retryable: true},
		{Outcome: command.Refused, Err: fmt.Errorf("%w: 3 bytes are left", command.ErrDiskFull)},
		{Outcome: command.Unknown, Err: command.ErrLeadershipLost},
		{Outcome: command.Unknown, Err: errors.New("something else")},
	} {
		got := decodeResult(e.Encode())
		if got.Outcome != e.Outcome || got.Index != e.Index ||
			got.Retryable != e.Retryable || (got.Err == nil) != (e.Err == nil) {
			t.Errorf("%+v came back as %+v", e, got)
		}
		if e.Err == nil {
			continue
		}
		for _, kind := range wireErrors[1:] {
			if errors.Is(e.Err, kind) != errors.Is(got.Err, kind) || e.Err.Error() != got.Err.Error() {
				t.Errorf("%v came back as %v", e.Err, got.Err)
			}
		}
	}
	good := Result{Outcome: command.Applied, Index: 7}.Encode()
	for n := range good {
		if e := decodeResult(good[:n]); e.Outcome != command.Unknown || e.Err == nil {
			t.Errorf("%d bytes: %+v", n, e)
		}
	}
	for _, first := range []byte{0, 9, 255} {
		b := bytes.Clone(good)
		b[0], b[2] = first, first
		if e := decodeResult(b); e.Outcome != command.Unknown || e.Err == nil {
			t.Errorf("%x: %+v", b, e)
		}
	}
}
