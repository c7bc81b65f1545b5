// Package zset is the data structure behind sorted sets.
//
// Members are ordered by score and then by their bytes. A Set starts small, as a sorted listpack. Grow converts it
// permanently to a B-tree in rank order plus a dict.Dict of scores. Callers must never pass a NaN score.
//
// Returned members may point into a buffer. They never change, but they keep the buffer alive, so clone
// those that are retained.
//
// A Set allows one writer or several readers. Copy is copy-on-write: other goroutines may read the original while the
// copy is modified.
package zset

import (
	"iter"
	"sort"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
)

// Entry is a member with its score.
type Entry struct {
	Member string
	Score  float64
}

// Compare orders entries by score and then by member. -0 and +0 are equal.
func Compare(a, b Entry) int {
	switch {
	case a.Score < b.Score:
		return -1
	case a.Score > b.Score:
		return 1
	}
	return strings.Compare(a.Member, b.Member)
}

func less(a, b Entry) bool { return Compare(a, b) < 0 }

// Set is the sorted set. The zero Set is empty and small.
type Set struct {
	small  listpack.List[float64] // in order
	order  *order                 // nil while it is small
	scores dict.Dict[float64]     // used only when the Set is big
}

// Len returns the number of members.
func (s *Set) Len() int {
	if s.order != nil {
		return s.order.count
	}
	return s.small.Len()
}

// ListpackBytes returns the size in bytes of a small set's listpack.
func (s *Set) ListpackBytes() int { return s.small.Bytes() }

// Bytes returns the total length of the members of a big set.
func (s *Set) Bytes() int { return s.scores.Texts().NameBytes }

// Buffer returns the listpack buffer, which must not be modified, or nil if the set is big.
func (s *Set) Buffer() []byte { return s.small.Buffer() }

// FromBuffer returns a small set backed by an encoded listpack. See listpack.Of.
func FromBuffer(piece []byte) Set { return Set{small: listpack.FromBuffer[float64](piece)} }

// Reserve preallocates an empty small set for the given number and total length of members.
func (s *Set) Reserve(members, bytes int) {
	if s.order == nil {
		s.small.Reserve(members, bytes)
	}
}

// Big reports whether Grow was called.
func (s *Set) Big() bool { return s.order != nil }

// Grow converts the set to the B-tree encoding.
func (s *Set) Grow() {
	if s.order != nil {
		return
	}
	s.order = newOrder()
	s.scores.Grow()
	for e := range s.small.All() {
		s.addBig(entryOf(e))
	}
	s.small = listpack.List[float64]{}
}

// addBig adds a copy of a member to a big set, or returns false if it is there already.
func (s *Set) addBig(e Entry) bool {
	if isLong(e.Member) {
		e.Member = strings.Clone(e.Member)
	}
	return s.addShared(e)
}

// addShared is addBig, but retains a long member.
func (s *Set) addShared(e Entry) bool {
	added := s.scores.Add(e.Member, e.Score)
	if added {
		s.order.add(e)
	}
	return added
}

func entryOf(e listpack.Entry[float64]) Entry { return Entry{e.Name, e.Value} }

// Score returns the score of member. It does not retain member.
func (s *Set) Score(member string) (score float64, ok bool) {
	if s.order != nil {
		return s.scores.Get(member)
	}
	e, rank := s.small.Find(member)
	return e.Value, rank >= 0
}

// Put sets the score of member, copying the member if it is new. A small set turns -0 into 0, because Redis's listpacks
// store integral scores as integers.
func (s *Set) Put(member string, score float64) {
	if s.order == nil {
		s.putSmall(member, score)
		return
	}
	old, exists := s.scores.Get(member)
	if !exists {
		s.addBig(Entry{member, score})
		return
	}
	s.scores.Put(member, score)
	e := s.order.removeAt(s.order.rank(Entry{member, old}))
	s.order.add(Entry{e.Member, score})
}

func (s *Set) putSmall(member string, score float64) {
	e := Entry{member, normalizeZero(score)}
	if old, rank := s.small.Find(member); rank >= 0 {
		s.small.Move(old, listpack.UpperBound(&s.small, e.Member, e.Score), e.Score)
		return
	}
	s.insertSmall(e)
}

// insertSmall inserts a member that is known to be absent.
func (s *Set) insertSmall(e Entry) {
	s.small.Insert(listpack.UpperBound(&s.small, e.Member, e.Score), e.Member, e.Score)
}

// normalizeZero turns -0 into 0.
func normalizeZero(score float64) float64 {
	if score == 0 {
		return 0
	}
	return score
}

// Append adds a copy of e as the last entry. It returns false if e is out of order or a duplicate.
func (s *Set) Append(e Entry) bool {
	if n := s.Len(); n > 0 && !less(s.At(n-1), e) {
		return false
	}
	if _, exists := s.Score(e.Member); exists {
		return false
	}
	if s.order == nil {
		s.small.Append(e.Member, normalizeZero(e.Score))
		return true
	}
	return s.addBig(e)
}

