package slotdata

import (
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Errors of a Journal.
var (
	ErrBacklog = errors.New("the slots change faster than the target can follow")
	ErrFlushed = errors.New("a database of the source was flushed")
)

const (
	// flushKeysMax limits the keys that a flush may remove from a move. Removing more in one entry would stall the
	// target, so the move starts again without them.
	flushKeysMax = 10_000
	// stepsPerByte converts the steps of a script to Changes.Work. A batch of 256 KiB then holds about 40 ms of scans.
	stepsPerByte = 16
	// callWork is the least Changes.Work of a call, which keeps a batch below a thousand calls.
	callWork = 256
	// recordBytesRetainMax is the largest buffer that is kept between entries.
	recordBytesRetainMax = 1 << 20
)

// Changes are the records of one log entry. The target applies them at once, so it never holds half of a transaction or
// script.
type Changes struct {
	Records []byte
	// Work expresses in bytes the effort of short commands that scan large values, such as ZUNIONSTORE. Thousands of
	// them in one batch would stall the target.
	Work int
}

// Journal records what one log entry at a time changes in some slots. It implements engine.Journal.
type Journal struct {
	Slots slots.Set
	// BytesMax limits the records of an entry.
	BytesMax int

	records   []byte
	savepoint int
	work      int
	err       error
	// inCall is set during a call, which began with seed. changed is set once it has changed a key of Slots.
	inCall, changed bool
	seed            uint64
	// dropped has the removals of the current call, for the case that it is refused.
	dropped []byte
}

// Take returns the changes since its last call. After an error some changes are missing.
func (j *Journal) Take() (Changes, error) {
	c := Changes{slices.Clone(j.records), j.work}
	j.records, j.work = j.records[:0], 0
	if cap(j.records) > recordBytesRetainMax {
		j.records = nil
	}
	return c, j.err
}

func (j *Journal) covers(key string) bool {
	if len(j.records) > j.BytesMax {
		j.err = ErrBacklog
	}
	return j.err == nil && j.Slots.Has(slots.Of(store.UnsafeBytes(key)))
}

// BeginCall implements engine.Journal, as do all methods below.
func (j *Journal) BeginCall(tx *engine.Tx) {
	j.inCall, j.changed, j.seed, j.dropped = true, false, tx.Seed, j.dropped[:0]
}

func (j *Journal) Changing(key string) { j.changed = j.changed || j.inCall && j.covers(key) }

// EndCall records the call only if it changed something. One that the user's permissions refused is thus left out.
func (j *Journal) EndCall(tx *engine.Tx, c *command.Call) {
	j.inCall = false
	if !j.changed {
		return
	}
	if tx.Refused() { // The target has no budget and would execute the call. All that it did here was to expire keys.
		j.records = append(j.records, j.dropped...)
		return
	}
	random, served := tx.Seed != j.seed, tx.Attempt == engine.AttemptRetry
	flags := callRandom*engine.BoolInt(random) | callServed*engine.BoolInt(served)
	b := store.AppendNumbers(j.records, recordCall, uint64(c.DB), uint64(flags), uint64(tx.Now))
	if random {
		b = store.AppendNumbers(b, j.seed)
	}
	if served {
		b = store.AppendString(b, tx.Ready)
	}
	b = store.AppendNumbers(b, uint64(len(c.Args)))
	for _, arg := range c.Args {
		b = store.AppendString(b, store.UnsafeString(arg))
	}
	j.records, j.work = b, j.work+callWork
	if engine.CommandOf(c.Spec).CostMax != nil {
		j.work += engine.Spent(tx, c) / stepsPerByte
	} else {
		j.work += (tx.CostBefore(c) + tx.CostAfter(c)) / stepsPerByte
	}
}

// Dropping records nothing within a call, because the call removes the key at the target too.
func (j *Journal) Dropping(db int, key string) {
	switch {
	case !j.covers(key):
	case j.inCall:
		j.dropped = appendKey(j.dropped, recordRemove, db, key)
	default:
		j.records = appendKey(j.records, recordRemove, db, key)
	}
}

func (j *Journal) FieldsExpired(db int, key string, fields []string) {
	if j.covers(key) {
		j.records = appendFields(j.records, db, key, fields)
	}
}

func (j *Journal) Flushing(db int, ks *store.Keyspace) {
	if countKeys(ks, &j.Slots) > flushKeysMax {
		j.err = ErrFlushed
		return
	}
	for _, it := range ks.InSlots(&j.Slots) {
		j.Dropping(db, it.Key())
	}
}

func (j *Journal) Savepoint() { j.savepoint = len(j.records) }
func (j *Journal) Rollback()  { j.records = j.records[:j.savepoint] }
