package generic

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// newTx begins a write in database 0 of an empty state, at log time 0.
func newTx() *engine.Tx {
	state := &engine.State{Data: engine.NewData(1)}
	state.Eviction.Store(&engine.Eviction{})
	tx := &engine.Tx{}
	tx.Begin(state, 1)
	tx.SelectDB(0)
	return tx
}

type nullCounter struct {
	command.Reply
	nulls int
}

func (r *nullCounter) Null() { r.nulls++ }

// RANDOMKEY must find the only live key among expired ones, except where older builds may apply the same entry.
func TestRandomKeyAmongExpiredKeys(t *testing.T) {
	for _, c := range []struct {
		level         uint32
		write, misses bool
	}{{release.LevelEvenDraws, true, false}, {release.LevelCommands, true, false}, {1, false, false}, {1, true, true}} {
		r := &nullCounter{Reply: command.Discard}
		for live := range 8 {
			tx := newTx()
			for i := range 8 {
				tx.Set([]byte(strconv.Itoa(i)), store.IntValue(1), 100*engine.BoolInt(i != live))
			}
			tx.Now, tx.Write, tx.State.Level = 200, c.write, c.level
			for range 50 {
				randomkey(tx, nil, r)
			}
		}
		if (r.nulls > 0) != c.misses {
			t.Errorf("%+v: %d null replies", c, r.nulls)
		}
	}
}

// afterPartialScan returns a write whose database has lost the first 70 % of its keys in the order of SCAN.
func afterPartialScan(level uint32, key func(i int) string) *engine.Tx {
	tx := newTx()
	for i := range 10000 {
		tx.Set([]byte(key(i)), store.IntValue(1), 0)
	}
	for _, it := range slices.Collect(tx.Keyspace.Each)[:7000] {
		tx.Keyspace.Remove(tx.State.Hash.Sum([]byte(it.Key())), it.Key(), it.Gen)
	}
	tx.State.Level = level
	return tx
}

func TestRandomKeyIsEvenAfterAPartialScan(t *testing.T) {
	// With few visible keys, most draws turn to the slot index. One visible slot has 100 times the keys of the other.
	key := func(i int) string {
		switch {
		case i < 2:
			return "{small}" + strconv.Itoa(i)
		case i < 202:
			return "{large}" + strconv.Itoa(i)
		}
		return strconv.Itoa(i)
	}
	for _, hide := range []bool{false, true} {
		tx := afterPartialScan(release.LevelEvenDraws, key)
		if hide {
			tx.Set([]byte("{small}"), store.IntValue(1), 0)
			var owned slots.Set
			owned.Add(slots.Of([]byte("small")))
			owned.Add(slots.Of([]byte("large")))
			tx.Keyspace.SetOwned(&owned)
		}
		const drawsPerKey = 30
		draws := map[string]int{}
		for range drawsPerKey * tx.Keyspace.VisibleKeys() {
			draws[randomItem(tx).Key()]++
		}
		if most := slices.Max(slices.Collect(maps.Values(draws))); len(draws) != tx.Keyspace.VisibleKeys() || most > 2*drawsPerKey {
			t.Errorf("hidden %t: %d of %d keys are drawn, one %d times", hide, len(draws), tx.Keyspace.VisibleKeys(), most)
		}
	}
}

// A script can store the key and later random numbers, so both must be those of the older builds.
func TestRandomKeyOfOlderLevels(t *testing.T) {
	tx := afterPartialScan(release.LevelEvenDraws-1, strconv.Itoa)
	older := engine.Tx{Seed: tx.Seed}
	for range 100 {
		if got, want := randomItem(tx), tx.Keyspace.RandomKey(older.Rand(), tx.Present); got != want || tx.Seed != older.Seed {
			t.Fatalf("drew %q, want %q", got.Key(), want.Key())
		}
	}
}
