package cachekeys

import "strconv"

// These fields of INFO memory have the rule, and the parts of Size.
const (
	RuleField     = "maxmemory_evict_keys"
	BytesField    = "mem_cache"
	CountingField = "mem_cache_counting"
	EvictedField  = "mem_cache_evicted_without_ttl"
)

// Size is the memory that the keys of the cache take, with their share of the search indexes.
type Size struct {
	Bytes int64
	// Counting is set while the node has not looked at all keys. Bytes cannot be relied on then.
	Counting bool
	// EvictedPersistent counts the keys without a TTL that this node has seen evicted since it got the rule.
	EvictedPersistent int64
}

// SizeIn reads the size from the fields of INFO memory. It is zero for a server that lacks them.
func SizeIn(info map[string]string) Size {
	bytes, _ := strconv.ParseInt(info[BytesField], 10, 64)
	evicted, _ := strconv.ParseInt(info[EvictedField], 10, 64)
	return Size{Bytes: bytes, Counting: info[CountingField] == "1", EvictedPersistent: evicted}
}

// Reclaimable returns the bytes that a server would evict for other keys, given the fields of its INFO memory.
func Reclaimable(info map[string]string) int64 {
	if info["maxmemory"] == "0" { // The budget alone evicts nothing.
		return 0
	}
	return SizeIn(info).Bytes
}
