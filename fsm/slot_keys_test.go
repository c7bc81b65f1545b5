package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// setMany sets n keys whose names begin with prefix.
func (r *replicas) setMany(db int, prefix string, n int, options string) {
	var body []byte
	for i := range n {
		body = command.AppendCall(body, db, splitWords(fmt.Sprint("SET ", prefix, i, " v ", options)))
	}
	r.apply(EntryCalls, body)
}

func TestHiddenKeysAreInvisible(t *testing.T) {
	r, p := foundedReplicas(t)
	m := r.m[0]
	r.setMany(0, "{a}secret", 200, "PX 100000")
	r.setMany(1, "{a}secret", 1, "")
	r.run("SET", "b", "1")
	p.release(slotsOfKeys("a"))
	r.answers("KEYS *", `["b"]`)
	r.answers("SCAN 0 COUNT 1000", `["b"]`)
	r.answers("RANDOMKEY", `"b"`)
	r.answers("EVAL return(redis.call('randomkey')) 0", `"b"`)
	replyHas(t, r.do(1, 2, []string{"RANDOMKEY"}), "(nil)")
	if got := m.Keyspaces(); !slices.Equal(got, []Keyspace{{Keys: 1}}) || r.run("DBSIZE").Int != 1 {
		t.Errorf("the databases count %+v", got)
	}
	if keys, n, ok := m.KeysInSlot(0, slots.Of([]byte("a")), 10); len(keys) > 0 || n > 0 || !ok {
		t.Errorf("the released slot lists %q of %d keys", keys, n)
	}
	visible, err := m.Snapshot().Visible()
	testenv.Must(t, err)
	var plain bytes.Buffer
	testenv.Must(t, m.WriteRDB(&plain))
	export, saved := snapshotBytes(t, visible), backupOf(t, m)
	if bytes.Contains(slices.Concat(plain.Bytes(), export, saved), []byte("secret")) || visible.Keys() != 1 {
		t.Error("a hidden key was exported")
	}
	for _, file := range [][]byte{export, saved} {
		if other := restored(t, file); other.Slots() != nil || itemOf(other, "b") == nil {
			t.Error("an export does not load as a cluster without shards")
		}
	}
	other := restored(t, snapshotOf(t, m))
	if usage := other.SlotUsage(other.Slots().Releasing()); len(usage) != 1 || usage[0].Keys != 201 {
		t.Errorf("a snapshot keeps %+v of the released slot", usage)
	}
}

func TestHiddenKeysDoNotExpire(t *testing.T) {
	r, p := foundedReplicas(t)
	for _, tag := range []string{"{a}", "{b}"} {
		r.setMany(0, tag, 5, "PX 100")
		r.answers("HSETEX "+tag+"h PX 100 FIELDS 1 f v", "(integer) 1")
	}
	p.release(slotsOfKeys("a"))
	r.now += 1000
	for _, left := range []int{6, 0} {
		r.answers("DBSIZE", "(integer) 0")
		due := r.m[0].CountDue(r.now, 100)
		r.apply(EntryExpire, []byte{100, 0, 0, 0})
		if keys, still := r.m[0].core.DBs[0].Keys, r.m[0].CountDue(r.now, 100); due != 6 || still != 0 || keys != left {
			t.Errorf("%d keys were due and %d still are; %d are left, want %d", due, still, keys, left)
		}
		p.observe(nil)
	}
}

func TestHiddenKeysAreNotEvicted(t *testing.T) {
	for name, policy := range engine.EvictionPolicies {
		if policy == 0 {
			continue
		}
		r, p := foundedReplicas(t)
		m := r.m[0]
		r.setMany(0, "{a}", 200, "PX 10000")
		r.setMany(0, "k", 5, "PX 20000")
		late := evict.Append(nil, 0, itemOf(m, "{a}1").Version, "{a}1")
		p.release(slotsOfKeys("a"))
		m.SetEviction(Eviction{Limit: 1, Policy: policy, Samples: 5})
		r.apply(EntryEvict, append(late, m.EvictionCandidates(r.now, 1)...))
		_, evictable := m.OverMaxmemory()
		if ks := m.core.DBs[0]; ks.Keys != 200 || ks.VisibleKeys() > 0 || evictable || len(m.EvictionCandidates(r.now, 2)) > 0 {
			t.Errorf("%s leaves %d keys, %d of them visible; evictable: %t", name, ks.Keys, ks.VisibleKeys(), evictable)
		}
	}
}

