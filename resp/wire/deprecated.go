package wire

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [Writer.DropScriptCalls].
func (w *Writer) DropCalled() { w.DropScriptCalls() }

// Deprecated: Use [Writer.TakeScriptCalls].
func (w *Writer) TakeCalled(count func(*ScriptCall)) { w.TakeScriptCalls(count) }

// ClearMarks gives up the deferred replies.
//
// Deprecated: Use [Writer.FillDeferred] or [Writer.Reset].
func (w *Writer) ClearMarks() { w.marks = w.marks[:0] }

// Shrink frees the buffers, unless they hold part of a command. The results of Next become invalid.
//
// Deprecated: Use [Reader.Idle], which keeps a small buffer.
func (r *Reader) Shrink() {
	if r.ready || r.Pending() > 0 {
		return
	}
	r.buf, r.args, r.spans = nil, nil, nil
	r.start, r.pos, r.scan, r.base = 0, 0, 0, 0
	r.small, r.full, r.long = decay{}, false, false
}
