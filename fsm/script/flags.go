package script

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// scriptFlags are declared in a script's shebang or in a function's registration.
type scriptFlags uint8

const (
	flagNoWrites scriptFlags = 1 << iota
	flagAllowOOM
	flagAllowStale
	flagNoCluster
	flagCrossSlot
	// flagCompat marks a script without a shebang.
	flagCompat
	// flagKeyLocking lets Upstash run a script beside those on other keys. Here scripts that write run one at a time
	// anyway, so it changes nothing, and functions do not keep it.
	flagKeyLocking
)

// scriptFlagNames are in the order in which FUNCTION LIST prints them.
var scriptFlagNames = []struct {
	flag scriptFlags
	name string
}{
	{flagNoWrites, "no-writes"}, {flagAllowOOM, "allow-oom"}, {flagAllowStale, "allow-stale"},
	{flagNoCluster, "no-cluster"}, {flagCrossSlot, "allow-cross-slot-keys"},
}

// flagByName returns 0 for a name that the cluster's level does not know.
func flagByName(tx *engine.Tx, name string) scriptFlags {
	if name == "allow-key-locking" && tx.HasLevel(release.LevelKeyLocking) {
		return flagKeyLocking
	}
	for _, f := range scriptFlagNames {
		if f.name == name {
			return f.flag
		}
	}
	return 0
}

// parseShebang parses the optional "#!lua flags=..." line. rest keeps that line's newline, to preserve line numbers.
func parseShebang(tx *engine.Tx, source string) (flags scriptFlags, rest, errText string) {
	if !strings.HasPrefix(source, "#!") {
		return flagCompat, source, ""
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return 0, "", "ERR Invalid script shebang"
	}
	words := unicode15.Fields(source[:end])
	if words[0] != "#!lua" {
		return 0, "", "ERR Unexpected engine in script shebang: " + words[0]
	}
	for _, w := range words[1:] {
		list, ok := strings.CutPrefix(w, "flags=")
		if !ok {
			return 0, "", "ERR Unknown lua shebang option: " + w
		}
		for name := range strings.SplitSeq(list, ",") {
			f := flagByName(tx, name)
			if f == 0 && name != "" {
				return 0, "", "ERR Unexpected flag in script shebang: " + name
			}
			flags |= f
		}
	}
	return flags, source[end:], ""
}

// checkFlags returns the error that prevents a script with these flags from starting, or "". ro is set for the _RO
// commands.
func checkFlags(tx *engine.Tx, flags scriptFlags, ro bool) (errText string) {
	switch {
	case flags&flagNoCluster != 0 && tx.ActsAsShard():
		return errNoCluster
	case flags&flagNoWrites != 0:
		return ""
	case !ro && tx.Scripts != nil && tx.Scripts.WritesPaused:
		tx.Scripts.Void = command.ScriptPaused
		return errPaused
	case flags&flagCompat != 0:
		return ""
	case tx.Scripts != nil && strings.HasPrefix(tx.Scripts.Refusal, command.ErrReadOnly):
		return tx.Scripts.Refusal // A Redis replica says this to the _RO commands too.
	case ro:
		return "ERR Can not execute a script with write flag using *_ro command."
	case !tx.Write && tx.Scripts == nil: // In the log this happens during an import.
		return errScriptReadOnly
	case !tx.Write && tx.Scripts.Refusal != "":
		return tx.Scripts.Refusal
	case flags&flagAllowOOM == 0 && (tx.OOM || tx.Scripts != nil && tx.Scripts.OOM):
		return errScriptOOM
	}
	return ""
}

const (
	errScriptReadOnly = "READONLY Can not run script with write flag on readonly replica"
	errScriptOOM      = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"
	// errPaused never reaches a client, because the read is abandoned.
	errPaused = "ERR writes are paused"
)
