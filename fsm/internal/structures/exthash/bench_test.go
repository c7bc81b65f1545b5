package exthash

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func BenchmarkTable(b *testing.B) {
	for _, n := range []int{100_000, 2_000_000} {
		var table Table[*int]
		hashes := make([]uint64, n)
		for i := range hashes {
			hashes[i] = rand.Uint64()
			table.Set(hashes[i], new(int))
		}
		v := new(int)
		b.Run(fmt.Sprintf("Get/%d", n), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				table.Get(hashes[i*7919%n])
			}
		})
		b.Run(fmt.Sprintf("Set/%d", n), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				table.Set(hashes[i*7919%n], v)
			}
		})
	}
}
