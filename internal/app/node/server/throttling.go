package server

import (
	"cmp"
	"log/slog"
)

// warnOfThrottling warns if the cgroup's memory.high is below the memory limit, or below the machine's memory if there
// is no limit. Zero means none. No budget follows from memory.high, because tools lower it for a while to reclaim
// memory, and the smallest member's budget binds the whole cluster.
func warnOfThrottling(log *slog.Logger, high, limit, machine int64) {
	usable := cmp.Or(limit, machine)
	if high > 0 && high < usable {
		log.Warn("the cgroup's memory.high is below the memory that this node may use, so the kernel may stall it; "+
			"remove MemoryHigh=, or set MemoryMax= to the same value", "memory_high", high, "usable", usable)
	}
}
