package bloom

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/fsm/store"
)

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
			if !ok || f.depth == layersMax || f.bytes+next.bits.Len() > fuzzBytesMax {
				break
			}
			f.push(next)
		}
		f.add(f.last().appendBits(nil, f.hash(strconv.AppendInt(nil, int64(added), 10))))
	}
	return added
}

const fuzzBytesMax = 1 << 18

// Whatever is accepted as a payload or a header must work, and come back unchanged from both forms.
func FuzzDumps(f *testing.F) {
	for _, s := range []settings{
		defaults, {errorRate: 0.5, capacity: 1, expansion: 1}, {errorRate: 0.1, capacity: 9, fixed: true},
		{errorRate: 0.1, capacity: 3, expansion: 2, tightening: 0.9, seed: string(make([]byte, seedBytes))},
	} {
		seed, _ := s.create(0)
		fill(seed, 4)
		for _, good := range [][]byte{payloadOf(seed), seed.Header()} {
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
			if got = new(filter); got.ReadHeader(data) != nil || got.bytes > fuzzBytesMax {
				return
			}
		}
		added := fill(got, 10)
		again, empty := fromPayload(payloadOf(got)), new(filter)
		if again == nil && got.memory() > fuzzBytesMax {
			return
		}
		if again == nil || !bytes.Equal(again.Header(), got.Header()) || again.totals != got.totals {
			t.Fatal("the filter does not survive a snapshot")
		}
		if empty.ReadHeader(got.Header()) != nil || empty.totals != got.totals {
			t.Fatal("the header is not accepted")
		}
		for i := range added {
			if !again.has(again.hash(strconv.AppendInt(nil, int64(i), 10))) {
				t.Errorf("item %d is lost", i)
			}
		}
	})
}
