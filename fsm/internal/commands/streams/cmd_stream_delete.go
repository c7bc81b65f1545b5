package streams

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var streamDeleteCommands = []engine.Command{
	group.Write("xdelex key condition[KEEPREF | DELREF | ACKED] IDS ids(numids id...)",
		-5, "8.2.0", command.Fast, command.Delete, xdelex,
		"Removes entries of a stream, with a policy for consumer group references.",
		"O(log N) for each of them, for N entries; O(G) more for G groups, unless references are kept").
		WithPropagation(propagateDeleted),
	group.Write("xackdel key group condition[KEEPREF | DELREF | ACKED] IDS ids(numids id...)",
		-6, "8.2.0", command.Fast, command.Update|command.Delete, xackdel,
		"Acknowledges entries that were delivered to a group, and removes them from the stream.",
		"O(log N) for each of them, for N entries; O(G) more for G groups, unless references are kept").
		WithPropagation(propagateDeleted),
}

// references selects how a deletion treats the consumer groups' references to an entry: KEEPREF, DELREF or ACKED.
type references uint8

const (
	keepRef references = iota + 1
	delRef
	ackedOnly // delete only entries that every group has read and acknowledged
)

var referenceWords = []string{keepRef: "keepref", delRef: "delref", ackedOnly: "acked"}

// These are the per-ID replies of XDELEX and XACKDEL.
const (
	entryAbsent  = -1 // for XACKDEL, the entry is not pending in the group
	entryDeleted = 1
	entryKept    = 2
)

// referencesWorkMax limits the product of entries and groups in one call, which could otherwise keep every node busy
// for a long time.
const referencesWorkMax = 1 << 26

// deletion holds the arguments of XDELEX or XACKDEL.
type deletion struct {
	references
	ids []stream.ID
	// deliveredToAll is the lowest last-delivered ID of all groups, or the maximum ID if there are none.
	deliveredToAll stream.ID
}

// parseDeletion parses the policy and "IDS numids id...", in either order. The last list of IDs wins.
func parseDeletion(tx *engine.Tx, args [][]byte, r command.Reply) (o deletion, rawIDs [][]byte, ok bool) {
	for len(args) > 0 {
		if refs := referencesOf(args[0]); refs != 0 && o.references == 0 {
			o.references = refs
			args = args[1:]
			continue
		}
		if !engine.IsOption(args[0], "ids") || len(args) < 2 || rawIDs != nil && !tx.HasLevel(release.LevelCompat) {
			r.Error(command.ErrSyntax)
			return o, nil, false
		}
		n, ok := command.ParseInt(args[1])
		switch {
		case !ok || n < 1:
			r.Error("ERR Number of IDs must be a positive integer")
			return o, nil, false
		case n > int64(len(args)-2):
			r.Error("ERR The `numids` parameter must match the number of arguments")
			return o, nil, false
		}
		rawIDs, args = args[2:2+n], args[2+n:]
	}
	if rawIDs == nil {
		r.Error(command.ErrSyntax)
	}
	o.references = cmp.Or(o.references, keepRef)
	return o, rawIDs, rawIDs != nil
}

func referencesOf(arg []byte) references {
	for i, name := range referenceWords {
		if name != "" && engine.IsOption(arg, name) {
			return references(i)
		}
	}
	return 0
}

// findDeletion parses c.Args[from:] and looks up the stream. For a missing key it replies and returns false.
func findDeletion(tx *engine.Tx, c *command.Call, from int, r command.Reply) (it *store.Item, s *store.Stream, o deletion, ok bool) {
	if !tx.HasLevel(release.LevelCompat) { // older builds check the options before the type
		if _, _, ok := parseDeletion(tx, c.Args[from:], r); !ok {
			return nil, nil, o, false
		}
	}
	if it, s, ok = engine.Find[*store.Stream](tx, c.Args[1], r); !ok {
		return nil, nil, o, false
	}
	o, rawIDs, ok := parseDeletion(tx, c.Args[from:], r)
	if !ok {
		return nil, nil, o, false
	}
	if o.ids, ok = idArgs(rawIDs, r); !ok {
		return nil, nil, o, false
	}
	if s == nil {
		replyCodes(len(o.ids), entryAbsent, r)
		return nil, nil, o, false
	}
	if o.references != keepRef && len(o.ids) > referencesWorkMax/max(1, s.Groups.Len()) {
		r.Error("ERR too many IDs for a stream of so many groups")
		return nil, nil, o, false
	}
	o.deliveredToAll = s.DeliveredToAll()
	return it, s, o, true
}

func replyCodes(n, code int, r command.Reply) {
	r.Array(n)
	for range n {
		r.Int(int64(code))
	}
}

// delete removes an entry from the writable stream s if the policy allows it.
func (o *deletion) delete(tx *engine.Tx, key []byte, s *store.Stream, id stream.ID) (code int, deleted bool) {
	_, exists := s.Log.Get(id)
	switch {
	case o.references == ackedOnly && o.referenced(tx, s, id, exists):
		return entryKept, false
	case o.references == delRef:
		s.DropPending(id)
	}
	if !exists {
		return entryAbsent, false
	}
	s.Delete(id)
	reportIDs(tx.Patch(key), id)
	return entryDeleted, true
}

