package audit

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Txn follows one EXEC. A nil Txn stands for a transaction that needs no line, and does nothing.
type Txn struct {
	trail *Trail
	// from has the user whose permissions EXEC checks, even if the transaction contains AUTH.
	from  sender
	queue []transaction.Call
}

// BeginTxn must be called when EXEC begins.
func (t *Trail) BeginTxn(s *session.Session, queue []transaction.Call) *Txn {
	if !slices.ContainsFunc(queue, func(q transaction.Call) bool { return Concerns(q.Spec) }) {
		return nil
	}
	x := &Txn{trail: t, from: senderOf(s), queue: queue}
	x.from.within = "multi"
	return x
}

// Ran writes the lines for calls that were executed, given their results and the writer that has their notes, from
// the call first on. at is zero for the calls that the connection has run itself.
func (x *Txn) Ran(calls []transaction.Call, results []wire.CallResult, w *wire.Writer, first int, at callnotes.Position) {
	if x == nil {
		return
	}
	for i, q := range calls {
		if Concerns(q.Spec) {
			c := Call{Spec: q.Spec, Args: q.Args, DB: q.DB, Code: results[i].Code, Position: at, Note: w.Notes().Of(first + i)}
			x.trail.record(x.from, c)
		}
	}
}

// codeAborted stands in where EXEC has run nothing and replied with no error, as after a change of a watched key.
const codeAborted = "EXECABORT"

// Failed is called if nothing has run, so that all queued commands share the outcome of EXEC. code is that of its
// error, if any.
func (x *Txn) Failed(code string) {
	if x == nil {
		return
	}
	code = cmp.Or(code, codeAborted)
	for _, q := range x.queue {
		if !Concerns(q.Spec) {
			continue
		}
		c := Call{Spec: q.Spec, Args: q.Args, DB: q.DB, Code: code}
		if code == codeUnknown && !q.Spec.InFSM() { // The connection runs its own commands only after the commit.
			c.Code = codeAborted
		}
		x.trail.record(x.from, c)
	}
}
