package statscmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/observe/callstats"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// SlowLog is the table of SLOWLOG.
var SlowLog = []commands.Entry[Env]{{
	Spec: commands.Container("server", "slowlog", "2.2.12", "Reads the log of slow commands."),
	Subs: []commands.Entry[Env]{
		commands.Server("slowlog|get [count]", -2, command.Admin|commands.AnyTime, "2.2.12", Env.slowlogGet,
			"Returns the newest entries: 10 by default, or all for -1.").
			WithComplexity("O(N) where N is the number of entries returned").
			WithTips("request_policy:all_nodes", commands.Nondeterministic).As(effect.Operation),
		commands.Help[Env]("server", "slowlog", "6.2.0"),
		commands.Server("slowlog|len", 2, command.Admin|commands.AnyTime, "2.2.12", Env.slowlogLen,
			"Counts the entries.").WithTips("request_policy:all_nodes", "response_policy:agg_sum",
			commands.Nondeterministic).As(effect.Operation),
		commands.Server("slowlog|reset", 2, command.Admin|commands.AnyTime, "2.2.12", Env.slowlogReset,
			"Empties the log.").WithComplexity("O(N) where N is the number of entries").
			WithTips("request_policy:all_nodes", "response_policy:all_succeeded").As(effect.Operation),
	},
}}

// CommandLog is the table of COMMANDLOG.
var CommandLog = []commands.Entry[Env]{{
	Spec: commands.Container("server", "commandlog", "8.1.0", "Reads the logs of slow and of large commands."),
	Subs: []commands.Entry[Env]{
		commands.Server("commandlog|get count type(SLOW | LARGE-REQUEST | LARGE-REPLY)", 4,
			command.Admin|commands.AnyTime, "8.1.0", Env.commandlogGet, "Returns the newest entries.").
			WithComplexity("O(N) for N entries returned").
			WithTips("request_policy:all_nodes", commands.Nondeterministic).As(effect.Operation),
		commands.Help[Env]("server", "commandlog", "8.1.0"),
		commands.Server("commandlog|len type(SLOW | LARGE-REQUEST | LARGE-REPLY)", 3, command.Admin|commands.AnyTime,
			"8.1.0", Env.commandlogLen, "Counts the entries.").
			WithTips("request_policy:all_nodes", "response_policy:agg_sum", commands.Nondeterministic).
			As(effect.Operation),
		commands.Server("commandlog|reset type(SLOW | LARGE-REQUEST | LARGE-REPLY)", 3, command.Admin|commands.AnyTime,
			"8.1.0", Env.commandlogReset, "Empties a log.").
			WithTips("request_policy:all_nodes", "response_policy:all_succeeded").As(effect.Operation),
	},
}}

func replyLogEntries(w *wire.Writer, log *stats.CommandLog, count []byte) {
	n, ok := command.ParseInt(count)
	if !ok || n < -1 {
		w.Error("ERR count should be greater than or equal to -1")
		return
	}
	entries := log.Get(int(n))
	w.Array(len(entries))
	for _, entry := range entries {
		w.Array(6)
		w.Int(entry.ID)
		w.Int(entry.At.Unix())
		w.Int(entry.Value)
		w.BulkStrings(entry.Args)
		w.BulkString(entry.Client)
		w.BulkString(clientName(entry))
	}
}

// clientName names a client of a proxy by its address, unless it has named itself. Libraries take the fields of an
// entry by position, so there can be no new one. A real name has no spaces.
func clientName(entry stats.LogEntry) string {
	if entry.Name == "" && entry.ProxySaysClient != "" {
		return "proxy says " + entry.ProxySaysClient
	}
	return entry.Name
}

func (e Env) slowlogGet(w *wire.Writer, args [][]byte) {
	switch log := &e.Calls.Logs[callstats.SlowLog]; len(args) {
	case 2:
		replyLogEntries(w, log, []byte("10"))
	case 3:
		replyLogEntries(w, log, args[2])
	default:
		w.Error(commands.ErrUnknownArgs("SLOWLOG", args[1]))
	}
}

func (e Env) slowlogLen(w *wire.Writer, _ [][]byte) {
	w.Int(int64(e.Calls.Logs[callstats.SlowLog].Len()))
}

func (e Env) slowlogReset(w *wire.Writer, _ [][]byte) {
	e.Calls.Logs[callstats.SlowLog].Reset()
	w.Simple("OK")
}

// commandLogOf returns the log of a type, or replies an error and returns nil.
func (e Env) commandLogOf(w *wire.Writer, name []byte) *stats.CommandLog {
	if log := e.Calls.Log(name); log != nil {
		return log
	}
	w.Error("ERR type should be one of the following: slow, large-request, large-reply")
	return nil
}

func (e Env) commandlogGet(w *wire.Writer, args [][]byte) {
	if log := e.commandLogOf(w, args[3]); log != nil {
		replyLogEntries(w, log, args[2])
	}
}

func (e Env) commandlogLen(w *wire.Writer, args [][]byte) {
	if log := e.commandLogOf(w, args[2]); log != nil {
		w.Int(int64(log.Len()))
	}
}

func (e Env) commandlogReset(w *wire.Writer, args [][]byte) {
	if log := e.commandLogOf(w, args[2]); log != nil {
		log.Reset()
		w.Simple("OK")
	}
}
