// Package redisimport turns an RDB file, an append-only file or a replication stream into commands that recreate the
// data. Package cluster uses it to follow a running Redis, and the import tool to load files. Each reader belongs to
// one goroutine, on which its callbacks run. Input is streamed, so memory use is bounded by Options and the longest
// command.
package redisimport

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Call is a command to execute. It and its Args are valid only until the callback returns.
type Call struct {
	DB   int
	Args [][]byte
	// Key is the key that the call restores or helps to build. A Global call has none, and concerns every shard.
	Key    []byte
	Global bool
	// WithNext marks a call that must be resent whenever the next one is.
	WithNext bool
	// Expires marks the renaming of a value that may have expired by then.
	Expires bool
	// Deadline is that of the key in the call that makes it appear, or 0.
	Deadline int64
	// Barrier marks a call that must be sent by itself, after all earlier calls are confirmed. All other calls may be
	// resent in order if their outcome is unknown.
	Barrier bool
	// Unordered marks a call whose key no other call touches, so it may be reordered.
	Unordered bool
	// Protected marks the call that makes a key appear, if the source protects that key from eviction. No call does so.
	Protected bool
	// Lacks, in the call that makes a key appear, describes the part of the key's state that no call recreates, if any.
	Lacks string
}

// Sink receives each command in turn. An error stops the import.
type Sink func(c *Call) error

// Options control how an RDB file is turned into commands.
type Options struct {
	// RestoreBytesMax is the largest encoded value that is sent as one RESTORE. Larger values are built in parts under
	// the key Temp and then renamed.
	RestoreBytesMax int
	Temp            string
	// TempInSlot appends a hash tag to Temp that puts it into the slot of the key.
	TempInSlot bool
	// Now, unless it is 0, skips the keys that expire at or before it.
	Now int64
	// Replace overwrites existing keys instead of keeping them.
	Replace bool
	// OnUnsupported, if set, is called for each key whose value a cluster cannot hold, which is then skipped. Otherwise
	// such a key fails with rdb.ErrUnsupported.
	OnUnsupported func(db int, key []byte, what string)
	// OnAmbiguous, if set, is called for each stream, hash or sorted set that not all servers can read; see
	// rdb.Reader.Ambiguous.
	OnAmbiguous func(db int, key []byte)
	// Level, unless it is 0, is the cluster's. The types of higher levels are unsupported.
	Level uint32
	// Exact also takes what Redoubt's own files keep beside their values. Only an import of level 16 or later can apply
	// the commands. A value that has such state and exceeds RestoreBytesMax fails with ErrTooLarge.
	Exact bool
}

func (o Options) knowsModule(id rdb.ModuleID) bool {
	return store.KnowsModuleAt(cmp.Or(o.Level, math.MaxUint32))(id)
}

// Defaults for Options.RestoreBytesMax and Options.Temp.
const (
	RestoreBytesDefault = 4 << 20
	TempDefault         = "redoubt:import:part"
)

// Sentinel errors, which are wrapped with details such as the offset.
var (
	ErrCorrupt  = errors.New("the commands are damaged")
	ErrTooLarge = errors.New("too large to import")
	// ErrTruncated reports truncated input, as left by a killed writer. It also matches ErrCorrupt.
	ErrTruncated = fmt.Errorf("%w: they are cut off", ErrCorrupt)
)

// IsPermanent reports whether reading the same source again would fail in the same way.
func IsPermanent(err error) bool {
	return errors.Is(err, ErrTooLarge) || errors.Is(err, rdb.ErrUnknown) || errors.Is(err, rdb.ErrUnsupported)
}
