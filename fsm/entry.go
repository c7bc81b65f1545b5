package fsm

import (
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/internal/entries/entry"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/store"
)

type (
	// EntryHeader is the fixed part of an entry.
	EntryHeader = entry.Header
	// EntryKind identifies the format of an entry's body.
	EntryKind = entry.Kind
)

// EntryHeaderBytes is the length of an entry's fixed part.
const EntryHeaderBytes = entry.HeaderBytes

// The entry kinds. Package fsm/internal/entries/entry describes their bodies.
const (
	EntryCalls     = entry.Calls
	EntryTick      = entry.Tick
	EntryExpire    = entry.Expire
	EntryInit      = entry.Init
	EntryTermStart = entry.TermStart
	EntryMember    = entry.Member
	EntryForget    = entry.Forget
	EntryUnblock   = entry.Unblock
	EntryEvict     = entry.Evict
	EntryCallsOOM  = entry.CallsOOM
	EntryRecover   = entry.Recover
	EntryImport    = entry.Import
	EntryRestore   = entry.Restore
	EntryLevel     = entry.Level
	EntryForwarded = entry.Forwarded
	EntryCompare   = entry.Compare
	EntrySlots     = entry.Slots
	EntryMessages  = entry.Messages
	EntryBudget    = entry.Budget
	EntryVoid      = entry.Void
	EntryPutBack   = entry.PutBack
	EntryFeeds     = entry.Feeds
	EntryMail      = entry.Mail

	EntryCorrectTime = entry.CorrectTime
)

// Sentinel errors of Apply. Both stop the node: applying past them would let it diverge.
var (
	ErrEntryVersion = entry.ErrVersion
	ErrEntryCorrupt = entry.ErrCorrupt
)

// AppendEntryHeader encodes the header. The caller appends the body.
func AppendEntryHeader(dst []byte, h EntryHeader) []byte { return entry.AppendHeader(dst, h) }

// DecodeEntry splits an entry. The body points into data.
func DecodeEntry(data []byte) (h EntryHeader, body []byte, err error) { return entry.Decode(data) }

// AppendForwarded appends the header of an EntryForwarded's body. term is the term in which the follower sent the
// units.
func AppendForwarded(dst []byte, term uint64, denyOOM bool) []byte {
	return entry.AppendForwarded(dst, term, denyOOM)
}

// SplitForwarded decodes the body of an EntryForwarded.
func SplitForwarded(body []byte) (term uint64, denyOOM bool, units []byte, err error) {
	return entry.SplitForwarded(body)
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
func CountUnits(body []byte) (int, error) { return units.Count(body, lookupLogged) }
