package clusterclient

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// The operations of REDOUBT ADMIN by which running nodes are recovered, in their order. Package agreement has the
// rules.
const (
	// OpPrepareTakeover takes a Takeover as JSON. The node refuses lower ballots from then on.
	OpPrepareTakeover = "prepare-takeover"
	// OpStageEntries takes an offset, the next bytes of archived entries and the ballot, for the survivor. Offset 0
	// starts anew.
	OpStageEntries = "stage-entries"
	// OpExpectTakeover takes a Takeover as JSON. The node promises itself to that cluster, and follows it when it meets
	// it.
	OpExpectTakeover = "expect-takeover"
	// OpTakeOver takes a Takeover as JSON. The node restarts as the only voter of that cluster.
	OpTakeOver = "take-over"
)

// LeaderSilenceMin is how long a node must not have heard from a leader before it takes part in a recovery. It is
// longer than an idle leader's pauses.
const LeaderSilenceMin = 1500 * time.Millisecond

// Unwrap returns the agreement.Conflict that the reply carries, if any.
func (r *Refusal) Unwrap() error {
	if c := agreement.ConflictIn(r.ErrorReply()); c != nil {
		return c
	}
	return nil
}

// A staged entry is its index u64, term u64, type u8 and length u32, little-endian, and its data.
const (
	stagedHeaderBytes  = 21
	stagedDataBytesMax = 64 << 20
)

// AppendStaged appends the encoding of an entry for OpStageEntries.
func AppendStaged(dst []byte, e archive.Entry) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, e.Index)
	dst = append(binary.LittleEndian.AppendUint64(dst, e.Term), e.Type)
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(e.Data))), e.Data...)
}

// ReadStaged reads what AppendStaged has written. It returns io.EOF only between entries.
func ReadStaged(r io.Reader) (archive.Entry, error) {
	var h [stagedHeaderBytes]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return archive.Entry{}, err
	}
	e := archive.Entry{Index: binary.LittleEndian.Uint64(h[:]), Term: binary.LittleEndian.Uint64(h[8:]), Type: h[16]}
	size := binary.LittleEndian.Uint32(h[17:])
	if size > stagedDataBytesMax {
		return e, fmt.Errorf("entry %d is too large: %d bytes", e.Index, size)
	}
	e.Data = make([]byte, size)
	if _, err := io.ReadFull(r, e.Data); err != nil {
		return e, fmt.Errorf("entry %d is cut short: %v", e.Index, err)
	}
	return e, nil
}
