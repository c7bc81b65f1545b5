package resp

import (
	"runtime/debug"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
)

var tipsMemory = []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}

// These subcommands of MEMORY describe the process. The container and USAGE belong to the state machine.
var memoryCommands = []entry{{
	Spec:   command.Spec{Name: "memory"},
	shared: true,
	subs: []entry{
		memoryEntry("doctor", 0, memoryDoctor, "Explains the use of memory.").withTips(tipsMemory...),
		memoryEntry("help", anyTime, help("memory"), "Lists the subcommands."),
		memoryEntry("malloc-stats", 0, memoryMallocStats, "Returns the Go runtime's statistics.").withTips(tipsMemory...),
		memoryEntry("purge", 0, memoryPurge, "Collects garbage and gives memory back to the system.").
			withTips("request_policy:all_shards", "response_policy:all_succeeded"),
		memoryEntry("stats", 0, memoryStats, "Returns memory statistics.").withTips(tipsMemory...),
	},
}}

func memoryEntry(syntax string, f command.Flags, run handler, summary string) entry {
	return serverEntry("memory|"+syntax, 2, f, "4.0.0", run, summary)
}

func (s *Server) memory() info.Memory { return s.samples.SampleMemory(s.backend.MemoryInfo()) }

func memoryStats(c *conn, _ [][]byte) {
	keys := 0
	for _, k := range c.srv.backend.KeyspaceInfo() {
		keys += k.Keys
	}
	c.srv.memory().WriteStats(c.w, c.srv.clientBytes(), int64(keys))
}

func memoryDoctor(c *conn, _ [][]byte) {
	c.w.Verbatim("txt", c.srv.memory().Doctor(c.srv.clientBytes(), int64(c.srv.clients().Connected)))
}

func memoryMallocStats(c *conn, _ [][]byte) { c.w.Verbatim("txt", info.MallocStats()) }

func memoryPurge(c *conn, _ [][]byte) {
	debug.FreeOSMemory()
	c.w.Simple("OK")
}
