package infocmd

import (
	"runtime/debug"

	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

var tipsMemory = []string{commands.Nondeterministic, "request_policy:all_shards", "response_policy:special"}

// Memory is the table of MEMORY. The container and USAGE belong to the state machine.
var Memory = []commands.Entry[Env]{{
	Extends: "memory",
	Subs: []commands.Entry[Env]{
		memoryEntry("doctor", Env.memoryDoctor, "Explains the use of memory.").WithTips(tipsMemory...).As(effect.Query),
		commands.Help[Env]("server", "memory", "4.0.0"),
		memoryEntry("malloc-stats", Env.memoryMallocStats, "Returns the Go runtime's statistics.").
			WithTips(tipsMemory...).As(effect.Query),
		memoryEntry("purge", Env.memoryPurge, "Collects garbage and gives memory back to the system.").
			WithTips("request_policy:all_shards", "response_policy:all_succeeded").As(effect.Query),
		memoryEntry("stats", Env.memoryStats, "Returns memory statistics.").WithTips(tipsMemory...).As(effect.Query),
	},
}}

func memoryEntry(syntax string, run commands.Handler[Env], summary string) commands.Entry[Env] {
	return commands.Server("memory|"+syntax, 2, 0, "4.0.0", run, summary)
}

func (e Env) memoryStats(w *wire.Writer, _ [][]byte) {
	keys := 0
	for _, k := range e.Backend.KeyspaceInfo() {
		keys += k.Keys
	}
	e.Memory().WriteStats(w, e.Clients.Bytes(), int64(keys))
}

func (e Env) memoryDoctor(w *wire.Writer, _ [][]byte) {
	w.Verbatim("txt", e.Memory().Doctor(e.Clients.Bytes(), int64(e.Clients.Summary().Connected)))
}

func (e Env) memoryMallocStats(w *wire.Writer, _ [][]byte) { w.Verbatim("txt", info.MallocStats()) }

func (e Env) memoryPurge(w *wire.Writer, _ [][]byte) {
	debug.FreeOSMemory()
	w.Simple("OK")
}
