package statscmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/observe/hotkeys"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// HotKeys is the table of HOTKEYS.
var HotKeys = []commands.Entry[Env]{{
	Spec: commands.Container("server", "hotkeys", "8.6.0", "Finds the keys that cost this node the most."),
	Subs: []commands.Entry[Env]{
		commands.Server("hotkeys|get", 2, hotkeysFlags, "8.6.0", Env.hotkeysGet, "Returns the hottest keys.").
			WithTips(commands.Nondeterministic, "request_policy:special", "response_policy:special").
			As(effect.Operation),
		commands.Help[Env]("server", "hotkeys", "8.6.1"),
		commands.Server("hotkeys|reset", 2, hotkeysFlags, "8.6.0", Env.hotkeysReset, "Drops the results.").
			WithTips("request_policy:special").As(effect.Operation),
		commands.Server("hotkeys|start METRICS count [CPU] [NET] [COUNT k:integer] [DURATION seconds] "+
			"[SAMPLE ratio:integer] [SLOTS slots(count slot...)]", -2, hotkeysFlags, "8.6.0", Env.hotkeysStart,
			"Starts ranking keys by the time or the bytes of their commands.").WithTips("request_policy:special").
			As(effect.Operation),
		commands.Server("hotkeys|stop", 2, hotkeysFlags, "8.6.0", Env.hotkeysStop, "Stops tracking keys.").
			WithTips("request_policy:special").As(effect.Operation),
	},
}}

const hotkeysFlags = command.Admin | command.NoScript

func (e Env) hotkeysStart(w *wire.Writer, args [][]byte) {
	o, errText := hotkeys.ParseOptions(args[2:], e.Roles.ClusterMode())
	switch {
	case errText != "":
		w.Error(errText)
	case !e.Calls.HotKeys.Start(o):
		w.Error("ERR hotkey tracking session already in progress")
	default:
		w.Simple("OK")
	}
}

func (e Env) hotkeysStop(w *wire.Writer, _ [][]byte) {
	if !e.Calls.HotKeys.Stop() {
		w.Null()
		return
	}
	w.Simple("OK")
}

func (e Env) hotkeysReset(w *wire.Writer, _ [][]byte) {
	if !e.Calls.HotKeys.Reset() {
		w.Error("ERR hotkey tracking session in progress, stop tracking first")
		return
	}
	w.Simple("OK")
}

func (e Env) hotkeysGet(w *wire.Writer, _ [][]byte) {
	r := e.Calls.HotKeys.Report()
	if r == nil {
		w.Null()
		return
	}
	r.Write(w)
}
