package store

import (
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/quicklist"
	"github.com/redoubtdb/redoubt/fsm/internal/zset"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// SizeRule selects the encoding of a loaded collection.
type SizeRule uint8

const (
	KeepSmall SizeRule = iota
	KeepBig
	ByRedisRules        // by the listpack limits of Redis 7.0
	ByFirstReleaseRules // by the limits below fsm.LevelHashes
)

func (as SizeRule) byRules() bool { return as >= ByRedisRules }

// ReadRDB reads the next value for an item of generation gen. The caller must check r.Err.
func ReadRDB(r *rdb.Reader, gen uint32, as SizeRule) Value {
	switch r.Type().Kind() {
	case rdb.KindString:
		return readString(r)
	case rdb.KindList:
		return Value{Obj: readList(r, gen)}
	case rdb.KindSet:
		return Value{Obj: readSet(r, gen, as)}
	case rdb.KindZset:
		return Value{Obj: readZset(r, gen, as)}
	case rdb.KindHash:
		return Value{Obj: readHash(r, gen, as)}
	default:
		return Value{Obj: readStream(r, gen)}
	}
}

// checkSize fails a reader with a limit once the collection that is being read has outgrown it.
func checkSize(r *rdb.Reader, c Collection) {
	if r.LimitsValues() {
		r.CheckValueBytes(c.memUsage())
	}
}

// flatBytesMax is the longest string that is loaded into one piece, for which it is in memory twice for a moment.
const flatBytesMax = 32 << 20

// readString returns a value that may alias the reader's buffer until the next read.
func readString(r *rdb.Reader) Value {
	whole, size, pieces := r.String()
	if pieces == nil {
		return StringValue(whole)
	}
	return readPieces(r, size, pieces)
}

// readPieces is separate from readString because its loops make variables escape to the heap.
func readPieces(r *rdb.Reader, size int, pieces iter.Seq[[]byte]) Value {
	if size <= BlobBytesMin {
		whole := make([]byte, 0, size)
		for piece := range pieces {
			whole = append(whole, piece...)
		}
		return StringValue(whole)
	}
	b := &Blob{Gen: genFrozen}
	b.Grow(size)
	at := 0
	for piece := range pieces {
		b.fill(at, piece)
		at += len(piece)
	}
	v := Value{Obj: b, Enc: EncodingRaw}
	if r.Err() == nil && size <= flatBytesMax && !v.hasHole() {
		return Value{Obj: Text(v.Text()), Enc: EncodingRaw}
	}
	return v
}

// fill writes p into a zero region of an unshared blob, without allocating chunks that stay zero.
func (b *Blob) fill(off int, p []byte) {
	for len(p) > 0 {
		n := min(len(p), ChunkBytes-off%ChunkBytes)
		if b.Chunks[off/ChunkBytes].Data != nil || UnsafeString(p[:n]) != zeroText[:n] {
			b.WriteAt(off, UnsafeString(p[:n]), b.Gen)
		}
		p, off = p[n:], off+n
	}
}

func (l *List) RDBType() rdb.Type { return rdb.ListListpacks }

func (l *List) WriteRDB(w *rdb.Writer) {
	w.List(func(yield func([]byte) bool) {
		for _, elem := range l.Elems.From(0) {
			if !yield(elem) {
				return
			}
		}
	})
}

func readList(r *rdb.Reader, gen uint32) *List {
	l := NewList(gen)
	for elem := range r.Elements() {
		l.Elems.Push(quicklist.Back, elem)
		checkSize(r, l)
	}
	if l.Size() == 0 {
		r.Reject("a list without elements")
	}
	return l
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

func readSet(r *rdb.Reader, gen uint32, as SizeRule) *Set {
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
	return s
}

func (z *ZSet) RDBType() rdb.Type {
	if z.Members.Big() {
		return rdb.Zset
	}
	return rdb.ZsetListpack
}

// WriteRDB writes a big set in descending order, as Redis does.
func (z *ZSet) WriteRDB(w *rdb.Writer) {
	if !z.Members.Big() {
		w.ZsetPack(membersOf(z.Members.Ascend(0)))
		return
	}
	w.Zset(z.Size(), membersOf(z.Members.Descend(z.Size()-1)))
}

func membersOf(entries iter.Seq[zset.Entry]) iter.Seq2[string, float64] {
	return func(yield func(string, float64) bool) {
		entries(func(e zset.Entry) bool { return yield(e.Member, e.Score) })
	}
}

func readZset(r *rdb.Reader, gen uint32, as SizeRule) *ZSet {
	z := NewZSet(gen)
	if as == KeepBig {
		z.Members.Grow()
	}
	loose := as.byRules() && !r.Type().Packed()
	for member, score := range r.Scores() {
		if loose && len(member) > ZSetSmallBytesMax || as.byRules() && z.Size() >= ZSetSmallMembersMax {
			z.Members.Grow()
		}
		if !z.Members.Add(zset.Entry{Member: UnsafeString(member), Score: score}) {
			r.Reject("a member of a sorted set is there twice")
		}
		checkSize(r, z)
	}
	return z
}

func (h *Hash) RDBType() rdb.Type {
	if h.Fields.Big() {
		return rdb.Hash
	}
	return rdb.HashListpack
}

// WriteRDB omits field deadlines, which Redis 7.0 does not have.
func (h *Hash) WriteRDB(w *rdb.Writer) {
	if h.Fields.Big() {
		w.Hash(h.Size(), h.Fields.All())
	} else {
		w.HashPack(h.Fields.All())
	}
}

func readHash(r *rdb.Reader, gen uint32, as SizeRule) *Hash {
	h := NewHash(gen)
	if as == KeepBig {
		h.Grow()
	}
	most := HashSmallFieldsMax
	if as == ByFirstReleaseRules {
		most = HashSmallFieldsMaxFirst
	}
	loose := as.byRules() && !slices.Contains([]rdb.Type{rdb.HashListpack, rdb.HashZiplist, rdb.HashFieldsPack}, r.Type())
	for f := range r.Fields() {
		if loose {
			h.GrowFor(f.Name, f.Value)
		}
		if !h.load(UnsafeString(f.Name), UnsafeString(f.Value)) {
			r.Reject("a field of a hash is there twice")
		}
		if as.byRules() && h.Size() > most {
			h.Grow()
		}
		if f.Deadline > FieldDeadlineMax {
			r.Reject("a deadline of a field is too late")
		} else if f.Deadline != 0 {
			h.SetDeadline(UnsafeString(f.Name), f.Deadline)
		}
		checkSize(r, h)
	}
	return h
}
