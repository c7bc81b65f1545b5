package wire

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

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

// DropScriptCalls clears the recorded script calls and denials.
func (w *Writer) DropScriptCalls() {
	clear(w.called)
	w.called = w.called[:0]
	w.denials = w.denials[:0]
}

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
