package store

import (
	"iter"
	"slices"
	"sort"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
)

// Hash is a Redis hash. While it is small (a listpack) it keeps its fields in insertion order, as Redis does.
type Hash struct {
	generation
	Fields    dict.Dict[string]
	Deadlines *fieldDeadlines // nil until a field gets a deadline
}

// Redis 7.0's hash-max-listpack-entries and hash-max-listpack-value.
const (
	HashSmallFieldsMax      = 512
	HashSmallFieldsMaxFirst = 128 // the limit below release.LevelHashes
	hashSmallBytesMax       = 64
)

// NewHash returns a hash without fields.
func NewHash(gen uint32) *Hash { return &Hash{generation: generation{gen}} }

func (h *Hash) Kind() Kind { return kindHash }
func (h *Hash) Size() int  { return h.Fields.Len() }

func (h *Hash) Encoding() string {
	switch {
	case h.Fields.Big():
		return "hashtable"
	case h.Deadlines != nil:
		return "listpackex"
	}
	return "listpack"
}

func (h *Hash) Clone(gen uint32) Collection {
	return &Hash{generation{gen}, h.Fields.Copy(), h.Deadlines.Clone()}
}

// Put sets a field, clears its deadline and reports whether it is new.
func (h *Hash) Put(l LogRules, field, val string) bool {
	added := h.Update(l, field, val)
	h.ClearDeadline(field)
	return added
}

// Update sets a field, keeps its deadline and reports whether it is new.
func (h *Hash) Update(l LogRules, field, val string) bool {
	h.removeExpired(l, field)
	_, replaced := h.Fields.Put(field, val)
	if h.Fields.Len() > l.HashSmallFieldsMax() {
		h.Grow()
	}
	return !replaced
}

// load adds a field during decoding. If the field is a duplicate, load returns false
// and the hash must be discarded.
func (h *Hash) load(field, val string) bool {
	_, duplicate := h.Fields.Put(field, val)
	return !duplicate
}

// Remove removes a field and reports whether it existed.
func (h *Hash) Remove(l LogRules, field string) bool {
	h.removeExpired(l, field)
	h.ClearDeadline(field)
	return h.drop(field)
}

// drop removes a field whose deadline has already been cleared.
func (h *Hash) drop(field string) bool {
	_, exists := h.Fields.Delete(field)
	return exists
}

// Grow permanently converts the hash to the hashtable encoding.
func (h *Hash) Grow() {
	h.Fields.Grow()
	if h.Deadlines != nil {
		h.Deadlines.fit(h.Size())
	}
}

// Get returns the value of a field unless it is absent or expired. h may be nil.
func (h *Hash) Get(l LogRules, field []byte) (val string, exists bool) {
	if h == nil {
		return "", false
	}
	if h.Deadlines != nil && l.IsExpired(h.Deadline(UnsafeString(field))) {
		return "", false
	}
	return h.Fields.Get(UnsafeString(field))
}

// Length counts the unexpired fields.
func (h *Hash) Length(l LogRules) int { return h.Size() - h.Expired(l) }

// Present yields the unexpired fields and their values.
func (h *Hash) Present(l LogRules) iter.Seq2[string, string] {
	if h.Expired(l) == 0 {
		return h.Fields.All()
	}
	return func(yield func(string, string) bool) {
		for field, val := range h.Fields.All() {
			if !l.IsExpired(h.Deadline(field)) && !yield(field, val) {
				return
			}
		}
	}
}

// ByRank returns the number of unexpired fields and a function that indexes them.
func (h *Hash) ByRank(l LogRules) (n int, at func(rank int) (field, val string)) {
	expired := h.Expired(l)
	if expired == 0 {
		return h.Size(), h.Fields.At
	}
	if gaps, ok := h.ranksOfFirstDeadlines(expired); ok {
		return h.Size() - expired, func(rank int) (string, string) {
			// In front of the gap i there are gaps[i]-i fields that have not expired.
			return h.Fields.At(rank + sort.Search(expired, func(i int) bool { return gaps[i]-i > rank }))
		}
	}
	var exists []dict.Entry[string]
	for field, val := range h.Present(l) {
		exists = append(exists, dict.Entry[string]{Name: field, Value: val})
	}
	return len(exists), func(rank int) (string, string) { return exists[rank].Name, exists[rank].Value }
}

// ranksOfFirstDeadlines returns the sorted ranks of the n fields that expire first. ok is false if the hash is small.
func (h *Hash) ranksOfFirstDeadlines(n int) (ranks []int, ok bool) {
	for d := range h.Deadlines.ascend {
		var rank int
		if rank, ok = h.Fields.Rank(d.field); !ok || len(ranks) == n {
			break
		}
		ranks = append(ranks, rank)
	}
	slices.Sort(ranks)
	return ranks, ok
}

// GrowFor prepares the hash for the given fields and values. It converts to a hashtable if any is too long for a
// listpack, and reserves space in a new hash. Redis also checks all arguments before it sets the first.
func (h *Hash) GrowFor(texts ...[]byte) {
	bytes := 0
	for _, t := range texts {
		if len(t) > hashSmallBytesMax {
			h.Grow()
			bytes++ // Its length may take a second byte.
		}
		bytes += len(t)
	}
	if fields := len(texts) / 2; fields <= HashSmallFieldsMax {
		h.Fields.Reserve(fields, bytes)
	}
}

const (
	hashBytes          = 48 // size of an empty hash
	fieldBytes         = 58 // overhead per field of a big hash
	fieldDeadlineBytes = 160
)

func (h *Hash) MemUsage() int {
	n := hashBytes + withSlack(h.Fields.ListpackBytes())
	if h.Fields.Big() {
		n = hashBytes + h.Fields.Texts().Allocated + fieldBytes*h.Size()
	}
	if h.Deadlines != nil {
		n += fieldDeadlineBytes * h.Deadlines.Len()
	}
	return n
}