func TestFlushKeepsArrivingKeys(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits.Steps = 10_000
	for _, visible := range []int{1, 20} { // fewer and more than are arriving
		r, p := foundedReplicas(t)
		p.beginReturn(slotsOfKeys("a"))
		for _, m := range r.m {
			for i := range 5 {
				plant(m, fmt.Sprint("{a}", i), 2*testTime)
			}
		}
		r.setMany(0, "k", visible, "")
		state := func() string { return fmt.Sprint(fingerprint(r.m[0]), r.m[0].SlotUsage(slots.All())) }
		before := state()
		const endless = "for i = 1, 2 do redis.call('set', i, 1) redis.call('flushall') end while true do end"
		replyHas(t, r.run("EVAL", endless, "0"), "nothing stays")
		if state() != before {
			t.Errorf("after a rollback the state is %s, want %s", state(), before)
		}
		r.answers("FLUSHALL", "OK")
		r.answers("DBSIZE", "(integer) 0")
		p.endReturn()
		r.answers("DBSIZE", "(integer) 5")
		r.answers("PERSIST {a}3", "(integer) 1")
		r.answers("FLUSHDB", "OK")
		r.answers("DBSIZE", "(integer) 0")
	}
}

func TestSweepsDeleteGarbageSilently(t *testing.T) {
	r, p := foundedReplicas(t)
	m := r.m[0]
	r.setMany(0, "{a}", sweepDeleteKeys+1, "PX 100000")
	r.setMany(3, "{a}", sweepDeleteKeys, "")
	r.run("SET", "b", "1")
	r.run("SET", "c", "1")
	var heard []string
	m.OnEvents(^command.EventClass(0), func(_ uint64, events []command.Event) {
		heard = append(heard, fmt.Sprint("invalidation: ", len(events) == 1 && events[0].Class == command.EventFlush))
	})
	m.OnPropagate(func(_ uint64, stream []byte) { heard = append(heard, fmt.Sprint("resync: ", stream == nil)) })
	p.take(slotsOfKeys("a", "b", "empty"))
	p.step(slots.Step{Op: slots.OpSweep, Slots: slots.All()}) // The proposer has no say in which slots are empty.
	if got := m.Slots().Garbage; got != slotsOfKeys("a") {
		t.Errorf("the garbage is %v after one sweep", got)
	}
	r.m[2] = restored(t, snapshotOf(t, m))
	p.step(slots.Step{Op: slots.OpSweep})
	r.agree()
	if sweeps, keys := p.sweepAll(), m.core.DBs[0].Total.Keys; sweeps != 1 || keys != 1 {
		t.Errorf("%d more sweeps leave %d keys", sweeps, keys)
	}
	if !slices.Equal(heard, []string{"resync: true", "invalidation: true"}) {
		t.Errorf("the listeners heard %q", heard)
	}
}

func TestLargeShardIsIndexedInSteps(t *testing.T) {
	r := newReplicas(t)
	r.fewSnapshots = true
	r.setMany(0, "{a}", sweepIndexKeys+100, "")
	r.setMany(2, "k", sweepIndexKeys, "")
	p, slot := peerOf(r).found(), slots.Of([]byte("a"))
	for range 2 {
		r.m[2] = restored(t, snapshotOf(t, r.m[0]))
		p.refuse(p.releaseStep(slotsOfKeys("a")), "indexing")
		if _, _, ok := r.m[0].KeysInSlot(0, slot, 1); ok || !r.m[2].NeedsSweep() {
			t.Fatal("the index counts as complete")
		}
		r.setMany(0, "{a}new", 100, "")
		p.step(slots.Step{Op: slots.OpSweep})
		r.agree()
	}
	if keys, n, ok := r.m[0].KeysInSlot(0, slot, 3); !ok || len(keys) != 3 || n != sweepIndexKeys+200 {
		t.Errorf("the slot lists %q of %d keys", keys, n)
	}
	if r.m[0].NeedsSweep() || !slices.Equal(r.m[0].SlotUsage(slots.All()), r.m[2].SlotUsage(slots.All())) {
		t.Error("the index differs from one that was built at once")
	}
}

// BenchmarkShard measures what the ownership check and the slot index add to applying a command.
func BenchmarkShard(b *testing.B) {
	set, del := benchEntries(setOf(100)), benchEntries(func(key string) []string { return []string{"DEL", key} })
	for name, entries := range map[string][][]byte{"overwrite": set, "insert and delete": slices.Concat(del, set)} {
		for _, sharded := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/sharded=%t", name, sharded), func(b *testing.B) {
				m := newMachine()
				if sharded {
					m, _ = foundedMachine(b)
				}
				for _, e := range set {
					applyNext(b, m, e)
				}
				benchEntriesOn(b, m, entries)
			})
		}
	}
}
