package clientmem

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLargestClientsAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config.New()
		testenv.Must(t, cfg.Set([][2]string{{"maxmemory", "100mb"}, {"maxmemory-clients", "10%"}}, true))
		var evicted []int64
		client := func(mib int64) Client {
			return Client{Bytes: mib << 20, Evict: func() { evicted = append(evicted, mib) }}
		}
		exempt := Client{Bytes: 6 << 20}
		b := New(Config{Settings: cfg, Clients: func() []Client {
			return []Client{client(1), client(5), exempt, client(2), client(4)}
		}})
		for _, step := range []struct {
			mib  int64
			want []int64
		}{{10, nil}, {18, []int64{5, 4}}} {
			b.Used.Store(step.mib << 20)
			b.Check()
			synctest.Wait()
			if !slices.Equal(evicted, step.want) {
				t.Errorf("with %d MiB used: evicted %v", step.mib, evicted)
			}
		}
	})
}

func TestRepliesGiveWayToData(t *testing.T) {
	const percent = 10 << 20
	var data int64
	b := New(Config{Settings: config.New(), MemoryLimit: 100 * percent, DatasetBytes: func() int64 { return data }})
	b.Used.Store(percent)
	for used, want := range map[int64]int64{0: 32, 50: 19, 90: 5} {
		data = used * percent
		large, modest := b.Replies.Limit(modestReplyBytes+1), b.Replies.Limit(modestReplyBytes)
		if large != want*percent || modest != (want+modestRepliesPercent)*percent {
			t.Errorf("with %d%% of data: %d%% and %d%%", used, large/percent, modest/percent)
		}
	}
}

func TestBoundsFollowTheMemoryLimit(t *testing.T) {
	start := func(limit int64) *Budget {
		return New(Config{Settings: config.New(), MemoryLimit: limit, DatasetBytes: func() int64 { return 0 }})
	}
	bounds := func(b *Budget) [3]int64 {
		return [3]int64{b.RequestBytesMax.Load(), b.KeptReadBytesMax.Load(), b.Replies.Limit(1)}
	}
	b := start(512 << 20)
	for _, limit := range []int64{128 << 20, 4 << 30} {
		b.SetMemoryLimit(limit, limit)
		if got, want := bounds(b), bounds(start(limit)); got != want || b.limit() != limit/clientMemoryDivisor {
			t.Errorf("within %d bytes: %v, want %v; clients may hold %d", limit, got, want, b.limit())
		}
	}
}
