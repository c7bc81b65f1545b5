package evict

import (
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type noIndexes struct{}

func (noIndexes) ShareOf(*store.Item) int64 { return 0 }

// A job has deleted 70 % of the cache in the order of SCAN. The keys behind that gap must not be the only victims.
func TestVictimsAreEvenAfterAPartialScan(t *testing.T) {
	rule, err := cachekeys.Parse("cache:*")
	testenv.Must(t, err)
	for name, rule := range map[string]*cachekeys.Rule{"all keys": nil, "a named cache": rule} {
		s := &engine.State{Data: engine.NewData(1)}
		ks := s.DBs[0]
		put := func(prefix string) {
			for i := range 10000 {
				key := prefix + strconv.Itoa(i)
				ks.PutNew(s.Hash.Sum([]byte(key)), key, store.IntValue(1), 0, 0)
			}
		}
		if rule != nil {
			ks.TrackCache(rule, 0)
		}
		put("cache:")
		keys := slices.Collect(ks.Each)
		for _, it := range keys[:7000] {
			ks.Remove(s.Hash.Sum([]byte(it.Key())), it.Key(), 0)
		}
		if rule != nil {
			put("job:") // The keyspace as a whole then has no gap.
		}
		const rounds = 2000
		e, behindGap := engine.Eviction{Policy: engine.EvictRandom, Cache: rule}, 0
		for seed := range uint64(rounds) {
			Each(Choose(s, noIndexes{}, e, 1, 0, seed), func(_, _ uint64, key []byte) bool {
				if slices.ContainsFunc(keys[7000:7300], func(it *store.Item) bool { return it.Key() == string(key) }) {
					behindGap++
				}
				return true
			})
		}
		if behindGap < rounds/20 || behindGap > rounds/5 {
			t.Errorf("%s: a tenth of the keys gives %d of %d victims", name, behindGap, rounds)
		}
	}
}
