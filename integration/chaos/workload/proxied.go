package workload

import (
	"fmt"
	"slices"
	"strconv"
)

// A workload that tests the proxy sends all its clients there. It spreads its keys over slotsOfProxied slots, so that a
// connection needs several shards, and gives each client keysInSlot keys in each.
const slotsOfProxied, keysInSlot = 4, 2

// TestsProxy reports whether the named workload checks promises that only the proxy makes.
func TestsProxy(name string) bool {
	return slices.Contains([]string{"resend", "impatient", "cache", "subscribe"}, name)
}

// Tags returns all hash tags of the named workload.
func Tags(name string) []string {
	tags := []string{Tag(name)}
	for i := 1; i < slotsOfProxied && TestsProxy(name); i++ {
		tags = append(tags, Tag(name+strconv.Itoa(i)))
	}
	return tags
}

// ownKeys returns the keys that only one client uses. None is a prefix of another.
func (r *run) ownKeys(c *client) (keys []string) {
	for _, tag := range Tags(r.name) {
		for i := range keysInSlot {
			keys = append(keys, fmt.Sprintf("%s%s%d:%d", tag, r.prefix, c.id, i))
		}
	}
	return keys
}
