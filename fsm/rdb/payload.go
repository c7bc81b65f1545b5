package rdb

import "encoding/binary"

// footerBytes is the size of the version and checksum that end a payload.
const footerBytes = 2 + 8

// NewPayload starts a DUMP payload. Call Type and then the method for that type, or Function for each library.
func NewPayload() *Writer { return &Writer{compress: true} }

// Type writes the type byte of a payload.
func (w *Writer) Type(t Type) { w.buf = append(w.buf, byte(t)) }

// Payload finishes and returns the payload. A hash with field expiry gets the RDB version of Redis 7.4.
func (w *Writer) Payload() []byte {
	if len(w.buf) > 0 && Type(w.buf[0]) == HashFields {
		return appendFooter(w.buf, versionFieldExpiry)
	}
	return appendFooter(w.buf, VersionWritten)
}

// OpenPayload returns a reader for a DUMP payload, or false if the version is unknown or the checksum is wrong.
func OpenPayload(b []byte) (*Reader, bool) {
	r := new(Reader)
	return r, r.OpenPayload(b)
}

// OpenPayload resets r to read b. Reusing a Reader saves an allocation per payload.
func (r *Reader) OpenPayload(b []byte) bool {
	body, version, ok := splitPayload(b)
	if !ok || version > VersionMax || !checksumValid(b) {
		return false
	}
	*r = Reader{input: input{buf: body, short: r.short}, version: version}
	return true
}

func splitPayload(b []byte) (body []byte, version int, ok bool) {
	n := len(b) - footerBytes
	if n < 0 {
		return nil, 0, false
	}
	return b[:n:n], int(binary.LittleEndian.Uint16(b[n:])), true
}

func checksumValid(payload []byte) bool {
	n := len(payload) - 8
	return binary.LittleEndian.Uint64(payload[n:]) == CRC64(0, payload[:n])
}

// isReplicatedHash reports whether a payload is one by which Redis replicates HIMPORT, and whose checksum is 0.
func isReplicatedHash(payload []byte) bool {
	return Type(payload[0]).hasTemplate() && binary.LittleEndian.Uint64(payload[len(payload)-8:]) == 0
}

// Release drops references to large buffers so that an idle Reader does not pin them. The last string stays valid.
func (r *Reader) Release() { r.buf, r.at, r.scratch = nil, 0, scratch{} }

// Value reads the type byte of a payload.
func (r *Reader) Value() (Type, error) {
	if r.newer {
		return r.newerValue()
	}
	r.typ = Type(r.byte())
	if r.typ.Kind() == 0 || r.typ > typePayloadMax || r.typ == Module && !r.openModule() {
		r.fail(ErrUnknown, "type or opcode %d", r.typ)
	}
	return r.typ, r.err
}

// Function reads the source of the next library in a payload. It returns ErrOldFunction for the format of the Redis 7.0
// release candidates, and ErrUnknown for any other record.
func (r *Reader) Function() ([]byte, error) {
	switch op := r.byte(); op {
	case opFunction:
	case opFunctionOld:
		r.fail(ErrOldFunction, "opcode %d", op)
	default:
		r.fail(ErrUnknown, "%d is no library", op)
	}
	return r.text(), r.err
}
