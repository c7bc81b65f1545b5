package bloom

import (
	"math"
	"math/bits"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
)

// Sizes are replicated state, so every processor must compute the same. Go may fuse a product with a sum, unless the
// product is converted first, and math.Log differs between processors. The last bit of a logarithm decides the number
// of hashes for error rates such as 1/8.

// RedisBloom's constants have fewer digits than a float, which shows in its sizes.
const (
	redisLn2        = 0.693147180559945
	redisLn2Squared = 0.480453013918201
)

func redisHashes(bitsPerItem float64) float64 { return math.Ceil(redisLn2 * bitsPerItem) }

// sized returns an empty layer, unless it would be too large or its error rate has underflowed.
func (f *filter) sized(capacity uint64, errorRate float64) (l layer, ok bool) {
	if capacity == 0 || capacity > countMax || errorRate <= 0 {
		return l, false
	}
	if f.valkey != nil {
		return valkeyLayer(capacity, errorRate)
	}
	l = layer{capacity: capacity, errorRate: errorRate, bitsPerItem: -portable.Log(errorRate) / redisLn2Squared}
	l.hashes = uint32(redisHashes(l.bitsPerItem))
	size := float64(float64(capacity) * l.bitsPerItem)
	if size > 8*layerBytesMax {
		return l, false
	}
	n := max(uint64(size), 1)
	if f.options&optionExactSize == 0 {
		l.shift = uint8(bits.Len64(n))
		n = 1 << l.shift
		l.capacity += uint64(math.Floor(float64(n)-size) / l.bitsPerItem)
	}
	l.bits = paged.New(int((n + 63) / 64 * 8))
	return l, l.bits.Len() <= layerBytesMax
}

// successor returns the layer that follows the last of depth layers.
func (f *filter) successor(last *layer, depth int) (l layer, ok bool) {
	overflow, capacity := bits.Mul64(last.capacity, uint64(f.expansion))
	if overflow != 0 {
		return l, false
	}
	if f.valkey != nil {
		return f.sized(capacity, f.valkey.errorRateAt(depth))
	}
	return f.sized(capacity, last.errorRate/2)
}

// settings describe a new filter.
type settings struct {
	errorRate           float64
	capacity, expansion int64
	fixed               bool
	// If there is a seed, the filter is one of Valkey's.
	seed       string
	tightening float64
}

var defaults = settings{errorRate: 0.01, capacity: 100, expansion: 2, tightening: 0.5}

// errorRateMax replaces any higher rate, as in RedisBloom.
const errorRateMax = 0.25

// defaultFilter saves BF.ADD the logarithm.
var defaultFilter, _ = defaults.build()

// create returns an empty filter, unless it would be too large.
func (s settings) create(gen uint32) (f *filter, ok bool) {
	if s == defaults {
		f, ok = new(*defaultFilter), true
		f.layers = []layer{*f.last()}
	} else {
		f, ok = s.build()
	}
	f.Gen = gen
	return f, ok
}

func (s settings) build() (*filter, bool) {
	f, rate := &filter{expansion: uint32(s.expansion)}, s.errorRate
	if s.fixed || s.expansion == 0 {
		f.options = optionFixed
	}
	if s.seed != "" {
		if f.options == optionFixed {
			f.expansion = 0
		}
		f.setValkey(&valkeyParams{errorRate: rate, tightening: s.tightening, seed: [seedBytes]byte([]byte(s.seed))})
	} else {
		rate = min(rate, errorRateMax)
		if f.options != optionFixed {
			rate /= 2 // The rates of all layers add up to twice that of the first.
		}
		f.options |= optionExactSize | optionWideHash
	}
	l, ok := f.sized(uint64(s.capacity), rate)
	return f, ok && f.push(l)
}
