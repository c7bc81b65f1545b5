package generic

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// DUMP and RESTORE transfer values between servers in the RDB encoding (package rdb).
var dumpCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "dump key", Arity: 2, Flags: command.ReadOnly, Group: "generic", Since: "2.6.0",
		Keys: []command.KeySpec{engine.KeyAt(1, command.RO|command.Access)}, Tips: engine.TipsVaries,
		Summary: "Returns the serialized value of a key.", Complexity: "O(N) for a value of N elements or bytes",
	}, Run: dump},
	{Spec: command.Spec{
		Syntax: "restore key ttl serialized-value [REPLACE]@3.0.0 [ABSTTL]@5.0.0 [IDLETIME seconds]@5.0.0 " +
			"[FREQ frequency]@5.0.0",
		Arity: -4, Flags: command.Write | command.DenyOOM, Group: "generic", Since: "2.6.0", Categories: []string{"dangerous"},
		Keys:    []command.KeySpec{engine.KeyAt(1, command.OW|command.Update)},
		Summary: "Creates a key from a serialized value.", Complexity: "O(N) for a value of N elements or bytes, O(N*log(N)) for a sorted set",
	}, Run: restore, Amplifies: true},
	{Spec: command.Spec{
		Syntax: "restore-asking key ttl serialized-value [REPLACE]@3.0.0 [ABSTTL]@5.0.0 [IDLETIME seconds]@5.0.0 " +
			"[FREQ frequency]@5.0.0",
		Arity: -4, Flags: command.Write | command.DenyOOM | command.Asking, Group: "server", Since: "3.0.0",
		Categories: []string{"keyspace", "dangerous"}, Keys: []command.KeySpec{engine.KeyAt(1, command.OW|command.Update)},
		Summary: "Restores a key during a Redis Cluster slot migration.", Complexity: "O(N) for a value of N elements or bytes, O(N*log(N)) for a sorted set",
	}, Run: restore, Amplifies: true},
}

const (
	errBusyKey    = "BUSYKEY Target key name already exists."
	errDumpFormat = "ERR Bad data format"
)

// dumpStepBytes is how much of a value is encoded and checksummed in one step.
const dumpStepBytes = 4

func dump(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := tx.Lookup(c.Args[1])
	if it == nil {
		r.Null()
		return
	}
	if size := int(it.CountedSize()); !tx.Afford(size/dumpStepBytes) || !tx.Borrow(cmdutil.DumpFactor*size, r) {
		return
	}
	w := rdb.NewPayload()
	w.PacksAll = !tx.HasLevel(release.Level070)
	unlinkedValue(it).Dump(w, tx)
	r.Bulk(w.Payload())
}

type restoreOptions struct {
	replace, absolute bool
	idle, freq        int64  // IDLETIME in seconds and FREQ, or -1 if not given
	extra             []byte // see store.Value.WriteExtra
}

func restore(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseRestoreOptions(tx, c.Args[4:], r)
	if !ok {
		return
	}
	key := c.Args[1]
	old := tx.Lookup(key)
	if old != nil && !o.replace {
		r.Error(errBusyKey)
		return
	}
	ttl, ok := cmdutil.IntAtLeast(c.Args[2], 0, "ERR Invalid TTL value, must be >= 0", r)
	if !ok {
		return
	}
	v, ok := decodePayload(tx, c.Args[3], o.extra, r)
	if !ok {
		return
	}
	if l, linked := v.Obj.(datatype.Linked); linked && !l.CanRestore(tx, key, r) {
		return
	}
	if ttl != 0 && !o.absolute {
		ttl += tx.Clock // an overflow counts as already expired, as in Redis
	}
	if ttl != 0 && ttl <= tx.Now {
		if old != nil {
			tx.DeleteAndNotify(key, old)
		}
	} else {
		overwrite := tx.Overwriting(key, v.Kind())
		tx.Replace(key, v, ttl)
		restoreAccessInfo(tx, key, o)
		tx.Event(command.EventGeneric, "restore", key)
		overwrite.Notify(tx, key)
	}
	r.Simple("OK")
}

