// Package retry has the tools' one test of whether an error may pass, and their one loop that tries again.
//
// Judge keeps the three outcomes of a write apart, and MayPass is its short form. A Loop repeats what was surely not
// applied. It repeats what has an unknown outcome only if it is told that this is safe:
//
//	loop := retry.Loop{Patience: 30 * time.Second, Idempotent: true}
//	err := loop.Run(ctx, func() error { ... })
//
// Where a caller knows better than Judge, it marks its error with NotYet, Unsure or Final. Follow takes one command
// through MOVED and ASK. A caller that pipelines reads them with errcode.Reply.Redirect.
package retry

import (
	"context"
	"errors"
	"io"
	"net"
	"os"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Verdict says whether a failure may pass, and what has become of the command.
type Verdict int

// The verdicts. Of an error that joins several, the highest counts.
const (
	// Lasting is a failure that another try would not cure, or no failure.
	Lasting Verdict = iota
	// NotApplied may pass, by itself or at another node, and the command has surely not been applied.
	NotApplied
	// Unknown may pass too, but the command may have been applied.
	Unknown
)

// MayPass reports whether an error may be due to a node that is starting, down or failing over, or to a slot that
// moves. It is enough for a read. Before a write is repeated, Judge tells whether it may have been applied.
func MayPass(err error) bool { return Judge(err) != Lasting }

// Judge returns the verdict on an error.
func Judge(err error) Verdict {
	switch e := err.(type) { // errors.As would stop at the first of several joined errors.
	case marked:
		return e.verdict
	case errcode.Carrier:
		return JudgeReply(e.ErrorReply())
	case respclient.ReplyError:
		return JudgeReply(errcode.Reply(e))
	case *net.OpError:
		return judgeNetwork(e)
	case interface{ Unwrap() error }:
		return Judge(e.Unwrap())
	case interface{ Unwrap() []error }:
		verdict := Lasting
		for _, part := range e.Unwrap() {
			verdict = max(verdict, Judge(part))
		}
		return verdict
	}
	switch err {
	case io.EOF, io.ErrUnexpectedEOF, context.DeadlineExceeded, os.ErrDeadlineExceeded:
		return Unknown
	}
	return Lasting
}

// JudgeReply returns the verdict on an error reply. It goes by the first word alone, since the rest may quote a key.
func JudgeReply(r errcode.Reply) Verdict {
	switch r.Code() {
	case errcode.Unknown:
		return Unknown
	case errcode.ReadOnly, errcode.ClusterDown, errcode.TryAgain, errcode.Loading, errcode.NoReplicas, errcode.Misconf,
		errcode.MasterDown, errcode.Busy, errcode.Moved, errcode.Ask, errcode.Redirected:
		return NotApplied
	}
	return Lasting
}

func judgeNetwork(e *net.OpError) Verdict {
	switch e.Op {
	case "remote error": // That is a TLS alert.
		return Lasting
	case "dial":
		return NotApplied
	}
	return Unknown
}

// marked is an error with the verdict of its caller. It reads like the error itself.
type marked struct {
	error
	verdict Verdict
}

func (m marked) Unwrap() error { return m.error }

func mark(err error, verdict Verdict) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, ErrHopeless) {
		verdict = Lasting
	}
	return marked{err, verdict}
}

// ErrHopeless matches an error that no wait can end, even for a caller that marks all its errors as passing.
var ErrHopeless = errors.New("only an operator can change that")

// NotYet marks an error as one that may pass. An unknown outcome stays unknown. Like the other marks, it keeps nil.
func NotYet(err error) error { return mark(err, max(NotApplied, Judge(err))) }

// Unsure marks an error as one that may pass, and whose command may have been applied.
func Unsure(err error) error { return mark(err, Unknown) }

// Final marks an error as one that no Loop tries again.
func Final(err error) error { return mark(err, Lasting) }
