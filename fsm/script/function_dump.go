package script

import (
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A function dump is an RDB payload of library sources, so Redis and Redoubt can restore each other's dumps.

func functionDump(tx *engine.Tx, _ *command.Call, r command.Reply) {
	if !tx.Borrow(cmdutil.DumpFactor*stateOf(tx).Functions.Bytes, r) {
		return
	}
	r.Bulk(dumpOf(stateOf(tx).Functions.Libs))
}

func dumpOf(libs []*Library) []byte {
	w := rdb.NewPayload()
	for _, l := range libs {
		w.Function(l.Code)
	}
	return w.Payload()
}

func functionRestore(tx *engine.Tx, c *command.Call, r command.Reply) {
	policy := "append"
	if len(c.Args) > 3 {
		policy = unicode15.ToLower(string(c.Args[3]))
	}
	switch {
	case len(c.Args) > 4:
		r.Error(cmdutil.ErrSubcommandArgs(c))
		return
	case policy != "append" && policy != "flush" && policy != "replace":
		r.Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		return
	}
	libs, errText := readDump(tx, c.Args[2])
	if errText == "" {
		errText = restoreLibraries(tx, libs, policy)
	}
	if errText != "" {
		r.Error(errText)
		return
	}
	args := c.Args
	if tx.HasLevel(release.LevelNewerPayloads) && tx.State.Propagation.Listen != nil {
		args = slices.Clone(args)
		args[2] = dumpOf(libs) // A Redis replica may be older than the server that made the dump.
	}
	tx.Propagate(args...)
	r.Simple("OK")
}

// readDump loads the libraries of a dump.
func readDump(tx *engine.Tx, dump []byte) (libs []*Library, errText string) {
	in := new(rdb.Reader)
	if !cmdutil.OpenPayload(tx, in, dump) {
		return nil, cmdutil.ErrDumpChecksum
	}
	seen := map[string]bool{}
	for !in.AtEnd() {
		tx.LimitPayload(in)
		code, err := in.Function()
		switch {
		case errors.Is(err, rdb.ErrValueTooLarge):
			return nil, command.ErrOOM
		case errors.Is(err, rdb.ErrOldFunction):
			return nil, "ERR Pre-GA function format not supported"
		case errors.Is(err, rdb.ErrUnknown):
			return nil, "ERR given type is not a function"
		case err != nil || len(code) > functionBytesMax:
			return nil, "ERR Failed loading library data"
		}
		lib, errText := loadLibrary(tx, string(code))
		switch {
		case errText != "":
			return nil, errText
		case seen[lib.name]:
			return nil, "ERR Library '" + lib.name + "' already exists"
		}
		seen[lib.name] = true
		libs = append(libs, lib)
	}
	return libs, ""
}

// restoreLibraries installs the libraries under the APPEND, REPLACE or FLUSH policy. On error it changes nothing.
func restoreLibraries(tx *engine.Tx, libs []*Library, policy string) (errText string) {
	all := Functions{}
	if policy != "flush" {
		all = *stateOf(tx).Functions
	}
	// A function may move between two replaced libraries, so remove all replaced libraries before adding any.
	if policy == "replace" && tx.HasLevel(release.LevelMovedFunctions) {
		kept := Functions{Libs: slices.DeleteFunc(slices.Clone(all.Libs), func(old *Library) bool {
			return slices.ContainsFunc(libs, func(l *Library) bool { return l.name == old.name })
		})}
		all, _ = kept.with(nil) // Fewer libraries cannot collide.
	}
	for _, l := range libs {
		old := all.lib(l.name)
		if old != nil && policy == "append" {
			return "ERR Library " + l.name + " already exists"
		}
		if all, errText = all.with(old, l); errText != "" {
			return errText
		}
	}
	*stateOf(tx).Functions = all
	return ""
}
