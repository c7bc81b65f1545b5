package link

import "encoding/binary"

// Step is the place of a command or transaction in a batch. The zero value stands for a unit without a number.
type Step struct {
	Link, Batch uint64
	// Position counts from 0.
	Position uint64
	Flags    Flags
	// Rules may be set from release.LevelRouting on.
	Rules Rules
	// User is the client's ACL user. It is not copied when a step is decoded.
	User []byte
}

// Flags say how a step is applied. Their values are stored in logs.
type Flags uint8

const (
	// RESP3 and Modern describe the client, so that every node makes the reply that it would get.
	RESP3 Flags = 1 << iota
	Modern
	// PutBack marks the unit that reverses the pop of this step (docs/adr/0017).
	PutBack
	// These encode the Rules.
	routed
	rehearsal
	owning

	ruleFlags  = routed | rehearsal | owning
	knownFlags = RESP3 | Modern | PutBack | ruleFlags
)

// Tag is the first byte of an encoded step, which precedes its unit in an entry:
//
//	3  link u64  flags u8  [owning u64]  batch uvarint  position uvarint  user length uvarint  user
const Tag = 3

// fixedBytes is the length of the tag, the link and the flags.
const fixedBytes = 10

// Numbered reports whether s is a step of a batch.
func (s *Step) Numbered() bool { return s.Link != 0 }

// Append encodes the step, unless it is not numbered. The caller appends the unit.
func (s *Step) Append(dst []byte) []byte {
	if !s.Numbered() {
		return dst
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, Tag), s.Link)
	dst = append(dst, byte(s.Flags|s.Rules.flags()))
	if s.Rules.Owning != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, s.Rules.Owning)
	}
	dst = binary.AppendUvarint(dst, s.Batch)
	dst = binary.AppendUvarint(dst, s.Position)
	dst = binary.AppendUvarint(dst, uint64(len(s.User)))
	return append(dst, s.User...)
}

// Decode reads the step with which b begins, and returns its length, or 0 if it is malformed.
func (s *Step) Decode(b []byte) (length int) {
	if len(b) < fixedBytes {
		return 0
	}
	s.Link = binary.LittleEndian.Uint64(b[1:])
	flags := Flags(b[fixedBytes-1])
	s.Flags = flags &^ ruleFlags
	s.Rules = Rules{Routed: flags&routed != 0, Rehearsal: flags&rehearsal != 0}
	length = fixedBytes
	if flags&owning != 0 {
		if length += 8; len(b) < length {
			return 0
		}
		s.Rules.Owning = binary.LittleEndian.Uint64(b[fixedBytes:])
	}
	var numbers [3]uint64
	for i := range numbers {
		n, width := binary.Uvarint(b[length:])
		if width <= 0 {
			return 0
		}
		numbers[i] = n
		length += width
	}
	s.Batch = numbers[0]
	s.Position = numbers[1]
	userBytes := numbers[2]
	if s.Link == 0 || s.Flags&^knownFlags != 0 || userBytes > uint64(len(b)-length) {
		return 0
	}
	s.User = b[length:][:userBytes:userBytes]
	return length + int(userBytes)
}

func (r Rules) flags() (f Flags) {
	if r.Routed {
		f |= routed
	}
	if r.Rehearsal {
		f |= rehearsal
	}
	if r.Owning != 0 {
		f |= owning
	}
	return f
}
