package psync

import (
	"strconv"
	"strings"
)

// DataBytes returns the memory that the keys of a Redis take, from its reply to INFO memory. Redis's own
// used_memory_dataset leaves out the tables of keys, which are most of a dataset of small values.
func DataBytes(info string) (bytes int64) {
	for line := range strings.SplitSeq(info, "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		n, _ := strconv.ParseInt(value, 10, 64)
		switch name {
		case "used_memory":
			bytes += n
		case "used_memory_startup", "mem_replication_backlog", "mem_clients_slaves", "mem_clients_normal", "mem_aof_buffer",
			"mem_feeds":
			bytes -= n
		}
	}
	return max(bytes, 0)
}
