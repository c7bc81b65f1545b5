package store

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestNewSetOfAgreesWithAdd(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		prefix := strings.Repeat("m", []int{0, 1, 46, 100}[random.IntN(4)])
		distinct := []int{20, 200, SetIntsMax, SetIntsMax + 1, 1 << 30}[random.IntN(5)]
		want := NewSet(1)
		var members []string
		var buffers [][]byte
		for i := range SetIntsMax - 1 + random.IntN(4) {
			buffer := []byte(prefix + strconv.Itoa(i*7919%distinct))
			buffers, members = append(buffers, buffer), append(members, UnsafeString(buffer))
			want.Add(string(buffer))
		}
		got := NewSetOf(1, members)
		for _, buffer := range buffers { // The set must have made copies.
			clear(buffer)
		}
		sameMembers := slices.Equal(slices.Collect(got.Elements()), slices.Collect(want.Elements()))
		if !sameMembers || got.Encoding() != want.Encoding() || got.MemUsage() != want.MemUsage() {
			t.Fatalf("got a %s of %d members and %d bytes, want a %s of %d and %d, in the same order",
				got.Encoding(), got.Size(), got.MemUsage(), want.Encoding(), want.Size(), want.MemUsage())
		}
	}
}
