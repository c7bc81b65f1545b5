package fsm

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A log entry has this layout, in little endian:
//
//	offset  0  version  u8   entryVersion
//	        1  kind     u8
//	        2  time     i64  the leader's timestamp in Unix milliseconds; never less than the previous entry's
//	       10  seed     u64  the entry's only source of randomness
//	       18  origin   u64  random id of the proposing process
//	       26  serial   u64  sequence number in that process; with origin it identifies the waiting proposals
//	       34  body          depends on the kind
//
// The log store checksums the whole entry. docs/FORMATS.md repeats this drawing.
const (
	entryVersion = 1
	// EntryHeaderBytes is the length of an entry's fixed part.
	EntryHeaderBytes = 34
)

// EntryKind identifies the format of an entry's body.
type EntryKind uint8

// The entry kinds. Their numbers are stored in logs and must never change.
const (
	// EntryCalls holds units of commands.
	EntryCalls EntryKind = 1
	// EntryTick has no body. It only advances log time.
	EntryTick EntryKind = 2
	// EntryExpire removes expired keys and then expired hash fields. The body is a u32 that limits how many.
	EntryExpire EntryKind = 3
	// EntryInit creates the cluster. The body is a Genesis in JSON. Only the first one counts.
	EntryInit EntryKind = 4
	// EntryTermStart marks the start of a leader's term. The body is a TermStart in JSON.
	EntryTermStart EntryKind = 5
	// EntryMember records a node's metadata. The body is a Member in JSON.
	EntryMember EntryKind = 6
	// EntryForget drops the metadata of a removed node. The body is its id.
	EntryForget EntryKind = 7
	// EntryUnblock unblocks blocked calls. The body is { waiter u64  reason u8 }*.
	EntryUnblock EntryKind = 8
	// EntryEvict removes keys that have not changed since the leader chose them. The body is { db uvarint  version
	// uvarint  key length uvarint  key }*.
	EntryEvict EntryKind = 9
	// EntryCallsOOM holds units that were proposed while the leader was over maxmemory with nothing to evict. Commands
	// that need memory are rejected in it.
	EntryCallsOOM EntryKind = 10
	// EntryRecover starts a new generation of a cluster that lost its quorum. The body is a Recovery in JSON.
	EntryRecover EntryKind = 11
	// EntryImport holds an ImportStep followed by units. See AppendImport.
	EntryImport EntryKind = 12
	// EntryRestore holds a RestoreStep and possibly a part of a backup. See AppendRestore.
	EntryRestore EntryKind = 13
	// EntryLevel raises the cluster's level. The body is a u32. From LevelRedis8 on, a second one may choose the version.
	EntryLevel EntryKind = 17
	// EntryForwarded holds units that a follower forwarded; the header has that follower's origin and serial. The body
	// is { term u64  flags u8  units }. The entry is void in any other term.
	EntryForwarded EntryKind = 18
	// EntryCompare has no body. It marks an index at which nodes compare their states. See Machine.TakeCheckpoint.
	EntryCompare EntryKind = 14
	// EntrySlots holds a slots.Step, followed by a batch of a move if the step is slots.OpBatch. See AppendSlots.
	EntrySlots EntryKind = 19
	// EntryMessages holds messages that were published in other shards. The body is { channel  message }*, each a
	// uvarint length and bytes.
	EntryMessages EntryKind = 20
	// EntryBudget sets the memory budget. The body is a Budget in JSON. It needs LevelGuards.
	EntryBudget EntryKind = 21
	// EntryVoid only advances log time. Without a body it stands in for an entry that was made void. A body in JSON is
	// the verdict on such an entry, which package cluster acts on.
	EntryVoid EntryKind = 23
	// EntryPutBack reverses a blocking pop. The body is { after u64  units }. It has no effect unless its index is
	// after + 1. It needs LevelGuards.
	EntryPutBack EntryKind = 24
	// EntryFeeds advances the change feeds. The body is a FeedStep in JSON. It needs LevelFeeds.
	EntryFeeds EntryKind = 25
)

var entryKindNames = [...]string{
	EntryCalls: "calls", EntryTick: "tick", EntryExpire: "expire", EntryInit: "init", EntryTermStart: "lead", EntryMember: "member",
	EntryForget: "forget", EntryUnblock: "unblock", EntryEvict: "evict", EntryCallsOOM: "calls while memory is full",
	EntryRecover: "recover", EntryImport: "import", EntryRestore: "restore", EntryCompare: "compare", EntryLevel: "level",
	EntryForwarded: "forwarded calls", EntrySlots: "slots", EntryMessages: "messages", EntryBudget: "budget", EntryVoid: "void",
	EntryPutBack: "put back", EntryFeeds: "feeds",
}

