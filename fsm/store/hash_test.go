package store

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// clockAt is the rules of a log at a time.
type clockAt int64

func (now clockAt) IsExpired(at int64) bool { return at != 0 && at <= int64(now) }
func (clockAt) HashSmallFieldsMax() int     { return HashSmallFieldsMax }

// A script's HRANDFIELD draws ranks, so every build must give each rank the same field.
func TestRanksOfAHashSkipItsExpiredFields(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, 40, HashSmallFieldsMax + 1, 9000} {
		h := NewHash(0)
		for i := range size {
			field := "field:" + strconv.Itoa(i)
			h.Put(clockAt(0), field, strconv.Itoa(i))
			if size == 40 || random.IntN(4) > 0 {
				h.SetDeadline(field, 1+random.Int64N(100))
			}
		}
		for _, now := range []clockAt{0, 1, 50, 100} {
			n, at := h.ByRank(now)
			rank := 0
			for want, wantValue := range h.Present(now) {
				if field, value := at(rank); field != want || value != wantValue {
					t.Fatalf("%d fields at %d: rank %d has %s, want %s", size, now, rank, field, want)
				}
				rank++
			}
			if n != rank {
				t.Errorf("%d fields at %d: %d ranks for %d fields", size, now, n, rank)
			}
		}
	}
}

// Entries remove expired fields in the order of their deadlines, so the list and the trees must agree on that.
func TestFieldDeadlinesEqualAModel(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	check := func(h *Hash, model map[string]int64) (order []string) {
		t.Helper()
		order = slices.SortedFunc(maps.Keys(model), func(a, b string) int {
			return cmp.Or(cmp.Compare(model[a], model[b]), cmp.Compare(a, b))
		})
		got := slices.Collect(h.ExpiredFields(FieldDeadlineMax))
		if !slices.Equal(got, order) || h.Deadlines.Len() != len(order) ||
			slices.ContainsFunc(order, func(field string) bool { return h.Deadline(field) != model[field] }) {
			t.Fatalf("got %q, want %v", got, model)
		}
		var first, last int64
		if len(order) > 0 {
			first, last = model[order[0]], model[order[len(order)-1]]
		}
		if h.FirstDeadline() != first || h.Deadlines.last() != last {
			t.Fatalf("from %d to %d, want %d to %d", h.FirstDeadline(), h.Deadlines.last(), first, last)
		}
		return order
	}
	for _, shape := range []struct{ names, nameBytes int }{{3, 0}, {30, 1}, {200, 1}, {30, 100}} {
		h, model := NewHash(0), map[string]int64{}
		h.EnableDeadlines()
		for range 500 {
			old, oldModel := h, maps.Clone(model)
			h = h.Clone(1).(*Hash)
			field := strings.Repeat(strconv.Itoa(random.IntN(shape.names)), shape.nameBytes)
			switch at := FieldDeadlineMax - random.Int64N(5); random.IntN(8) {
			case 0:
				if got := h.ClearDeadline(field); got != model[field] {
					t.Fatalf("cleared %d, want %d", got, model[field])
				}
				delete(model, field)
			case 1:
				due := slices.DeleteFunc(check(h, model), func(field string) bool { return model[field] > at })
				due = due[:min(len(due), 2)]
				if got := h.Expire(at, 2); !slices.Equal(got, due) {
					t.Fatalf("expired %q, want %q", got, due)
				}
				maps.DeleteFunc(model, func(field string, _ int64) bool { return slices.Contains(due, field) })
			default:
				h.Update(clockAt(0), field, "v")
				h.SetDeadline(field, at)
				model[field] = at
			}
			check(h, model)
			check(old, oldModel)
		}
	}
}

func TestDeadlinesOfASmallHashTakeLittleMemory(t *testing.T) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, value := range []string{"short", strings.Repeat("long", 30)} {
		hashes, fields := make([]*Hash, 5000), []string{"field3", "field1", "field4", "field0", "field2"}
		for i := range hashes {
			hashes[i] = NewHash(0)
			hashes[i].GrowFor([]byte(value))
			for _, field := range fields {
				hashes[i].Put(clockAt(0), field, value)
			}
		}
		before := heap()
		for _, h := range hashes {
			for _, field := range fields {
				h.SetDeadline(field, 9000)
			}
		}
		if each := (heap() - before) / len(hashes); each > 200 {
			t.Errorf("five deadlines take %d bytes beside values of %d", each, len(value))
		}
		runtime.KeepAlive(hashes)
	}
}
