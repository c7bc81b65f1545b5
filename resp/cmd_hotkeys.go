package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/hotkeys"
)

var hotkeysCommands = []entry{{
	Spec: containerSpec("server", "hotkeys", "8.6.0", "Finds the keys that cost this node the most."),
	subs: []entry{
		serverEntry("hotkeys|get", 2, hotkeysFlags, "8.6.0", hotkeysGet, "Returns the hottest keys.").
			withTips("nondeterministic_output", "request_policy:special", "response_policy:special"),
		serverEntry("hotkeys|help", 2, anyTime, "8.6.1", help("hotkeys"), "Lists the subcommands."),
		serverEntry("hotkeys|reset", 2, hotkeysFlags, "8.6.0", hotkeysReset, "Drops the results.").
			withTips("request_policy:special"),
		serverEntry("hotkeys|start METRICS count [CPU] [NET] [COUNT k:integer] [DURATION seconds] "+
			"[SAMPLE ratio:integer] [SLOTS slots(count slot...)]",
			-2, hotkeysFlags, "8.6.0", hotkeysStart, "Starts ranking keys by the time or the bytes of their commands.").
			withTips("request_policy:special"),
		serverEntry("hotkeys|stop", 2, hotkeysFlags, "8.6.0", hotkeysStop, "Stops tracking keys.").
			withTips("request_policy:special"),
	},
}}

const hotkeysFlags = command.Admin | command.NoScript

func hotkeysStart(c *conn, args [][]byte) {
	o, errText := hotkeys.ParseOptions(args[2:], c.srv.roles.ClusterMode())
	switch {
	case errText != "":
		c.w.Error(errText)
	case !c.srv.calls.HotKeys.Start(o):
		c.w.Error("ERR hotkey tracking session already in progress")
	default:
		c.w.Simple("OK")
	}
}

func hotkeysStop(c *conn, _ [][]byte) {
	if !c.srv.calls.HotKeys.Stop() {
		c.w.Null()
		return
	}
	c.w.Simple("OK")
}

func hotkeysReset(c *conn, _ [][]byte) {
	if !c.srv.calls.HotKeys.Reset() {
		c.w.Error("ERR hotkey tracking session in progress, stop tracking first")
		return
	}
	c.w.Simple("OK")
}

func hotkeysGet(c *conn, _ [][]byte) {
	r := c.srv.calls.HotKeys.Report()
	if r == nil {
		c.w.Null()
		return
	}
	r.Write(c.w)
}
