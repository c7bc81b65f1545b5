package jsonval

import (
	"errors"
	"math"
	"strconv"
)

var errCBOR = errors.New("malformed CBOR, or a value that JSON does not have")

// The major types and the other numbers of CBOR (RFC 8949) that RedisJSON writes.
const (
	cborUint = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple

	cborFalse, cborTrue, cborNull = 20, 21, 22
	cborLong                      = 24 // and the next three: the argument follows in 1, 2, 4 or 8 bytes

	// The tags of typed arrays (RFC 8746) are 010fsell in binary: float, signed, little endian, and the size.
	cborTypedFirst, cborTypedLast = 64, 86
	cborFloats, cborSigned        = 1 << 4, 1 << 3
	cborLittleEndian              = 1 << 2
	cborBrainFloats               = 0x10000 // RedisJSON's own tag for an array of bfloat16
)

// ParseCBOR reads the binary form in which Redis 8.8 stores a document. The value does not alias it.
// The meter may be nil.
func ParseCBOR(data []byte, m Meter) (Value, error) {
	d := cborDecoder{builder: builders.Get().(*builder), rest: data}
	d.meter = m
	defer d.release()
	if err := d.value(); err != nil {
		return Value{}, err
	}
	if d.bad || len(d.rest) > 0 {
		return Value{}, errCBOR
	}
	return d.result()
}

// cborDecoder sets bad for malformed input.
type cborDecoder struct {
	*builder
	rest []byte
	bad  bool
}

func (d *cborDecoder) bytes(n uint64) (b []byte) {
	if d.bad = d.bad || n > uint64(len(d.rest)); !d.bad {
		b, d.rest = d.rest[:n], d.rest[n:]
	}
	return b
}

// head reads the beginning of an item. width is the number of bytes that its argument took beyond the first.
func (d *cborDecoder) head() (major byte, arg uint64, width int) {
	first := d.bytes(1)
	if d.bad {
		return 0, 0, 0
	}
	major, info := first[0]>>5, first[0]&0x1f
	if info < cborLong {
		return major, uint64(info), 0
	}
	d.bad = info > cborLong+3 // RedisJSON writes no indefinite lengths.
	width = 1 << (info - cborLong)
	for _, c := range d.bytes(uint64(width)) {
		arg = arg<<8 | uint64(c)
	}
	return major, arg, width
}

// payload reads a string of a major type.
func (d *cborDecoder) payload(want byte) []byte {
	major, n, _ := d.head()
	d.bad = d.bad || major != want
	return d.bytes(n)
}

func (d *cborDecoder) value() error {
	switch major, arg, width := d.head(); {
	case d.bad:
	case major == cborUint:
		d.enc = appendUint(d.enc, arg)
	case major == cborNegative && arg <= math.MaxInt64:
		d.enc = appendInt(d.enc, -1-int64(arg))
	case major == cborText:
		d.addString(view(d.bytes(arg)))
	case major == cborArray, major == cborMap:
		return d.container(major == cborMap, arg, d.value)
	case major == cborTag:
		return d.typedArray(arg)
	case major == cborSimple && width > 1:
		d.addFloat(floatOfBits(arg, width))
	case major == cborSimple && cborFalse <= arg && arg <= cborNull:
		d.enc = append(d.enc, [...]byte{tagFalse, tagTrue, tagNull}[arg-cborFalse])
	default:
		d.bad = true
	}
	return nil
}

func (d *cborDecoder) addFloat(f float64) {
	d.bad = d.bad || math.IsInf(f, 0) || math.IsNaN(f)
	d.enc = appendFloat(d.enc, f)
}

func (d *cborDecoder) container(keyed bool, count uint64, child func() error) error {
	m, ok := d.begin()
	if !ok {
		return ErrDepth
	}
	for range count {
		if keyed {
			d.addKey("", view(d.payload(cborText)))
		}
		switch err := child(); {
		case err != nil:
			return err
		case d.bad:
			return errCBOR
		case d.tooLarge():
			return ErrSize
		case !d.affordRun(0):
			return ErrMemory
		}
	}
	d.end(m, keyed, int(count))
	return nil
}

func (d *cborDecoder) typedArray(tag uint64) error {
	width := 1 << (tag & 3)
	if tag == cborBrainFloats || tag&cborFloats != 0 {
		width *= 2
	}
	known := cborTypedFirst <= tag && tag <= cborTypedLast && (width == 1 || tag&cborLittleEndian != 0)
	data := d.payload(cborBytes)
	if d.bad || !known && tag != cborBrainFloats || len(data)%width != 0 {
		return errCBOR
	}
	return d.container(false, uint64(len(data)/width), func() error {
		bits, unused := uint64(0), 64-8*width
		for i, c := range data[:width] {
			bits |= uint64(c) << (8 * i)
		}
		data = data[width:]
		switch {
		case tag == cborBrainFloats:
			d.addFloat(shortened(bits, func(b uint64) float64 { return floatOfBits(b<<16, 4) }))
		case tag&cborFloats != 0 && width < 8:
			d.addFloat(shortened(bits, func(b uint64) float64 { return floatOfBits(b, width) }))
		case tag&cborFloats != 0:
			d.addFloat(floatOfBits(bits, width))
		case tag&cborSigned != 0:
			d.enc = appendInt(d.enc, int64(bits<<unused)>>unused)
		default:
			d.enc = appendUint(d.enc, bits)
		}
		return nil
	})
}

func floatOfBits(bits uint64, width int) float64 {
	switch width {
	case 8:
		return math.Float64frombits(bits)
	case 4:
		return float64(math.Float32frombits(uint32(bits)))
	}
	sign, exponent, fraction := 1-2*float64(bits>>15&1), int(bits>>10&0x1f), float64(bits&0x3ff)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 0x1f:
		return math.NaN()
	}
	return sign * math.Ldexp(0x400+fraction, exponent-25)
}

// shortened returns the number that Redis shows for a narrow float: the one with the fewest digits that rounds to it.
// So 0.3 stays 0.3, instead of becoming 0.300048828125.
func shortened(bits uint64, decode func(uint64) float64) float64 {
	f := decode(bits)
	if f == math.Trunc(f) || math.IsNaN(f) {
		return f
	}
	a, b := (decode(bits-1)+f)/2, (decode(bits+1)+f)/2
	var text [32]byte
	for digits := 0; ; digits++ {
		short, _ := strconv.ParseFloat(string(strconv.AppendFloat(text[:0], f, 'e', digits, 64)), 64)
		if short == f || min(a, b) < short && short < max(a, b) {
			return short
		}
	}
}