// Add adds a copy of a new member. For a duplicate it returns false.
func (s *Set) Add(e Entry) bool {
	if s.order != nil {
		return s.addBig(e)
	}
	if _, rank := s.small.Find(e.Member); rank >= 0 {
		return false
	}
	s.insertSmall(Entry{e.Member, normalizeZero(e.Score)})
	return true
}

// Delete removes a member and reports whether it was there.
func (s *Set) Delete(member string) bool {
	if s.order == nil {
		_, rank := s.small.Find(member)
		if rank >= 0 {
			s.small.Delete(rank, rank+1)
		}
		return rank >= 0
	}
	score, ok := s.scores.Delete(member)
	if ok {
		s.order.removeAt(s.order.rank(Entry{member, score}))
	}
	return ok
}

// DeleteRange removes the entries of ranks [from, to), 0 <= from <= to <= Len.
func (s *Set) DeleteRange(from, to int) {
	if s.order == nil {
		s.small.Delete(from, to)
		return
	}
	if to-from > s.Len()/2 {
		s.rebuildWithout(from, to)
		return
	}
	for range to - from {
		s.scores.Delete(s.order.removeAt(from).Member)
	}
}

// rebuildWithout rebuilds a big set from the entries outside [from, to), which is cheaper than deleting most of it.
func (s *Set) rebuildWithout(from, to int) {
	var left Set
	left.Grow()
	rank := 0
	for e := range s.Ascend(0) {
		if rank < from || rank >= to {
			left.addShared(e)
		}
		rank++
	}
	*s = left
}

// At returns the entry of a rank, 0 <= rank < Len.
func (s *Set) At(rank int) Entry {
	if s.order != nil {
		return s.order.at(rank)
	}
	return entryOf(s.small.At(rank))
}

// ForDraws is like dict.Dict.ForDraws.
func (s *Set) ForDraws(count int64) func(rank int) Entry {
	if s.order != nil || !listpack.WorthIndexing(count) {
		return s.At
	}
	at := s.small.Indexed()
	return func(rank int) Entry {
		member, score := at(rank)
		return Entry{member, score}
	}
}

// Rank returns a member's rank.
func (s *Set) Rank(member string) (rank int, ok bool) {
	if s.order == nil {
		_, rank = s.small.Find(member)
		return rank, rank >= 0
	}
	score, ok := s.scores.Get(member)
	if !ok {
		return 0, false
	}
	return s.order.rank(Entry{member, score}), true
}

// SearchForward returns the first rank >= from whose entry satisfies match, or Len. A big set uses binary search, so
// match must be false up to some rank and true after it. A small set is searched linearly.
func (s *Set) SearchForward(from int, match func(Entry) bool) int {
	if s.order != nil {
		return from + sort.Search(s.Len()-from, func(i int) bool { return match(s.At(from + i)) })
	}
	for e := range s.small.From(from) {
		if match(entryOf(e)) {
			break
		}
		from++
	}
	return from
}

// SearchScore is SearchForward for a condition on the score alone, which must be false up to some score and true after
// it. That takes one descent of the tree.
func (s *Set) SearchScore(from int, match func(score float64) bool) int {
	if s.order != nil {
		return max(from, s.order.firstScore(match))
	}
	return s.SearchForward(from, func(e Entry) bool { return match(e.Score) })
}

// SearchBackward returns one past the last rank < end whose entry satisfies match, or 0. A big set uses binary search,
// so match must be true up to some rank and false after it. A small set is searched linearly.
func (s *Set) SearchBackward(end int, match func(Entry) bool) int {
	if s.order != nil {
		return sort.Search(end, func(i int) bool { return !match(s.At(i)) })
	}
	for e := range s.small.Backward(end - 1) {
		if match(entryOf(e)) {
			break
		}
		end--
	}
	return end
}

// Ascend iterates upward from rank. The set must not be modified during the iteration.
func (s *Set) Ascend(rank int) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if s.order != nil {
			s.walkBig(rank, 1, yield)
			return
		}
		for e := range s.small.From(rank) {
			if !yield(entryOf(e)) {
				return
			}
		}
	}
}

// Descend iterates downward from rank. The set must not be modified during the iteration.
func (s *Set) Descend(rank int) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if s.order != nil {
			s.walkBig(rank, -1, yield)
			return
		}
		for e := range s.small.Backward(rank) {
			if !yield(entryOf(e)) {
				return
			}
		}
	}
}

func (s *Set) walkBig(rank, step int, yield func(Entry) bool) {
	if rank >= 0 && rank < s.order.count {
		s.order.walk(rank, step, yield)
	}
}

// ScanPage is like dict.Dict.ScanPage.
func (s *Set) ScanPage(page scanpage.Page, f func(member string, score float64)) (next uint64) {
	if s.order != nil {
		return s.scores.ScanPage(page, f)
	}
	for e := range s.small.All() {
		f(e.Name, e.Value)
	}
	return 0
}

// Copy returns an independent set with the same entries. Concurrent readers of s may continue as long as only the copy
// is modified.
func (s *Set) Copy() Set {
	if s.order != nil {
		return Set{order: s.order.copy(), scores: s.scores.Copy()}
	}
	return Set{small: s.small.Copy()}
}
