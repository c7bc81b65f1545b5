package forward

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

func TestOnlyARequestThatWasNeverSentIsRefused(t *testing.T) {
	for _, err := range []error{
		transport.ErrTimeout, transport.ErrLost, transport.ErrClosed, &transport.RemoteError{},
		peerrpc.ErrLeaderReplaced, context.Canceled, io.EOF,
	} {
		if r := ResultOf(nil, err); r.Outcome != command.Unknown || r.Retryable {
			t.Errorf("a request that the leader may have logged is not unknown after %q", err)
		}
	}
	for err, retryable := range map[error]bool{transport.ErrDial: true, transport.ErrTooLarge: false} {
		if r := ResultOf(nil, err); r.Outcome != command.Refused || r.Retryable != retryable {
			t.Errorf("%v: %+v", err, r)
		}
	}
	if r := ResultOf(Result{Outcome: command.Applied}.Encode(), nil); r.Outcome != command.Applied {
		t.Errorf("the leader's answer becomes %+v", r)
	}
}

func TestErrorsOfNewerLeadersAreMalformed(t *testing.T) {
	b := Refuse(wireErrors[len(wireErrors)-1], false).Encode()
	known := decodeResult(b)
	b[2]++
	if newer := decodeResult(b); errors.Is(known.Err, peerrpc.ErrMalformed) || !errors.Is(newer.Err, peerrpc.ErrMalformed) {
		t.Errorf("the last known error is %#v, and the next %#v", known.Err, newer.Err)
	}
}

func TestRequestIsDeliveredOnce(t *testing.T) {
	var d Dedup
	for _, step := range []struct {
		name                    string
		origin, attempt, oldest uint64
		first                   bool
	}{
		{"a request", 7, 2, 1, true},
		{"one that was given up before it came", 7, 0, 0, false},
		{"its copy", 7, 2, 1, false},
		{"one that it has overtaken", 7, 1, 1, true},
		{"one that no longer awaits the first", 7, 3, 2, true},
		{"a copy of one that is still awaited", 7, 2, 1, false},
		{"a copy of one that is no longer awaited", 7, 1, 1, false},
		{"a request of another process", 8, 1, 1, true},
	} {
		req := Request{Sender: command.Sender{Origin: step.origin}, Attempt: step.attempt, Oldest: step.oldest}
		queued := false
		delivered := d.Deliver("n2", req, func() { queued = true })
		if queued != step.first || delivered != step.first {
			t.Errorf("%s is logged: %t, and reported as delivered: %t", step.name, queued, delivered)
		}
	}
	if kept := d.byOrigin[7].attempts; len(kept) != 2 {
		t.Errorf("the attempts %v are remembered", kept)
	}
}

// A request that passed its check just before its sender gave it up would otherwise be queued behind a later one.
func TestNoRequestIsCheckedWhileAnotherIsQueued(t *testing.T) {
	var d Dedup
	delivered := d.Deliver("n2", Request{Attempt: 1, Oldest: 1}, func() {
		if d.turn.TryLock() {
			d.turn.Unlock()
			t.Error("a later request can pass between the check and the queue")
		}
	})
	if !delivered {
		t.Error("the first request is dropped")
	}
}

func TestRequestNeedsNoUnits(t *testing.T) {
	if _, err := DecodeRequest(Request{Sender: command.Sender{Serial: 1}}.Encode()); err != nil {
		t.Error(err)
	}
}
