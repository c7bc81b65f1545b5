package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// evict applies the victims that replica 0 chooses until it finds no more.
func (r *replicas) evict(t *testing.T) {
	t.Helper()
	for {
		victims := r.m[0].EvictionCandidates(r.now, r.index)
		if len(victims) == 0 {
			break
		}
		r.apply(EntryEvict, victims)
	}
	for i, m := range r.m {
		if m.Digest() != r.m[0].Digest() || m.Memory() != r.m[0].Memory() {
			t.Fatalf("replica %d differs", i)
		}
	}
}

func (r *replicas) setEviction(e engine.Eviction) {
	for _, m := range r.m {
		m.SetEviction(e)
	}
}

// countKeys counts the keys of database 0 that have the prefix.
func countKeys(m *machine, prefix string) (n int) {
	for it := range m.core.DBs[0].Each {
		n += int(engine.BoolInt(strings.HasPrefix(it.Key(), prefix)))
	}
	return n
}

// TestEviction evicts a quarter of the data under each policy. Half the keys have a deadline, and the hot ones are read
// often.
//
//test:race
func TestEviction(t *testing.T) {
	const hot, cold = 100, 1000 // of each, with and without a deadline
	for name, policy := range engine.EvictionPolicies {
		t.Run(name, func(t *testing.T) {
			r := newReplicas(t)
			r.fewSnapshots = true
			settings := engine.Eviction{Limit: 1 << 40, Policy: policy, Samples: 10, LFULogFactor: 1, LFUDecay: 1}
			r.setEviction(settings)
			var calls []string
			for i := range cold {
				calls = append(calls, fmt.Sprintf("SET cold:%d v", i), fmt.Sprintf("SET cold:volatile:%d v PX %d", i, 1_000_000+i))
				if i < hot {
					calls = append(calls, fmt.Sprintf("SET hot:%d v", i), fmt.Sprintf("SET hot:volatile:%d v PX %d", i, 2_000_000+i))
				}
			}
			r.applyLines(EntryCalls, calls...)
			for range 20 {
				r.now += 1000
				r.applyLines(EntryTick)
				for i := range hot {
					for _, key := range []string{"hot:", "hot:volatile:"} {
						o := command.ReadOptions{Clock: r.now, Seed: uint64(i)}
						r.m[0].View([]command.Call{callOf("GET", fmt.Sprint(key, i))}, o, command.Discard)
					}
				}
			}
			before := r.m[0].Memory()
			settings.Limit = before - (before-MemoryBase)/4
			r.setEviction(settings)
			r.evict(t)

			m := r.m[0]
			over, evictable := m.OverMaxmemory()
			if policy == 0 {
				if !over || evictable || m.core.DBs[0].Keys != 2*(hot+cold) {
					t.Errorf("over %t, evictable %t, %d keys", over, evictable, m.core.DBs[0].Keys)
				}
				return
			}
			gone := 2*(hot+cold) - m.core.DBs[0].Keys
			if over || gone < 300 || m.Counters().Evicted != uint64(gone) {
				t.Errorf("over %t, %d keys are gone, %d are counted", over, gone, m.Counters().Evicted)
			}
			if policy.Volatile() && countKeys(m, "cold:")-countKeys(m, "cold:volatile:") != cold {
				t.Error("keys without a deadline are gone")
			}
			if left := countKeys(m, "hot:"); policy.By() != engine.EvictRandom && left < 2*hot-hot/10 {
				t.Errorf("%d of %d hot keys are left", left, 2*hot)
			}
		})
	}
}

// If even an empty dataset exceeds the limit, every evictable key is evicted.
//
//test:race
func TestEvictionOfAllKeys(t *testing.T) {
	for name, policy := range engine.EvictionPolicies {
		r := newReplicas(t)
		r.applyLines(EntryCalls, "SET a 1", "SET b 2 EX 100", "RPUSH l x", "HSET h f v")
		r.setEviction(engine.Eviction{Limit: 1, Policy: policy, Samples: 5})
		r.evict(t)
		want := 0
		switch {
		case policy == 0:
			want = 4
		case policy.Volatile():
			want = 3
		}
		if over, evictable := r.m[0].OverMaxmemory(); !over || evictable || r.m[0].core.DBs[0].Keys != want {
			t.Errorf("%s: over %t, evictable %t, %d keys", name, over, evictable, r.m[0].core.DBs[0].Keys)
		}
	}
}

//test:race
func TestEvictionOfAKeyLongerThanAnEntry(t *testing.T) {
	r := newReplicas(t)
	r.apply(EntryLevel, AppendLevel(nil, release.LevelGuards))
	r.applyLines(EntryCalls, "SET "+strings.Repeat("k", 2*evict.KeyBytesMax)+" v")
	r.setEviction(engine.Eviction{Limit: 1, Policy: engine.EvictionPolicies["allkeys-lru"], Samples: 5})
	if n := len(r.m[0].EvictionCandidates(r.now, 1)); n > 32 {
		t.Errorf("the entry has %d bytes", n)
	}
	r.evict(t)
	if r.m[0].core.DBs[0].Keys != 0 {
		t.Error("the key is still there")
	}
}

