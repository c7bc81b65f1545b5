package wire

import (
	"bytes"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
	"github.com/redoubtdb/redoubt/resp/internal/observe/stopwatch"
)

// The protocol versions that HELLO knows.
const (
	RESP2 = 2
	RESP3 = 3
)

// errorCodeBytesMax is how far Redis looks for the end of an error's code, in bytes of the text.
const errorCodeBytesMax = 31

// Writer encodes replies into memory, as Redis 7.0 does, and implements command.Reply. One goroutine owns it at a time:
// the connection's, or the one that applies the log while the connection waits. Quota bounds the reply that is being
// written, and the output buffer bounds those that wait for the client.
type Writer struct {
	buf    []byte
	small  []byte // the buffer that a large reply has outgrown, for use after it
	shared sharedString
	proto  int
	modern bool      // see SetModern
	marks  []int     // positions of Deferred, ascending
	after  []int     // protocol after each number of marks; see SwitchAtMarks
	errs   []string  // codes of the errors written since TakeCalls
	ends   []callEnd // one for each EndCall since TakeCalls
	from   int       // where the reply to the current call begins
	began  callMark
	// called and denials record the commands that scripts ran, or were denied, since TakeScriptCalls.
	called  []ScriptCall
	denials []acl.Denial
	notes   callnotes.Notes
	pops    pops
	spare   []byte // scratch space of FillDeferred
	// Receivers returns the reply to PUBLISH. If it is nil, the reply is 0.
	Receivers func() int
	// Redirect, if not nil, translates the address in a MOVED or REDIRECT error.
	Redirect func(addr string) string
	// OnUnanswered, if not nil, is called by Unanswered. ended is the number of calls since TakeCalls.
	OnUnanswered func(script *command.Call, question [][]byte, stopped bool, ended int)
	// Observer, if not nil, gets the calls of NextItem.
	Observer pipelined.Observer
	// Replied, if not nil, is set when a call ends. Unlike the rest it may be read by another goroutine.
	Replied *atomic.Bool
	unused  decay
	// Quota, if not nil, is charged for a large buffer. It must be set before the first reply.
	Quota *Quota
	share *share
	// bounded is set between BeginBounded and EndBounded, and overflowed once that reply has exceeded the quota.
	bounded, overflowed bool
	// txn and txnEnds hold the lengths of buf, marks, errs and ends at the last BeginTxn.
	txn     callMark
	txnEnds int
	// Stopwatch times each call from BeginCall to EndCall, once the server has given it a clock.
	Stopwatch stopwatch.Watch
}

// callMark holds the lengths of buf, marks and errs at the last BeginCall.
type callMark struct{ bytes, marks, errs int }

// callEnd describes a call that has ended.
type callEnd struct {
	errs, marks int // the lengths of Writer.errs and Writer.marks at that moment
	bytes       int // of its reply
	execution   time.Duration
}

// CallResult is what statistics need to know of a reply.
type CallResult struct {
	Code  string // of its first error ("ERR", "WRONGTYPE"), or empty
	Bytes int
	// Execution is how long the call has run, without any wait for a commit, a lock or another client.
	Execution time.Duration
}

var (
	_ command.Publisher   = (*Writer)(nil)
	_ command.Asker       = (*Writer)(nil)
	_ command.Sharer      = (*Writer)(nil)
	_ command.CallCounter = (*Writer)(nil)
	_ command.Appender    = (*Writer)(nil)
	_ command.Bounded     = (*Writer)(nil)
	_ command.Presizer    = (*Writer)(nil)
	_ command.Rewinder    = (*Writer)(nil)
	_ pipelined.Observer  = (*Writer)(nil)
	_ callnotes.Keeper    = (*Writer)(nil)
)

// NewWriter returns an empty Writer for RESP2.
func NewWriter() *Writer { return &Writer{proto: RESP2} }

// SetProtocol sets the version, RESP2 or RESP3, of the replies written from now on. Any other number is taken as RESP2.
func (w *Writer) SetProtocol(version int) {
	if version != RESP3 {
		version = RESP2
	}
	w.proto = version
}

// Protocol returns RESP2 or RESP3.
func (w *Writer) Protocol() int { return w.proto }

// SetModern gives the replies from now on the shapes of Redis 8 instead of those of 7.0. See command.IsModern.
func (w *Writer) SetModern() { w.modern = true }

// Modern reports whether SetModern was called.
func (w *Writer) Modern() bool { return w.modern }

// Bytes returns what was written. It is valid until the next call of any other method that writes, fills or resets.
func (w *Writer) Bytes() []byte {
	w.copyShared()
	return w.buf
}

// Len is the number of bytes written.
func (w *Writer) Len() int { return len(w.buf) }

// Cap is the number of bytes of memory held for replies.
func (w *Writer) Cap() int { return cap(w.buf) + cap(w.small) + cap(w.spare) }

// Detach passes ownership of Bytes to the caller. Reset must follow.
func (w *Writer) Detach() { w.buf = nil }

