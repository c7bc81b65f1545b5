package store

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCacheSampleHasNoOtherKey(t *testing.T) {
	rule, err := cachekeys.Parse("cache:*")
	testenv.Must(t, err)
	other, err := cachekeys.Parse("page:*")
	testenv.Must(t, err)
	ks := NewKeyspace(new(Usage))
	ks.TrackCache(rule, 0)
	for key, hash := range map[string]uint64{"cache:a": 1, "job": 1, "lock": 2, "cache:b": 1 << 63} {
		ks.PutNew(hash, key, Value{}, 0, 0)
	}
	expect := func(rule *cachekeys.Rule, db int, want ...string) {
		t.Helper()
		var got []string
		ks.SampleCache(rule, db, 1, func(it *Item) bool {
			got = append(got, it.Key())
			return true
		})
		if !slices.Equal(got, want) {
			t.Errorf("the sample is %q, want %q", got, want)
		}
	}
	expect(rule, 0, "cache:b", "cache:a")
	expect(other, 0)
	expect(rule, 1)
}
