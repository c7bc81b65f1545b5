package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// BenchmarkLargeSet overwrites random keys of a dataset that is far larger than the processor's cache.
func BenchmarkLargeSet(b *testing.B) {
	const keys = 2_000_000
	value := benchValue(100)
	for _, c := range []struct {
		name string
		ttl  func() []string
	}{
		{"plain", func() []string { return nil }},
		{"varied", func() []string { return []string{"PX", fmt.Sprint(1e9 + rand.Int64N(1e7))} }},
	} {
		b.Run(c.name, func(b *testing.B) {
			entry := func(first int, key func(int) int) []byte {
				calls := make([][]string, benchCalls)
				for i := range calls {
					calls[i] = append([]string{"SET", fmt.Sprintf("key:%012d", key(first+i)), value}, c.ttl()...)
				}
				return entryOf(testTime, 0, calls...)
			}
			m := newMachine()
			m.setLevel(LevelNewest)
			for first := 0; first < keys; first += benchCalls {
				mustApply(b, m, m.Index()+1, entry(first, func(i int) int { return i }))
			}
			for i := 0; b.Loop(); i++ {
				b.StopTimer()
				e := entry(0, func(int) int { return rand.IntN(keys) })
				b.StartTimer()
				mustApply(b, m, m.Index()+1, e)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchCalls), "ns/call")
		})
	}
}
