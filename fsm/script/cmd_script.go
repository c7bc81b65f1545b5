package script

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// EVAL, EVALSHA and FCALL are flagged MayReplicate, because whether a script writes is known only once it runs. The _RO
// variants are plain reads.
var evalCommands = []engine.Command{
	evalCommand("eval script numkeys [key...] [arg...]", "2.6.0", eval, command.MayReplicate, "Runs a script."),
	evalCommand("evalsha sha1 numkeys [key...] [arg...]",
		"2.6.0", evalsha, command.MayReplicate, "Runs a script that was loaded, by its SHA-1."),
	evalCommand("eval_ro script numkeys [key...] [arg...]",
		"7.0.0", eval, command.ReadOnly, "Runs a script that only reads."),
	evalCommand("evalsha_ro sha1 numkeys [key...] [arg...]",
		"7.0.0", evalsha, command.ReadOnly, "Runs a loaded script that only reads, by its SHA-1."),
}

// evalCommand describes a command with the arguments "script numkeys key... arg...".
func evalCommand(syntax, since string, run engine.Executor, f command.Flags, summary string) engine.Command {
	keys := command.RW | command.Access | command.Update
	if f == command.ReadOnly {
		keys = command.RO | command.Access
	}
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Group: "scripting", Since: since,
		Flags: f | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys | command.MovableKeys,
		Keys:  cmdutil.CountedKeys(2, keys),

		Summary: summary, Complexity: "Depends on the script.",
	}, Run: run}
}

var scriptSubcommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "script|debug mode(YES | SYNC | NO)",
		Arity:  3, Flags: command.NoScript, Effect: effect.ConnectionQuery, Group: "scripting", Since: "3.2.0",
		Summary: "Sets the debug mode; only NO is supported.", Complexity: "O(1)",
	}, Run: scriptDebug},
	scriptCommand("script|exists sha1...", -3, 0, "2.6.0", scriptExists,
		[]string{"request_policy:all_shards", "response_policy:agg_logical_and"}, "Checks which scripts are loaded."),
	scriptCommand("script|flush async[ASYNC | SYNC]@6.2.0", -2, command.MayReplicate, "2.6.0", scriptFlush,
		[]string{"request_policy:all_nodes", "response_policy:all_succeeded"}, "Empties the script cache."),
	group.Help("script|help", "5.0.0", scriptHelp),
	scriptCommand("script|kill", 2, command.AllowBusy, "2.6.0", scriptKill,
		[]string{"request_policy:all_shards", "response_policy:one_succeeded"}, "Stops a long-running script that has not written."),
	scriptCommand("script|load script", 3, command.Stale|command.MayReplicate, "2.6.0", scriptLoad,
		[]string{"request_policy:all_nodes", "response_policy:all_succeeded"}, "Loads a script, and returns its SHA-1."),
	{Spec: command.Spec{
		Syntax: "script|show sha1",
		Arity:  3, Flags: command.NoScript | command.Stale, Group: "scripting", Since: "8.0.0",
		Summary: "Returns the source of a loaded script.", Complexity: "O(1)",
	}, Run: scriptShow},
}

func scriptCommand(syntax string, arity int, f command.Flags, since string, run engine.Executor, tips []string, summary string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: f | command.NoScript, Group: "scripting", Since: since, Tips: tips,
		Summary: summary, Complexity: "O(N) for N scripts or bytes of source",
	}, Run: run}
}

// splitKeys splits the arguments after numkeys into KEYS and ARGV.
func splitKeys(c *command.Call, r command.Reply) (keys, args [][]byte, ok bool) {
	n, ok := engine.IntArg(c.Args[2], r)
	rest := c.Args[3:]
	switch {
	case !ok:
		return nil, nil, false
	case n > int64(len(rest)):
		r.Error("ERR Number of keys can't be greater than number of args")
		return nil, nil, false
	case n < 0:
		r.Error("ERR Number of keys can't be negative")
		return nil, nil, false
	}
	return rest[:n], rest[n:], true
}

func eval(tx *engine.Tx, c *command.Call, r command.Reply) {
	keys, args, ok := splitKeys(c, r)
	if !ok || !mayCompile(tx, len(c.Args[1]), r) {
		return
	}
	sha := SHA(c.Args[1])
	s, errText := stateOf(tx).Compiler.script(tx, sha, c.Args[1])
	if errText != "" {
		r.Error(errText)
		return
	}
	if tx.Write {
		cacheEvaluated(tx, stateOf(tx).Cache, sha, s.source) // the script runs even if the cache is full
	} else {
		requestLoad(tx, sha, s.source)
	}
	runScript(tx, c, sha, s, keys, args, r)
}

const (
	shaBytes    = 40
	errNoScript = "NOSCRIPT No matching script. Please use EVAL."
)

func evalsha(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args[1]) != shaBytes {
		r.Error(errNoScript)
		return
	}
	keys, args, ok := splitKeys(c, r)
	if !ok {
		return
	}
	sha := unicode15.ToLower(string(c.Args[1]))
	source, ok := findScript(tx, sha)
	if !ok {
		refuseStart(tx, c, r, errNoScript)
		return
	}
	s, errText := stateOf(tx).Compiler.script(tx, sha, store.UnsafeBytes(source))
	if errText != "" {
		r.Error(errText)
		return
	}
	if tx.Write {
		stateOf(tx).Cache.touch(sha)
	} else {
		requestLoad(tx, sha, s.source)
	}
	runScript(tx, c, sha, s, keys, args, r)
}

