package store

import (
	"iter"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
)

// Set is a Redis set. A small set of integers is a sorted slice, like Redis's intset. The first member that does not
// fit converts it permanently to a table, which keeps insertion order until the members are many or long.
type Set struct {
	generation
	Ints    []int64 // used unless Hashed
	Hashed  bool
	Members dict.Dict[struct{}] // used if Hashed
}

const (
	SetIntsMax         = 512 // Redis 7.0's set-max-intset-entries
	setSmallMembersMax = 128
	setSmallBytesMax   = 64 // per member
)

// NewSet returns a set without members.
func NewSet(gen uint32) *Set { return &Set{generation: generation{gen}} }

// NewSetOf returns a set of the given members, ignoring duplicates.
func NewSetOf(gen uint32, members []string) *Set {
	s := NewSet(gen)
	if len(members) > SetIntsMax { // So many make a big set, whatever they are, unless some are duplicates.
		entries := make([]dict.Entry[struct{}], len(members))
		for i, m := range members {
			entries[i].Name = m
		}
		if big := dict.BigOf(entries); big.Len() > SetIntsMax {
			s.Members, s.Hashed = big, true
			return s
		}
	}
	for _, m := range members {
		s.Add(m)
	}
	return s
}

func (s *Set) Kind() Kind { return KindSet }

func (s *Set) Size() int {
	if s.Hashed {
		return s.Members.Len()
	}
	return len(s.Ints)
}

func (s *Set) Encoding() string {
	if s.Hashed {
		return "hashtable"
	}
	return "intset"
}

func (s *Set) Clone(gen uint32) Collection {
	return &Set{generation{gen}, slices.Clone(s.Ints), s.Hashed, s.Members.Copy()}
}

// Has reports whether member is in the set. s may be nil.
func (s *Set) Has(member string) bool {
	if s == nil {
		return false
	}
	if s.Hashed {
		_, exists := s.Members.Get(member)
		return exists
	}
	n, isInt := command.ParseInt(member)
	if !isInt {
		return false
	}
	_, exists := slices.BinarySearch(s.Ints, n)
	return exists
}

// Add adds a copy of member and reports whether it is new.
func (s *Set) Add(member string) bool {
	if s.Hashed {
		return s.addHashed(member)
	}
	n, isInt := command.ParseInt(member)
	if !isInt {
		s.Hash()
		return s.addHashed(member)
	}
	at, exists := slices.BinarySearch(s.Ints, n)
	if exists {
		return false
	}
	s.Ints = slices.Insert(s.Ints, at, n)
	if len(s.Ints) > SetIntsMax {
		s.Hash()
	}
	return true
}

// load adds a member to a hashed set during decoding. It returns false for a duplicate.
func (s *Set) load(member string) bool {
	_, duplicate := s.Members.Put(member, struct{}{})
	return !duplicate
}

func (s *Set) addHashed(member string) bool {
	if len(member) > setSmallBytesMax {
		s.Members.Grow()
	}
	_, exists := s.Members.Put(member, struct{}{})
	if s.Members.Len() > setSmallMembersMax {
		s.Members.Grow()
	}
	return !exists
}

// Hash converts an intset to the hashtable encoding.
func (s *Set) Hash() {
	if len(s.Ints) > setSmallMembersMax {
		s.Members.Grow()
	}
	for _, n := range s.Ints {
		s.Members.Put(strconv.FormatInt(n, 10), struct{}{})
	}
	s.Ints, s.Hashed = nil, true
}

// Remove removes a member and reports whether it was there.
func (s *Set) Remove(member string) bool {
	if s.Hashed {
		_, exists := s.Members.Delete(member)
		return exists
	}
	n, isInt := command.ParseInt(member)
	if !isInt {
		return false
	}
	at, exists := slices.BinarySearch(s.Ints, n)
	if !exists {
		return false
	}
	if len(s.Ints) == cap(s.Ints) { // They may be those of a packed item.
		s.Ints = slices.Concat(s.Ints[:at], s.Ints[at+1:])
	} else {
		s.Ints = slices.Delete(s.Ints, at, at+1)
	}
	return true
}

// At returns the member at position rank in the order of Elements.
func (s *Set) At(rank int) string {
	if s.Hashed {
		member, _ := s.Members.At(rank)
		return member
	}
	return strconv.FormatInt(s.Ints[rank], 10)
}

// Elements yields an intset in ascending order and a hashed set in table order. The set must not change meanwhile.
func (s *Set) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, n := range s.Ints {
			if !yield(strconv.FormatInt(n, 10)) {
				return
			}
		}
		for member := range s.Members.All() {
			if !yield(member) {
				return
			}
		}
	}
}

const (
	setBytes       = 80 // size of an empty set
	setIntBytes    = 10 // per integer, including spare capacity
	setMemberBytes = 50 // overhead per member of a big set
)

// MemberBytes returns the total length of the members of a big set.
func (s *Set) MemberBytes() int { return s.Members.Texts().NameBytes }

func (s *Set) MemUsage() int {
	if s.Members.Big() {
		return setBytes + setMemberBytes*s.Members.Len() + s.MemberBytes()
	}
	return setBytes + setIntBytes*len(s.Ints) + withSlack(s.Members.ListpackBytes())
}

// IndexOf returns the index of the first of members for which Has returns exists, or -1.
func (s *Set) IndexOf(members [][]byte, exists bool) int {
	return slices.IndexFunc(members, func(m []byte) bool { return s.Has(UnsafeString(m)) == exists })
}

// SetMemberSize estimates what a member of n bytes adds to the size of a large set.
func SetMemberSize(n int) int { return setMemberBytes + n }
