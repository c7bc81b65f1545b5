package engine

import (
	"github.com/redoubtdb/redoubt/fsm/internal/exthash"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Prefetch loads the buckets and items of up to exthash.GroupMax keys into the cache. See exthash.Table.Prefetch.
//
//go:noinline
func (m *State) Prefetch(db int, hashes []uint64) (sum uint64) {
	table := m.DBs[db].Items
	table.Prefetch(hashes)
	var items [exthash.GroupMax]*store.Item
	for i, hash := range hashes {
		items[i], _ = table.Get(hash)
	}
	for _, it := range items[:len(hashes)] {
		if it != nil {
			sum += it.Version
		}
	}
	return sum
}