// A victim that was modified after it was chosen stays. The others emit events and break watches.
func TestVictimsInUseStay(t *testing.T) {
	r, emitted := listening(t, command.EventEvicted|command.EventGeneric|command.EventExpired)
	r.applyLines(EntryCalls, "SET kept 1", "SET renewed 1", "SET gone 1", "SET expired 1 PX 5")
	r.setEviction(engine.Eviction{Limit: 1, Policy: engine.EvictRandom, Samples: 5})
	victims := r.m[0].EvictionCandidates(r.now, 1)
	watched := r.m[0].Watch(0, words("gone"), 0)
	r.applyLines(EntryCalls, "APPEND kept x", "DEL renewed", "SET renewed 1")
	r.now += 10
	*emitted = nil
	r.apply(EntryEvict, victims)
	slices.Sort(*emitted)
	if want := []string{"0 evicted gone", "0 expired expired"}; !slices.Equal(*emitted, want) {
		t.Errorf("got %q, want %q", *emitted, want)
	}
	if countKeys(r.m[0], "") != 2 || r.m[0].WatchesHold(watched) {
		t.Errorf("%d keys; the watch holds: %t", countKeys(r.m[0], ""), r.m[0].WatchesHold(watched))
	}
}

// In an EntryCallsOOM, commands that need memory fail, including inside scripts.
func TestCallsWithoutMemory(t *testing.T) {
	r := newReplicas(t)
	r.applyLines(EntryCalls, "SET k v", "RPUSH l a b")
	eval := func(script, flags string) string {
		return r.apply(EntryCallsOOM, command.AppendCall(nil, 0, words("EVAL", flags+script, "0")), 1)[0].Text()
	}
	got := r.applyLines(EntryCallsOOM, "SET k w", "GET k", "LPOP l", "DEL l")
	if want := []string{command.ErrOOM, "v", "a", "1"}; !slices.Equal(got, want) {
		t.Errorf("replied %q, want %q", got, want)
	}
	for _, c := range []struct{ flags, script, want string }{
		{"", "return redis.call('get','k')", "v"},
		{"", "redis.call('set','k',1)", command.ErrOOM},
		{"", "return redis.pcall('set','k',1).err", command.ErrOOM},
		{"", "redis.call('del','none') redis.call('set','k','x') return redis.call('get','k')", "x"},
		{"#!lua\n", "return 1", "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"},
		{"#!lua flags=no-writes\n", "return redis.call('get','k')", "x"},
		{"#!lua flags=allow-oom\n", "redis.call('set','k','y') return redis.call('get','k')", "y"},
	} {
		if got := eval(c.script, c.flags); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s%s: %q, want %q", c.flags, c.script, got, c.want)
		}
	}
	p := command.NewProposal(nil)
	p.AddTxn(nil, []command.Call{{Args: words("del", "k")}, {}, {Args: words("set", "k", "1")}})
	txn := r.apply(EntryCallsOOM, p.Body, 1)
	if want := "EXECABORT Transaction discarded because of: " + command.ErrOOM; txn[0].Text() != want || countKeys(r.m[0], "k") != 1 {
		t.Errorf("EXEC: %q, want %q", txn[0].Text(), want)
	}
}

// The LFU counter grows logarithmically and decays over time.
func TestLFUCounter(t *testing.T) {
	m := newMachine()
	m.SetEviction(engine.Eviction{Limit: 1 << 40, Policy: engine.EvictLFU, LFULogFactor: 10, LFUDecay: 1})
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"SET", "k", "v"}))
	now := int64(testTime)
	uses := func() int64 {
		it := itemOf(m, "k")
		return m.core.Eviction.Load().LFUCounter(it.Access.Load(), now/1000)
	}
	if uses() != engine.LFUInitial {
		t.Errorf("a new key has %d uses", uses())
	}
	for i := range 1000 {
		o := command.ReadOptions{Clock: now, Seed: uint64(i) * 0x9e3779b97f4a7c15}
		m.View([]command.Call{{Spec: engine.Table.Get("get"), Args: words("get", "k")}}, o, command.Discard)
	}
	after := uses()
	if after < 12 || after > 30 { // Redis's table: 18 after 1,000 uses
		t.Errorf("%d after 1,000 uses", after)
	}
	now += 3 * 60_000
	if uses() != after-3 {
		t.Errorf("%d three minutes later, before %d", uses(), after)
	}
	if idle := engine.IdleFor(uint32(now/1000)&engine.LRUClockMask, now/1000-5); idle != 0 {
		t.Errorf("used by a clock that is ahead: idle for %d s", idle)
	}
}
