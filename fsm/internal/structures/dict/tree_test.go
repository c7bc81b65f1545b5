package dict

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
)

// model is a big Dict beside the map that it must equal.
type model struct {
	Dict[string]
	want map[string]string
}

func (m *model) change(t *testing.T, rng *rand.Rand, name string, remove bool) {
	want, exists := m.want[name]
	var got string
	var ok bool
	if remove {
		got, ok = m.Delete(name)
		delete(m.want, name)
	} else {
		m.want[name] = strings.Repeat(strconv.Itoa(rng.IntN(100)), rng.IntN(30))
		got, ok = m.Put(name, m.want[name])
	}
	if got != want || ok != exists {
		t.Fatalf("%q had %q, %v; want %q, %v", name, got, ok, want, exists)
	}
}

func (m *model) check(t *testing.T) {
	order := slices.SortedFunc(maps.Keys(m.want), func(a, b string) int {
		return cmp.Or(cmp.Compare(keyOf(a).hash, keyOf(b).hash), cmp.Compare(a, b))
	})
	var scanned []string
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		cursor = m.ScanPage(scanpage.Long(cursor, 7), func(name, _ string) { scanned = append(scanned, name) })
	}
	if m.Len() != len(order) || !slices.Equal(scanned, order) {
		t.Fatalf("Len is %d and Scan has %d names; want %d in order", m.Len(), len(scanned), len(order))
	}
	for rank, want := range order {
		name, byRank := m.At(rank)
		if byName, ok := m.Get(want); name != want || !ok || byRank != m.want[want] || byName != byRank {
			t.Fatalf("rank %d has %q: %q and %q; want %q: %q", rank, name, byRank, byName, want, m.want[want])
		}
	}
}

// TestTreeGrowsAndShrinks takes a tree to three levels and back twice, while its copies change independently.
func TestTreeGrowsAndShrinks(t *testing.T) {
	defer func(was uint64) { hashMask = was }(hashMask)
	const names = 6000
	nameOf := func(i int) string { return strings.TrimPrefix(strconv.Itoa(i), "0") }
	for _, hashMask = range []uint64{hashMask, 0xf0000000000000ff, 0} {
		rng, m := rand.New(rand.NewPCG(1, 2)), model{want: map[string]string{}}
		m.Grow()
		other := model{m.Copy(), map[string]string{}}
		for _, remove := range []bool{false, true, false, true} {
			for step, i := range rng.Perm(names) {
				m.change(t, rng, nameOf(i), remove)
				if m.Len() > 0 {
					name, _ := m.At(rng.IntN(m.Len()))
					m.change(t, rng, name, false)
					other.change(t, rng, name, step%2 == 0)
				}
				if remove && m.Len() > 0 && step%4 == 0 { // This empties leaves whose neighbours are full.
					name, _ := m.At(m.Len() / 2)
					m.change(t, rng, name, true)
				}
				if step%1500 == 1499 {
					m.check(t)
					other.check(t)
					other = model{m.Copy(), maps.Clone(m.want)}
				}
			}
		}
		if root := m.big; root.width()+len(root.packed)+len(root.long) > 0 {
			t.Errorf("an empty tree still holds %+v", root.node)
		}
	}
}

func BenchmarkBig(b *testing.B) {
	for _, size := range []int{1000, 1_000_000} {
		var d Dict[string]
		d.Grow()
		for i := range size {
			d.Put(strconv.Itoa(i), "value")
		}
		b.Run("Get/"+strconv.Itoa(size), func(b *testing.B) {
			for b.Loop() {
				d.Get(strconv.Itoa(rand.IntN(size)))
			}
		})
		b.Run("Put/"+strconv.Itoa(size), func(b *testing.B) {
			for b.Loop() {
				d.Put(strconv.Itoa(rand.IntN(size)), "other")
			}
		})
	}
}
