package info

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Dataset holds the bytes that count against maxmemory, and the same number for an empty dataset.
type Dataset struct {
	Used, Empty int64
	Budget      int64 // what the members' memory limits allow Used to be, or 0
	// Limit is the lowest memory limit of the members, or 0.
	Limit int64
	// Feeds is the part of Used that is set aside for change feeds, and Unfilled what they have yet to fill of it.
	Feeds, Unfilled int64
	// Cache is the part of Used that maxmemory-evict-keys names.
	Cache cachekeys.Size
}

// held is what the resident set is compared with. Monitoring takes a resident set below it for swapping.
func (d Dataset) held() int64 { return d.Used - d.Unfilled }

// Scripts feeds INFO memory and FUNCTION STATS. Logged is set while a script runs inside a log entry.
type Scripts struct {
	Scripts, ScriptBytes                int
	Libraries, Functions, FunctionBytes int
	CompiledBytes                       int
	Version                             uint64 // changes whenever the functions do
	Logged                              bool
}

// Memory is a sample of the dataset and the heap, in bytes.
type Memory struct {
	Dataset
	dataset, peak int64 // Used minus Empty and Feeds, and the highest sample of Used
	heap          heapStats
}

// Memory writes INFO memory. It reports as used_memory the size of the dataset, which is what maxmemory limits. The
// allocator fields describe the Go heap; see heapStats.
func (t *Text) Memory(m Memory, clients int64, scripts Scripts, cfg *config.Config) {
	h, rss := m.heap, sysinfo.ProcessRSS()
	human := func(name string, n int64) {
		t.Field(name, n)
		t.Field(name+"_human", humanBytes(n))
	}
	human("used_memory", m.Used)
	human("used_memory_rss", rss)
	human("used_memory_peak", m.peak)
	t.Field("used_memory_peak_perc", percent(m.Used, m.peak))
	t.Field("used_memory_overhead", m.Empty+m.Feeds)
	t.Field("used_memory_startup", m.Empty)
	t.Field("used_memory_dataset", m.dataset)
	t.Field("used_memory_dataset_perc", percent(m.dataset, m.Used-m.Empty))
	t.Field("allocator_allocated", h.used)
	t.Field("allocator_active", h.active)
	t.Field("allocator_resident", h.resident)
	t.zeros("allocator_muzzy") // The runtime returns memory at once, not lazily.
	human("total_system_memory", sysinfo.TotalMemory())
	t.scripts(scripts)
	human("maxmemory", cfg.Bytes("maxmemory"))
	t.Field("maxmemory_policy", cfg.String("maxmemory-policy"))
	t.Field(cachekeys.RuleField, cfg.CacheRule())
	t.Field("maxmemory_budget", m.Budget)
	t.Field("lowest_memory_limit", m.Limit)
	t.Field("allocator_frag_ratio", ratio(h.active, h.used))
	t.Field("allocator_frag_bytes", h.active-h.used)
	t.Field("allocator_rss_ratio", ratio(h.resident, h.active))
	t.Field("allocator_rss_bytes", h.resident-h.active)
	t.Field("rss_overhead_ratio", ratio(rss, h.resident))
	t.Field("rss_overhead_bytes", rss-h.resident)
	t.Field("mem_fragmentation_ratio", ratio(rss, m.held()))
	t.Field("mem_fragmentation_bytes", rss-m.held())
	t.zeros("mem_not_counted_for_evict", "mem_replication_backlog", "mem_total_replication_buffers", "mem_clients_slaves")
	t.Field("mem_clients_normal", clients)
	t.zeros("mem_cluster_links", "mem_aof_buffer")
	t.Field("mem_feeds", m.Feeds)
	t.Field(cachekeys.BytesField, m.Cache.Bytes)
	t.flag(cachekeys.CountingField, m.Cache.Counting)
	t.Field(cachekeys.EvictedField, m.Cache.EvictedPersistent)
	t.Field("mem_allocator", "go")
	t.flag("active_defrag_running", heaproom.Defrag.Running.Load())
	t.zeros("lazyfree_pending_objects", "lazyfreed_objects")
}

// scripts prints the memory of scripts and functions. Redis keeps an interpreter for each kind. This server keeps
// only compiled code, and counts both kinds together.
func (t *Text) scripts(f Scripts) {
	t.Field("used_memory_lua", f.CompiledBytes)
	t.Field("used_memory_vm_eval", f.CompiledBytes)
	t.Field("used_memory_lua_human", humanBytes(int64(f.CompiledBytes)))
	t.Field("used_memory_scripts_eval", f.ScriptBytes)
	t.Field("number_of_cached_scripts", f.Scripts)
	t.Field("number_of_functions", f.Functions)
	t.Field("number_of_libraries", f.Libraries)
	t.zeros("used_memory_vm_functions")
	t.Field("used_memory_vm_total", f.CompiledBytes)
	t.Field("used_memory_vm_total_human", humanBytes(int64(f.CompiledBytes)))
	t.Field("used_memory_functions", f.FunctionBytes)
	t.Field("used_memory_scripts", f.ScriptBytes+f.FunctionBytes)
	t.Field("used_memory_scripts_human", humanBytes(int64(f.ScriptBytes+f.FunctionBytes)))
}

