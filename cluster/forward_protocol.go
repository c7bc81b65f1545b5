package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// forwardResult is the leader's response to a forwarded proposal.
type forwardResult struct {
	outcome   command.Outcome
	index     uint64
	err       error
	retryable bool // another attempt may succeed
}

// forwardResultOf interprets the response or error of an RPC. An error means Refused only if the request was certainly
// not sent.
func forwardResultOf(answer []byte, err error) forwardResult {
	switch {
	case err == nil:
		return decodeForwardResult(answer)
	case errors.Is(err, transport.ErrTooLarge):
		return forwardResult{outcome: command.Refused, err: fmt.Errorf("%w: %w", command.ErrRelayTooLarge, err)}
	case transport.NeverSent(err):
		return forwardResult{outcome: command.Refused, err: err, retryable: true}
	}
	return forwardResult{outcome: command.Unknown, err: err}
}

// wireErrors are the errors that keep their identity across an RPC. Their positions are part of the protocol.
var wireErrors = []error{
	nil, command.ErrNotLeader, command.ErrTransferInProgress, command.ErrTooLarge, command.ErrQueueFull, command.ErrDiskFull, command.ErrClosed, command.ErrLeadershipLost, command.ErrWriteTimeout, command.ErrFailed,
	command.ErrNotStarted,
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

// encode returns the wire form: outcome u8, flags u8, position in wireErrors u8 (0 for any other error or none), log
// index u64 little endian, error text.
func (e forwardResult) encode() []byte {
	b := []byte{byte(e.outcome), 0, 0}
	if e.retryable {
		b[1] = resultFlagRetry
	}
	for i, known := range wireErrors[1:] {
		if errors.Is(e.err, known) {
			b[2] = byte(i + 1)
			break
		}
	}
	b = binary.LittleEndian.AppendUint64(b, e.index)
	if e.err != nil {
		b = append(b, e.err.Error()...)
	}
	return b
}

// decodeForwardResult treats a malformed response as an unknown outcome.
func decodeForwardResult(b []byte) forwardResult {
	if len(b) < resultHeaderBytes {
		return forwardResult{outcome: command.Unknown, err: errMalformed}
	}
	e := forwardResult{outcome: command.Outcome(b[0]), retryable: b[1]&resultFlagRetry != 0, index: binary.LittleEndian.Uint64(b[3:])}
	switch e.outcome {
	case command.Applied:
		return e
	case command.Refused:
	default:
		e.outcome = command.Unknown
	}
	kind := errMalformed
	if i := int(b[2]); i < len(wireErrors) {
		kind = wireErrors[i]
	}
	e.err = &leaderError{kind, string(b[resultHeaderBytes:])}
	return e
}

var errDuplicate = errors.New("duplicate message")

// dedup remembers forwarded requests so that a duplicate is never logged. That includes requests refused before this
// node led, because their sender has retried under a new number. Each request names the oldest attempt that its sender
// still awaits, and older ones are dropped.
type dedup struct {
	mu       sync.Mutex
	byOrigin map[uint64]*dedupOrigin // by origin
	order    []uint64                // origins, oldest first, for eviction
}

type dedupOrigin struct {
	node     string
	oldest   uint64
	attempts map[uint64]struct{}
}

const dedupOriginsMax = 1024 // every start of a node creates a new origin

func (d *dedup) firstDelivery(node string, origin, attempt, oldest uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.byOrigin[origin]
	if f == nil {
		if d.byOrigin == nil {
			d.byOrigin = make(map[uint64]*dedupOrigin)
		}
		if len(d.order) == dedupOriginsMax {
			delete(d.byOrigin, d.order[0])
			d.order = append(d.order[:0], d.order[1:]...)
		}
		f = &dedupOrigin{node: node, attempts: make(map[uint64]struct{})}
		d.byOrigin[origin], d.order = f, append(d.order, origin)
	}
	if oldest > f.oldest {
		f.oldest = oldest
		maps.DeleteFunc(f.attempts, func(t uint64, _ struct{}) bool { return t < oldest })
	}
	if _, known := f.attempts[attempt]; known || attempt < f.oldest {
		return false
	}
	f.attempts[attempt] = struct{}{}
	return true
}

// nodeOf returns the ID of the node that a process belongs to, or "" if it has forwarded nothing.
func (d *dedup) nodeOf(origin uint64) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.byOrigin[origin]; f != nil {
		return f.node
	}
	return ""
}
