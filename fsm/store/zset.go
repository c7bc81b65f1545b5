package store

import (
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
)

// ZSet is a sorted set.
type ZSet struct {
	generation
	Members zset.Set
}

// Redis 7.0's zset-max-listpack-entries and zset-max-listpack-value.
const (
	ZSetSmallMembersMax = 128
	ZSetSmallBytesMax   = 64
)

// NewZSet returns a sorted set without members.
func NewZSet(gen uint32) *ZSet { return &ZSet{generation: generation{gen}} }

// NewZSetOf builds a set from sorted, distinct entries. It uses a listpack if they fit.
func NewZSetOf(gen uint32, entries []zset.Entry) *ZSet {
	z := NewZSet(gen)
	long := func(e zset.Entry) bool { return len(e.Member) > ZSetSmallBytesMax }
	if len(entries) > ZSetSmallMembersMax || slices.ContainsFunc(entries, long) {
		if members, ok := zset.BigOf(entries); ok {
			z.Members = members
			return z
		}
		z.Members.Grow()
	}
	for _, e := range entries {
		z.Members.Append(e)
	}
	return z
}

func (z *ZSet) Kind() Kind { return KindZSet }
func (z *ZSet) Size() int  { return z.Members.Len() }

func (z *ZSet) Encoding() string {
	if z.Members.Big() {
		return "skiplist"
	}
	return "listpack"
}

// Elements yields the members in score order.
func (z *ZSet) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		for e := range z.Members.Ascend(0) {
			if !yield(e.Member) {
				return
			}
		}
	}
}

func (z *ZSet) Clone(gen uint32) Collection { return &ZSet{generation{gen}, z.Members.Copy()} }

// Score returns a member's score. z may be nil.
func (z *ZSet) Score(member []byte) (score float64, exists bool) {
	if z == nil {
		return 0, false
	}
	return z.Members.Score(UnsafeString(member))
}

// Add inserts a member that is not in the set yet.
func (z *ZSet) Add(member []byte, score float64) {
	if z.Size() >= ZSetSmallMembersMax || len(member) > ZSetSmallBytesMax {
		z.Members.Grow()
	}
	z.Members.Put(UnsafeString(member), score)
}

// Reserve makes room in an empty set for members that are about to be added.
func (z *ZSet) Reserve(members [][]byte) {
	if z.Size() > 0 || len(members) > ZSetSmallMembersMax {
		return
	}
	bytes := 0
	for _, m := range members {
		bytes += min(len(m), ZSetSmallBytesMax)
	}
	z.Members.Reserve(len(members), bytes)
}

const (
	zsetBytes  = 96  // size of an empty sorted set
	scoreBytes = 100 // overhead per member of a big set
)

func (z *ZSet) MemUsage() int {
	if z.Members.Big() {
		return zsetBytes + scoreBytes*z.Size() + z.Members.Bytes()
	}
	return zsetBytes + withSlack(z.Members.ListpackBytes())
}

// Range returns the entries with ranks in [from, to).
func (z *ZSet) Range(from, to int) []zset.Entry {
	if from >= to {
		return nil
	}
	out := make([]zset.Entry, 0, to-from)
	for e := range z.Members.Ascend(from) {
		if out = append(out, e); len(out) == to-from {
			break
		}
	}
	return out
}

// ScoreOf returns a member's score.
func (z *ZSet) ScoreOf(member string) (float64, bool) { return z.Members.Score(member) }

// Entries yields the members and scores in score order.
func (z *ZSet) Entries() iter.Seq[zset.Entry] { return z.Members.Ascend(0) }

// ZSetMemberSize estimates what a member of n bytes adds to the size of a large sorted set.
func ZSetMemberSize(n int) int { return scoreBytes + n }
