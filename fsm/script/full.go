package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// overdraftBytesMax is how far a run that has no room may grow the data before it has removed as much.
const overdraftBytesMax = 64 << 10

// overdraft lets a script store although the budget has no room, if it leaves the data smaller in the end. A script
// that removes jobs usually also counts them, or adds an event.
type overdraft struct {
	dataBefore int64
	used       bool
}

func dataBytes(tx *engine.Tx) int64 { return tx.State.DBs[0].Total.Bytes }

// admits reports whether a call may store that many bytes. Beyond the budget they count as working memory, because the
// undo log keeps what the script has removed.
func (o *overdraft) admits(tx *engine.Tx, bytes int64) bool {
	if bytes <= tx.Room() {
		return true
	}
	if !tx.HasLevel(release.LevelReserves) || dataBytes(tx)+bytes > o.dataBefore+overdraftBytesMax {
		return false
	}
	o.used = true
	return tx.Hold(int(bytes))
}

// settle returns the error of a run that has ended with err. That is a fatal one if the run has not paid back.
func (o *overdraft) settle(tx *engine.Tx, st *lua.State, err *lua.Error) *lua.Error {
	commits := err == nil || !err.Fatal
	if commits && o.used && dataBytes(tx) >= o.dataBefore {
		return st.Protect(st.Exhaust)
	}
	return err
}

// NeedsMemory reports whether a call runs a script whose declared flags keep it from starting above maxmemory.
func NeedsMemory(tx *engine.Tx, c *command.Call) bool {
	if !c.Spec.RunsScript() || !c.Spec.ArityOK(len(c.Args)) {
		return false
	}
	flags, known := declaredFlags(tx, c)
	return known && flags&(flagCompat|flagNoWrites|flagAllowOOM) == 0
}

func declaredFlags(tx *engine.Tx, c *command.Call) (flags scriptFlags, known bool) {
	source := store.UnsafeString(c.Args[1])
	switch c.Spec.Name {
	case "fcall", "fcall_ro":
		if f := stateOf(tx).Functions.find(c.Args[1]); f != nil {
			return f.flags, true
		}
		return 0, false
	case "evalsha", "evalsha_ro":
		if source, known = findScript(tx, unicode15.ToLower(source)); !known {
			return 0, false
		}
	}
	flags, _, errText := parseShebang(tx, source)
	return flags, errText == ""
}
