package store

import (
	"iter"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// fieldDeadlines holds the deadlines of a hash's fields. It is allocated with the first deadline, so other hashes pay
// nothing, and is never dropped, because the encoding stays "listpackex" as in Redis.
//
// An expired field is invisible but stays in place until an entry removes it, which bounds the work per entry. Code
// that reads fields must therefore check LogRules.IsExpired.
type fieldDeadlines struct {
	At    dict.Dict[int64] // deadlines by field
	Order *tree.Tree[fieldDeadline]
	// indexedAt is the deadline under which the keyspace has indexed this hash, or 0. indexFields maintains it.
	indexedAt int64
}

// fieldDeadline is an element of the order of deadlines. It shares the field name's memory with the At table.
type fieldDeadline struct {
	at    int64
	field string
}

// LogRules gives hash operations the log time and the encoding limit. engine.Tx implements it.
type LogRules interface {
	// IsExpired reports whether a deadline has passed in log time; 0 is no deadline.
	IsExpired(at int64) bool
	// HashSmallFieldsMax is how many fields a small hash may have.
	HashSmallFieldsMax() int
}

// FieldDeadlineMax is the latest field deadline that Redis 7.4 allows, in Unix milliseconds.
const FieldDeadlineMax = 1<<46 - 1

func newFieldOrder() *tree.Tree[fieldDeadline] {
	less := func(a, b fieldDeadline) bool {
		if a.at != b.at {
			return a.at < b.at
		}
		return a.field < b.field
	}
	return tree.New(less)
}

func (f *fieldDeadlines) Clone() *fieldDeadlines {
	if f == nil {
		return nil
	}
	return &fieldDeadlines{At: f.At.Copy(), Order: f.Order.Copy(), indexedAt: f.indexedAt}
}

// listedDeadlinesMax is the most deadlines that are searched one by one. Nothing depends on their order, so they may be
// a tree while the fields are a listpack.
const listedDeadlinesMax = 64

func (f *fieldDeadlines) set(field string, at int64) {
	if old, exists := f.At.Get(field); exists {
		was, _ := f.Order.Delete(fieldDeadline{old, field})
		field = was.field
		f.At.Put(field, at)
	} else {
		field = strings.Clone(field)
		if f.At.Len() == listedDeadlinesMax {
			f.At.Grow()
		}
		f.At.Add(field, at)
	}
	f.Order.Set(fieldDeadline{at, field})
}

func (f *fieldDeadlines) clear(field string) int64 {
	at, exists := f.At.Delete(field)
	if exists {
		f.Order.Delete(fieldDeadline{at, field})
	}
	return at
}

// Deadline returns a field's deadline, or 0 if it has none.
func (h *Hash) Deadline(field string) int64 {
	if h.Deadlines == nil {
		return 0
	}
	at, _ := h.Deadlines.At.Get(field)
	return at
}

// SetDeadline sets the deadline of an existing field.
func (h *Hash) SetDeadline(field string, at int64) {
	h.EnableDeadlines()
	h.Deadlines.set(field, at)
}

// EnableDeadlines prepares the hash for field deadlines.
func (h *Hash) EnableDeadlines() {
	if h.Deadlines == nil {
		h.Deadlines = &fieldDeadlines{Order: newFieldOrder()}
		if h.Fields.Big() {
			h.Deadlines.At.Grow()
		}
	}
}

// ClearDeadline removes a field's deadline and returns it, or 0 if there was none.
func (h *Hash) ClearDeadline(field string) int64 {
	if h.Deadlines == nil {
		return 0
	}
	return h.Deadlines.clear(field)
}

// FirstDeadline returns the earliest field deadline, or 0 if there is none.
func (h *Hash) FirstDeadline() int64 {
	if h.Deadlines == nil {
		return 0
	}
	first, _ := h.Deadlines.Order.Min()
	return first.at
}

// lastDeadline returns when the last field expires, or 0 if some field never does.
func (h *Hash) lastDeadline() int64 {
	if h.Deadlines == nil || h.Deadlines.At.Len() < h.Size() {
		return 0
	}
	last, _ := h.Deadlines.Order.Max()
	return last.at
}

// Expired counts the fields that have expired in log time but have not been removed yet.
func (h *Hash) Expired(l LogRules) (n int) {
	if h.Deadlines == nil {
		return 0
	}
	for d := range h.Deadlines.Order.Scan {
		if !l.IsExpired(d.at) {
			break
		}
		n++
	}
	return n
}

// removeExpired removes the field if it has expired, so that setting it again counts as adding it.
func (h *Hash) removeExpired(l LogRules, field string) {
	if at := h.Deadline(field); at != 0 && l.IsExpired(at) {
		h.Deadlines.clear(field)
		h.drop(field)
	}
}

// due counts the fields whose deadline is at or before clock, up to limit.
func (h *Hash) due(clock int64, limit int) int {
	n := 0
	if h.Deadlines != nil {
		for d := range h.Deadlines.Order.Scan {
			if d.at > clock || n == limit {
				break
			}
			n++
		}
	}
	return n
}

// ExpiredFields yields the fields whose deadline is at or before now. The hash must have had deadlines.
func (h *Hash) ExpiredFields(now int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		h.Deadlines.Order.Scan(func(d fieldDeadline) bool { return d.at <= now && yield(d.field) })
	}
}

// Expire removes fields whose deadline is at or before now, limit at most, and returns their names.
func (h *Hash) Expire(now int64, limit int) (removed []string) {
	for len(removed) < limit {
		d, ok := h.Deadlines.Order.Min()
		if !ok || d.at > now {
			break
		}
		h.Deadlines.clear(d.field)
		h.drop(d.field)
		removed = append(removed, d.field)
	}
	return removed
}

// FieldsDue counts the fields of an item whose deadline is at or before clock.
func (it *Item) FieldsDue(clock int64) int {
	if h := UnpackedHash(it); h != nil {
		return h.due(clock, h.Size())
	}
	return 0
}

// SetValue changes an item's value in place and reports whether that was possible.
func (ks *Keyspace) SetValue(hash uint64, it *Item, v Value) bool {
	was, held, modules := it.IndexedFieldDeadline(), it.counted(), it.moduleKeys()
	formerLabels := it.labels()
	if !it.SetValue(v) {
		return false
	}
	if it.Big() != nil { // The length of the old string would be a cache miss, so only the new one counts.
		itemsOf(ks).noteTurnover(it)
	}
	if now := it.moduleKeys(); modules+now > 0 {
		ks.ModuleKeys += now - modules
		ks.labels.Update(it.Key(), formerLabels, it.labels())
	}
	ks.recount(hash, it, held)
	ks.indexFields(hash, it, was)
	return true
}

// DueFields counts the fields of visible keys whose deadline is at or before clock, up to limit.
func (ks *Keyspace) DueFields(clock int64, limit int) (n int) {
	for d := range ks.Fields.Due(clock) {
		if n >= limit {
			break
		}
		n += UnpackedHash(ks.Get(d.Hash, UnsafeBytes(d.Key))).due(clock, limit-n)
	}
	return n
}
