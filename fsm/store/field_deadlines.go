package store

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// fieldDeadlines holds the deadlines of a hash's fields, in the order of time and then of names. It is allocated with
// the first deadline, so other hashes pay nothing, and is never dropped, because the encoding stays "listpackex" as in
// Redis.
//
// A few deadlines are one sorted list, and more are two trees. No reply shows which, so that may differ between nodes.
//
// An expired field is invisible but stays in place until an entry removes it, which bounds the work per entry. Code
// that reads fields must therefore check LogRules.IsExpired.
type fieldDeadlines struct {
	listed listpack.List[float64] // A float holds every deadline up to FieldDeadlineMax exactly.
	trees  *deadlineTrees         // nil while the deadlines are listed
	// indexedAt is the deadline under which the keyspace has indexed this hash, or 0. indexFields maintains it.
	indexedAt int64
}

// deadlineTrees share the memory of the fields' names.
type deadlineTrees struct {
	byField dict.Dict[int64]
	order   *tree.Tree[fieldDeadline]
}

type fieldDeadline struct {
	at    int64
	field string
}

// The list is searched from its start and copied by most changes, so it is bounded in both entries and bytes.
const (
	listedDeadlinesMax     = 64
	listedDeadlineBytesMax = 2048
)

// Clone returns a copy. f may be nil.
func (f *fieldDeadlines) Clone() *fieldDeadlines {
	if f == nil {
		return nil
	}
	c := &fieldDeadlines{listed: f.listed.Copy(), indexedAt: f.indexedAt}
	if t := f.trees; t != nil {
		c.trees = &deadlineTrees{t.byField.Copy(), t.order.Copy()}
	}
	return c
}

// Len returns the number of fields that have a deadline.
func (f *fieldDeadlines) Len() int {
	if f.trees != nil {
		return f.trees.byField.Len()
	}
	return f.listed.Len()
}

// fit gives up the list in a hash of many fields, where a snapshot would search the list once for each field.
func (f *fieldDeadlines) fit(fields int) {
	if fields > HashSmallFieldsMax {
		f.makeTrees()
	}
}

//go:noinline
func (f *fieldDeadlines) makeTrees() {
	if f.trees != nil {
		return
	}
	less := func(a, b fieldDeadline) bool { return a.at < b.at || a.at == b.at && a.field < b.field }
	t := &deadlineTrees{order: tree.New(less)}
	t.byField.Grow()
	for d := range f.ascend {
		t.set(d.field, d.at)
	}
	f.listed, f.trees = listpack.List[float64]{}, t
}

// get returns the deadline of a field, or 0.
func (f *fieldDeadlines) get(field string) int64 {
	if f.trees != nil {
		at, _ := f.trees.byField.Get(field)
		return at
	}
	e, _ := f.listed.Find(field)
	return int64(e.Value)
}

func (f *fieldDeadlines) set(field string, at int64) {
	if f.trees != nil {
		f.trees.set(field, at)
		return
	}
	l, score := &f.listed, float64(at)
	switch e, rank := l.Find(field); {
	case rank >= 0 && e.Value == score:
	case rank >= 0:
		l.Move(e, listpack.UpperBound(l, field, score), score)
	case l.Len() < listedDeadlinesMax && l.Bytes()+len(field) <= listedDeadlineBytesMax:
		l.Insert(listpack.UpperBound(l, field, score), field, score)
	default:
		f.makeTrees()
		f.trees.set(field, at)
	}
}

func (t *deadlineTrees) set(field string, at int64) {
	if old, exists := t.byField.Get(field); exists {
		was, _ := t.order.Delete(fieldDeadline{old, field})
		field = was.field
		t.byField.Put(field, at)
	} else {
		field = strings.Clone(field)
		t.byField.Add(field, at)
	}
	t.order.Set(fieldDeadline{at, field})
}

// clear removes the deadline of a field and returns it, or 0.
func (f *fieldDeadlines) clear(field string) int64 {
	if t := f.trees; t != nil {
		at, exists := t.byField.Delete(field)
		if exists {
			t.order.Delete(fieldDeadline{at, field})
		}
		return at
	}
	e, rank := f.listed.Find(field)
	if rank >= 0 {
		f.listed.Delete(rank, rank+1)
	}
	return int64(e.Value)
}

// ascend yields the deadlines in their order.
func (f *fieldDeadlines) ascend(yield func(fieldDeadline) bool) {
	if f.trees != nil {
		f.trees.order.Scan(yield)
		return
	}
	for e := range f.listed.All() {
		if !yield(fieldDeadline{int64(e.Value), e.Name}) {
			return
		}
	}
}

// first returns the earliest deadline, which is zero if there is none.
func (f *fieldDeadlines) first() (d fieldDeadline) {
	if f.trees != nil {
		d, _ = f.trees.order.Min()
	} else if f.listed.Len() > 0 {
		e := f.listed.At(0)
		d = fieldDeadline{int64(e.Value), e.Name}
	}
	return d
}

// last returns the time of the latest deadline, or 0.
func (f *fieldDeadlines) last() int64 {
	if f.trees != nil {
		d, _ := f.trees.order.Max()
		return d.at
	}
	if f.listed.Len() == 0 {
		return 0
	}
	return int64(listpack.LastScore(&f.listed))
}
