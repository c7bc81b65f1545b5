// Package slotdata encodes and applies the data of a move between shards: a copy of the slots' keys, followed by their
// changes.
//
// A change travels as the command that made it, with the time and the random state that it ran with, so it costs its
// own size and not that of the value. The target runs it again on an equal value and gets an equal result. Whatever
// depends on a shard's secret hash key or on its other slots travels as its outcome instead: scripts, active expiry,
// eviction and flushes.
//
// Nothing here locks. Apply is deterministic; the rest is local to the source's leader.
package slotdata

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/store"
)

// The data of a batch are empty, or a header and records. Numbers are uvarints, and a string is a length and bytes:
//
//	header:  version  level  incomplete
//	part:    1  db  key  deadline  access  a part of the value (store.PartWriter)
//	call:    2  db  flags  time  [seed]  [ready key]  argc  { argument }*argc
//	remove:  3  db  key
//	fields:  4  db  key  count  { field }*count
//	count:   5  db  keys
//
// The numbers are stored in logs and must never change.
const (
	formatVersion = 1

	recordPart   = 1
	recordCall   = 2
	recordRemove = 3
	recordFields = 4
	recordCount  = 5

	callRandom = 1 // the call drew random numbers, so the seed follows
	callServed = 2 // the call was blocked, so the key that woke it follows
)

var errMalformed = errors.New("the data of the move are malformed")

// Header starts the data of a batch.
type Header struct {
	// Level is the source's cluster level, which decides how commands behave.
	Level uint32
	// Incomplete is set if the records continue in the next batch, and must be applied together with that.
	Incomplete bool
}

// Append encodes the header.
func (h Header) Append(dst []byte) []byte {
	dst = store.AppendNumbers(dst, formatVersion, uint64(h.Level))
	if h.Incomplete {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// CutHeader splits the data of a batch.
func CutHeader(data []byte) (h Header, records []byte, err error) {
	d := store.Decoder{Rest: data}
	if version := d.Uvarint(); version != formatVersion {
		return h, nil, fmt.Errorf("the data of the move have the unknown version %d; upgrade the target", version)
	}
	h = (Header{Level: uint32(d.Small()), Incomplete: d.Byte() != 0})
	if d.Bad {
		return h, nil, errMalformed
	}
	return h, d.Rest, nil
}

func appendKey(dst []byte, record uint64, db int, key string) []byte {
	return store.AppendString(store.AppendNumbers(dst, record, uint64(db)), key)
}

func appendFields(dst []byte, db int, key string, fields []string) []byte {
	dst = store.AppendNumbers(appendKey(dst, recordFields, db, key), uint64(len(fields)))
	for _, field := range fields {
		dst = store.AppendString(dst, field)
	}
	return dst
}
