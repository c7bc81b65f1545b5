package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// nameCache gives the setting to one machine, so the other replicas show that the result does not depend on it.
func nameCache(t testing.TB, m *machine, limit int64, words ...string) {
	rule, err := cachekeys.Parse(words...)
	testenv.Must(t, err)
	m.SetEviction(Eviction{Limit: limit, Samples: 5, Cache: rule})
}

func countCache(m *machine) (steps int) {
	for ; m.CacheSize().Counting; steps++ {
		m.IndexCache()
	}
	return steps
}

func TestRareCacheIsFoundAndRunsOut(t *testing.T) {
	r := newReplicas(t)
	r.setMany(0, "job:", 20_000, "EX 1000")
	r.setMany(0, "cache:", 20, "")
	m := r.m[0]
	nameCache(t, m, 1, "cache:*")
	if _, evictable := m.OverMaxmemory(); !evictable {
		t.Error("writes are refused before the cache was looked for")
	}
	if steps := countCache(m); steps < 20 {
		t.Errorf("the search took only %d steps", steps)
	}
	r.evict(t)
	nameCache(t, m, 2, "cache:*") // Another limit needs no new search.
	if _, evictable := m.OverMaxmemory(); evictable || countKeys(m, "cache:") != 0 || countKeys(m, "job:") != 20_000 {
		t.Errorf("%d keys are left; evictable: %t", countKeys(m, ""), evictable)
	}
	r.run("RENAME", "job:1", "cache:1")
	if _, evictable := m.OverMaxmemory(); !evictable {
		t.Error("a new key of the cache is not noticed")
	}
}

func TestCacheIsEvictedByLRU(t *testing.T) {
	r := newReplicas(t)
	r.setMany(0, "cache:cold", 2000, "")
	r.now += 10_000
	r.setMany(0, "cache:hot", 500, "")
	m := r.m[0]
	nameCache(t, m, m.Memory()-(m.Memory()-MemoryBase)/3, "cache:*")
	countCache(m)
	r.evict(t)
	if hot, cold := countKeys(m, "cache:hot"), countKeys(m, "cache:cold"); hot < 490 || cold > 1200 || cold < 900 {
		t.Errorf("%d hot and %d cold keys are left", hot, cold)
	}
}

func TestKeyThatLeavesTheCacheStays(t *testing.T) {
	for _, tc := range []struct {
		rule, then string
		left       int64
	}{
		{"cache:*", "DEL other", 1}, {"cache:*", "RENAME cache:0 job", 2}, {"db0", "MOVE cache:0 2", 2}, {"db0", "SWAPDB 0 1", 2},
	} {
		r := newReplicas(t)
		r.setMany(0, "cache:", 1, "")
		m := r.m[0]
		nameCache(t, m, 1, tc.rule)
		countCache(m)
		victims := m.EvictionCandidates(r.now, 1)
		r.setMany(1, "cache:", 1, "")
		r.applyLines(EntryCalls, tc.then)
		r.apply(EntryEvict, victims)
		r.agree()
		if left := m.core.DBs[0].Total.Keys; left != tc.left {
			t.Errorf("after %s, %d keys are left", tc.then, left)
		}
	}
}

func TestHiddenKeysAreNoCache(t *testing.T) {
	r, p := foundedReplicas(t)
	m := r.m[0]
	nameCache(t, m, 1, "db0")
	r.setMany(0, "{a}", 200, "")
	r.setMany(0, "k", 5, "")
	countCache(m)
	p.release(slotsOfKeys("a"))
	countCache(m)
	r.apply(EntryEvict, m.EvictionCandidates(r.now, 1))
	if _, evictable := m.OverMaxmemory(); evictable || m.core.DBs[0].Keys != 200 {
		t.Errorf("%d keys are left; evictable: %t", m.core.DBs[0].Keys, evictable)
	}
}

