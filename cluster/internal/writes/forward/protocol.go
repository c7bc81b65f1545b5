// Package forward is the protocol by which a follower asks the leader to log a batch of writes (docs/adr/0032): the
// request, the result with its three outcomes, and the leader's memory of requests, which keeps a duplicate out of the
// log. It sends nothing itself.
package forward

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// Retry is the delay before a request that was certainly not logged is sent again.
const Retry = 20 * time.Millisecond

// Timeout returns how long a request waits for a leader to accept it. That is less than the write timeout, so that it
// is refused before it would become unknown.
func Timeout(writeTimeout time.Duration) time.Duration { return writeTimeout / 4 * 3 }

// Request is the body of peerrpc.MethodForward: origin, serial, term, attempt and oldest attempt, each a little-endian
// u64, and then the units.
type Request struct {
	command.Sender
	// Attempt numbers the sender's requests. Oldest is the first that may still be logged.
	Attempt, Oldest uint64
	Units           []byte
}

// ErrLacksUsers refuses a request whose sender has not applied the last change of users. Result.Index is that change.
var ErrLacksUsers = errors.New("the follower has yet to apply a change of users")

// EncodeChecked returns the body of peerrpc.MethodForwardChecked. That has the index of the state against whose users
// the sender has checked the units, as a little-endian u64, and then the request.
func (r Request) EncodeChecked(index uint64) []byte {
	return r.appendTo(binary.LittleEndian.AppendUint64(make([]byte, 0, 8+requestHeaderBytes+len(r.Units)), index))
}

// CutChecked splits the result of EncodeChecked.
func CutChecked(b []byte) (index uint64, request []byte, err error) {
	if len(b) < 8 {
		return 0, nil, peerrpc.ErrMalformed
	}
	return binary.LittleEndian.Uint64(b), b[8:], nil
}

// Attempts is what a sender remembers of the numbers of its requests.
type Attempts struct {
	Last uint64
	// GivenUp is the newest one with a write that has ended as unknown. Request.Oldest must lie above it.
	GivenUp uint64
}

const requestHeaderBytes = 5 * 8

// Encode returns the wire form.
func (r Request) Encode() []byte { return r.appendTo(make([]byte, 0, requestHeaderBytes+len(r.Units))) }

func (r Request) appendTo(b []byte) []byte {
	for _, v := range []uint64{r.Origin, r.Serial, r.Term, r.Attempt, r.Oldest} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return append(b, r.Units...)
}

// DecodeRequest is the inverse of Encode. The units, which it does not check, refer to b.
func DecodeRequest(b []byte) (r Request, err error) {
	if len(b) < requestHeaderBytes {
		return r, peerrpc.ErrMalformed
	}
	u64 := binary.LittleEndian.Uint64
	r.Sender = command.Sender{Origin: u64(b), Serial: u64(b[8:]), Term: u64(b[16:])}
	r.Attempt, r.Oldest, r.Units = u64(b[24:]), u64(b[32:]), b[requestHeaderBytes:]
	if r.Serial == 0 {
		return r, peerrpc.ErrMalformed
	}
	return r, nil
}

// Refuse returns the result of a request that is not in the log and never will be.
func Refuse(err error, retryable bool) Result {
	return Result{Outcome: command.Refused, Err: err, Retryable: retryable}
}

// Result is the leader's response to a forwarded proposal.
type Result struct {
	Outcome   command.Outcome
	Index     uint64
	Err       error
	Retryable bool // another attempt may succeed
}

// ResultOf interprets the response or error of an RPC. An error means Refused only if the request was certainly
// not sent.
func ResultOf(answer []byte, err error) Result {
	switch {
	case err == nil:
		return decodeResult(answer)
	case errors.Is(err, transport.ErrTooLarge):
		return Result{Outcome: command.Refused, Err: fmt.Errorf("%w: %w", command.ErrRelayTooLarge, err)}
	case transport.NeverSent(err):
		return Result{Outcome: command.Refused, Err: err, Retryable: true}
	}
	return Result{Outcome: command.Unknown, Err: err}
}

// wireErrors are the errors that keep their identity across an RPC. Their positions are part of the protocol.
var wireErrors = []error{
	nil, command.ErrNotLeader, command.ErrTransferInProgress, command.ErrTooLarge, command.ErrQueueFull,
	command.ErrDiskFull, command.ErrClosed, command.ErrLeadershipLost, command.ErrWriteTimeout, command.ErrFailed,
	command.ErrNotStarted, command.ErrPaused, command.ErrNoReplicas, ErrLacksUsers,
}

// leaderError is an error received from the leader, with its original text.
type leaderError struct {
	kind error
	text string
}

func (e *leaderError) Error() string { return e.text }
func (e *leaderError) Unwrap() error { return e.kind }

const (
	resultFlagRetry   = 1
	resultHeaderBytes = 11
)

// Encode returns the wire form: outcome u8, flags u8, position in wireErrors u8 (0 for any other error or none), log
// index u64 little endian, error text.
func (e Result) Encode() []byte {
	b := []byte{byte(e.Outcome), 0, 0}
	if e.Retryable {
		b[1] = resultFlagRetry
	}
	for i, known := range wireErrors[1:] {
		if errors.Is(e.Err, known) {
			b[2] = byte(i + 1)
			break
		}
	}
	b = binary.LittleEndian.AppendUint64(b, e.Index)
	if e.Err != nil {
		b = append(b, e.Err.Error()...)
	}
	return b
}

// decodeResult treats a malformed response as an unknown outcome.
func decodeResult(b []byte) Result {
	if len(b) < resultHeaderBytes {
		return Result{Outcome: command.Unknown, Err: peerrpc.ErrMalformed}
	}
	e := Result{
		Outcome: command.Outcome(b[0]), Retryable: b[1]&resultFlagRetry != 0, Index: binary.LittleEndian.Uint64(b[3:]),
	}
	switch e.Outcome {
	case command.Applied:
		return e
	case command.Refused:
	default:
		e.Outcome = command.Unknown
	}
	kind := peerrpc.ErrMalformed
	if i := int(b[2]); i < len(wireErrors) {
		kind = wireErrors[i]
	}
	e.Err = &leaderError{kind, string(b[resultHeaderBytes:])}
	return e
}
