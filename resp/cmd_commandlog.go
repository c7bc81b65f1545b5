package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/callstats"
	"github.com/redoubtdb/redoubt/resp/stats"
)

var slowlogCommands = []entry{{
	Spec: containerSpec("server", "slowlog", "2.2.12", "Reads the log of slow commands."),
	subs: []entry{
		serverEntry("slowlog|get [count]",
			-2, command.Admin|anyTime, "2.2.12", slowlogGet, "Returns the newest entries: 10 by default, or all for -1.").
			withComplexity("O(N) where N is the number of entries returned").withTips("request_policy:all_nodes", "nondeterministic_output"),
		serverEntry("slowlog|help", 2, anyTime, "6.2.0", help("slowlog"), "Lists the subcommands."),
		serverEntry("slowlog|len", 2, command.Admin|anyTime, "2.2.12", slowlogLen, "Counts the entries.").
			withTips("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"),
		serverEntry("slowlog|reset", 2, command.Admin|anyTime, "2.2.12", slowlogReset, "Empties the log.").
			withComplexity("O(N) where N is the number of entries").withTips("request_policy:all_nodes", "response_policy:all_succeeded"),
	},
}}

var commandlogCommands = []entry{{
	Spec: containerSpec("server", "commandlog", "8.1.0", "Reads the logs of slow and of large commands."),
	subs: []entry{
		serverEntry("commandlog|get count type(SLOW | LARGE-REQUEST | LARGE-REPLY)",
			4, command.Admin|anyTime, "8.1.0", commandlogGet, "Returns the newest entries.").
			withComplexity("O(N) for N entries returned").withTips("request_policy:all_nodes", "nondeterministic_output"),
		serverEntry("commandlog|help", 2, anyTime, "8.1.0", help("commandlog"), "Lists the subcommands."),
		serverEntry("commandlog|len type(SLOW | LARGE-REQUEST | LARGE-REPLY)",
			3, command.Admin|anyTime, "8.1.0", commandlogLen, "Counts the entries.").
			withTips("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"),
		serverEntry("commandlog|reset type(SLOW | LARGE-REQUEST | LARGE-REPLY)",
			3, command.Admin|anyTime, "8.1.0", commandlogReset, "Empties a log.").
			withTips("request_policy:all_nodes", "response_policy:all_succeeded"),
	},
}}

func (c *conn) replyLogEntries(log *stats.CommandLog, count []byte) {
	n, ok := command.ParseInt(count)
	if !ok || n < -1 {
		c.w.Error("ERR count should be greater than or equal to -1")
		return
	}
	entries := log.Get(int(n))
	c.w.Array(len(entries))
	for _, e := range entries {
		c.w.Array(6)
		c.w.Int(e.ID)
		c.w.Int(e.At.Unix())
		c.w.Int(e.Value)
		c.w.BulkStrings(e.Args)
		c.w.BulkString(e.Client)
		c.w.BulkString(e.Name)
	}
}

func slowlogGet(c *conn, args [][]byte) {
	switch log := &c.srv.calls.Logs[callstats.SlowLog]; len(args) {
	case 2:
		c.replyLogEntries(log, []byte("10"))
	case 3:
		c.replyLogEntries(log, args[2])
	default:
		c.w.Error(errUnknownArgs("SLOWLOG", args[1]))
	}
}

func slowlogLen(c *conn, _ [][]byte) { c.w.Int(int64(c.srv.calls.Logs[callstats.SlowLog].Len())) }

func slowlogReset(c *conn, _ [][]byte) {
	c.srv.calls.Logs[callstats.SlowLog].Reset()
	c.w.Simple("OK")
}

// commandLogOf returns the log of a type, or replies an error and returns nil.
func (c *conn) commandLogOf(name []byte) *stats.CommandLog {
	if log := c.srv.calls.Log(name); log != nil {
		return log
	}
	c.w.Error("ERR type should be one of the following: slow, large-request, large-reply")
	return nil
}

func commandlogGet(c *conn, args [][]byte) {
	if log := c.commandLogOf(args[3]); log != nil {
		c.replyLogEntries(log, args[2])
	}
}

func commandlogLen(c *conn, args [][]byte) {
	if log := c.commandLogOf(args[2]); log != nil {
		c.w.Int(int64(log.Len()))
	}
}

func commandlogReset(c *conn, args [][]byte) {
	if log := c.commandLogOf(args[2]); log != nil {
		log.Reset()
		c.w.Simple("OK")
	}
}
