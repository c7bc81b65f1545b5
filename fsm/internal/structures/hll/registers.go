package hll

import (
	"encoding/binary"
	"math"
)

const (
	registerBits = 6
	registerMax  = 1<<registerBits - 1
	rankMax      = restBits + 1 // the highest rank that an element can have
)

// Set holds the unpacked registers of a HyperLogLog, or of the union of several.
type Set [Registers]uint8

// Merge raises the registers to those of p, which Is must have accepted. If p is corrupt, it returns false and leaves
// the registers undefined.
func (s *Set) Merge(p []byte) bool {
	if Dense(p) {
		s.mergeDense(p[headerBytes:])
		return true
	}
	return s.mergeSparse(p[headerBytes:])
}

func (s *Set) mergeDense(p []byte) {
	for i := 0; i < Registers; i, p = i+8, p[6:] {
		into := s[i : i+8]
		packed := uint64(binary.LittleEndian.Uint32(p)) | uint64(binary.LittleEndian.Uint16(p[4:]))<<32
		binary.LittleEndian.PutUint64(into, maxOfBytes(binary.LittleEndian.Uint64(into), spread(packed)))
	}
}

// spread gives each of the eight registers in the low 48 bits a byte of its own. It halves the groups three times.
func spread(w uint64) uint64 {
	w = w&0xffffff | w&0xffffff000000<<8
	w = w&0x00000fff_00000fff | w&0x00fff000_00fff000<<4
	return w&0x003f_003f_003f_003f | w&0x0fc0_0fc0_0fc0_0fc0<<2
}

// maxOfBytes returns the greater byte at each of the eight places. No byte may have its top bit set.
func maxOfBytes(a, b uint64) uint64 {
	const tops = 0x8080_8080_8080_8080
	notLess := ((a | tops) - b) & tops // A byte keeps its top bit if a has at least as much there as b.
	takesA := notLess - notLess>>7
	return a&takesA | b&^takesA
}

// unpack reads the four registers that three bytes of a dense string hold.
func unpack(p *[3]byte) (a, b, c, d uint8) {
	w := uint32(p[0]) | uint32(p[1])<<8 | uint32(p[2])<<16
	return uint8(w & registerMax), uint8(w >> 6 & registerMax), uint8(w >> 12 & registerMax), uint8(w >> 18)
}

func (s *Set) mergeSparse(p []byte) bool {
	at := 0
	for len(p) > 0 {
		r, ok := runAt(p)
		if !ok || r.n > Registers-at {
			return false
		}
		if r.rank > 0 {
			for i := range r.n {
				s[at+i] = max(s[at+i], r.rank)
			}
		}
		at, p = at+r.n, p[r.bytes:]
	}
	return at == Registers
}

// Count estimates how many different elements were added.
func (s *Set) Count() int64 {
	var h histogram
	var parts [4]histogram // as in addDense
	for i := 0; i < Registers; i += 4 {
		ranks := (*[4]uint8)(s[i:])
		parts[0][ranks[0]&registerMax]++
		parts[1][ranks[1]&registerMax]++
		parts[2][ranks[2]&registerMax]++
		parts[3][ranks[3]&registerMax]++
	}
	h.addParts(&parts)
	return h.estimate()
}

// Count estimates the cardinality of p without unpacking it. It returns false if p is corrupt.
func Count(p []byte) (n int64, ok bool) {
	var h histogram
	if Dense(p) {
		h.addDense(p[headerBytes:])
	} else if !h.addSparse(p[headerBytes:]) {
		return 0, false
	}
	return h.estimate(), true
}

// histogram counts the registers of each rank.
type histogram [registerMax + 1]int

func (h *histogram) addDense(p []byte) {
	var parts [4]histogram // Most registers are equal, and increments of a single counter would stall the CPU.
	for ; len(p) >= 3; p = p[3:] {
		a, b, c, d := unpack((*[3]byte)(p))
		parts[0][a&registerMax]++
		parts[1][b&registerMax]++
		parts[2][c&registerMax]++
		parts[3][d&registerMax]++
	}
	h.addParts(&parts)
}

func (h *histogram) addParts(parts *[4]histogram) {
	for i := range h {
		h[i] += parts[0][i] + parts[1][i] + parts[2][i] + parts[3][i]
	}
}

func (h *histogram) addSparse(p []byte) bool {
	n := 0
	for len(p) > 0 {
		r, ok := runAt(p)
		n += r.n
		if !ok || n > Registers {
			return false
		}
		h[r.rank&registerMax] += r.n
		p = p[r.bytes:]
	}
	return n == Registers
}

// estimate returns the cardinality (Ertl, algorithm 6). Crafted registers can overflow an int64, and the result is then
// math.MinInt64, as in Redis.
func (h *histogram) estimate() int64 {
	const m = Registers
	// The conversions prevent fused multiply-add, which rounds differently on some processors.
	z := m * tau(float64(m-h[rankMax])/m)
	for rank := restBits; rank >= 1; rank-- {
		z = (z + float64(h[rank])) * 0.5
	}
	z += float64(m * sigma(float64(h[0])/m))
	n := math.Round(m * m / (2 * math.Ln2) / z)
	if !(n < math.MaxInt64) {
		return math.MinInt64
	}
	return int64(n)
}

// sigma is the correction for zero registers (Ertl, formula 29). x is in [0, 1].
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	for y, z := 1.0, x; ; y += y {
		x *= x
		last := z
		if z += float64(x * y); z == last {
			return z
		}
	}
}

// tau is the correction for saturated registers (Ertl, formula 30).
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	for y, z := 1.0, 1-x; ; {
		x = math.Sqrt(x)
		y *= 0.5
		last, d := z, 1-x
		if z -= float64(float64(d*d) * y); z == last {
			return z / 3
		}
	}
}
