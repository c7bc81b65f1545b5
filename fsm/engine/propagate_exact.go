package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// ListenExactly sets the listener of the exact stream, or removes it if listen is nil. That stream is for replicas that
// are nodes of Redoubt. It gets a copy of every command, except where a rule has one form for Redis 7.0 (ForRedis) and
// another that loses nothing (Exact). It flows only while Listen is set.
func (e *Propagation) ListenExactly(listen func(index uint64, stream []byte)) {
	e.exact = nil
	if listen != nil {
		e.exact = &Propagation{Listen: listen, DB: DBUnknown}
	}
}

// Restart sets Listen and begins that stream anew. The exact stream goes on.
func (e *Propagation) Restart(listen func(index uint64, stream []byte)) {
	*e = Propagation{Listen: listen, DB: DBUnknown, BytesMax: e.BytesMax, TakesModules: e.TakesModules, Refuses: e.Refuses, exact: e.exact}
}

// Reselect makes both streams go on with SELECT.
func (e *Propagation) Reselect() {
	e.DB = DBUnknown
	if e.exact != nil {
		e.exact.DB = DBUnknown
	}
}

// Exact returns the exact stream alone, or nil if nobody listens to it.
func (e *Propagation) Exact() *Propagation {
	if e.Listen == nil || e.exact == nil {
		return nil
	}
	e.exact.BytesMax = e.BytesMax
	return e.exact
}

// ForRedis keeps what propagate adds out of the exact stream.
func (e *Propagation) ForRedis(propagate func()) {
	exact := e.exact
	e.exact = nil
	defer func() { e.exact = exact }()
	propagate()
}

// VerbatimIfExact is Verbatim for the exact stream alone.
func VerbatimIfExact(tx *Tx, c *command.Call) {
	if x := tx.State.Propagation.Exact(); x != nil {
		x.Propagate(c.DB, c.Args...)
	}
}

// WholeIfExact sends the whole value of a collection to the exact stream alone.
func (tx *Tx) WholeIfExact(key []byte) {
	x := tx.State.Propagation.Exact()
	if x == nil {
		return
	}
	p := DBKey{tx.DB, store.UnsafeString(key)}
	if it := tx.State.At(p); x.fits(int(it.CountedSize())) {
		x.PropagateWords(p.DB, exactRestore(restoreCommand(p.Key, it), it.Value())...)
	}
}

// exactRestore completes the command that restores a collection in Redis 7.0's format.
func exactRestore(words []string, v store.Value) []string {
	if h, ok := v.Obj.(*store.Hash); ok {
		if first := h.FirstDeadline(); first != 0 {
			w := rdb.NewPayload()
			w.Type(rdb.HashFields)
			w.HashFields(h.Size(), first, h.Fields.All(), h.Deadline)
			words[3] = store.UnsafeString(w.Payload())
		}
		return words
	}
	var extra []byte
	v.WriteExtra(func(piece []byte) { extra = append(extra, piece...) })
	if len(extra) == 0 {
		return words
	}
	return append(words, "EXTRA", store.UnsafeString(extra))
}

// streamMark is a position in the current entry's part of a stream.
type streamMark struct {
	bytes, db, multiAt, commands int
	failed, refused              bool
}

// mark returns the present position. e may be nil.
func (e *Propagation) mark() streamMark {
	if e == nil {
		return streamMark{}
	}
	return streamMark{len(e.stream), e.DB, e.multiAt, e.commands, e.Failed, e.refused}
}

// rewind takes back what was added since a mark. e may be nil.
func (e *Propagation) rewind(to streamMark) {
	if e == nil {
		return
	}
	e.stream = e.stream[:to.bytes]
	e.DB, e.multiAt, e.commands, e.Failed, e.refused = to.db, to.multiAt, to.commands, to.failed, to.refused
}
