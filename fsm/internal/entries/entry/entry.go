// Package entry is the format of log entries: their kinds, and the header that all of them have. It knows nothing of
// what an entry does. Package fsm exports its names with the prefix Entry.
package entry

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A log entry has this layout, in little endian:
//
//	offset  0  version  u8   version
//	        1  kind     u8
//	        2  time     i64  the leader's timestamp in Unix milliseconds; from level 19 on, its highest byte is
//	                         Header.Corrections
//	       10  seed     u64  the entry's only source of randomness
//	       18  origin   u64  random id of the proposing process
//	       26  serial   u64  sequence number in that process; with origin it identifies the waiting proposals
//	       34  body          depends on the kind
//
// The log store checksums the whole entry.
const (
	version = 1
	// HeaderBytes is the length of an entry's fixed part.
	HeaderBytes = 34
	// CorrectionsMax is the most that Header.Corrections can hold, because the time has a sign.
	CorrectionsMax = 127
	timeBits       = 56
)

// The errors of decoding an entry.
var (
	ErrVersion = errors.New("this build does not support the log entry's version or kind; upgrade this node")
	ErrCorrupt = errors.New("log entry is malformed")
)

// Header is the fixed part of an entry.
type Header struct {
	Kind   Kind
	Time   int64
	Seed   uint64
	Origin uint64
	Serial uint64
	// Corrections is how many corrections of log time the leader had applied when it read Time. A stamp that was read
	// before a correction may be logged behind it, and must not undo it.
	Corrections uint8
}

// SetTime sets the timestamp, given in Unix microseconds. Time has its milliseconds, and the last three decimal
// digits of Seed have the rest, which only TIME in a script shows.
func (h *Header) SetTime(micros int64) {
	h.Time, h.Seed = micros/1000, h.Seed/2000*1000+uint64(micros%1000)
}

// AppendHeader encodes the header. The caller appends the body.
func AppendHeader(dst []byte, h Header) []byte {
	dst = append(dst, version, byte(h.Kind))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.Time)|uint64(h.Corrections)<<timeBits)
	dst = binary.LittleEndian.AppendUint64(dst, h.Seed)
	dst = binary.LittleEndian.AppendUint64(dst, h.Origin)
	return binary.LittleEndian.AppendUint64(dst, h.Serial)
}

// Decode splits an entry. The body points into data.
func Decode(data []byte) (h Header, body []byte, err error) {
	if len(data) < 2 {
		return h, nil, fmt.Errorf("%w: %d bytes", ErrCorrupt, len(data))
	}
	h.Kind = Kind(data[1])
	if data[0] != version || !h.Kind.Known() {
		return h, nil, fmt.Errorf("%w (version %d, kind %d)", ErrVersion, data[0], data[1])
	}
	if len(data) < HeaderBytes {
		return h, nil, fmt.Errorf("%w: %d bytes", ErrCorrupt, len(data))
	}
	h.Time = int64(binary.LittleEndian.Uint64(data[2:]))
	if h.Time >= 1<<timeBits {
		h.Time, h.Corrections = h.Time&(1<<timeBits-1), uint8(h.Time>>timeBits)
	}
	h.Seed = binary.LittleEndian.Uint64(data[10:])
	h.Origin = binary.LittleEndian.Uint64(data[18:])
	h.Serial = binary.LittleEndian.Uint64(data[26:])
	return h, data[HeaderBytes:], nil
}

// forwardedHeaderBytes is the size of the term (u64) and flags (u8) that precede the units of a Forwarded.
const forwardedHeaderBytes = 9

const forwardedDenyOOM = 1 // flag: apply the units as a CallsOOM

// AppendForwarded appends the header of a Forwarded's body. term is the term in which the follower sent the
// units.
func AppendForwarded(dst []byte, term uint64, denyOOM bool) []byte {
	flags := byte(0)
	if denyOOM {
		flags = forwardedDenyOOM
	}
	return append(binary.LittleEndian.AppendUint64(dst, term), flags)
}

// SplitForwarded decodes the body of a Forwarded.
func SplitForwarded(body []byte) (term uint64, denyOOM bool, units []byte, err error) {
	if len(body) < forwardedHeaderBytes {
		return 0, false, nil, ErrCorrupt
	}
	if body[8]&^forwardedDenyOOM != 0 {
		return 0, false, nil, ErrVersion
	}
	return binary.LittleEndian.Uint64(body), body[8] == forwardedDenyOOM, body[forwardedHeaderBytes:], nil
}
