package exthash

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
)

// model applies the same operations to a Table and to a map.
type model struct {
	t     *testing.T
	table *Table[*int]
	want  map[uint64]*int
}

func (m *model) set(h uint64) {
	v := new(int)
	old, had := m.table.Set(h, v)
	if was, found := m.want[h]; was != old || found != had {
		m.t.Fatalf("Set(%#x) returned %p %v, want %p %v", h, old, had, was, found)
	}
	m.want[h] = v
}

func (m *model) delete(h uint64) {
	old, had := m.table.Delete(h)
	if was, found := m.want[h]; was != old || found != had {
		m.t.Fatalf("Delete(%#x) returned %p %v, want %p %v", h, old, had, was, found)
	}
	delete(m.want, h)
}

func ascend(table *Table[*int], from uint64, f func(uint64, *int) bool) {
	for c := table.Seek(from); c.Valid() && f(c.Hash(), c.Value()); {
		c.Next()
	}
}

// check compares the contents, and the starting point of Seek for a sample of hashes.
func check(t *testing.T, table *Table[*int], want map[uint64]*int) {
	t.Helper()
	if table.Len() != len(want) {
		t.Fatalf("%d values, want %d", table.Len(), len(want))
	}
	order := slices.Sorted(maps.Keys(want))
	at := 0
	ascend(table, 0, func(h uint64, v *int) bool {
		if at == len(order) || h != order[at] || v != want[h] {
			t.Fatalf("%#x is number %d", h, at)
		}
		at++
		return true
	})
	if at != len(order) {
		t.Fatalf("%d of %d were seen", at, len(order))
	}
	for i := 0; i < len(order); i += 1 + len(order)/50 {
		for _, from := range []uint64{order[i], order[i] - 1, order[i] + 1} {
			want, _ := slices.BinarySearch(order, from)
			got := len(order)
			ascend(table, from, func(h uint64, _ *int) bool {
				got, _ = slices.BinarySearch(order, h)
				return false
			})
			if from > order[i]-1 && got != want {
				t.Fatalf("from %#x on the first is number %d, want %d", from, got, want)
			}
		}
		if v, ok := table.Get(order[i]); !ok || v != want[order[i]] {
			t.Fatalf("Get(%#x)", order[i])
		}
		for depth := range uint8(hashBits + 1) {
			first, last := order[i]&^suffixMask(depth), order[i]|suffixMask(depth)
			begin, _ := slices.BinarySearch(order, first)
			end := sort.Search(len(order), func(i int) bool { return order[i] > last })
			if got := table.Count(first, depth); got != end-begin {
				t.Fatalf("%d hashes share %d bits with %#x, want %d", got, depth, first, end-begin)
			}
		}
	}
}

// TestAgainstAMap grows and shrinks a table, with copies that must stay as they were.
func TestAgainstAMap(t *testing.T) {
	for name, spread := range map[string]func(*rand.Rand) uint64{
		"spread":  (*rand.Rand).Uint64,
		"crowded": func(r *rand.Rand) uint64 { return r.Uint64N(400)<<42 | uint64(r.IntN(3))<<62 | uint64(r.IntN(8)) },
		"ends":    func(r *rand.Rand) uint64 { return ^uint64(0)*uint64(r.IntN(2)) ^ uint64(r.IntN(9)) },
	} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 2))
			m := &model{t: t, table: &Table[*int]{}, want: map[uint64]*int{}}
			type copied struct {
				table *Table[*int]
				want  map[uint64]*int
			}
			var copies []copied
			for round := range 12 {
				growing := round%4 < 2
				for range 8000 {
					h := spread(rng)
					if len(m.want) > 0 && rng.IntN(3) == 0 { // Pick an existing hash, if there is one after h.
						ascend(m.table, h, func(found uint64, _ *int) bool { h = found; return false })
					}
					if growing == (rng.IntN(5) > 0) {
						m.set(h)
					} else {
						m.delete(h)
					}
				}
				check(t, m.table, m.want)
				copies = append(copies, copied{m.table.Copy(), maps.Clone(m.want)})
			}
			for h := range maps.Clone(m.want) {
				m.delete(h)
			}
			check(t, m.table, m.want)
			if m.table.top != nil {
				t.Error("an empty table holds memory")
			}
			for _, c := range copies {
				check(t, c.table, c.want)
			}
		})
	}
}

// TestShrinks checks that buckets merge when a table is almost emptied.
func TestShrinks(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	var table Table[int]
	var hashes []uint64
	for range 100_000 {
		h := rng.Uint64()
		hashes = append(hashes, h)
		table.Set(h, 1)
	}
	for _, h := range hashes[100:] {
		table.Delete(h)
	}
	buckets := map[*bucket[int]]bool{}
	for _, p := range table.top {
		for _, b := range p.buckets {
			buckets[b] = true
		}
	}
	if len(buckets) > len(table.top)+100 {
		t.Errorf("%d buckets in %d pages for 100 values", len(buckets), len(table.top))
	}
}
