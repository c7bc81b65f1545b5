package store

import (
	"encoding/binary"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// SetType is the type of sets.
var SetType = &Type{
	Kind: KindSet, Name: "set", ReadRDB: readSet, ReadPart: readSetPart, Unpack: unpackSet,
}

func (s *Set) RDBType() rdb.Type {
	if s.Hashed {
		return rdb.Set
	}
	return rdb.SetInts
}

func (s *Set) WriteRDB(w *rdb.Writer) {
	if s.Hashed {
		w.Set(s.Size(), s.Elements())
	} else {
		w.SetInts(s.Ints)
	}
}

func readSet(r *rdb.Reader, gen uint32, as SizeRule) Value {
	s := NewSet(gen)
	add := s.Add
	if !as.byRules() && r.Type() != rdb.SetInts {
		s.Hashed = true
		add = s.load
		s.Members.BeginEdit()
		defer s.Members.EndEdit()
	}
	if as == KeepBig {
		s.Members.Grow()
	}
	for member := range r.Elements() {
		if !add(UnsafeString(member)) {
			r.Reject("a member of a set is there twice")
		}
		checkSize(r, s)
	}
	if s.Size() == 0 {
		r.Reject("a set without members")
	}
	return Value{Obj: s}
}

func (s *Set) WriteParts(w *PartWriter) {
	w.Begin(KindSet, boolNumber(s.Members.Big()), boolNumber(s.Hashed))
	for member := range s.Elements() {
		if !w.Element() {
			return
		}
		w.Buf = AppendString(w.Buf, member)
	}
}

func readSetPart(r PartReader) Value {
	s := ResumeParts(r, NewSet)
	big, hashed := r.flag(), r.flag()
	if big {
		s.Members.Grow()
	}
	if big || hashed {
		s.Hash()
	}
	for r.More() {
		if member := UnsafeString(r.Bytes()); s.Hashed {
			r.Require(s.load(member))
		} else {
			r.Require(s.Add(member))
		}
	}
	return Value{Obj: s}
}

// A hashed set packs as its listpack. An intset starts with zeros where a listpack has its count:
//
//	4 zeros  0 to 7 more, which align the integers in the item  integers in the processor's byte order
const intsTagBytes = 4

// intsPack reports whether the set is an intset that fits inline with a key of keyBytes.
func (s *Set) intsPack(keyBytes int) bool {
	bytes := len(s.Ints) * integerBytes
	return 0 < bytes && bytes <= packedBytesMax && keyBytes+bytes <= packedItemBytesMax
}

func (s *Set) packInts(keyBytes int) []byte {
	padding := -(int(textOffset) + keyBytes + intsTagBytes) & (integerBytes - 1)
	packed := make([]byte, intsTagBytes+padding, intsTagBytes+padding+len(s.Ints)*integerBytes)
	for _, n := range s.Ints {
		packed = binary.NativeEndian.AppendUint64(packed, uint64(n))
	}
	return packed
}

// packedSet returns a set that aliases packed.
func packedSet(packed []byte, gen uint32) Set {
	if binary.NativeEndian.Uint32(packed) != 0 {
		return Set{generation: generation{gen}, Hashed: true, Members: dict.FromBuffer[struct{}](packed)}
	}
	n := (len(packed) - intsTagBytes) / integerBytes
	first := (*int64)(unsafe.Pointer(&packed[len(packed)-n*integerBytes]))
	return Set{generation: generation{gen}, Ints: unsafe.Slice(first, n)}
}

func unpackSet(old Collection, packed []byte, gen uint32) Collection {
	return Reuse(old, packedSet(packed, gen))
}

// hintBig marks a set that has outgrown its listpack, which its RDB type does not tell.
const hintBig = 1

func (s *Set) hint() byte { return byte(boolNumber(s.Members.Big())) * hintBig }

func (s *Set) takeHint(hint byte) bool { return hint == hintBig && s.Members.Big() }