// Truncate drops the bytes and marks from position n on. It keeps the errors recorded for TakeCalls.
func (w *Writer) Truncate(n int) {
	w.copyShared()
	w.buf = w.buf[:n]
	w.pops.forgetFrom(n)
	i := len(w.marks)
	for i > 0 && w.marks[i-1] >= n {
		i--
	}
	w.marks = w.marks[:i]
	w.followSwitches()
}

// Reset empties the Writer once its bytes are sent. Oversized buffers are given back: one above 64 KiB at once, one
// above 1 KiB after a number of small replies. The protocol stays.
func (w *Writer) Reset() {
	shrink := w.Cap() > idleBufferBytes && w.unused.due(len(w.buf))
	if w.buf = bufpool.Reset(w.buf); w.buf == nil {
		w.buf = w.small
	}
	w.small = nil
	if shrink {
		w.buf = nil
	}
	if shrink || cap(w.spare) > retainBufferBytes {
		w.spare = nil
	}
	if shrink || cap(w.marks) > retainArgsMax {
		w.marks = nil
	}
	if shrink || cap(w.errs) > retainArgsMax {
		w.errs = nil
	}
	w.buf, w.marks, w.errs, w.ends = w.buf[:0], w.marks[:0], w.errs[:0], w.ends[:0]
	w.from, w.shared = 0, sharedString{}
	w.pops.forgetFrom(0)
	w.share.set(0)
	w.Stopwatch.Reset()
}

// BeginCall implements command.Reply.
func (w *Writer) BeginCall() {
	w.began, w.from = callMark{len(w.buf), len(w.marks), len(w.errs)}, len(w.buf)
	w.Stopwatch.Start()
}

// EndCall implements command.Reply.
func (w *Writer) EndCall() {
	size := max(len(w.buf)-w.from, 0)
	w.ends = append(w.ends, callEnd{errs: len(w.errs), marks: len(w.marks), bytes: size})
	each, calls := w.Stopwatch.Stop(size)
	for i := max(len(w.ends)-calls, 0); i < len(w.ends); i++ {
		w.ends[i].execution = each
	}
	w.from = len(w.buf)
	if w.Replied != nil {
		w.Replied.Store(true)
	}
}

// Retract implements command.Reply. Unlike Truncate, it keeps a mark right before the call, and drops the call's error
// codes, so that each call has one outcome.
func (w *Writer) Retract() {
	w.copyShared()
	w.buf, w.marks, w.errs = w.buf[:w.began.bytes], w.marks[:w.began.marks], w.errs[:w.began.errs]
	w.pops.withholdFrom(w.began.bytes)
	w.followSwitches()
}

// BeginTxn implements command.Rewinder.
func (w *Writer) BeginTxn() {
	w.txn, w.txnEnds = callMark{len(w.buf), len(w.marks), len(w.errs)}, len(w.ends)
}

// RewindTxn implements command.Rewinder.
func (w *Writer) RewindTxn() {
	w.began, w.ends, w.from = w.txn, w.ends[:w.txnEnds], w.txn.bytes
	w.notes.DropFrom(w.txnEnds)
	w.Retract()
}

// NextItem is called by the state machine before each unit and each pipelined read whose reply the Writer gets.
func (w *Writer) NextItem(entry pipelined.Entry) {
	if w.Observer != nil {
		w.Observer.NextItem(entry)
	}
}

// EndedCalls returns how many calls have ended since the last TakeCalls.
func (w *Writer) EndedCalls() int { return len(w.ends) }

// TakeCalls appends to dst the result of each call that has ended since the last TakeCalls.
func (w *Writer) TakeCalls(dst []CallResult) []CallResult {
	from := 0
	for _, end := range w.ends {
		r := CallResult{Bytes: end.bytes, Execution: end.execution}
		if end.errs > from {
			r.Code = w.errs[from]
		}
		dst = append(dst, r)
		from = max(from, end.errs)
	}
	w.ends, w.errs = w.ends[:0], w.errs[:0]
	w.Stopwatch.Reset()
	return dst
}

// ErrorCode is the code under which errorstats counts an error's text: its first word, or "ERR" where there is none or
// it is too long to be a code.
func ErrorCode(text string) string {
	head := text[:min(len(text), errorCodeBytesMax)]
	if i := strings.IndexByte(head, ' '); i > 0 {
		return head[:i]
	}
	return "ERR"
}

// ErrorAt returns the text of the reply at an offset if that is an error, and otherwise "".
func (w *Writer) ErrorAt(offset int) string {
	if offset >= len(w.buf) || w.buf[offset] != '-' {
		return ""
	}
	text, _, _ := bytes.Cut(w.buf[offset+1:], []byte("\r\n"))
	return string(text)
}

// Deferred leaves a mark for a reply that FillDeferred puts in later.
func (w *Writer) Deferred() {
	w.marks = append(w.marks, len(w.buf))
	w.followSwitches()
}

