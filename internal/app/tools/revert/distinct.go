package revert

import "github.com/zeebo/xxh3"

const distinctBits = 1 << 24

// distinct estimates how many different names were added, in a fixed 2 MiB of memory. Each name sets one bit, chosen by
// its hash. Two names may set the same bit, so the field count can be too low, but never too high.
type distinct struct {
	seen  [distinctBits / 64]uint64
	count int64
}

func (d *distinct) add(name string) {
	bit := xxh3.HashString(name) % distinctBits
	word, mask := &d.seen[bit/64], uint64(1)<<(bit%64)
	if *word&mask == 0 {
		*word |= mask
		d.count++
	}
}
