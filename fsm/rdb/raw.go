package rdb

import "slices"

// recording accumulates a copy of the consumed input.
type recording struct {
	bytes []byte
	from  int // offset in buf of the first byte not yet copied
	// unpacked is the size of the compressed strings among them once they are decompressed.
	unpacked int
}

// unpackedFactor is how much larger than its limit a payload may become by decompression.
const unpackedFactor = 8

func (in *input) record() {
	if in.rec != nil {
		in.rec.bytes = append(in.rec.bytes, in.buf[in.rec.from:in.at]...)
		in.rec.from = in.at
	}
}

// RawPayload returns the next value as a RESTORE payload without decoding it. The result is valid until the next call.
// If the value exceeds limit bytes, or unpackedFactor times that when decompressed, it returns nil and consumes
// nothing, so that the caller can iterate instead.
func (r *Reader) RawPayload(limit int) []byte {
	r.scratch.payload = append(r.scratch.payload[:0], byte(r.typ))
	if r.typ == Module {
		r.scratch.payload = appendLength(r.scratch.payload, uint64(r.module))
	}
	head := len(r.scratch.payload)
	r.scratch.recording = recording{bytes: r.scratch.payload, from: r.at}
	r.rec = &r.scratch.recording
	s := skipper{r, limit}
	s.value()
	r.record()
	rec := r.rec
	r.rec = nil
	if r.err != nil {
		return nil
	}
	fits := len(rec.bytes) <= limit && rec.unpacked/unpackedFactor <= limit
	if fits && r.typ.needsRewriting() {
		value := Reader{
			input: input{buf: rec.bytes[head:], offset: r.Offset() - int64(len(rec.bytes)-head)},
			typ:   r.typ, templates: r.templates, ShortBackLengths: r.ShortBackLengths,
		}
		value.scratch.bitmapBytes = r.scratch.bitmapBytes
		payload := value.rewrite(limit)
		if r.err = value.err; r.err != nil || payload != nil {
			return payload
		}
		fits = false
	}
	if !fits {
		r.rewind(rec.bytes[head:])
		r.scratch.payload = nil
		return nil
	}
	r.scratch.payload = rec.bytes
	if r.typ > typePayloadMax {
		r.scratch.payload = downgrade(r.typ, rec.bytes[1:])
	}
	r.scratch.payload = appendFooter(r.scratch.payload, min(r.version, VersionMax))
	return r.scratch.payload
}

// rewind pushes consumed bytes back to be read again.
func (in *input) rewind(again []byte) {
	in.updateChecksum()
	in.offset += int64(in.at - len(again))
	buf := slices.Grow(slices.Clone(again), max(bufferBytes, len(in.buf)-in.at))
	in.buf = append(buf, in.buf[in.at:]...)
	in.at, in.summed = 0, len(again)
}

// Offset returns the number of bytes consumed.
func (r *Reader) Offset() int64 { return r.offset + int64(r.at) }

// Buffered returns the bytes that are buffered but not yet consumed.
func (r *Reader) Buffered() []byte { return r.buf[r.at:] }

// RawKey writes a key whose value is a result of RawPayload.
func (w *Writer) RawKey(name []byte, deadline int64, payload []byte) {
	w.Key(view(name), Type(payload[0]), deadline)
	w.raw(view(payload[1 : len(payload)-footerBytes]))
}
