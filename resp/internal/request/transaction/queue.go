// Package transaction holds a client's commands from MULTI to EXEC, and the keys that it watches. It executes nothing.
//
// A transaction is one unit of one log entry, so it is atomic and every node makes the same WATCH check. A read-only
// transaction is one confirmed read instead. The types belong to the owner of the client's connection.
package transaction

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// Queue is a transaction before its EXEC. The zero value is that of a client outside MULTI that watches nothing.
type Queue struct {
	// Open is set by MULTI. Dirty is set if a command was rejected since, so that EXEC will fail.
	Open, Dirty bool
	// LacksMemory is set if one of those commands was rejected because memory is full.
	LacksMemory bool
	Calls       []Call
	// Memory is the memory of Calls, and CallsBytes their size in a log entry.
	Memory, CallsBytes int64
	// selected is the database of the last queued SELECT, if selects is set.
	selected int
	selects  bool

	Watches    []command.Watch
	watched    map[watchedKey]struct{} // the keys of Watches
	watchBytes int64                   // their size in a log entry
}

// Call is a command inside MULTI, copied from the read buffer.
type Call struct {
	Spec *command.Spec
	Args [][]byte
	// Denied replaces the command's reply if its permission was revoked before EXEC.
	Denied string
	// DB is the database in which the command runs. EXEC sets it.
	DB int
}

type watchedKey struct {
	db  int
	key string
}

// ActsAtOnce reports whether a command is executed inside MULTI instead of being queued.
func ActsAtOnce(spec *command.Spec) bool {
	switch spec.Name {
	case "exec", "discard", "multi", "watch", "quit", "reset":
		return true
	}
	return false
}

// Has reports whether a queued command has one of the flags.
func (q *Queue) Has(flags command.Flags) bool {
	return slices.ContainsFunc(q.Calls, func(c Call) bool { return c.Spec.Is(flags) })
}

// Database returns the database in which the next command is expected to run, if the client is in current. A queued
// SELECT may still fail, so EXEC has to check permissions again.
func (q *Queue) Database(current int) int {
	if q.selects {
		return q.selected
	}
	return current
}

// BytesWith returns the size of the transaction in a log entry if it had one more call.
func (q *Queue) BytesWith(spec *command.Spec, args [][]byte) int {
	return int(writes.UnitOverheadBytes+q.watchBytes+q.CallsBytes) + CallBytes(spec, args)
}

// Add queues a copy of a call.
func (q *Queue) Add(spec *command.Spec, args [][]byte) {
	copied, text := make([][]byte, len(args)), make([]byte, 0, ArgBytes(args))
	for i, a := range args {
		from := len(text)
		text = piecewise.Append(text, a)
		copied[i] = text[from:len(text):len(text)]
	}
	q.Calls = append(q.Calls, Call{Spec: spec, Args: copied})
	if spec.Name == "select" {
		if db, ok := command.ParseInt(args[1]); ok && db >= 0 && db <= math.MaxInt32 {
			q.selected, q.selects = int(db), true
		}
	}
	q.CallsBytes += int64(CallBytes(spec, args))
	q.Memory += int64(cap(text)) + int64(len(args))*int64(unsafe.Sizeof(args[0])) + int64(unsafe.Sizeof(Call{}))
}

// ArgBytes returns the total length of the arguments.
func ArgBytes(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a)
	}
	return n
}

// CallBytes returns an upper bound of a call's size in its transaction's entry.
func CallBytes(spec *command.Spec, args [][]byte) int {
	if spec.RunsScript() || spec.Name == "sort" { // These may also carry their user.
		return writes.CallBytes(args)
	}
	n := 2 * binary.MaxVarintLen32 // database and argument count
	for _, a := range args {
		n += len(a) + 1 + bits.Len(uint(len(a)))/7
	}
	return n
}

// Versions are the versions of keys in the applied state.
type Versions interface {
	// Watch returns the current versions of keys, and WatchesHold reports whether they are unchanged.
	Watch(db int, keys [][]byte) []command.Watch
	WatchesHold(watches []command.Watch) bool
}

const watchOverheadBytes = 32 // database, versions and lengths beside a watched key in an entry

// Watch watches keys, or returns the error if EXEC's entry could not carry them. A key that is watched twice keeps its
// first version. The state watched may be older than what a confirmed read would see: then EXEC fails, which is safe.
func (q *Queue) Watch(v Versions, limits writes.Limits, db int, keys [][]byte) (errText string) {
	fresh, size := make([][]byte, 0, len(keys)), q.watchBytes
	for _, k := range keys {
		if _, ok := q.watched[watchedKey{db, string(k)}]; !ok {
			fresh = append(fresh, k)
			size += int64(len(k)) + watchOverheadBytes
		}
	}
	if errText = limits.CheckEntry(int(size)); errText != "" {
		return errText
	}
	if q.watched == nil {
		q.watched = make(map[watchedKey]struct{}, len(fresh))
	}
	for _, k := range fresh {
		q.watched[watchedKey{db, string(k)}] = struct{}{}
	}
	q.Watches, q.watchBytes = append(q.Watches, v.Watch(db, fresh)...), size
	return ""
}

// Unwatch forgets the watched keys.
func (q *Queue) Unwatch() { q.Watches, q.watched, q.watchBytes = nil, nil, 0 }

// Broken reports whether a watched key has already changed on the leader. WatchesHold alone is not enough, because it
// also fails for a key that had expired at the WATCH by the leader's clock and has not yet in log time.
func Broken(v Versions, watches []command.Watch) bool {
	return !v.WatchesHold(watches) && slices.ContainsFunc(watches, func(w command.Watch) bool {
		return v.Watch(w.DB, [][]byte{w.Key})[0].Version != w.Version
	})
}
