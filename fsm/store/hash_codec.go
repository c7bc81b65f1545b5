package store

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// HashType is the type of hashes.
var HashType = &Type{
	Kind: kindHash, Name: "hash", ReadRDB: readHash, ReadPart: readHashPart,
	Unpack: unpackHash, HeaderBytes: hashBytes,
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

func readHash(r *rdb.Reader, gen uint32, as SizeRule) Value {
	h := NewHash(gen)
	h.Fields.BeginEdit()
	defer h.Fields.EndEdit()
	if as == KeepBig {
		h.Grow()
	}
	most := HashSmallFieldsMax
	if as == ByFirstReleaseRules {
		most = HashSmallFieldsMaxFirst
	}
	compact := slices.Contains([]rdb.Type{rdb.HashListpack, rdb.HashZiplist, rdb.HashFieldsPack}, r.Type())
	loose := as.byRules() && !compact
	var loaded dict.Loaded
	for f := range r.Fields() {
		if loose {
			h.GrowFor(f.Name, f.Value)
		}
		if !h.Fields.Load(&loaded, UnsafeString(f.Name), UnsafeString(f.Value)) {
			r.Reject("a field of a hash is there twice")
		}
		if as.byRules() && h.Size() > most {
			h.Grow()
		}
		switch tooLate := f.Deadline > FieldDeadlineMax; {
		case tooLate && r.Newer() && r.Type() == rdb.HashFieldsValkey: // Valkey has no such limit.
			r.Unsupported("a hash field that expires 2^46 milliseconds after 1970 or later")
		case tooLate:
			r.Reject("a deadline of a field is too late")
		case f.Deadline != 0:
			h.SetDeadline(UnsafeString(f.Name), f.Deadline)
		}
		checkSize(r, h)
	}
	if as.mustUnpack(r) {
		h.Grow()
		checkSize(r, h)
	}
	return Value{Obj: h}
}

func (h *Hash) WriteParts(w *PartWriter) {
	w.Begin(kindHash, boolNumber(h.Fields.Big()), boolNumber(h.Deadlines != nil))
	for field, val := range h.Fields.All() {
		if !w.Element() {
			return
		}
		w.Buf = AppendNumbers(AppendString(AppendString(w.Buf, field), val), uint64(h.Deadline(field)))
	}
}

func readHashPart(r PartReader) Value {
	h := ResumeParts(r, NewHash)
	if r.flag() {
		h.Grow()
	}
	if r.flag() {
		h.EnableDeadlines()
	}
	for r.More() {
		field, val, at := UnsafeString(r.Bytes()), UnsafeString(r.Bytes()), r.Uvarint()
		if r.Require(at <= FieldDeadlineMax && h.load(field, val)) && at != 0 {
			h.SetDeadline(field, int64(at))
		}
	}
	return Value{Obj: h}
}

func (h *Hash) Packed() []byte {
	if h.Deadlines != nil {
		return nil
	}
	return upTo(packedHashBytesMax, h.Fields.Buffer())
}

func unpackHash(old Collection, packed []byte, gen uint32) Collection {
	return Reuse(old, Hash{generation: generation{gen}, Fields: dict.FromBuffer[string](packed)})
}

// A hash with field deadlines leaves the cluster in the encoding of Redis 7.4, so that an older server rejects it
// instead of keeping the fields forever.

func (h *Hash) export(w *rdb.Writer, key string, deadline int64) bool {
	first := h.FirstDeadline()
	if first != 0 {
		w.Key(key, rdb.HashFields, deadline)
		w.HashFields(h.Size(), first, h.Fields.All(), h.Deadline)
	}
	return first != 0
}

func (h *Hash) dump(w *rdb.Writer, l LogRules) bool {
	first := h.FirstDeadline()
	if first != 0 {
		w.Type(rdb.HashFields)
		w.HashFields(h.Length(l), first, h.Present(l), h.Deadline)
	}
	return first != 0
}

// hintExpiring marks a hash that has had field deadlines.
const hintExpiring = 1

func (h *Hash) hint() byte { return byte(boolNumber(h.Deadlines != nil)) * hintExpiring }

func (h *Hash) takeHint(hint byte) bool {
	h.EnableDeadlines()
	return hint == hintExpiring
}

// writeExtra writes { deadline uvarint }* in the order of the fields, with 0 for none.
func (h *Hash) writeExtra(write func([]byte)) {
	if h.FirstDeadline() == 0 {
		return
	}
	var buf [binary.MaxVarintLen64]byte
	for field := range h.Fields.All() {
		write(binary.AppendUvarint(buf[:0], uint64(h.Deadline(field))))
	}
}

func (h *Hash) readExtra(d *Decoder) (newer bool) {
	for field := range h.Fields.All() {
		if at := d.Uvarint(); at > FieldDeadlineMax {
			d.Bad = true
		} else if at != 0 {
			h.SetDeadline(field, int64(at))
		}
	}
	return false
}
