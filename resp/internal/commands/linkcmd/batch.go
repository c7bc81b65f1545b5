package linkcmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Batch numbers the commands that follow a NEXT on one connection. Only the connection's owner may use it. The zero
// value numbers nothing.
//
// The state machine alone guarantees that the commands which run in the log are a prefix of the batch. A Batch spares
// it the writes that it would skip, and skips what would have an effect outside the log, where nothing checks that the
// commands before it have run.
type Batch struct {
	// step has the link, the batch and the client. Its position is set when it is encoded.
	step link.Step
	// seen counts the commands before the current one, of size. passed counts those of them that take no position.
	seen, passed, size int32
	// gap is the first command that has stayed outside the log, and skipped the first that was told so. Each may be 0.
	gap, skipped Number
	// taken is set if the current command leaves no gap by itself.
	taken bool
	// mixed is set by the option MIXED of NEXT.
	mixed bool
	// keptBytes is about the size of the replies to the logged reads.
	keptBytes int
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

// Number is a position counted from 1, or 0 for a command that belongs to no batch.
type Number int32

// Active reports whether the current command belongs to a batch.
func (b *Batch) Active() bool { return b.seen < b.size }

func (b *Batch) current() Number { return Number(b.seen - b.passed + 1) }

// Broken reports whether an earlier command of an active batch has stayed outside the log, so that no write can follow.
func (b *Batch) Broken() bool { return b.gap != 0 }

// BehindGap is Broken for a command that has been admitted.
func (b *Batch) BehindGap(n Number) bool { return b.gap != 0 && n > b.gap }

// HoldsUpOthers reports whether the current command is due to take a position, which later commands of the batch need.
func (b *Batch) HoldsUpOthers(spec *command.Spec) bool {
	return b.seen+1 < b.size && !b.Broken() && !b.noLinks && !b.takesNoPosition(spec)
}

// NoteGap records that a command was answered without the log.
func (b *Batch) NoteGap(n Number) {
	if n != 0 && !b.BehindGap(n) {
		b.gap = n
	}
}

// Skips reports whether the current command of an active batch, which has passed the checks, must not run.
func (b *Batch) Skips(spec *command.Spec, place Place, txnOpen bool) bool {
	switch {
	case b.takesNoPosition(spec) && (txnOpen || !b.queuing):
		return false
	case b.noLinks, b.queuing && !txnOpen: // In the second case MULTI was refused.
		return true
	case b.passes(spec):
		return false
	case place == OnState, place == InLog, spec.Name == "exec":
		return b.SkipsAtLast(b.current(), place != OnState)
	}
	return b.seen > 0
}

// SkipsAtLast is Skips for a command on data whose turn has come. A read changes nothing, so it may follow a gap. But
// it would be in vain behind a command that was skipped, because the proxy drops those replies.
func (b *Batch) SkipsAtLast(n Number, writes bool) bool {
	return writes && b.BehindGap(n) || b.mixed && b.skipped != 0 && n > b.skipped
}

// Skip records that a command is skipped, and returns its error.
func (b *Batch) Skip(n Number) string {
	b.NoteGap(n)
	if b.skipped == 0 || n < b.skipped {
		b.skipped = n
	}
	if b.noLinks {
		return link.ErrNoLink
	}
	return link.ErrSkipped
}

// Take returns the number of the current command. Unless that is then logged, the caller must call NoteGap or Skip.
func (b *Batch) Take() Number {
	if !b.Active() {
		return 0
	}
	b.taken = true
	return b.current()
}

// Pass is told of a current command that the connection has answered. One that has failed leaves a gap, so a proxy
// knows that all which lie before a command that has run have succeeded.
func (b *Batch) Pass(spec *command.Spec, succeeded bool) {
	if succeeded && b.Active() && b.passes(spec) {
		b.taken = true
		b.passed++
	}
}

func (b *Batch) passes(spec *command.Spec) bool {
	return b.mixed && !b.queuing && link.Passes(spec.Name)
}

// Keep adds to the size of the replies that the nodes keep for the reads of the latest batch.
func (b *Batch) Keep(bytes int) { b.keptBytes += bytes }

// Kept returns that size.
func (b *Batch) Kept() int { return b.keptBytes }

// Stamp begins the next unit of a proposal with the step of a command of the latest batch.
func (b *Batch) Stamp(p *command.Proposal, n Number, rules link.Rules) {
	b.step.Rules = rules
	b.step.Position = uint64(n - 1)
	p.Body = b.step.Append(p.Body)
}

// StepOf returns the link and the batch to which a command of the latest batch belongs. It returns zero if n is 0.
func (b *Batch) StepOf(n Number) link.Step {
	if n == 0 {
		return link.Step{}
	}
	return b.step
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
		if !b.taken {
			b.NoteGap(b.current())
		}
		b.seen++
	}
	b.taken = false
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
