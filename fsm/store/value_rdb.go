package store

import "github.com/redoubtdb/redoubt/fsm/rdb"

// SizeRule selects the encoding of a loaded collection.
type SizeRule uint8

const (
	KeepSmall SizeRule = iota
	KeepBig
	ByRedisRules        // by the listpack limits of Redis 7.0
	ByFirstReleaseRules // by the limits below release.LevelHashes
)

func (as SizeRule) byRules() bool { return as >= ByRedisRules }

// mustUnpack reports whether the hash or sorted set that was just read must not stay packed, because not every server
// could read it in that form. It is false for the readers of RESTORE below level 15.
func (as SizeRule) mustUnpack(r *rdb.Reader) bool {
	return as.byRules() && r.ShortBackLengths && r.Ambiguous
}

// checkSize fails a reader with a limit once the collection that is being read has outgrown it.
func checkSize(r *rdb.Reader, c Collection) {
	if r.LimitsValues() {
		r.CheckValueBytes(c.MemUsage())
	}
}

// ReadRDB reads the next value for an item of generation gen. The caller must check r.Err.
func ReadRDB(r *rdb.Reader, gen uint32, as SizeRule) Value {
	t := TypeOf(r)
	if t == nil {
		r.Reject("a value of an unknown type")
		return Value{}
	}
	return t.ReadRDB(r, gen, as)
}

// TypeOf returns the type of the next value, or nil.
func TypeOf(r *rdb.Reader) *Type {
	if k := r.Type().Kind(); k != rdb.KindModule {
		return Kind(k - rdb.KindString).Type() // Both packages number Redis's own types in the same order.
	}
	return ModuleType(r.Module())
}

// Redis's own types have state for which the format of Redis 7.0 has no place, and implement these interfaces for it. A
// module type has its own format, and cannot implement them.
type (
	// hinted is a collection whose encoding does not follow from its RDB form. A hint of 0 is none.
	hinted interface {
		hint() byte
		takeHint(hint byte) (valid bool)
	}
	// extended is a collection with data that snapshots keep beside it.
	extended interface {
		writeExtra(write func(piece []byte))
		readExtra(d *Decoder) (newer bool)
	}
	// dumper and exporter return false, and write nothing, if the form of Redis 7.0 will do.
	dumper interface {
		dump(w *rdb.Writer, l LogRules) bool
	}
	exporter interface {
		export(w *rdb.Writer, key string, deadline int64) bool
	}
)

// extendedModule is like extended, for a type whose module's format does not hold all of its state.
type extendedModule interface {
	WriteExtra(write func(piece []byte))
	ReadExtra(d *Decoder)
}

// Hint returns what a snapshot must record of the value's encoding, or 0.
func (v Value) Hint() byte {
	if v.Kind() == KindString {
		return v.stringHint()
	}
	if c, ok := v.Obj.(hinted); ok {
		return c.hint()
	}
	return 0
}

// HintedRule returns the rule by which a value of a snapshot must be read to get its encoding back.
func HintedRule(t rdb.Type, hint byte) SizeRule {
	if t == rdb.Hash || t == rdb.Zset || t == rdb.Set && hint == hintBig {
		return KeepBig
	}
	return KeepSmall
}

// WithHint applies a hint other than 0 to a loaded value. It reports false if the hint is invalid for the value.
func (v Value) WithHint(hint byte) (Value, bool) {
	if v.Kind() == KindString {
		return v.withStringHint(hint)
	}
	c, ok := v.Obj.(hinted)
	return v, ok && c.takeHint(hint)
}

// WriteExtra passes on what a snapshot keeps beside the value, if anything. write must not retain a piece.
func (v Value) WriteExtra(write func(piece []byte)) {
	if c, ok := v.Obj.(extended); ok {
		c.writeExtra(write)
	} else if c, ok := v.Obj.(extendedModule); ok {
		c.WriteExtra(write)
	}
}

// ReadExtra applies the output of WriteExtra to a loaded value. newer reports state that needs release.LevelCommands.
func (v Value) ReadExtra(d *Decoder) (newer bool) {
	if c, ok := v.Obj.(extendedModule); ok {
		c.ReadExtra(d)
		return false // The level of the type covers it.
	}
	c, ok := v.Obj.(extended)
	return ok && c.readExtra(d)
}

// Dump writes the type and the value of a DUMP payload. It leaves out what has expired.
func (v Value) Dump(w *rdb.Writer, l LogRules) {
	if c, ok := v.Obj.(dumper); ok && c.dump(w, l) {
		return
	}
	if c, ok := v.Obj.(Collection); ok {
		w.Type(c.RDBType())
		c.WriteRDB(w)
		return
	}
	w.Type(rdb.String)
	w.String(v.Text())
}

// Restored completes a value that was read from a DUMP payload; rest is what follows it there.
func (v Value) Restored(rest []byte) {
	if c, ok := v.Obj.(interface{ Restored(rest []byte) }); ok {
		c.Restored(rest)
	}
}

// Export writes the key and its value into an RDB file for other servers.
func (it *Item) Export(w *rdb.Writer) {
	v := it.Value()
	if c, ok := v.Obj.(exporter); ok && c.export(w, it.Key(), it.ExpireAt()) {
		return
	}
	if c, ok := v.Obj.(Collection); ok {
		w.Key(it.Key(), c.RDBType(), it.ExpireAt())
		c.WriteRDB(w)
		return
	}
	w.Key(it.Key(), rdb.String, it.ExpireAt())
	w.String(v.Text())
}
