package hll

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"testing"
)

// The unions often repeat, and often differ from the last one in a single value, so the memo both hits and misses.
func TestUnionAgreesWithMergingEachValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	grown := func(p []byte, elements int) []byte {
		s, _ := Open(p)
		for range elements {
			s.Add([][]byte{strconv.AppendUint(nil, random.Uint64(), 10)})
		}
		return s.Bytes()
	}
	values := [][]byte{grown(New().Bytes(), 10)} // Only the first value is sparse.
	for range unionMemoValuesMax + 1 {
		values = append(values, grown(New().Bytes(), 3000))
	}
	for range 500 {
		switch i := 1 + random.IntN(3); random.IntN(4) {
		case 0:
			values[i] = grown(values[i], 50)
		case 1:
			values[i] = bytes.Clone(values[i])
		}
		var union Union
		var want Set
		chosen := values[random.IntN(3):[]int{2, 3, 4, 4, len(values)}[random.IntN(5)]]
		for _, p := range chosen {
			if !union.Add(p) || !want.Merge(p) {
				t.Fatal("a value is corrupt")
			}
		}
		if got := union.Count([]byte("key")); got != want.Count() || *union.Registers() != want {
			t.Fatalf("%d values: got %d, want %d and the same registers", len(chosen), got, want.Count())
		}
	}
}
