package fsm

import (
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// itemValues returns values of every representation, including lengths around the inline limit.
func itemValues(keyBytes int) []store.Value {
	vs := []store.Value{
		store.IntValue(0), store.IntValue(-1), store.IntValue(math.MaxInt64), store.IntValue(math.MinInt64), store.RawValue(""), store.TextValue("short"),
		store.RawValue("12"), {Obj: store.Text("a text of its own"), Enc: store.EncodingRaw}, {Obj: store.NewBlob(strings.Repeat("b", store.BlobBytesMin+1), 1)},
	}
	for _, n := range []int{100, store.InlineBytesMax - keyBytes - 1, store.InlineBytesMax - keyBytes, store.InlineBytesMax - keyBytes + 1, math.MaxUint16 + 1} {
		vs = append(vs, store.RawValue(strings.Repeat("v", max(0, n))))
	}
	return vs
}

// An item keeps its contents through copying, chaining and in-place changes, for every representation and key length.
func TestItemRoundTrip(t *testing.T) {
	for _, keyBytes := range []int{0, 1, 2, 16, 100, store.InlineBytesMax - 1, store.InlineBytesMax, store.InlineBytesMax + 1, math.MaxUint16 + 1} {
		key := strings.Repeat("k", keyBytes)
		for _, v := range itemValues(keyBytes) {
			for _, at := range []int64{0, 1, math.MaxInt64} {
				it := store.NewItem(key, v, at, 7)
				it.Version = 99
				it.Access.Store(5)
				check := func(what string, got *store.Item, at int64, gen uint32) {
					t.Helper()
					w := got.Value()
					if got.Key() != key || w.Text() != v.Text() || w.Len() != v.Len() || w.Enc != v.Enc || got.Enc != v.Enc ||
						got.ExpireAt() != at || got.Gen != gen || got.Version != 99 || got.Access.Load() != 5 || got.Kind() != store.KindString {
						t.Fatalf("%s of a key of %d bytes, a value of %d (%v) and deadline %d differs", what, keyBytes, v.Len(), v.Enc, at)
					}
				}
				check("the item", it, at, 7)
				check("a copy", it.Clone(8), at, 8)
				check("a copy with a deadline", it.CloneWithDeadline(3, 8), 3, 8)
				check("a copy without one", it.CloneWithDeadline(0, 8), 0, 8)
				neighbour := store.NewItem("n", v, 0, 7)
				linked := it.WithNext(neighbour)
				check("a linked item", linked, at, 7)
				check("its copy", linked.Clone(8), at, 8)
				if linked.Next() != neighbour || linked.Clone(8).Next() != nil || it.WithNext(nil).Next() != nil {
					t.Fatal("a neighbour is lost or kept")
				}
				if it.SetDeadline(77) {
					check("the item with its deadline changed", it, 77, 7)
				} else if at != 0 || it.Big() != nil {
					t.Fatal("no room for a deadline")
				}
			}
		}
	}
}

func TestIntegersAreCountedInPlace(t *testing.T) {
	it := store.NewItem("counter", store.IntValue(1), 0, 1)
	if !it.SetValue(store.IntValue(math.MinInt64)) || it.Value().Text() != "-9223372036854775808" {
		t.Errorf("%q after a change in place", it.Value().Text())
	}
	if it.SetValue(store.RawValue("x")) || store.NewItem("k", store.RawValue("x"), 0, 1).SetValue(store.IntValue(1)) {
		t.Error("the bytes of a string were changed in place")
	}
}

// A short key and value need one allocation with little overhead.
func TestItemIsOneAllocation(t *testing.T) {
	key, v := "key:000000000001", store.RawValue(strings.Repeat("v", 100))
	items := make([]*store.Item, 0, 1000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range cap(items) {
		items = append(items, store.NewItem(key, v, 0, 1))
	}
	runtime.ReadMemStats(&after)
	n := uint64(len(items))
	if got := (after.TotalAlloc - before.TotalAlloc) / n; got > 160 {
		t.Errorf("a key of 16 bytes and a value of 100 take %d bytes", got)
	}
	if got := float64(after.Mallocs-before.Mallocs) / float64(n); got > 1.1 {
		t.Errorf("%.1f pieces an item", got)
	}
	runtime.KeepAlive(items)
}

// Strings read from an item stay valid after the item is replaced and the garbage collector has run.
func TestReadsSurviveTheirItem(t *testing.T) {
	m := newMachine()
	key, old := []byte("key"), strings.Repeat("old", 30)
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"SET", "key", old}))
	it := m.core.DBs[0].Get(m.core.Hash.Sum(key), key)
	name, read := it.Key(), it.Value().Text()
	for i := range uint64(testenv.Size(5, 50)) {
		mustApply(t, m, i+2, entryOf(testTime, 0, []string{"SET", "key", strings.Repeat("new", 30)}))
		runtime.GC()
	}
	if name != "key" || read != old {
		t.Errorf("%q: %q", name, read)
	}
}
