package store

import "github.com/redoubtdb/redoubt/fsm/rdb"

// SetType is the type of sets.
var SetType = &Type{
	Kind: KindSet, Name: "set", ReadRDB: readSet, ReadPart: readSetPart,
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

// hintBig marks a set that has outgrown its listpack, which its RDB type does not tell.
const hintBig = 1

func (s *Set) hint() byte { return byte(boolNumber(s.Members.Big())) * hintBig }

func (s *Set) takeHint(hint byte) bool { return hint == hintBig && s.Members.Big() }