// Commands and new settings also meet indexes that are half built.
func TestCacheIndexFollowsEveryChange(t *testing.T) {
	r, random := newReplicas(t), rand.New(rand.NewPCG(1, 2))
	r.fewSnapshots = true
	m := r.m[0]
	rules := []string{"a*", "db0", "db1 b1*", "", "volatile(a*)", "db0 volatile(b*) except(a1*)", "volatile(db0) db1"}
	lines := []string{
		"SET K v", "SETRANGE K 5000 v", "DEL K", "RENAME K L", "COPY K L REPLACE", "MOVE K 1", "PEXPIRE K 3", "PERSIST K",
		"SET K v EX 999", "EXPIRE K 999", "GETEX K PERSIST", "SET K longer KEEPTTL", "EXPIRE Kl 999", "HEXPIRE Kh 999 FIELDS 1 L",
		"RPUSH Kl x", "LPOP Kl", "HSET Kh L v", "XADD Ks * f v",
	}
	key := func() string { return fmt.Sprintf("%c%d", 'a'+random.IntN(2), random.IntN(15)) }
	for round := range 24 {
		r.setMany(0, "a", 800, "")
		r.setMany(0, "b", 800, "")
		nameCache(t, m, 1, strings.Fields(rules[round%len(rules)])...)
		checkVictims(t, m)
		r.applyLines(EntryCalls, []string{"SWAPDB 0 1", "FLUSHDB", "DEL a1"}[round%3])
		m.IndexCache()
		var calls []string
		for range 200 {
			keys := strings.NewReplacer(" K", " "+key(), " L", " "+key())
			calls = append(calls, keys.Replace(lines[random.IntN(len(lines))]))
		}
		r.now += 5
		r.applyLines(EntryCalls, calls...)
		checkVictims(t, m)
		countCache(m)
		var want int64
		for db, ks := range m.core.DBs {
			for it := range ks.Each {
				if m.eviction().Cache.Covers(db, it.Key(), it.ExpireAt() != 0) {
					want += it.Size()
				}
			}
		}
		if got := m.CacheSize().Bytes; got != want {
			t.Fatalf("round %d: the cache has %d bytes, want %d", round, got, want)
		}
	}
}

func checkVictims(t *testing.T, m *machine) {
	t.Helper()
	testenv.Must(t, EachVictim(m.EvictionCandidates(m.Now(), m.Index()), func(db, _ uint64, key []byte) bool {
		it := m.core.DBs[db].Get(m.core.Hash.Sum(key), key)
		if rule := m.eviction().Cache; !rule.Covers(int(db), string(key), it.ExpireAt() != 0) {
			t.Fatalf("%q chooses %s in database %d", rule, key, db)
		}
		return true
	}))
}

// The leader chooses keys ahead of the entry that evicts them, and a key may lose its TTL in between.
func TestKeyThatLosesItsTTLIsNotEvicted(t *testing.T) {
	r := newReplicas(t)
	m := r.m[0]
	nameCache(t, m, 1, "volatile(k*)")
	r.setMany(0, "k", 3, "EX 999")
	countCache(m)
	victims := m.EvictionCandidates(r.now, 1)
	r.applyLines(EntryCalls, "PERSIST k0", "GETEX k1 PERSIST")
	r.apply(EntryEvict, victims)
	r.expect("EXISTS k0 k1", "2")
	r.expect("EXISTS k2", "0")
}

func TestCacheIndexFollowsARollback(t *testing.T) {
	r := newReplicas(t)
	m := r.m[0]
	nameCache(t, m, 1, "db0")
	r.setMany(0, "k", 3, "")
	countCache(m)
	before, tx := m.CacheSize(), &m.writeTx
	tx.Begin(&m.core, 1)
	m.core.Undo.Begin(tx)
	for _, line := range []string{"DEL k0", "SET new v", "SETRANGE k1 9000 v", "SWAPDB 0 1", "SET other v", "FLUSHALL"} {
		testenv.Must(t, m.runCall(tx, new(callOf(strings.Fields(line)...)), command.Discard))
	}
	m.core.Undo.Rollback(tx)
	m.core.Undo.End()
	m.publish()
	if after := m.CacheSize(); after != before {
		t.Errorf("the cache was %+v, and is %+v", before, after)
	}
}

func TestValueThatAnImportBuildsIsNoCache(t *testing.T) {
	r := newReplicas(t)
	r.run("RPUSH", redisimport.TempDefault+"{a}", "first")
	r.setMany(0, "page:", 20, "")
	m := r.m[0]
	nameCache(t, m, 1, "db0")
	countCache(m)
	r.evict(t)
	if over, evictable := m.OverMaxmemory(); !over || evictable || countKeys(m, redisimport.TempDefault) != 1 {
		t.Errorf("over %t, evictable %t, %d keys", over, evictable, m.core.DBs[0].Keys)
	}
}

func TestEachPolicyEvictsTheValueOfAnImportLast(t *testing.T) {
	for name, policy := range engine.EvictionPolicies {
		if policy == 0 {
			continue
		}
		r := newReplicas(t)
		m := r.m[0]
		r.run("SET", redisimport.TempDefault+"{a}", "first", "EX", "100")
		alone := m.Memory()
		r.now += 10_000
		for i := range 20 {
			r.run("SET", fmt.Sprint("page:", i), "v", "EX", "1000")
		}
		r.setEviction(Eviction{Limit: alone, Policy: policy, Samples: 5})
		r.evict(t)
		if parts, pages := countKeys(m, redisimport.TempDefault), countKeys(m, "page:"); parts != 1 || pages != 0 {
			t.Errorf("%s: %d parts and %d pages are left", name, parts, pages)
		}
		r.setEviction(Eviction{Limit: 1, Policy: policy, Samples: 5})
		r.evict(t)
		if _, evictable := m.OverMaxmemory(); evictable {
			t.Errorf("%s: writes wait for an eviction that does not come", name)
		}
	}
}
