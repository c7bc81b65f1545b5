package engine

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// Propagation translates log entries into the commands that a Redis 7.0 master would send to its replicas, in RESP
// (docs/adr/0024). It is local to this node and decides nothing that is replicated. While no replica listens it costs
// nothing.
//
// A call that has changed keys is translated by the rule of its command (Command.Propagate). Without a rule the new
// values of its keys are sent. Rules exist for commands that change a small part of a large value.
type Propagation struct {
	Listen func(index uint64, stream []byte) // nil while no replica is attached
	stream []byte                            // commands of the current entry
	DB     int                               // the stream's selected database; DBUnknown forces a SELECT
	// Modified lists the keys that the current call has changed, in order.
	Modified []DBKey
	// Failed forces a full resynchronization, because a rule panicked, the dataset was replaced, or the commands of an
	// entry exceed BytesMax. That takes less memory, since a snapshot is sent as it is written.
	Failed   bool
	BytesMax int // 0 means no limit
	// TakesModules, if set, reports whether the replicas have the types of modules. If not, such a value resynchronizes
	// them, since they would skip its commands and go on.
	TakesModules func() bool
	// Refuses, if set, reports whether the replicas would silently lack a part of a changed key. That resynchronizes
	// them too.
	Refuses func(*store.Item) bool
	refused bool         // like Failed, but the exact stream goes on
	exact   *Propagation // see ListenExactly
	// inUnit is set between Begin and End. multiAt is the offset of the unit's MULTI, and commands counts what follows
	// it.
	inUnit            bool
	multiAt, commands int
	repeatsIndexes    bool // see RepeatIndexes
}

const (
	DBUnknown            = -1
	streamBytesRetainMax = 1 << 20 // a larger buffer is released after use
)

// PropagateEntry passes the commands of the current entry to the listener.
func (m *State) PropagateEntry() {
	e := &m.Propagation
	if e.Listen == nil {
		return
	}
	m.PropagateModified() // keys removed outside a call, as by eviction
	if e.exact != nil {
		e.exact.Failed = e.exact.Failed || e.Failed
		m.deliver(e.exact)
	}
	m.deliver(e)
}

// deliver passes the current entry's part of one stream to its listener.
func (m *State) deliver(e *Propagation) {
	if e.broken() {
		e.Listen(m.Index, nil)
		e.Failed, e.refused = false, false
	} else if len(e.stream) > 0 && m.Events.MayShow() {
		e.Listen(m.Index, e.stream)
	}
	if e.stream = e.stream[:0]; cap(e.stream) > streamBytesRetainMax {
		e.stream = nil
	}
}

// markModified records that a key has changed.
func (e *Propagation) markModified(db int, key string) {
	if e.Listen != nil {
		e.Modified = append(e.Modified, DBKey{db, key})
	}
}

// Begin starts a unit. Its commands are wrapped in MULTI and EXEC, so that they are atomic on the replica too.
func (e *Propagation) Begin() {
	if e.Listen != nil {
		e.inUnit, e.commands = true, 0
	}
	if x := e.Exact(); x != nil {
		x.Begin()
	}
}

const (
	encodedMulti = "*1\r\n$5\r\nMULTI\r\n"
	encodedExec  = "*1\r\n$4\r\nEXEC\r\n"
)

// End finishes a unit. A single command is sent without MULTI.
func (e *Propagation) End() {
	if e.exact != nil {
		e.exact.End()
	}
	e.inUnit = false
	switch {
	case e.Listen == nil || e.commands == 0 || e.broken():
	case e.commands == 1:
		e.stream = append(e.stream[:e.multiAt], e.stream[e.multiAt+len(encodedMulti):]...)
	default:
		e.stream = append(e.stream, encodedExec...)
	}
}

// Propagate adds a command to the stream.
func (e *Propagation) Propagate(db int, args ...[]byte) {
	e.Head(db, len(args))
	for _, a := range args {
		e.Arg(a)
	}
}

// PropagateWords adds a command with string arguments to the stream.
func (e *Propagation) PropagateWords(db int, words ...string) {
	e.Head(db, len(words))
	for _, w := range words {
		e.Arg(store.UnsafeBytes(w))
	}
}

// Head starts a command of n arguments, which the caller adds with Arg.
func (e *Propagation) Head(db, n int) {
	if e.exact != nil {
		e.exact.Head(db, n)
	}
	if !e.fits(0) {
		return
	}
	if db != e.DB {
		e.DB = db
		e.appendLength('*', 2)
		e.appendArg([]byte("SELECT"))
		e.appendArg(strconv.AppendInt(nil, int64(db), 10))
	}
	if e.inUnit && e.commands == 0 { // MULTI follows SELECT, as in Redis 7.0
		e.multiAt = len(e.stream)
		e.stream = append(e.stream, encodedMulti...)
	}
	e.commands++
	e.appendLength('*', n)
}

// Arg adds an argument to the command that Head has begun.
func (e *Propagation) Arg(a []byte) {
	if e.exact != nil {
		e.exact.appendArg(a)
	}
	e.appendArg(a)
}

func (e *Propagation) appendArg(a []byte) {
	if !e.fits(len(a)) {
		return
	}
	e.appendLength('$', len(a))
	e.stream = append(piecewise.Append(e.stream, a), "\r\n"...)
}