func runScript(tx *engine.Tx, c *command.Call, sha string, s *compiled, keys, args [][]byte, r command.Reply) {
	if onlyInspects(tx, s.source) {
		return
	}
	ro := c.Spec.Is(command.ReadOnly)
	if errText := checkFlags(tx, s.flags, ro); errText != "" {
		refuseStart(tx, c, r, errText)
		return
	}
	run := takeRun(c, sha, s.flags, keys)
	defer run.release()
	st := newRun(tx, environmentsOf(tx).eval, run, r)
	defer st.Release()
	defer tx.Unpin()
	err := st.Protect(func() {
		st.SetGlobal("KEYS", stringTable(st, keys))
		st.SetGlobal("ARGV", stringTable(st, args))
	})
	if err != nil {
		run.noteStop(err)
		refuseStart(tx, c, r, run.errorText(err))
		return
	}
	run.execute(st, st.Load(s.proto), nil, r)
}

func scriptDebug(_ *engine.Tx, c *command.Call, r command.Reply) {
	switch {
	case engine.IsOption(c.Args[2], "no"):
		r.Simple("OK")
	case engine.IsOption(c.Args[2], "yes"), engine.IsOption(c.Args[2], "sync"):
		r.Error("ERR the debugger is not supported: scripts run inside the log")
	default:
		r.Error("ERR Use SCRIPT DEBUG YES/SYNC/NO")
	}
}

func scriptExists(tx *engine.Tx, c *command.Call, r command.Reply) {
	r.Array(len(c.Args) - 2)
	for _, sha := range c.Args[2:] {
		_, ok := stateOf(tx).Cache.bySHA[unicode15.ToLower(string(sha))]
		r.Int(engine.BoolInt(ok))
	}
}

func scriptShow(tx *engine.Tx, c *command.Call, r command.Reply) {
	if source, ok := findScript(tx, unicode15.ToLower(string(c.Args[2]))); ok {
		r.BulkString(source)
	} else {
		r.Error("NOSCRIPT No matching script.")
	}
}

func scriptFlush(tx *engine.Tx, c *command.Call, r command.Reply) {
	switch {
	case len(c.Args) > 3, len(c.Args) == 3 && !engine.IsOption(c.Args[2], "sync") && !engine.IsOption(c.Args[2], "async"):
		r.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	case !tx.Write:
		r.Error(command.ErrReadOnly)
		return
	}
	*stateOf(tx).Cache = Cache{}
	stateOf(tx).Compiler.flush()
	r.Simple("OK")
}

// scriptKill handles SCRIPT KILL and FUNCTION KILL when no script is running. Otherwise the server intercepts them.
func scriptKill(_ *engine.Tx, _ *command.Call, r command.Reply) {
	r.Error("NOTBUSY No scripts in execution right now.")
}

func scriptLoad(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !tx.Write {
		r.Error(command.ErrReadOnly)
		return
	}
	if !mayCompile(tx, len(c.Args[2]), r) {
		return
	}
	sha := SHA(c.Args[2])
	s, errText := stateOf(tx).Compiler.script(tx, sha, c.Args[2])
	switch {
	case errText != "":
		r.Error(errText)
	case !stateOf(tx).Cache.add(sha, s.source):
		r.Error(errScriptCacheIsFull)
	default:
		r.BulkString(sha)
	}
}

// CacheCommand is the internal command that caches a script which EVAL has run as a read.
var CacheCommand = engine.Command{
	Spec: command.Spec{Name: command.CallCacheScript, Arity: 2, Flags: command.NoScript, Group: "scripting"},
	Run: func(tx *engine.Tx, c *command.Call, r command.Reply) {
		if tx.Write {
			cacheEvaluated(tx, stateOf(tx).Cache, SHA(c.Args[1]), string(c.Args[1]))
		}
		r.Simple("OK")
	},
}

var scriptHelpLines = []string{
	"SCRIPT <subcommand> [<arg> ...]. The subcommands are:",
	"DEBUG NO",
	"    Sets the debug mode, which is always off.",
	"EXISTS <sha1> [<sha1> ...]",
	"    Tells for each script whether it is loaded.",
	"FLUSH [ASYNC|SYNC]",
	"    Forgets all scripts, on all nodes.",
	"KILL",
	"    Ends a script that has run for long and has written nothing.",
	"LOAD <script>",
	"    Loads a script without running it.",
	"HELP",
	"    Prints these lines.",
}

func scriptHelp(tx *engine.Tx, c *command.Call, r command.Reply) {
	lines := scriptHelpLines
	if tx.State.Level >= release.LevelCommands { // a script in the log can store these lines
		lines = slices.Insert(slices.Clone(lines), len(lines)-2, "SHOW <sha1>", "    Returns the source of a script.")
	}
	cmdutil.ReplyLines(lines)(tx, c, r)
}
