package feed

import (
	"bytes"
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The causes that are not the names of commands.
const (
	CauseExpired  = "expired"
	CauseEvicted  = "evicted"
	CausePutBack  = "put-back"
	causeImport   = "import"
	causeRestore  = "restore"
	causeRecovery = "recovery"
	causeMove     = "move"
	causeScan     = "scan"
	causeGap      = "gap"
)

// note collects what a unit does to one key, or stands for the flush of a database.
type note struct {
	engine.DBKey
	keyBuffer []byte // backs Key
	hash      uint64
	feeds     feedMask
	// flush is set instead of the fields below. refilled says that the database has other keys now.
	flush, refilled bool

	before  before
	changes engine.Change
	cause   string
	patch   patch.Patch
	// reportedBy is one more than the number of the last call that has asked for the patch, or 0. unreported is set if a
	// call has edited the value without asking, so that the patch is incomplete.
	reportedBy uint64
	unreported bool
	// unrepeatable is set if the patch lacks one of those calls even in a feed with CALLS.
	unrepeatable bool

	// op and item are the net result, at the end of the unit. op is empty if there is none.
	op   string
	item *store.Item
}

// before is the state of a key before the unit.
type before struct {
	exists bool
	kind   store.Kind
	// value is kept for OLD, if hasValue is set.
	value    encode.Value
	hasValue bool
	document jsonval.Value // set for a JSON document, which is never modified in place
}

// unit holds the notes of the running unit.
type unit struct {
	notes []*note // The elements beyond its length are reused.
	// The notes from open on take further changes. A savepoint, a flush or an expiry closes the earlier ones, so a
	// rollback only has to cut the list. Once closed is set, a key may have several notes.
	open   int
	closed bool
	index  map[engine.DBKey]*note // has the open notes, if there are more than unindexedMax

	allowance
	saved struct {
		notes int
		allowance
	}

	// promised is what the unit's own calls may take of each feed that refuses writes. See Set.UnitRefusal.
	promised [feedsMax]int64
	running  runningCall

	call  uint64 // numbers the calls
	cause string // of the current call's changes
	// fixedCause, if set, replaces the names of commands until the unit ends.
	fixedCause string
	muted      bool // see Set.BeginCopy
}

// allowance bounds the memory of a unit's notes by the size of the feeds. What a feed could not hold is not worth
// noting.
type allowance struct {
	// keyBytes is what the keys have taken of each feed. overflowed has the feeds that lack a note for that reason.
	keyBytes   [feedsMax]int64
	overflowed feedMask
	// detailBytes is what is left for patches and former values.
	detailBytes int64
}

const (
	unindexedMax   = 8
	notesRetainMax = 1024 // a longer list is not used again
	keyRetainMax   = 256
)

// SetCause names the cause of the changes that are not made by commands, and of all those of the next unit.
func (s *Set) SetCause(cause string) {
	if s != nil {
		s.unit.cause, s.unit.fixedCause = cause, cause
	}
}

// BeginCall implements engine.Feeds. Executors modify collections before they announce that, so OLD takes the values of
// the call's keys here.
func (s *Set) BeginCall(tx *engine.Tx, c *command.Call, r command.Reply) bool {
	if text := cmp.Or(s.misuse(tx, c), s.errServing(tx, c)); text != "" {
		r.Error(text)
		return false
	}
	if !tx.Write || !c.Spec.Is(command.Write) {
		return true
	}
	s.unit.call++
	s.unit.cause = c.Spec.Name
	s.watchCall(tx, c)
	if old := s.keepingOld(); old != 0 && !changesOnlyGroups(c.Spec) {
		refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments change nothing.
		for _, ref := range refs {
			if key := store.UnsafeString(c.Args[ref.Pos]); s.covering(tx.DB, key)&old != 0 {
				s.noteOf(tx, key)
			}
		}
	}
	return true
}

// keepingOld returns the feeds whose records have the former value.
func (s *Set) keepingOld() (feeds feedMask) {
	for i, f := range s.feeds {
		if f.Old {
			feeds |= 1 << i
		}
	}
	return feeds
}

func (s *Set) covering(db int, key string) (feeds feedMask) {
	for i, f := range s.feeds {
		if f.covers(db, key) {
			feeds |= 1 << i
		}
	}
	return feeds
}

// Changing implements engine.Feeds. An expiry closes the notes, so that a value which the same unit then gives the key
// gets a record of its own, and consumers still learn that the former one expired.
func (s *Set) Changing(tx *engine.Tx, key string, how engine.Change) {
	u, n := &s.unit, s.noteOf(tx, key)
	if n != nil && how == engine.ChangeSet && n.holdsExpired(tx) { // SET replaces a key without looking it up.
		s.Changing(tx, key, engine.ChangeExpire)
		if n = s.noteOf(tx, key); n != nil {
			n.before = before{}
		}
	}
	if n == nil {
		return
	}
	n.changes |= how
	n.cause = cmp.Or(u.fixedCause, u.cause)
	switch {
	case how == engine.ChangeExpire:
		n.cause = CauseExpired
		u.closeNotes()
	case how == engine.ChangeEdit && n.reportedBy != u.call+1:
		n.unreported = true
		s.noteCall(n)
	}
}

func (n *note) holdsExpired(tx *engine.Tx) bool {
	it := tx.Keyspace.Get(n.hash, n.keyBuffer)
	return it != nil && it.Expired(tx.Now)
}

// Patch implements engine.Feeds.
func (s *Set) Patch(tx *engine.Tx, key string) *patch.Patch {
	n := s.noteOf(tx, key)
	if n == nil || n.isReplaced() {
		return nil
	}
	n.reportedBy = s.unit.call + 1
	return &n.patch
}

// isReplaced reports whether the value owes nothing to one that consumers have, so that no patch can describe it.
func (n *note) isReplaced() bool {
	return !n.before.exists || n.changes&(engine.ChangeSet|engine.ChangeDelete) != 0
}

// Flushing implements engine.Feeds.
func (s *Set) Flushing(db int, refilled bool) {
	if s.unit.muted {
		return
	}
	var feeds feedMask
	for i, f := range s.feeds {
		if f.coversDB(db) {
			feeds |= 1 << i
		}
	}
	if n := s.newNote(db, "", feeds); n != nil {
		n.flush, n.refilled, n.cause = true, refilled, s.unit.cause
	}
	s.unit.closeNotes()
}

// Savepoint implements engine.Feeds.
func (s *Set) Savepoint() {
	u := &s.unit
	u.closeNotes()
	u.saved.notes, u.saved.allowance = len(u.notes), u.allowance
}

// Rollback implements engine.Feeds.
func (s *Set) Rollback() {
	u := &s.unit
	u.cut(u.saved.notes)
	u.closeNotes()
	u.allowance = u.saved.allowance
}

// closeNotes makes further changes go into new notes.
func (u *unit) closeNotes() {
	u.open, u.index = len(u.notes), nil
	u.closed = u.open > 0
}

// cut discards the notes from an index on.
func (u *unit) cut(from int) {
	for _, n := range u.notes[from:] {
		buffer := n.keyBuffer
		*n = note{}
		if cap(buffer) <= keyRetainMax {
			n.keyBuffer = buffer
		}
	}
	u.notes = u.notes[:from]
}

// noteOf returns the open note of a key in the selected database, or nil if no feed takes one.
func (s *Set) noteOf(tx *engine.Tx, key string) *note {
	u, feeds := &s.unit, s.covering(tx.DB, key)
	if feeds == 0 || u.muted {
		return nil
	}
	if n := u.find(engine.DBKey{DB: tx.DB, Key: key}); n != nil {
		return n
	}
	n := s.newNote(tx.DB, key, feeds)
	if n == nil {
		return nil
	}
	n.hash, n.patch.Room = tx.HashOf(store.UnsafeBytes(key)), &u.detailBytes
	if it := tx.Keyspace.Get(n.hash, n.keyBuffer); it != nil {
		n.before.exists, n.before.kind = true, it.Kind()
		n.before.document, _ = jsondoc.RootOf(it)
		s.keepOld(tx, n, it)
	}
	return n
}

func (u *unit) find(at engine.DBKey) *note {
	if u.index != nil {
		return u.index[at]
	}
	for _, n := range u.notes[u.open:] {
		if n.DBKey == at {
			return n
		}
	}
	return nil
}

// newNote adds a note for the feeds that can take another key in this unit, or returns nil if none can.
func (s *Set) newNote(db int, key string, feeds feedMask) *note {
	u := &s.unit
	if len(u.notes) == 0 && u.overflowed == 0 {
		s.renewAllowance()
	}
	for i, f := range s.feeds {
		if feeds&(1<<i) == 0 {
			continue
		}
		u.keyBytes[i] += bareBytes(key)
		if u.keyBytes[i] > f.MaxBytes/keysShare {
			u.overflowed |= 1 << i
		}
	}
	if feeds&^u.overflowed == 0 {
		return nil
	}
	n := u.push()
	n.keyBuffer = append(n.keyBuffer[:0], key...)
	n.DBKey, n.feeds = engine.DBKey{DB: db, Key: store.UnsafeString(n.keyBuffer)}, feeds
	switch open := u.notes[u.open:]; {
	case u.index != nil:
		u.index[n.DBKey] = n
	case len(open) > unindexedMax:
		u.index = make(map[engine.DBKey]*note)
		for _, n := range open {
			u.index[n.DBKey] = n
		}
	}
	return n
}

// renewAllowance runs at a unit's first note, so that units which touch no feed pay nothing for it.
func (s *Set) renewAllowance() {
	a := &s.unit.allowance
	a.detailBytes = 0
	for i, f := range s.feeds {
		a.keyBytes[i] = 0
		a.detailBytes += f.valuesRoom(0)
	}
}

// push appends an empty note.
func (u *unit) push() *note {
	n := len(u.notes)
	if n == cap(u.notes) || u.notes[:n+1][n] == nil {
		u.notes = append(u.notes, new(note))
	}
	u.notes = u.notes[:n+1]
	return u.notes[n]
}

// keepOld copies the value of a key for the feeds with OLD.
func (s *Set) keepOld(tx *engine.Tx, n *note, it *store.Item) {
	limit := int64(-1)
	for i, f := range s.feeds {
		if f.Old && n.feeds&(1<<i) != 0 {
			limit = max(limit, f.Whole)
		}
	}
	if limit < 0 {
		return
	}
	if v, fits := s.encodeWhole(tx, it, int(min(limit, s.unit.detailBytes))); fits {
		v.Data, v.Deadlines = bytes.Clone(v.Data), nil
		n.before.value, n.before.hasValue = v, true
		s.unit.detailBytes -= int64(v.Size())
	}
}

// merge leaves one note for each key, and one more for an expiry. It cancels the notes that a flush has overtaken.
func (u *unit) merge() {
	first := make(map[engine.DBKey]*note)
	lastFlush := make(map[int]int)
	for i, n := range u.notes {
		if n.flush {
			lastFlush[n.DB] = i
		}
	}
	for i, n := range u.notes {
		switch earlier := first[n.DBKey]; {
		case n.flush:
			continue
		case i < lastFlush[n.DB]:
			n.changes = 0
			continue
		case earlier == nil:
			first[n.DBKey] = n
		default:
			earlier.absorb(n)
		}
		if first[n.DBKey].changes&engine.ChangeExpire != 0 {
			delete(first, n.DBKey)
		}
	}
}

// absorb takes over the changes of a later note of the same key.
func (n *note) absorb(later *note) {
	n.changes |= later.changes
	n.cause = cmp.Or(later.cause, n.cause)
	n.unreported = n.unreported || later.unreported
	n.unrepeatable = n.unrepeatable || later.unrepeatable
	n.patch.Append(&later.patch)
	later.changes = 0
}

// reset prepares for the next unit.
func (u *unit) reset() {
	u.cut(0)
	u.closeNotes()
	u.overflowed = 0
	if cap(u.notes) > notesRetainMax {
		u.notes = nil
	}
}
