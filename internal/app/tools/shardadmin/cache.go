package shardadmin

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// noteCache records the size of a shard's named cache, given its INFO memory.
func (v *survey) noteCache(s *slots.ShardStatus, info map[string]string) error {
	if info[cachekeys.RuleField] == "" || s.MaxMemory == 0 {
		return nil
	}
	size := cachekeys.SizeIn(info)
	if size.Counting {
		return notYetf("shard %s is still counting the keys of its cache", Name(s.Shard))
	}
	if v.caches == nil {
		v.caches = map[string]int64{}
	}
	v.caches[s.Shard] = size.Bytes
	return nil
}

// needsBesideCache is needs without the keys that the shard would evict by name. The slots of a source's other keys are
// not known, and a queue has all its keys in one, so they count as if they were the first to move.
func (v *survey) needsBesideCache(s *slots.ShardStatus, moves []Move) (bytes int64, exceeds bool) {
	bytes, exceeds = v.needs(s, moves)
	own, evicts := v.caches[s.Shard]
	if !evicts {
		return bytes, exceeds
	}
	bytes -= own
	arriving := map[string]int64{}
	for _, m := range moves {
		if m.Target == s.Shard {
			arriving[m.Source] += v.withIndexes(m.Source, m.Bytes)
		}
	}
	for source, arrives := range arriving {
		bytes -= max(arrives-v.besideCache(source), 0)
	}
	return bytes, exceeds && bytes > s.MaxMemory
}

// besideCache returns what the keys outside a shard's named cache take, with their share of the indexes.
func (v *survey) besideCache(shard string) int64 {
	s := clusterclient.FindShard(v.Status, shard)
	if s == nil {
		return 0
	}
	_, all := v.usage.sum(s.Owned)
	return max(v.withIndexes(shard, all)-v.caches[shard], 0)
}

// kept returns what a shard cannot evict once some moves have ended. evicts is false if the shard makes no room.
func (v *survey) kept(s *slots.ShardStatus, moves []Move) (bytes int64, evicts bool) {
	if s.EvictsAnyKey && s.MaxMemory > 0 {
		return s.FeedMemory, true
	}
	_, evicts = v.caches[s.Shard]
	bytes, _ = v.needsBesideCache(s, moves)
	return bytes, evicts
}

// checkMigrations refuses a migration that is larger than the room which its target can make. That is one with a
// single large slot, such as a cache whose keys share a hash tag. Its keys cannot be evicted until all have arrived.
func (v *survey) checkMigrations(all []Move) error {
	var ended []Move // has one element for each pair of shards
	for _, m := range all {
		target := clusterclient.FindShard(v.Status, m.Target)
		kept, evicts := v.kept(target, ended)
		if i := slices.IndexFunc(ended, func(e Move) bool { return e.Source == m.Source && e.Target == m.Target }); i >= 0 {
			ended[i].add(m)
		} else {
			ended = append(ended, m)
		}
		room, bytes := max(target.MaxMemory-kept, 0), v.withIndexes(m.Source, m.Bytes)
		if !evicts || bytes <= room {
			continue
		}
		slot := slices.MaxFunc(slices.Collect(m.Slots.Slots()), func(a, b int) int {
			return cmp.Compare(v.usage[a].Bytes, v.usage[b].Bytes)
		})
		return fmt.Errorf("nothing was changed: slot %d needs %s, and shard %s can make room for only %s, because keys cannot "+
			"be evicted while they move; raise its maxmemory, delete keys of that slot, or give the slot to another "+
			"shard with move-slots", slot, terminal.FormatBytes(bytes), Name(m.Target), terminal.FormatBytes(room))
	}
	return nil
}