// WriteStats writes the reply of MEMORY STATS. Fields that do not apply are 0.
func (m Memory) WriteStats(w *wire.Writer, clients, keys int64) {
	h, rss := m.heap, sysinfo.ProcessRSS()
	fields := []struct {
		name  string
		value any
	}{
		{"peak.allocated", m.peak}, {"total.allocated", m.Used}, {"startup.allocated", m.Empty},
		{"replication.backlog", int64(0)}, {"clients.slaves", int64(0)}, {"clients.normal", clients},
		{"cluster.links", int64(0)}, {"aof.buffer", int64(0)}, {"lua.caches", int64(0)}, {"functions.caches", int64(0)},
		{"feeds.reserved", m.Feeds},
		{"overhead.total", m.Empty + m.Feeds}, {"keys.count", keys}, {"keys.bytes-per-key", m.dataset / max(keys, 1)},
		{"dataset.bytes", m.dataset}, {"dataset.percentage", 100 * quotient(m.dataset, m.Used-m.Empty)},
		{"peak.percentage", 100 * quotient(m.Used, m.peak)},
		{"allocator.allocated", h.used}, {"allocator.active", h.active}, {"allocator.resident", h.resident},
		{"allocator-fragmentation.ratio", quotient(h.active, h.used)}, {"allocator-fragmentation.bytes", h.active - h.used},
		{"allocator-rss.ratio", quotient(h.resident, h.active)}, {"allocator-rss.bytes", h.resident - h.active},
		{"rss-overhead.ratio", quotient(rss, h.resident)}, {"rss-overhead.bytes", rss - h.resident},
		{"fragmentation", quotient(rss, m.held())}, {"fragmentation.bytes", rss - m.held()},
	}
	w.Map(len(fields))
	for _, f := range fields {
		w.BulkString(f.name)
		switch v := f.value.(type) {
		case int64:
			w.Int(v)
		case float64:
			w.Double(v)
		}
	}
}

// These are the thresholds of MEMORY DOCTOR.
const (
	doctorBytesMin    = 64 << 20 // smaller heaps are never reported
	doctorPeakRatio   = 1.5
	doctorHolesRatio  = 1.5
	doctorRSSRatio    = 2.0
	doctorClientBytes = 256 << 10 // average per client
)

// Doctor returns the report of MEMORY DOCTOR, given the bytes and the number of clients. Its wording is not Redis's.
func (m Memory) Doctor(clients, count int64) string {
	h, rss := m.heap, sysinfo.ProcessRSS()
	var b strings.Builder
	note := func(format string, args ...any) { fmt.Fprintf(&b, "- "+format+"\n", args...) }
	if quotient(h.peak, h.active) > doctorPeakRatio {
		note("At its peak the heap took %s, now it takes %s. The runtime gives memory back slowly; MEMORY PURGE does so at once.",
			humanBytes(h.peak), humanBytes(h.active))
	}
	if f := heaproom.Fragmented(); f.Short {
		note("This node holds the cluster back: %s.", f.Advice())
	} else if f.Holes > f.Room || quotient(h.active, h.used) > doctorHolesRatio {
		note("%s are gaps between objects, which only objects of the same size can fill. The node moves strings to close "+
			"them. Those between the elements of large collections stay until it restarts.", humanBytes(h.active-h.used))
	}
	if quotient(rss, h.active) > doctorRSSRatio {
		note("The process takes %s for a heap of %s. An idle node returns free memory within minutes, and MEMORY PURGE at once.",
			humanBytes(rss), humanBytes(h.active))
	}
	if count > 0 && clients/count > doctorClientBytes {
		note("Clients use %s on average: look for large queries, replies and transactions with CLIENT LIST.", humanBytes(clients/count))
	}
	if h.resident < doctorBytesMin || b.Len() == 0 {
		return "Nothing stands out: " + humanBytes(h.used) + " of objects, " + humanBytes(rss) + " for the process.\n"
	}
	return "Possible memory problems:\n\n" + b.String()
}

// MallocStats returns the reply of MEMORY MALLOC-STATS.
func MallocStats() string {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return fmt.Sprintf("Go runtime %s\nheap_alloc:%d\nheap_inuse:%d\nheap_idle:%d\nheap_released:%d\nheap_sys:%d\n"+
		"heap_objects:%d\nmallocs:%d\nfrees:%d\nstack_inuse:%d\nmetadata_sys:%d\ngc_sys:%d\nnext_gc:%d\nnum_gc:%d\n"+
		"gc_pause_total_ns:%d\ngc_cpu_fraction:%.6f\nsys:%d\ngoroutines:%d\n",
		runtime.Version(), m.HeapAlloc, m.HeapInuse, m.HeapIdle, m.HeapReleased, m.HeapSys, m.HeapObjects, m.Mallocs, m.Frees,
		m.StackInuse, m.MSpanSys+m.MCacheSys+m.BuckHashSys, m.GCSys, m.NextGC, m.NumGC, m.PauseTotalNs, m.GCCPUFraction,
		m.Sys, runtime.NumGoroutine())
}