func (k EntryKind) known() bool { return int(k) < len(entryKindNames) && entryKindNames[k] != "" }

// String returns the name used in docs/FORMATS.md.
func (k EntryKind) String() string {
	if k.known() {
		return entryKindNames[k]
	}
	return fmt.Sprintf("EntryKind(%d)", uint8(k))
}

// Sentinel errors of Apply. Both stop the node: applying past them would let it diverge.
var (
	ErrEntryVersion = errors.New("this build does not support the log entry's version or kind; upgrade this node")
	ErrEntryCorrupt = errors.New("log entry is malformed")
)

// EntryHeader is the fixed part of an entry.
type EntryHeader struct {
	Kind   EntryKind
	Time   int64
	Seed   uint64
	Origin uint64
	Serial uint64
}

// AppendEntryHeader encodes the header. The caller appends the body.
func AppendEntryHeader(dst []byte, h EntryHeader) []byte {
	dst = append(dst, entryVersion, byte(h.Kind))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.Time))
	dst = binary.LittleEndian.AppendUint64(dst, h.Seed)
	dst = binary.LittleEndian.AppendUint64(dst, h.Origin)
	return binary.LittleEndian.AppendUint64(dst, h.Serial)
}

// DecodeEntry splits an entry. The body points into data.
func DecodeEntry(data []byte) (h EntryHeader, body []byte, err error) {
	if len(data) < 2 {
		return h, nil, fmt.Errorf("%w: %d bytes", ErrEntryCorrupt, len(data))
	}
	h.Kind = EntryKind(data[1])
	if data[0] != entryVersion || !h.Kind.known() {
		return h, nil, fmt.Errorf("%w (version %d, kind %d)", ErrEntryVersion, data[0], data[1])
	}
	if len(data) < EntryHeaderBytes {
		return h, nil, fmt.Errorf("%w: %d bytes", ErrEntryCorrupt, len(data))
	}
	h.Time = int64(binary.LittleEndian.Uint64(data[2:]))
	h.Seed = binary.LittleEndian.Uint64(data[10:])
	h.Origin = binary.LittleEndian.Uint64(data[18:])
	h.Serial = binary.LittleEndian.Uint64(data[26:])
	return h, data[EntryHeaderBytes:], nil
}

// forwardedHeaderBytes is the size of the term (u64) and flags (u8) that precede the units of an EntryForwarded.
const forwardedHeaderBytes = 9

const forwardedDenyOOM = 1 // flag: apply the units as an EntryCallsOOM

// AppendForwarded appends the header of an EntryForwarded's body. term is the term in which the follower sent the
// units.
func AppendForwarded(dst []byte, term uint64, denyOOM bool) []byte {
	flags := byte(0)
	if denyOOM {
		flags = forwardedDenyOOM
	}
	return append(binary.LittleEndian.AppendUint64(dst, term), flags)
}

// SplitForwarded decodes the body of an EntryForwarded.
func SplitForwarded(body []byte) (term uint64, denyOOM bool, units []byte, err error) {
	if len(body) < forwardedHeaderBytes {
		return 0, false, nil, ErrEntryCorrupt
	}
	if body[8]&^forwardedDenyOOM != 0 {
		return 0, false, nil, ErrEntryVersion
	}
	return binary.LittleEndian.Uint64(body), body[8] == forwardedDenyOOM, body[forwardedHeaderBytes:], nil
}

// corruptEntry wraps a decoding error in ErrEntryCorrupt. It returns nil if err is nil.
func corruptEntry(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrEntryCorrupt, err)
}

// appendStep appends the length-prefixed JSON that starts the body of an EntryImport or an EntryRestore.
func appendStep(dst []byte, step any) ([]byte, error) {
	head, err := json.Marshal(step)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", step, err)
	}
	return append(binary.AppendUvarint(dst, uint64(len(head))), head...), nil
}

// cutStep decodes the length-prefixed JSON into step and returns the rest of the body.
func cutStep(body []byte, step any) (rest []byte, err error) {
	d := store.Decoder{Rest: body}
	err = json.Unmarshal(d.Bytes(), step) // a bad length yields no bytes, which is invalid JSON
	return d.Rest, corruptEntry(err)
}

// CountUnits counts the units in body and checks that this build can execute them, because an entry with an unknown
// command would stop every node.
func CountUnits(body []byte) (units int, err error) {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		units++
		for i := range u.Calls {
			c := &u.Calls[i]
			if u.Txn && len(c.Args) == 0 {
				continue
			}
			_, c.Args, _ = acl.CutUser(c.Args)
			c.Spec = lookupLogged(c.Args)
			if !engine.Executable(c) {
				return 0, fmt.Errorf("%w: %.64q", ErrEntryVersion, c.Args)
			}
		}
	}
	return units, r.Err()
}
