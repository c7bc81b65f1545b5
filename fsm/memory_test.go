package fsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The accounted size of a dataset is close to its real heap usage.
func TestMemoryAccountingMatchesHeap(t *testing.T) {
	if segment.MoveAll {
		t.Skip("each entry begins a new segment")
	}
	element := func(i int) string { return fmt.Sprintf("element:%06d", i) }
	many := func(command string, n int, more func(i int) []string) func(key string, i int) []string {
		return func(key string, _ int) []string {
			call := []string{command, key}
			for i := range n {
				call = append(call, more(i)...)
			}
			return call
		}
	}
	members := func(i int) []string { return []string{element(i)} }
	fields := func(i int) []string { return []string{element(i), "value:" + element(i)} }
	scores := func(i int) []string { return []string{fmt.Sprint(i), element(i)} }
	for _, c := range []struct {
		name string
		keys int
		call func(key string, i int) []string
	}{
		{"small strings", 200_000, func(key string, i int) []string { return []string{"SET", key, strings.Repeat("v", i%64)} }},
		{"integers", 200_000, func(key string, i int) []string { return []string{"SET", key, fmt.Sprint(i)} }},
		{"strings that expire", 100_000, func(key string, i int) []string { return []string{"SET", key, "v", "PX", fmt.Sprint(1000 + i)} }},
		{"strings of 5,000 bytes", 2000, func(key string, _ int) []string { return []string{"SET", key, strings.Repeat("v", 5000)} }},
		{"small hashes", 5000, many("HSET", 20, fields)},
		{"big hashes", 20, many("HSET", 5000, fields)},
		{"small lists", 20_000, many("RPUSH", 20, members)},
		{"long lists", 20, many("RPUSH", 50_000, members)},
		{"small sets", 5000, many("SADD", 20, members)},
		{"big sets", 20, many("SADD", 5000, members)},
		{"sets of integers", 5000, many("SADD", 100, func(i int) []string { return []string{fmt.Sprint(i)} })},
		{"small sorted sets", 5000, many("ZADD", 20, scores)},
		{"big sorted sets", 20, many("ZADD", 5000, scores)},
		{"streams", 100_000, func(key string, i int) []string {
			return []string{"XADD", fmt.Sprint("stream", i%20), "*", "field", key, "other", "value"}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine()
			for bucket := range engine.CreationBuckets { // this table is accounted in MemoryBase
				m.core.Created.Set(bucket, 1)
			}
			before := heapBytes()
			for i := range c.keys / testenv.Size(8, 1) {
				mustApply(t, m, uint64(i+1), entryOf(testTime, 0, c.call(fmt.Sprintf("key:%08d", i), i)))
			}
			m.reader, m.writeTx = units.Reader{}, engine.Tx{} // both keep the last entry alive
			took, held := heapBytes()-before, m.core.DBs[0].Total.Bytes
			ratio := float64(held) / float64(took)
			t.Logf("%d bytes are counted, the heap has %d: %.2f", held, took, ratio)
			most := 1.25
			switch c.name { // These are packed, and counted as if they were not, because all versions must count alike.
			case "small sets", "small sorted sets", "strings that expire":
				most = 1.5
			case "small lists", "big hashes", "big sets", "big sorted sets":
				most = 2.1
			}
			if ratio < 0.8 || ratio > most {
				t.Errorf("%d bytes are counted, the heap has %d: %.2f", held, took, ratio)
			}
			runtime.KeepAlive(m)
		})
	}
}

func heapBytes() int64 {
	runtime.GC()
	runtime.GC() // the second cycle sweeps what the first freed
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc)
}