// SwitchAtMarks sets the protocol for the replies after each future mark, with 0 for no change. It serves HELLO inside
// MULTI, which runs only after the later replies were written. There must be no marks yet. Passing nil restores the
// initial protocol, for FillDeferred.
func (w *Writer) SwitchAtMarks(to []int) {
	if to == nil {
		if w.after != nil {
			w.proto, w.after = w.after[0], nil
		}
		return
	}
	w.after = append(make([]int, 0, 1+len(to)), w.proto)
	for i, p := range to {
		if p == 0 {
			p = w.after[i]
		}
		w.after = append(w.after, p)
	}
}

// followSwitches must be called whenever the number of marks changes.
func (w *Writer) followSwitches() {
	if w.after != nil {
		w.proto = w.after[min(len(w.marks), len(w.after)-1)]
	}
}

// Marks returns the positions of the deferred replies. The slice is valid until the marks change.
func (w *Writer) Marks() []int { return w.marks }

// FillDeferred calls fill once for each mark, in order, with its number from 0 on; what fill writes to w (exactly one
// reply, not deferred again) stands where the mark was. The marks are gone afterwards. The time is linear in the bytes,
// however many marks there are. fill must not call Truncate, Reset or FillDeferred.
func (w *Writer) FillDeferred(fill func(i int)) {
	if len(w.marks) == 0 {
		return
	}
	w.copyShared()
	first := w.marks[0]
	tail := append(w.spare[:0], w.buf[first:]...)
	w.buf = w.buf[:first]
	done := first
	for i, mark := range w.marks {
		w.buf = append(w.buf, tail[done-first:mark-first]...)
		done = mark
		ended := len(w.ends)
		fill(i)
		w.chargePostponed(i, w.ends[ended:])
	}
	w.buf = append(w.buf, tail[done-first:]...)
	w.spare = tail
	w.marks = w.marks[:0]
}

// chargePostponed adds the time of the calls that have filled a mark to the call that was postponed there, which is
// the last one that ended before the mark. The calls of a transaction have been taken by then, so they get nothing.
func (w *Writer) chargePostponed(mark int, fillers []callEnd) {
	behind := sort.Search(len(w.ends), func(i int) bool { return w.ends[i].marks > mark })
	if behind == 0 {
		return
	}
	for _, filler := range fillers {
		w.ends[behind-1].execution += filler.execution
	}
}

// ScriptCall counts the calls of one command by scripts that had the same result.
type ScriptCall struct {
	Spec     *command.Spec
	Code     string // of the error, "" if there was none
	Rejected bool
	Calls    int64
}

// calledKindsMax limits the distinct ScriptCall records between two replies. Further ones are not counted.
const calledKindsMax = 512

// CodeRepeated marks an error that a script has passed on, and that was counted already.
const CodeRepeated = "-"

// Called implements command.CallCounter.
func (w *Writer) Called(spec *command.Spec, text string, rejected bool) {
	k := ScriptCall{Spec: spec, Rejected: rejected, Calls: 1}
	if text != "" {
		k.Code = ErrorCode(text)
	}
	for i := range w.called {
		if c := &w.called[i]; c.Spec == spec && c.Rejected == rejected && c.Code == k.Code {
			c.Calls++
			return
		}
	}
	if len(w.called) < calledKindsMax {
		w.called = append(w.called, k)
	}
}

// Repeated implements command.CallCounter.
func (w *Writer) Repeated(text string) {
	w.errs = append(w.errs, CodeRepeated)
	w.line('-', text)
}

// TakeScriptCalls passes each recorded script call to count, and clears the records.
func (w *Writer) TakeScriptCalls(count func(*ScriptCall)) {
	for i := range w.called {
		count(&w.called[i])
	}
	w.DropScriptCalls()
}

// DropScriptCalls clears the recorded script calls, denials and notes.
func (w *Writer) DropScriptCalls() {
	clear(w.called)
	w.called = w.called[:0]
	w.denials = w.denials[:0]
	w.notes.Reset()
}

// Notes returns the notes for the audit trail. New ones are about the call whose reply is being written, and calls are
// numbered as in the result of the next TakeCalls.
func (w *Writer) Notes() *callnotes.Notes { return w.notes.At(len(w.ends)) }

// scriptDenialsMax limits the denials recorded between two replies.
const scriptDenialsMax = 128

// Denied implements acl.DenialRecorder.
func (w *Writer) Denied(d acl.Denial) {
	if len(w.denials) < scriptDenialsMax {
		w.denials = append(w.denials, d)
	}
}

// Denials returns the ACL denials of scripts since TakeScriptCalls or DropScriptCalls.
func (w *Writer) Denials() []acl.Denial { return w.denials }

// Unanswered implements command.Asker.
func (w *Writer) Unanswered(script *command.Call, question [][]byte, stopped bool) {
	if w.OnUnanswered != nil {
		w.OnUnanswered(script, question, stopped, len(w.ends))
	}
}
