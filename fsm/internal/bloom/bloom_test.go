package bloom

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Writes go to random copies of a bitmap, each of which must match its own plain model.
func TestCopiesOfBitmapsAreIndependent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, pageBytes, pageBytes + 1, tableBytes + 9} {
		filters, models := []*filter{{layers: []layer{{bits: bitmap{size: size}}}}}, [][]byte{make([]byte, size)}
		for step := range 400 {
			i := rng.IntN(len(filters))
			f, at := filters[i], size-1-rng.IntN(min(size, 5*pageBytes))
			switch {
			case step%50 == 49:
				filters, models = append(filters, f.Clone(0).(*filter)), append(models, slices.Clone(models[i]))
			case step%5 == 0:
				p := bytes.Repeat([]byte{byte(rng.IntN(3))}, rng.IntN(size-at+1))
				f.last().bits.write(at, p, f.own())
				copy(models[i][at:], p)
			default:
				f.last().bits.set(uint64(8*at+step%8), f.own())
				models[i][at] |= 1 << (step % 8)
			}
		}
		for i, f := range filters {
			if !bytes.Equal(f.last().bits.appendRange(nil, 0, size), models[i]) {
				t.Errorf("copy %d of %d bytes differs from its model", i, size)
			}
		}
	}
}

func payloadOf(f *filter) []byte {
	w := rdb.NewPayload()
	w.Type(rdb.Module)
	f.WriteRDB(w)
	b := w.Payload()
	return b[:len(b)-10] // without version and checksum
}

func fromPayload(body []byte) *filter {
	r, _ := rdb.OpenPayload([]byte(rdbtest.Seal(body, rdb.VersionWritten)))
	r.KnowsModule = func(id rdb.ModuleID) bool { return slices.Contains(values.Modules, id) }
	r.LimitValues(fuzzBytesMax)
	if typ, err := r.Value(); err != nil || typ != rdb.Module {
		return nil
	}
	if f := readRDB(r, 0, store.ByRedisRules).Obj.(*filter); r.Err() == nil {
		return f
	}
	return nil
}

// fill adds the numbers below n, as long as the filter stays small.
func fill(f *filter, n int) (added int) {
	for ; added < n; added++ {
		if f.last().room() == 0 {
			next, ok := f.successor(f.last(), f.depth)
			if !ok || f.depth == layersMax || f.bytes+next.bits.size > fuzzBytesMax {
				break
			}
			f.push(next)
		}
		f.add(f.hash(strconv.AppendInt(nil, int64(added), 10)))
	}
	return added
}

const fuzzBytesMax = 1 << 18

// Whatever is accepted as a payload or a header must work, and come back unchanged from both forms.
func FuzzDumps(f *testing.F) {
	for _, s := range []settings{
		defaults, {errorRate: 0.5, capacity: 1, expansion: 1}, {errorRate: 0.1, capacity: 9, fixed: true},
		{errorRate: 0.1, capacity: 3, expansion: 2, tightening: 0.9, seed: string(zeros[:seedBytes])},
	} {
		seed, _ := s.create(0)
		fill(seed, 4)
		for _, good := range [][]byte{payloadOf(seed), seed.header()} {
			f.Add(good)
			for at := 0; at < len(good) && at < 120; at += 3 {
				bad := slices.Clone(good)
				bad[at] ^= 1 << (at % 8)
				f.Add(bad)
			}
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got := fromPayload(data)
		if got == nil {
			if got = new(filter); got.readHeader(data) != nil || got.bytes > fuzzBytesMax {
				return
			}
		}
		added := fill(got, 10)
		again, empty := fromPayload(payloadOf(got)), new(filter)
		if again == nil && got.memory() > fuzzBytesMax {
			return
		}
		if again == nil || !bytes.Equal(again.header(), got.header()) || again.totals != got.totals {
			t.Fatal("the filter does not survive a snapshot")
		}
		if empty.readHeader(got.header()) != nil || empty.totals != got.totals {
			t.Fatal("the header is not accepted")
		}
		for i := range added {
			if !again.has(again.hash(strconv.AppendInt(nil, int64(i), 10))) {
				t.Errorf("item %d is lost", i)
			}
		}
	})
}
