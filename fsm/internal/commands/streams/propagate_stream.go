package streams

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// As in Redis, new entries are propagated as XADD with an explicit ID, and deliveries as XCLAIM. A trim is propagated
// as the exact remaining length, because an approximate trim depends on the server's node layout.

func propagateAdded(tx *engine.Tx, c *command.Call, o *xaddOptions, s *store.Stream, holes []stream.ID) {
	e := &tx.State.Propagation
	if e.Listen == nil {
		return
	}
	id, fields := s.Last.String(), c.Args[o.fieldsPos:]
	args := [][]byte{c.Args[1], []byte(id)}
	if o.trims {
		args = [][]byte{c.Args[1], []byte("MAXLEN"), strconv.AppendInt(nil, int64(s.Size()+len(holes)), 10), []byte(id)}
	}
	e.ForRedis(func() { propagateXadd(e, c.DB, args, fields) })
	if x := e.Exact(); x != nil {
		if o.producer != nil {
			args = slices.Insert(args, 1, []byte("IDMP"), o.producer, o.iid)
		}
		propagateXadd(x, c.DB, args, fields)
	}
	propagateHoles(tx, c.Args[1], holes)
}

func propagateXadd(e *engine.Propagation, db int, args, fields [][]byte) {
	e.Head(db, 1+len(args)+len(fields))
	e.Arg([]byte("XADD"))
	for _, list := range [][][]byte{args, fields} {
		for _, a := range list {
			e.Arg(a)
		}
	}
}

// propagateHoles propagates the trimmed entries that follow a retained one, which MAXLEN cannot express.
func propagateHoles(tx *engine.Tx, key []byte, holes []stream.ID) {
	for _, id := range holes {
		tx.Propagate([]byte("XDEL"), key, id.AppendTo(tx.Digits[:0]))
	}
	if len(holes) > 0 {
		tx.WholeIfExact(key) // XDEL raises the greatest deleted ID, and a trim does not.
	}
}

// propagateDelConsumer propagates XGROUP DELCONSUMER. In Redis 7.0, the entries released by XNACK belong to the
// consumer with the empty name, so they are recreated if that consumer is deleted.
func propagateDelConsumer(tx *engine.Tx, c *command.Call) {
	tx.Propagate(c.Args...)
	if len(c.Args[4]) > 0 {
		return
	}
	s := touchedStream(tx)
	g := s.Group(c.Args[3])
	for p := range g.Released() {
		tx.State.Propagation.ForRedis(func() { propagatePending(tx, c.Args[2], s, g, []stream.ID{p.ID}) })
	}
}

func propagateTrimmed(tx *engine.Tx, c *command.Call) {
	p := tx.State.Propagation.Modified[0]
	tx.State.Propagation.PropagateWords(p.DB, "XTRIM", p.Key, "MAXLEN", strconv.Itoa(touchedStream(tx).Size()))
}

// touchedStream returns the stream that the current call modified.
func touchedStream(tx *engine.Tx) *store.Stream {
	return tx.State.At(tx.State.Propagation.Modified[0]).Big().Obj.(*store.Stream)
}

// propagateDeleted is the rule of XDELEX and XACKDEL.
func propagateDeleted(tx *engine.Tx, c *command.Call) {
	tx.State.Propagation.ForRedis(func() { propagateDeletions(tx, c) })
	engine.VerbatimIfExact(tx, c)
}

// propagateDeletions propagates their deletions and PEL changes.
func propagateDeletions(tx *engine.Tx, c *command.Call) {
	from := 2
	if c.Spec.Name == "xackdel" {
		from = 3
	}
	o, words, _ := parseDeletion(tx, c.Args[from:], command.Discard)
	ids, _ := idArgs(words, command.Discard)
	p, s := tx.State.Propagation.Modified[0], touchedStream(tx)
	for _, id := range ids {
		if _, exists := s.Log.Get(id); !exists {
			tx.State.Propagation.PropagateWords(p.DB, "XDEL", p.Key, id.String())
		}
	}
	if from == 3 {
		propagatePending(tx, store.UnsafeBytes(p.Key), s, s.Group(c.Args[2]), ids)
	}
	if o.references == delRef {
		for g := range s.Groups.Scan {
			propagatePending(tx, store.UnsafeBytes(p.Key), s, g, ids)
		}
	}
}

// propagatePending propagates the PEL state of each ID: XCLAIM if it is pending, and XACK if it is not.
func propagatePending(tx *engine.Tx, key []byte, s *store.Stream, g *store.Group, ids []stream.ID) {
	e := &tx.State.Propagation
	if e.Listen == nil {
		return
	}
	for _, id := range ids {
		p, pending := g.Get(id)
		_, exists := s.Log.Get(id)
		if !pending || p.Released() && !exists { // Redis 7.0 has no other way to take a deleted entry from its consumer
			e.PropagateWords(tx.DB, "XACK", store.UnsafeString(key), g.Name, id.String())
			continue
		}
		if !exists {
			continue // already deleted and unchanged; XCLAIM would drop it from the PEL
		}
		e.PropagateWords(tx.DB, "XCLAIM", store.UnsafeString(key), g.Name, p.Consumer, "0", id.String(),
			"TIME", strconv.FormatInt(p.Delivered, 10), "RETRYCOUNT", strconv.FormatInt(p.Deliveries, 10), "FORCE", "JUSTID")
	}
}

// propagateDelivered propagates a group's last-delivered ID and read counter.
func propagateDelivered(tx *engine.Tx, key []byte, g *store.Group) {
	if e := &tx.State.Propagation; e.Listen != nil {
		e.PropagateWords(tx.DB, "XGROUP", "SETID", store.UnsafeString(key), g.Name, g.LastDelivered.String(), "ENTRIESREAD", strconv.FormatInt(g.EntriesRead, 10))
	}
}

func propagateGroupRead(tx *engine.Tx, read *groupRead, s *store.Stream, g *store.Group) {
	if tx.State.Propagation.Listen == nil {
		return
	}
	ids := slices.Clone(read.deleted)
	for _, e := range read.entries {
		if _, pending := g.Get(e.ID); pending { // false with NOACK
			ids = append(ids, e.ID)
		}
	}
	propagatePending(tx, read.key, s, g, ids)
	if read.undelivered {
		propagateDelivered(tx, read.key, g)
	}
}

// propagateClaimed propagates the PEL changes of XAUTOCLAIM.
func propagateClaimed(tx *engine.Tx, found *autoClaimScan, key []byte, s *store.Stream, g *store.Group) {
	if tx.State.Propagation.Listen == nil {
		return
	}
	ids := slices.Clone(found.deleted)
	for _, p := range found.pending {
		ids = append(ids, p.ID)
	}
	propagatePending(tx, key, s, g, ids)
}
