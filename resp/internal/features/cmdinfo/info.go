package cmdinfo

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// WriteInfo writes the ten elements of COMMAND INFO.
func WriteInfo(w *wire.Writer, s *command.Spec) {
	first, last, step := s.KeyRange()
	w.Array(10)
	w.BulkString(s.Name)
	w.Int(int64(s.Arity))
	w.SimpleSet("", s.Flags.Names())
	w.Int(int64(first))
	w.Int(int64(last))
	w.Int(int64(step))
	w.SimpleSet("@", s.ACL().Names())
	w.BulkSet(s.Tips)
	w.Set(len(s.Keys))
	for i := range s.Keys {
		writeKeySpec(w, &s.Keys[i])
	}
	w.Set(len(s.Subcommands))
	for _, sub := range s.Subcommands {
		WriteInfo(w, sub)
	}
}

func writeKeySpec(w *wire.Writer, k *command.KeySpec) {
	w.Map(3)
	w.BulkString("flags")
	w.SimpleSet("", k.Flags.Names())
	w.BulkString("begin_search")
	switch {
	case k.Unknown():
		beginSpec(w, "unknown", 0)
	case k.Keyword != "":
		beginSpec(w, "keyword", 2)
		w.StringField("keyword", k.Keyword)
		w.IntField("startfrom", k.StartFrom)
	default:
		beginSpec(w, "index", 1)
		w.IntField("index", k.Index)
	}
	w.BulkString("find_keys")
	switch {
	case k.Unknown():
		beginSpec(w, "unknown", 0)
	case k.KeyNum:
		beginSpec(w, "keynum", 3)
		w.IntField("keynumidx", k.KeyNumIndex)
		w.IntField("firstkey", k.FirstKey)
		w.IntField("keystep", max(k.Step, 1))
	default:
		beginSpec(w, "range", 3)
		w.IntField("lastkey", k.Last)
		w.IntField("keystep", k.Step)
		w.IntField("limit", k.Limit)
	}
}

// beginSpec starts one half of a key specification. The caller writes the fields.
func beginSpec(w *wire.Writer, kind string, fields int) {
	w.Map(2)
	w.StringField("type", kind)
	w.BulkString("spec")
	w.Map(fields)
}
