package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// TestPackedCollections packs and unpacks each type. Both forms have the same accounted size, and a change
// never modifies the packed item, which a snapshot may share.
func TestPackedCollections(t *testing.T) {
	m := machineAt(t, LevelNewest)
	long := strings.Repeat("x", 65)
	huge := strings.Repeat("x", 3000)
	for _, steps := range [][]string{ // the last step unpacks
		{"HSET k a 1", "HSET k b 2", "HINCRBY k a 1", "HDEL k b", "HSET k c " + long, "HSET k d " + huge},
		{"SADD k 1 3", "SADD k 2", "SREM k 1", "SADD k a", "SREM k 2", "SADD k " + long, "SADD k " + huge},
		{"RPUSH k a b", "LPUSH k c", "RPOP k", "RPUSH k d", "LSET k 0 e", "LREM k 1 a", "RPUSH k " + huge},
		{"HSET k a 1", "HEXPIRE k 100 FIELDS 1 a"},
		{"HSET k a 1", "EXPIRE k 100", "HSET k b 2", "HEXPIRE k 100 FIELDS 1 a"},
		{"ZADD k 1 a", "ZADD k 2 b", "ZINCRBY k 5 a", "ZPOPMIN k", "ZADD k 3 " + long},
	} {
		execute(t, m, "DEL k")
		execute(t, m, steps[0])
		for _, step := range steps[1:] {
			it := itemOf(m, "k")
			was := renderValue(it.Value())
			if big := store.NewBigItem("k", it.Value(), it.ExpireAt(), 0); !it.Packed() || it.Size() != big.Size() {
				t.Errorf("before %s: packed: %t, %d bytes, unpacked %d", step, it.Packed(), it.Size(), big.Size())
			}
			execute(t, m, step)
			if renderValue(it.Value()) != was {
				t.Errorf("%s has changed the item in place", step)
			}
		}
		packed, counted := itemOf(m, "k").Packed(), m.core.DBs[0].Bytes
		if reloaded := restored(t, snapshotOf(t, m)).core.DBs[0].Bytes; packed || reloaded != counted {
			t.Errorf("%q: packed: %t, %d bytes, reloaded %d", steps, packed, counted, reloaded)
		}
	}
}
