package clusterconfig

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

func TestOnlyTheDataOutsideANamedCacheMustFit(t *testing.T) {
	node := func(limit, rule, cache, counting string) memory {
		return parseMemory(map[string]string{
			"used_memory": "9000000", "maxmemory": limit, "maxmemory_policy": "noeviction",
			cachekeys.RuleField: rule, cachekeys.BytesField: cache, cachekeys.CountingField: counting,
		})
	}
	old := node("9000000", "db1", "5000000", "0")
	for m, want := range map[memory]bool{
		node("5000000", "db1", "5000000", "0"): false,
		node("3000000", "db1", "5000000", "0"): true,
		node("9000000", "", "5000000", "1"):    true,
		node("9000000", "db2", "0", "1"):       false,
		node("9000000", "db2", "0", "0"):       true,
		node("9000000", "db1 db2", "0", "0"):   false,
	} {
		if refused := m.tighterThan(old) && m.full(); refused != want {
			t.Errorf("%+v is refused: %t", m, refused)
		}
	}
}
