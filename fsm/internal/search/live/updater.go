package live

import (
	"errors"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Failures describes the writes whose document could not be indexed, since the index was built on this node.
type Failures struct {
	Count              int64
	LastError, LastKey string
}

// updater brings an index up to date, one key at a time.
type updater struct {
	def      *catalog.Definition
	index    *index.Index
	failures Failures
	// A hash must be read again when one of its fields expires, which can be long before an entry removes the field.
	deadlines  *tree.Tree[deadline]
	deadlineOf map[string]int64

	reader Reader
	record schema.Record
	// unmeasured is the weight of the records since dueForMeasuring last returned true.
	unmeasured int
}

type deadline struct {
	at  int64
	key string
}

//go:noinline
func newUpdater(d *catalog.Definition, s *schema.Definition) *updater {
	less := func(a, b deadline) bool { return a.at < b.at || a.at == b.at && a.key < b.key }
	u := &updater{def: d, index: index.New(s), deadlines: tree.New(less), deadlineOf: map[string]int64{}}
	u.reader.OnNeed = u.index.Need
	return u
}

// The work of indexing, in steps of about 10 ns. Text counts as if all of its words were new.
const (
	keySteps   = 50
	fieldSteps = 10
	valueSteps = 100
	textSteps  = 20 // for each byte
	// workUnit is the unit of index.Doc.Work.
	workUnit = 4096
)

// stepsOf estimates the work of adding a record to an index, which is also that of removing it.
func stepsOf(r *schema.Record) int {
	steps := 0
	for i := range r.Fields {
		c := &r.Fields[i]
		steps += fieldSteps + valueSteps*(len(c.Strings)+len(c.Numbers)) + len(c.Elements)/2
		for _, s := range c.Strings {
			steps += textSteps * len(s)
		}
	}
	return steps
}

// update indexes a key, whose item is nil if it is gone, and returns the work that it took. If that would exceed
// stepsMax, it changes nothing and is not done.
func (u *updater) update(key string, it *store.Item, now int64, stepsMax int) (steps int, done bool) {
	s := u.index.Def
	u.reader.Now, u.reader.steps, u.reader.stepsMax = now, keySteps+len(s.Filter), max(stepsMax, 1)
	doc := u.reader.Open(u.def, s, it)
	err, adding := schema.ErrFiltered, 0
	if doc != nil {
		err = s.Extract(&u.record, key, doc)
	}
	if err == nil {
		adding = stepsOf(&u.record)
	}
	steps = u.reader.steps + adding + workUnit*int(u.index.Work(key))
	if steps > stepsMax {
		return u.reader.steps, false
	}
	next := int64(0)
	if h, isHash := doc.(*hashDocument); isHash {
		next = h.nextDeadline(s)
	}
	u.setDeadline(key, next)
	if err != nil {
		u.index.Remove(key)
		if !errors.Is(err, schema.ErrFiltered) {
			u.failures = Failures{u.failures.Count + 1, err.Error(), strings.Clone(key[:min(len(key), 256)])}
		}
		return steps, true
	}
	u.unmeasured += u.record.Weight() + len(key)/64
	u.index.Put(index.Doc{
		Key: key, Version: it.Version, ExpireAt: it.EffectiveExpireAt(), Score: float32(u.record.Score),
		Slot: uint16(slots.Of(store.UnsafeBytes(key))), Work: uint16(min(adding/workUnit, math.MaxUint16)),
	}, &u.record, it.CountedSize())
	return steps, true
}

// dueForMeasuring reports whether the index may have grown by some megabytes. The size of the keys does not tell,
// because many fields may read the same value.
func (u *updater) dueForMeasuring() bool {
	const weightMax = 16 << 10
	if u.unmeasured < weightMax {
		return false
	}
	u.unmeasured = 0
	return true
}

// rest lets go of the last document.
func (u *updater) rest() {
	u.record.Forget()
	u.reader.hash, u.reader.json = hashDocument{}, jsonDocument{}
	u.reader.packed = store.PackedHeader{}
}

func (u *updater) setDeadline(key string, at int64) {
	was := u.deadlineOf[key]
	if was == at {
		return
	}
	if was != 0 {
		u.deadlines.Delete(deadline{was, key})
		delete(u.deadlineOf, key)
	}
	if at != 0 {
		key = strings.Clone(key)
		u.deadlines.Set(deadline{at, key})
		u.deadlineOf[key] = at
	}
}

// nextDeadline returns the zero deadline if there is none.
func (u *updater) nextDeadline() deadline {
	next, _ := u.deadlines.Min()
	return next
}

// deadlineBytes is the memory for a hash that must be read again when a field expires.
const deadlineBytes = 128

func (u *updater) stats() index.Stats {
	s := u.index.Stats()
	s.DocBytes += deadlineBytes * int64(len(u.deadlineOf))
	return s
}
