package linkcmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Batch numbers the commands that follow a NEXT on one connection. Only the connection's owner may use it. The zero
// value numbers nothing.
//
// The state machine alone guarantees that the commands which run in the log are a prefix of the batch. A Batch adds
// two things. It sends reads through the log, so that their replies are kept. And it skips what would have an effect
// outside the log, where nothing checks that the commands before it have run.
type Batch struct {
	// step has the link, the batch and the client. Its position is set when it is encoded.
	step link.Step
	// position is that of the current command, of size. The commands before logged have been given to the log.
	position, logged, size int32
	// queuing is set from MULTI to its end, by the names of the commands. The proxy counts before it sees any reply.
	queuing bool
	// noLinks is set if this node has not seen the cluster reach the level of links, so it must log no step.
	noLinks bool
	// proxied is set once the connection has said whom it stands for.
	proxied bool
	reads   proxyReads
}

// Place says where a command would be executed if it had no number.
type Place uint8

// The places.
const (
	InQueue Place = iota // it waits for EXEC
	InLog
	OnState // it reads the applied state, without waiting
	OnNode  // anything else
)

// Verdict is what becomes of a numbered command.
type Verdict uint8

// The verdicts.
const (
	AsUsual Verdict = iota
	Log             // the read goes through the log
	Skip            // it is answered with Refusal
)

// Active reports whether the current command belongs to a batch.
func (b *Batch) Active() bool { return b.position < b.size }

// Broken reports whether an earlier command of an active batch has stayed outside the log, so that no write can follow.
func (b *Batch) Broken() bool { return b.logged != b.position }

// Judge decides about the current command of an active batch, which has passed the checks.
func (b *Batch) Judge(spec *command.Spec, place Place, txnOpen bool) Verdict {
	switch {
	case b.takesNoPosition(spec) && (txnOpen || !b.queuing):
		return AsUsual
	case b.noLinks, b.queuing && !txnOpen: // In the second case MULTI was refused.
		return Skip
	}
	unbroken := !b.Broken()
	switch {
	case place == OnState && unbroken && b.size > 1 && isShortRead(spec):
		return Log
	case place == OnState: // It changes nothing, and the proxy drops its reply if an earlier command was skipped.
		return AsUsual
	case place == InLog || spec.Name == "exec":
		if unbroken {
			return AsUsual
		}
	case b.position == 0:
		return AsUsual
	}
	return Skip
}

// isShortRead reports whether every node can afford to execute a read, and can make its reply.
func isShortRead(spec *command.Spec) bool {
	bounded := spec.Is(command.Fast) || spec.NamesAllKeys()
	return bounded && spec.Is(command.ReadOnly) && !spec.Is(command.Blocking) && !spec.RunsScript() &&
		spec.Module != command.SearchModule
}

// Refusal returns the reply to a command that is skipped.
func (b *Batch) Refusal() string {
	if b.noLinks {
		return link.ErrNoLink
	}
	return link.ErrSkipped
}

// Number is a position counted from 1, or 0 for a command that belongs to no batch.
type Number int32

// Take returns the number of the current command, which is about to be logged.
func (b *Batch) Take() Number {
	if !b.Active() {
		return 0
	}
	b.logged = b.position + 1
	return Number(b.logged)
}

// Stamp begins the next unit of a proposal with the step of a command of the latest batch, if it has a number.
func (b *Batch) Stamp(p *command.Proposal, n Number, rules link.Rules) {
	if n != 0 {
		b.step.Rules = rules
		b.step.Position = uint64(n - 1)
		p.Body = b.step.Append(p.Body)
	}
}

// Advance must follow every command other than REDOUBT LINK. spec is nil for an unknown one.
func (b *Batch) Advance(spec *command.Spec) {
	if b.reads.left > 0 {
		b.reads.left--
	}
	if b.Active() {
		b.advance(spec)
	}
}

func (b *Batch) advance(spec *command.Spec) {
	b.queuing = b.takesNoPosition(spec)
	if !b.queuing {
		b.position++
	}
}

// takesNoPosition reports whether a command begins or continues a transaction, which is numbered by its end.
func (b *Batch) takesNoPosition(spec *command.Spec) bool {
	if spec == nil {
		return b.queuing
	}
	switch spec.Name {
	case "multi":
		return true
	case "exec", "discard", "reset":
		return false
	}
	return b.queuing
}
