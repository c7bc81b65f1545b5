// Package vector finds the vectors that are nearest to a given one, by comparing all (FLAT) or in a graph (HNSW: Malkov
// and Yashunin, arXiv:1603.09320).
//
// A write only stores its vectors, and every search compares those one by one until a Job has linked them into the
// graph. Jobs run beside writes and searches, so a write never waits for the graph and is found at once. Graphs differ
// between nodes, and distances in their last bits.
//
// A long vector is kept in two forms. The exact one is normally the very memory of the hash's field. The other has 8
// bits for each element. A graph is walked by those codes, and only the best candidates are ranked by their exact
// elements, so every distance that leaves the package is exact. A graph can be saved and loaded again (saved.go).
package vector

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/internal/base/vecmath"
)

// Type is the encoding of a vector's elements in hashes and queries. The index holds all of them as float32.
type Type uint8

// The types, in the order of TypeNames.
const (
	Float32 Type = iota
	Float64
	Float16
	BFloat16
	Int8
	Uint8
)

// Metric is a distance: the squared Euclidean one, or 1 less the inner product or the cosine.
type Metric uint8

// The metrics, in the order of MetricNames.
const (
	L2 Metric = iota
	IP
	Cosine
)

// The names in FT.CREATE.
var (
	TypeNames   = []string{"FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"}
	MetricNames = []string{"L2", "IP", "COSINE"}
)

// Params describe a vector field. The last four matter only with HNSW.
type Params struct {
	HNSW   bool
	Type   Type
	Metric Metric
	Dim    int

	// EFRuntime is 0 if the definition leaves it open; see Field.breadth.
	M, EFConstruction, EFRuntime int
	Epsilon                      float64
}

// BlobBytes is the size of an encoded vector.
func (p *Params) BlobBytes() int { return p.Dim * [...]int{4, 8, 2, 2, 1, 1}[p.Type] }

// ErrNotFinite refuses a vector that has no distance to others.
var ErrNotFinite = errors.New("the vector has an element that is NaN or infinite")

// Decode appends the elements of a blob of BlobBytes bytes.
func (p *Params) Decode(dst []float32, blob []byte) []float32 {
	if elements := p.inPlace(blob); elements != nil {
		return append(dst, elements...)
	}
	le := binary.LittleEndian
	for i := range p.Dim {
		var x float32
		switch p.Type {
		case Float32:
			x = math.Float32frombits(le.Uint32(blob[4*i:]))
		case Float64:
			x = Narrow(math.Float64frombits(le.Uint64(blob[8*i:])))
		case Float16:
			x = fromFloat16(le.Uint16(blob[2*i:]))
		case BFloat16:
			x = math.Float32frombits(uint32(le.Uint16(blob[2*i:])) << 16)
		case Int8:
			x = float32(int8(blob[i]))
		case Uint8:
			x = float32(blob[i])
		}
		dst = append(dst, x)
	}
	return dst
}

// inPlace returns the elements of a blob without copying them, or nil if the processor cannot read them where they are.
func (p *Params) inPlace(blob []byte) []float32 {
	first := unsafe.Pointer(unsafe.SliceData(blob))
	littleEndian := binary.NativeEndian.Uint16([]byte{1, 0}) == 1
	if p.Type != Float32 || len(blob) != p.BlobBytes() || !littleEndian || uintptr(first)%4 != 0 {
		return nil
	}
	return unsafe.Slice((*float32)(first), p.Dim)
}

// Narrow converts an element. Go leaves the conversion of one that is too large to the processor.
func Narrow(x float64) float32 {
	if math.Abs(x) > math.MaxFloat32 {
		return float32(math.Inf(1))
	}
	return float32(x)
}

func fromFloat16(h uint16) float32 {
	exponent, fraction := int(h>>10&31), float64(h&1023)
	var x float64
	switch exponent {
	case 0:
		x = math.Ldexp(fraction, -24)
	case 31:
		x = math.Inf(1)
	default:
		x = math.Ldexp(1024+fraction, exponent-25)
	}
	if h>>15 != 0 {
		x = -x
	}
	return float32(x)
}

// CheckFinite returns ErrNotFinite if that applies.
func CheckFinite(elements []float32) error {
	const exponent = 0xff << 23
	for _, x := range elements {
		if math.Float32bits(x)&exponent == exponent {
			return ErrNotFinite
		}
	}
	return nil
}

// Vector is a point, prepared for the metric of its field. Its value never changes.
type Vector struct {
	// exact is the first of the elements. When a document is written again with the same vector, it moves to the new
	// copy, so that the old one can be freed. shared is set if that memory belongs to a document.
	exact  atomic.Pointer[float32]
	shared bool
	// factor times the elements is the point. It is 1, except for shared elements with the cosine.
	factor float32
	code   code
	// fingerprint is a hash of the elements, by which a saved graph names the vector.
	fingerprint uint64
	doc         uint32
	node        uint32 // only jobs use it
}

// code approximates a point by scale times one signed byte for each element.
type code struct {
	first *int8 // nil if the field has no codes
	scale float32
	// squares is the squared length of the approximation, and noise its squared distance from the point.
	squares, noise float32
}

// longDimMin is the dimension from which codes save time and their errors cancel out. A hash also keeps so long a value
// in memory of its own, which the index can share without holding on to anything else (dict.looksLikeVector).
const longDimMin = 64

