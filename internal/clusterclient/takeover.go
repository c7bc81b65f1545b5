package clusterclient

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
)

// The operations of REDOUBT ADMIN by which running nodes are recovered, in their order. promise.go has the protocol.
// Older commands leave out the first operation and the ballot, and older nodes know neither.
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

// Takeover describes the recovery of a cluster from one running node, the survivor.
type Takeover struct {
	// From is the id of the lost cluster, and To that of its successor.
	From string `json:"from"`
	To   string `json:"to"`
	// Term is the successor's first term. It is higher than that of any entry on a node that takes part.
	Term uint64 `json:"term"`
	// Voters are to vote once they have caught up, and all other members become standbys. Without Voters, the members
	// keep their roles, and those that are not in Members are removed.
	Voters []string `json:"voters"`
	// StagedBytes is the size of the entries that the survivor was given with OpStageEntries.
	StagedBytes int64 `json:"staged_bytes,omitempty"`

	// Ballot orders the recoveries of one cluster. It is 0 from an older command, which sets none of the fields below.
	Ballot uint64 `json:"ballot,omitempty"`
	// Survivor is the node that takes over, and Last the end of its log. No node that has more takes part.
	Survivor string   `json:"survivor,omitempty"`
	Last     Position `json:"last,omitzero"`
	// Members are the nodes that take part. All of them have prepared the ballot before any is asked for its promise.
	Members []string `json:"members,omitempty"`
	// Force is the operator's word that the nodes which do not take part are off for good.
	Force bool `json:"force,omitempty"`
	// Alone is set if the survivor is stopped and becomes a cluster of one, which the others do not follow.
	Alone bool `json:"alone,omitempty"`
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