// fits reports whether the stream takes that many more bytes. If not, the replicas are resynchronized instead.
func (e *Propagation) fits(bytes int) bool {
	if e.BytesMax > 0 && len(e.stream)+bytes > e.BytesMax {
		e.Failed, e.DB = true, DBUnknown
	}
	return !e.broken()
}

// broken reports whether the current entry leaves a gap in the stream.
func (e *Propagation) broken() bool { return e.Failed || e.refused }

// wanted reports whether either stream still takes the commands of the current entry.
func (e *Propagation) wanted() bool { return !e.Failed && (!e.refused || e.exact != nil) }

// admitsModules reports whether either stream may have a module's value. Replicas that lack modules are resynchronized
// instead.
func (e *Propagation) admitsModules() bool {
	if e.TakesModules == nil || !e.TakesModules() {
		e.refused, e.DB = true, DBUnknown
	}
	return e.wanted()
}

func (e *Propagation) appendLength(mark byte, n int) {
	e.stream = append(strconv.AppendInt(append(e.stream, mark), int64(n), 10), "\r\n"...)
}

// Propagate adds a command to the replication stream directly. Executors use it for effects that no rule can derive
// from the changed keys.
func (tx *Tx) Propagate(args ...[]byte) {
	if e := &tx.State.Propagation; e.Listen != nil && tx.Write {
		e.Propagate(tx.DB, args...)
	}
}

// PropagationRule translates a call that has changed keys into replication commands.
type PropagationRule func(tx *Tx, c *command.Call)

// Verbatim is the rule for commands that depend on neither randomness nor time, and so have the same effect on Redis
// 7.0.
func Verbatim(tx *Tx, c *command.Call) { tx.State.Propagation.Propagate(c.DB, c.Args...) }

// AlreadyPropagated is the rule for commands whose executors propagate their own effects.
func AlreadyPropagated(*Tx, *command.Call) {}

// PropagateCall adds the effects of a finished call to the replication stream.
func (tx *Tx) PropagateCall(c *command.Call) {
	e := &tx.State.Propagation
	if len(e.Modified) == 0 {
		return
	}
	defer tx.State.guardPropagation()
	if rule := CommandOf(c.Spec).Propagate; rule != nil {
		for i, p := range e.Modified {
			if i == 0 || p != e.Modified[i-1] {
				tx.State.checkRefusal(p)
			}
		}
		if c.Spec.Module == "" || e.admitsModules() {
			rule(tx, c)
		}
		e.clearModified()
		return
	}
	tx.State.PropagateModified()
}

// checkRefusal breaks the stream for Redis if Refuses objects to a changed key.
func (m *State) checkRefusal(p DBKey) {
	e := &m.Propagation
	if e.Refuses == nil || e.refused {
		return
	}
	if it := m.At(p); it != nil && e.Refuses(it) {
		e.refused, e.DB = true, DBUnknown
	}
}

// guardPropagation recovers from a panic in propagation. Only some nodes propagate, so the panic must not affect the
// reply.
func (m *State) guardPropagation() {
	if p := recover(); p != nil {
		m.LastPanic.Store(new(fmt.Sprintf("propagation of index %d: %v", m.Index, p)))
		m.Propagation.Failed = true
		m.Propagation.clearModified()
	}
}

func (e *Propagation) clearModified() {
	clear(e.Modified)
	e.Modified = e.Modified[:0]
}

// PropagateModified sends the current value of each changed key.
func (m *State) PropagateModified() {
	e := &m.Propagation
	if len(e.Modified) == 0 {
		return
	}
	defer m.guardPropagation()
	for i, p := range e.Modified {
		if i == 0 || p != e.Modified[i-1] {
			m.checkRefusal(p)
			m.propagateValue(p)
		}
	}
	e.clearModified()
}

// At returns the item of a key, expired or not, or nil.
func (m *State) At(p DBKey) *store.Item {
	key := store.UnsafeBytes(p.Key)
	return m.keyspace(p.DB).Get(m.Hash.Sum(key), key)
}

// propagateValue sends a key's whole value and deadline, or DEL if it is gone.
func (m *State) propagateValue(p DBKey) {
	it := m.At(p)
	if it == nil {
		m.Propagation.PropagateWords(p.DB, "DEL", p.Key)
		return
	}
	e := &m.Propagation
	if !e.fits(int(it.CountedSize())) && !e.wanted() || it.Kind().InModule() && !e.admitsModules() {
		return
	}
	v := it.Value()
	_, ok := v.Obj.(store.Collection)
	switch {
	case ok:
		restore := restoreCommand(p.Key, it)
		e.ForRedis(func() { e.PropagateWords(p.DB, restore...) })
		if x := e.Exact(); x != nil {
			x.PropagateWords(p.DB, exactRestore(restore, v)...)
		}
	case it.ExpireAt() == 0:
		m.Propagation.PropagateWords(p.DB, "SET", p.Key, v.Text())
	default:
		m.Propagation.PropagateWords(p.DB, "SET", p.Key, v.Text(), "PXAT", strconv.FormatInt(it.ExpireAt(), 10))
	}
}

// restoreCommand returns the RESTORE for a collection, in Redis 7.0's format, which has no field deadlines.
func restoreCommand(key string, it *store.Item) []string {
	c := it.Value().Obj.(store.Collection)
	w := rdb.NewPayload()
	w.Type(c.RDBType())
	c.WriteRDB(w)
	at := strconv.FormatInt(it.ExpireAt(), 10)
	return []string{"RESTORE", key, at, store.UnsafeString(w.Payload()), "REPLACE", "ABSTTL"}
}