func (p *Params) coded() bool { return p.HNSW && p.Dim >= longDimMin }

// shares reports whether the vectors of hashes are normally shared instead of copied.
func (p *Params) shares() bool { return p.Type == Float32 && p.Dim >= longDimMin }

func (p *Params) elements(v *Vector) []float32 { return unsafe.Slice(v.exact.Load(), p.Dim) }

// New prepares a vector from finite elements, which it copies.
func (p *Params) New(elements []float32) *Vector { return p.NewSharing(elements, "") }

// Shared elements are not scaled to length 1, so their products must be far from overflowing and from vanishing.
const sharedLengthMin, sharedLengthMax = 1e-15, 1e15

// shareable returns the elements of a blob if a vector of that length can refer to them, or else nil.
func (p *Params) shareable(blob string, length float64) []float32 {
	scaled := p.Metric == Cosine && length > 0
	if !p.shares() || scaled && (length <= sharedLengthMin || length >= sharedLengthMax) {
		return nil
	}
	return p.inPlace(unsafe.Slice(unsafe.StringData(blob), len(blob)))
}

// WouldShare reports whether NewSharing would refer to the blob.
func (p *Params) WouldShare(elements []float32, blob string) bool {
	length, _ := measure(elements)
	return p.shareable(blob, length) != nil
}

// Shared reports whether the vector refers to a blob.
func (v *Vector) Shared() bool { return v.shared }

// NewSharing is New for the elements of a blob. The vector refers to the blob instead of copying it if it can.
func (p *Params) NewSharing(elements []float32, blob string) *Vector {
	v := &Vector{factor: 1}
	length, largest := measure(elements)
	toPoint := 1.0
	if p.Metric == Cosine && length > 0 {
		toPoint = 1 / length
	}
	exact := p.shareable(blob, length)
	v.shared = exact != nil
	if v.shared {
		v.factor = float32(toPoint)
	} else {
		exact = make([]float32, p.Dim)
		for i, x := range elements {
			exact[i] = float32(float64(x) * toPoint)
		}
	}
	v.exact.Store(&exact[0])
	if p.HNSW {
		v.fingerprint = xxh3.Hash(unsafe.Slice((*byte)(unsafe.Pointer(&elements[0])), 4*p.Dim))
	}
	if p.coded() {
		v.code = encode(elements, largest, toPoint)
	}
	return v
}

// measure returns the length of a vector, and the magnitude of its largest element.
func measure(elements []float32) (length, largest float64) {
	const signBit = 1 << 31
	var squares float64
	var largestBits uint32 // Positive numbers have the order of their bits.
	for _, x := range elements {
		squares += float64(x) * float64(x)
		largestBits = max(largestBits, math.Float32bits(x)&^signBit)
	}
	return math.Sqrt(squares), float64(math.Float32frombits(largestBits))
}

// encode returns the code of the point that is toPoint times the elements.
func encode(elements []float32, largest, toPoint float64) code {
	bytes := make([]int8, len(elements))
	if largest == 0 { // It has no direction, so its cosine does not follow from a distance.
		return code{first: &bytes[0], noise: math.MaxFloat32}
	}
	toCode := math.MaxInt8 / largest
	for i, x := range elements {
		const offset = 128 // A conversion truncates, which is rounding down for a positive number.
		bytes[i] = int8(int32(float64(x)*toCode+offset+0.5) - offset)
	}
	scale := toPoint / toCode
	return code{
		first: &bytes[0], scale: float32(scale),
		squares: float32(scale * scale * float64(vecmath.DotBytes(bytes, bytes))),
		noise:   float32(scale * scale * float64(len(bytes)) / 12), // the variance of rounding
	}
}

// distance is exact. It is never NaN, so that distances can be ordered.
func (p *Params) distance(a, b *Vector) float32 {
	if p.Metric == L2 {
		return vecmath.SquaredDistance(p.elements(a), p.elements(b))
	}
	d := 1 - vecmath.Dot(p.elements(a), p.elements(b))*a.factor*b.factor
	switch {
	case d != d:
		return float32(math.Inf(1))
	case p.Metric == Cosine && d < 0:
		return 0
	}
	return d
}

// clearance is by how much the squared distance of two codes must exceed their noise to be trusted.
const clearance = 16

// estimate returns about the distance of two points. It fails if their codes are too close to tell, as they are for
// points that differ by much less than their size, or if the numbers overflow.
func (p *Params) estimate(a, b *code) (distance float32, ok bool) {
	dot := a.scale * b.scale * float32(vecmath.DotBytes(unsafe.Slice(a.first, p.Dim), unsafe.Slice(b.first, p.Dim)))
	apart, noise := a.squares+b.squares-2*dot, a.noise+b.noise
	ok = apart > clearance*noise && apart < math.MaxFloat32
	switch p.Metric {
	case L2:
		return apart - noise, ok
	case Cosine:
		return (apart - noise) / 2, ok
	}
	return 1 - dot, ok
}

// same reports whether two vectors have equal elements.
func (p *Params) same(a, b *Vector) bool {
	return a.fingerprint == b.fingerprint && a.shared == b.shared && slices.Equal(p.elements(a), p.elements(b))
}
