package probe

import (
	"encoding/binary"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
)

// Request encodes a probe that requests a promise of the given length, or none for zero.
func Request(promise time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(promise/time.Millisecond))
}

// Response is encoded as five little-endian u64: term, last log index, applied index, milliseconds since the last
// contact with the leader, and the wall clock in milliseconds. The vote promise counts from that contact.
type Response struct {
	Term, LastIndex, Applied uint64
	ContactAge               time.Duration
	WallMillis               int64
}

const responseBytes = 40

// Append appends the encoding to dst.
func (p Response) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, p.Term)
	dst = binary.LittleEndian.AppendUint64(dst, p.LastIndex)
	dst = binary.LittleEndian.AppendUint64(dst, p.Applied)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.ContactAge/time.Millisecond))
	return binary.LittleEndian.AppendUint64(dst, uint64(p.WallMillis))
}

// Decode is the inverse of Append.
func Decode(b []byte) (Response, error) {
	if len(b) != responseBytes {
		return Response{}, peerrpc.ErrMalformed
	}
	return Response{
		Term:       binary.LittleEndian.Uint64(b),
		LastIndex:  binary.LittleEndian.Uint64(b[8:]),
		Applied:    binary.LittleEndian.Uint64(b[16:]),
		ContactAge: time.Duration(binary.LittleEndian.Uint64(b[24:])) * time.Millisecond,
		WallMillis: int64(binary.LittleEndian.Uint64(b[32:])),
	}, nil
}

// NoContact is the contact age reported to a node that is not this node's leader. It promises nothing.
const NoContact = time.Hour
