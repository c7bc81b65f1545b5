package hotkeys

import (
	"cmp"
	"slices"
)

const (
	sketchKeysMax = 4096
	keyBytesMax   = 1024 // a longer key is counted under its beginning
)

// Key is a key and the weight that was counted for it, which is never more than its true weight.
type Key struct {
	Name   string
	Weight int64
}

// sketch is a weighted Misra-Gries summary. It is exact up to sketchKeysMax keys. Beyond that a key's weight is short
// by at most 2/sketchKeysMax of the weight of all keys together.
type sketch map[string]*counter

// counter has a key's weight since it entered the sketch, and the part of it that remains after purges.
type counter struct{ weight, credit int64 }

func (s sketch) add(key []byte, weight int64) {
	key = key[:min(len(key), keyBytesMax)]
	c := s[string(key)]
	if c == nil {
		if len(s) == sketchKeysMax {
			s.purge()
		}
		c = new(counter)
		s[string(key)] = c
	}
	c.weight += weight
	c.credit += weight
}

// purge takes the median credit from all keys, which frees at least half of the counters.
func (s sketch) purge() {
	credits := make([]int64, 0, len(s))
	for _, c := range s {
		credits = append(credits, c.credit)
	}
	slices.Sort(credits)
	for key, c := range s {
		if c.credit -= credits[len(credits)/2]; c.credit <= 0 {
			delete(s, key)
		}
	}
}

func (s sketch) top(n int) []Key {
	keys := make([]Key, 0, len(s))
	for name, c := range s {
		keys = append(keys, Key{name, c.weight})
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Or(cmp.Compare(b.Weight, a.Weight), cmp.Compare(a.Name, b.Name)) })
	return keys[:min(n, len(keys))]
}
