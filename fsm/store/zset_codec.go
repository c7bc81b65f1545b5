package store

import (
	"iter"
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// ZSetType is the type of sorted sets.
var ZSetType = &Type{
	Kind: KindZSet, Name: "zset", ReadRDB: readZset, ReadPart: readZSetPart,
	Unpack: unpackZSet, HeaderBytes: zsetBytes,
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

func readZset(r *rdb.Reader, gen uint32, as SizeRule) Value {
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
	if as.mustUnpack(r) {
		z.Members.Grow()
		checkSize(r, z)
	}
	return Value{Obj: z}
}

func (z *ZSet) WriteParts(w *PartWriter) {
	w.Begin(KindZSet, boolNumber(z.Members.Big()))
	for e := range z.Entries() {
		if !w.Element() {
			return
		}
		w.Buf = AppendNumbers(AppendString(w.Buf, e.Member), math.Float64bits(e.Score))
	}
}

func readZSetPart(r PartReader) Value {
	z := ResumeParts(r, NewZSet)
	if r.flag() {
		z.Members.Grow()
	}
	for r.More() {
		e := zset.Entry{Member: UnsafeString(r.Bytes()), Score: math.Float64frombits(r.Uvarint())}
		r.Require(!math.IsNaN(e.Score) && z.Members.Add(e))
	}
	return Value{Obj: z}
}

func (z *ZSet) Packed() []byte { return upTo(packedBytesMax, z.Members.Buffer()) }

func unpackZSet(old Collection, packed []byte, gen uint32) Collection {
	return Reuse(old, ZSet{generation{gen}, zset.FromBuffer(packed)})
}
