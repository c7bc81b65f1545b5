package resp

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/machine"
)

var tipsMemory = []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}

// These subcommands of MEMORY describe the process. The container and USAGE belong to the state machine.
var memoryCommands = []entry{{
	Spec:   command.Spec{Name: "memory"},
	shared: true,
	subs: []entry{
		memoryEntry("doctor", 0, memoryDoctor, "Explains the use of memory.").withTips(tipsMemory...),
		memoryEntry("help", anyTime, help("MEMORY", memoryHelp...), "Lists the subcommands."),
		memoryEntry("malloc-stats", 0, memoryMallocStats, "Returns the Go runtime's statistics.").withTips(tipsMemory...),
		memoryEntry("purge", 0, memoryPurge, "Collects garbage and gives memory back to the system.").
			withTips("request_policy:all_shards", "response_policy:all_succeeded"),
		memoryEntry("stats", 0, memoryStats, "Returns memory statistics.").withTips(tipsMemory...),
	},
}}

func memoryEntry(syntax string, f command.Flags, run handler, summary string) entry {
	return serverEntry("memory|"+syntax, 2, f, "4.0.0", run, summary)
}

var memoryHelp = []string{
	"DOCTOR",
	"    A human-readable report.",
	"MALLOC-STATS",
	"    Statistics of the Go runtime.",
	"PURGE",
	"    Collects garbage now and gives free memory back to the system.",
	"STATS",
	"    Memory statistics of this process.",
	"USAGE <key> [SAMPLES <count>]",
	"    About how many bytes a key and its value take.",
}

func (s *Server) keyCount() (n int64) {
	for _, k := range s.backend.KeyspaceInfo() {
		n += int64(k.Keys)
	}
	return n
}

// memoryStats uses Redis's field names; see infoMemory. Fields that do not apply are 0.
func memoryStats(c *conn, _ [][]byte) {
	m, h, rss, clients, keys := c.srv.memory(), c.srv.samples.heap(), machine.ProcessRSS(), c.srv.clientBytes(), c.srv.keyCount()
	fields := []struct {
		name  string
		value any
	}{
		{"peak.allocated", m.peak}, {"total.allocated", m.Used}, {"startup.allocated", m.Empty},
		{"replication.backlog", int64(0)}, {"clients.slaves", int64(0)}, {"clients.normal", clients},
		{"cluster.links", int64(0)}, {"aof.buffer", int64(0)}, {"lua.caches", int64(0)}, {"functions.caches", int64(0)},
		{"overhead.total", m.Empty}, {"keys.count", keys}, {"keys.bytes-per-key", m.dataset / max(keys, 1)},
		{"dataset.bytes", m.dataset}, {"dataset.percentage", 100 * quotient(m.dataset, m.Used-m.Empty)},
		{"peak.percentage", 100 * quotient(m.Used, m.peak)},
		{"allocator.allocated", h.used}, {"allocator.active", h.active}, {"allocator.resident", h.resident},
		{"allocator-fragmentation.ratio", quotient(h.active, h.used)}, {"allocator-fragmentation.bytes", h.active - h.used},
		{"allocator-rss.ratio", quotient(h.resident, h.active)}, {"allocator-rss.bytes", h.resident - h.active},
		{"rss-overhead.ratio", quotient(rss, h.resident)}, {"rss-overhead.bytes", rss - h.resident},
		{"fragmentation", quotient(rss, m.Used)}, {"fragmentation.bytes", rss - m.Used},
	}
	c.w.Map(len(fields))
	for _, f := range fields {
		c.w.BulkString(f.name)
		switch v := f.value.(type) {
		case int64:
			c.w.Int(v)
		case float64:
			c.w.Double(v)
		}
	}
}

// quotient returns a/b, or 0 if b is 0.
func quotient(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

// These are the thresholds of MEMORY DOCTOR.
const (
	doctorBytesMin    = 64 << 20 // smaller heaps are never reported
	doctorPeakRatio   = 1.5
	doctorRSSRatio    = 2.0
	doctorClientBytes = 256 << 10 // average per client
)

// memoryDoctor replies with a report for humans. Its wording is not Redis's.
func memoryDoctor(c *conn, _ [][]byte) {
	h, rss := c.srv.samples.heap(), machine.ProcessRSS()
	var b strings.Builder
	note := func(format string, args ...any) { fmt.Fprintf(&b, "- "+format+"\n", args...) }
	if quotient(h.peak, h.used) > doctorPeakRatio {
		note("At its peak the heap took %s, now it takes %s. The runtime gives memory back slowly; MEMORY PURGE does so at once.",
			humanBytes(h.peak), humanBytes(h.used))
	}
	if quotient(rss, h.used) > doctorRSSRatio {
		note("The process takes %s for %s of objects. Room for garbage is normal (GOGC); GOMEMLIMIT bounds it.",
			humanBytes(rss), humanBytes(h.used))
	}
	clients, count := c.srv.clientBytes(), int64(len(c.srv.sortedConns()))
	if count > 0 && clients/count > doctorClientBytes {
		note("A client takes %s in the mean: look for large queries, replies and transactions with CLIENT LIST.", humanBytes(clients/count))
	}
	if h.used < doctorBytesMin || b.Len() == 0 {
		c.w.Verbatim("txt", "Nothing stands out: "+humanBytes(h.used)+" of objects, "+humanBytes(rss)+" for the process.\n")
		return
	}
	c.w.Verbatim("txt", "What stands out in the use of memory:\n\n"+b.String())
}

func memoryMallocStats(c *conn, _ [][]byte) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	c.w.Verbatim("txt", fmt.Sprintf("Go runtime %s\nheap_alloc:%d\nheap_inuse:%d\nheap_idle:%d\nheap_released:%d\nheap_sys:%d\n"+
		"heap_objects:%d\nmallocs:%d\nfrees:%d\nstack_inuse:%d\nmetadata_sys:%d\ngc_sys:%d\nnext_gc:%d\nnum_gc:%d\n"+
		"gc_pause_total_ns:%d\ngc_cpu_fraction:%.6f\nsys:%d\ngoroutines:%d\n",
		runtime.Version(), m.HeapAlloc, m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapSys, m.HeapObjects, m.Mallocs, m.Frees,
		m.StackInuse, m.MSpanSys+m.MCacheSys+m.BuckHashSys, m.GCSys, m.NextGC, m.NumGC, m.PauseTotalNs, m.GCCPUFraction,
		m.Sys, runtime.NumGoroutine()))
}

func memoryPurge(c *conn, _ [][]byte) {
	debug.FreeOSMemory()
	c.w.Simple("OK")
}
