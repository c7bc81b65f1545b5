package rdb

import "errors"

// ErrValueTooLarge means that a value exceeds the limit that Reader.LimitValues has set.
var ErrValueTooLarge = errors.New("RDB has a value that is too large for the free memory")

// LimitValues makes the reader fail with ErrValueTooLarge rather than decode a value of more than the given bytes. A
// short file can describe a huge value. Zero means no limit, and OpenPayload resets it to that.
func (r *Reader) LimitValues(bytes int) { r.valueBytesMax = bytes }

// LimitsValues reports whether there is a limit. The reader applies it to long strings, but the caller knows what a
// collection takes, and must pass that to CheckValueBytes as it grows.
func (r *Reader) LimitsValues() bool { return r.valueBytesMax > 0 }

// CheckValueBytes fails the reader if the current value, at the given size, exceeds the limit.
func (r *Reader) CheckValueBytes(bytes int) { r.checkValueBytes(bytes) }

// LimitDecoding is like LimitValues, for all the memory that is in use while a value is decoded. It applies to the
// types that call CheckDecodingBytes.
func (r *Reader) LimitDecoding(bytes int) { r.decodingBytesMax = bytes }

// CheckDecodingBytes reports whether decoding the current value may take that much, and fails the reader otherwise.
func (r *Reader) CheckDecodingBytes(bytes int) bool {
	if r.decodingBytesMax > 0 && bytes > r.decodingBytesMax {
		r.fail(ErrValueTooLarge, "decoding it takes more than %d bytes", r.decodingBytesMax)
		return false
	}
	return true
}

func (in *input) checkValueBytes(bytes int) bool {
	if in.valueBytesMax > 0 && bytes > in.valueBytesMax {
		in.fail(ErrValueTooLarge, "more than %d bytes", in.valueBytesMax)
		return false
	}
	return true
}