// referenced reports whether a group has yet to read or acknowledge an ID.
func (o *deletion) referenced(tx *engine.Tx, s *store.Stream, id stream.ID, exists bool) bool {
	if !tx.HasLevel(release.LevelCompat) && (!exists || s.Groups.Len() == 0) {
		return exists // older builds keep every entry of a stream without groups
	}
	return id.Compare(o.deliveredToAll) > 0 || s.PendingSomewhere(id)
}

// storeAfterDelete stores the stream. It counts as modified for WATCH only if an entry was deleted.
func storeAfterDelete(tx *engine.Tx, key []byte, it *store.Item, s *store.Stream, deleted bool) {
	if !deleted {
		tx.StoreUnwatched(it, s)
		return
	}
	tx.Store(key, it, s)
	tx.Event(command.EventStream, "xdel", key)
}

func xdelex(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, o, ok := findDeletion(tx, c, 2, r)
	if !ok {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	anyDeleted := false
	r.Array(len(o.ids))
	for _, id := range o.ids {
		code, deleted := o.delete(tx, c.Args[1], s, id)
		anyDeleted = anyDeleted || deleted
		r.Int(int64(code))
	}
	storeAfterDelete(tx, c.Args[1], it, s, anyDeleted)
}

func xackdel(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, o, ok := findDeletion(tx, c, 3, r)
	if !ok {
		return
	}
	g := s.Group(c.Args[2])
	if g == nil {
		replyCodes(len(o.ids), entryAbsent, r)
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	g = s.WritableGroup(g)
	anyDeleted := false
	r.Array(len(o.ids))
	for _, id := range o.ids {
		if !g.Remove(id) {
			r.Int(entryAbsent)
			continue
		}
		code, deleted := o.delete(tx, c.Args[1], s, id)
		if code == entryAbsent { // deleted before it was acknowledged
			code = entryDeleted
		}
		anyDeleted = anyDeleted || deleted
		r.Int(int64(code))
	}
	storeAfterDelete(tx, c.Args[1], it, s, anyDeleted)
}

// trimStream trims the writable stream s and returns the result of stream.Log.TrimIf. It propagates the dropped PEL
// entries, and the caller must propagate the removed stream entries.
func (o *xaddOptions) trimStream(tx *engine.Tx, key []byte, s *store.Stream) (removed int, holes []stream.ID) {
	switch {
	case !o.trims:
		return 0, nil
	case o.references == ackedOnly:
		return trimAcked(tx, s, o.boundedTrim(s))
	case o.references == delRef:
		return s.Log.TrimIf(o.boundedTrim(s), stream.Max, func(id stream.ID) bool {
			for _, g := range s.DropPending(id) {
				tx.Propagate([]byte("XACK"), key, store.UnsafeBytes(g.Name), id.AppendTo(tx.Digits[:0]))
			}
			return true
		})
	}
	return s.Log.Trim(o.trim), nil
}

// trimAcked trims the entries that all groups have acknowledged. It charges for those that it keeps, because the next
// call has to pass over them again.
func trimAcked(tx *engine.Tx, s *store.Stream, t stream.Trim) (removed int, holes []stream.ID) {
	if !tx.Charge(s.Groups.Len()) {
		return 0, nil
	}
	return s.Log.TrimWhile(t, s.DeliveredToAll(), func(id stream.ID) (remove, more bool) {
		if s.PendingSomewhere(id) {
			return false, tx.Charge(pendingLookupSteps * s.Groups.Len())
		}
		return true, true
	})
}

// boundedTrim returns the trim with its limit lowered to satisfy referencesWorkMax.
func (o *xaddOptions) boundedTrim(s *store.Stream) stream.Trim {
	t, most := o.trim, int64(max(referencesWorkMax/max(1, s.Groups.Len()), stream.NodeEntriesMax))
	if t.Limit == 0 || t.Limit > most {
		t.Limit = most
	}
	return t
}

// These are the steps that a script is charged.
const (
	pendingSteps       = 5   // for passing over a pending entry or a consumer
	pendingLookupSteps = 30  // for finding a pending entry by its ID
	entryLookupSteps   = 150 // for finding an entry of the stream
	transferSteps      = 100 // for giving a pending entry to a consumer, or dropping it
)

// trimCost charges for the pending entries that an XADD or XTRIM call may scan without removing them.
func trimCost(tx *engine.Tx, c *command.Call) (steps int) {
	o, ok := parseAddOptions(tx, c, c.Spec.Name == "xadd", command.Discard)
	if !ok || !o.trims || o.references != ackedOnly {
		return 0
	}
	if it := tx.Keyspace.Get(tx.HashOf(c.Args[1]), c.Args[1]); it != nil && it.Kind() == store.KindStream {
		for g := range it.Value().Obj.(*store.Stream).Groups.Scan {
			steps += pendingSteps * g.Len()
		}
	}
	return steps
}