// decodePayload decodes a DUMP payload. A string value is valid only until the next payload is read.
func decodePayload(tx *engine.Tx, payload, extra []byte, r command.Reply) (v store.Value, ok bool) {
	in := &tx.State.Payload
	defer in.Release()
	ofModule := len(payload) > 0 && rdb.Type(payload[0]) == rdb.Module
	newer := tx.HasLevel(release.LevelNewerPayloads)
	if ofModule && !newer && tx.HasLevel(release.LevelSketches) {
		// A module's encoding has a version of its own, so that of the server which made the payload does not matter.
		payload = rdb.DowngradePayload(payload)
	}
	if !cmdutil.OpenPayload(tx, in, payload) {
		r.Error(cmdutil.ErrDumpChecksum)
		return v, false
	}
	tx.LimitPayload(in)
	in.KeepsActiveTimes = tx.HasLevel(release.LevelRedis8)
	if ofModule || newer && rdb.Type(payload[0]).Kind() == 0 { // Metadata may precede a module's value.
		in.KnowsModule = store.KnowsModuleAt(tx.State.Level)
	}
	if _, err := in.Value(); err == nil {
		if size := in.BitmapBytes(); size > 0 && !tx.AffordBytes(size) {
			return v, false
		}
		v = store.ReadRDB(in, tx.State.Gen, tx.State.Sizes)
	}
	switch err := in.Err(); {
	case errors.Is(err, rdb.ErrValueTooLarge):
		tx.Refuse(r)
		return v, false
	case newer && in.Lacking() != "": // Tools look for Redis's text, so that comes first.
		r.Error(errDumpFormat + " (not supported: " + in.Lacking() + ")")
		return v, false
	case err != nil:
		r.Error(errDumpFormat)
		return v, false
	}
	if len(extra) > 0 {
		d := store.Decoder{Rest: extra}
		v.ReadExtra(&d)
		if d.Bad {
			r.Error(errDumpFormat)
			return v, false
		}
	} else if tx.HasLevel(release.LevelCommands) {
		v.Restored(in.Buffered())
	}
	return v, true
}

// restoreAccessInfo applies IDLETIME or FREQ to the restored key.
func restoreAccessInfo(tx *engine.Tx, key []byte, o restoreOptions) {
	if o.idle < 0 && o.freq < 0 {
		return
	}
	if it := tx.Keyspace.Get(tx.HashOf(key), key); it != nil {
		uses := o.freq
		if uses < 0 {
			uses = engine.LFUInitial
		}
		engine.SetAccess(it, uses, max(o.idle, 0), tx.Clock/1000)
	}
}

func parseRestoreOptions(tx *engine.Tx, args [][]byte, r command.Reply) (o restoreOptions, ok bool) {
	o.idle, o.freq = -1, -1
	for ; len(args) > 0; args = args[1:] {
		switch more := len(args) > 1; {
		case engine.IsOption(args[0], "replace"):
			o.replace = true
		case engine.IsOption(args[0], "absttl"):
			o.absolute = true
		case engine.IsOption(args[0], "idletime") && more && o.freq < 0:
			if o.idle, ok = cmdutil.IntAtLeast(args[1], 0, "ERR Invalid IDLETIME value, must be >= 0", r); !ok {
				return o, false
			}
			args = args[1:]
		case engine.IsOption(args[0], "freq") && more && o.idle < 0:
			if o.freq, ok = engine.IntArg(args[1], r); !ok {
				return o, false
			}
			if o.freq < 0 || o.freq > engine.LFUMax {
				r.Error("ERR Invalid FREQ value, must be >= 0 and <= 255")
				return o, false
			}
			args = args[1:]
		case engine.IsOption(args[0], "extra") && more && tx.Imports && tx.HasLevel(release.Level100):
			o.extra, args = args[1], args[1:] // Only the exact stream of another node has this option.
		default:
			r.Error(command.ErrSyntax)
			return o, false
		}
	}
	return o, true
}
