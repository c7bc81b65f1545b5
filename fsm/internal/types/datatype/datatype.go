// Package datatype says what the package of a type of values provides. Package typeregistry lists them all (ADR 50).
package datatype

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Type is a type of values with its commands, like a module of Redis.
type Type struct {
	// Values is nil for a family of commands that has no keys of its own.
	Values     *store.Type
	Commands   []engine.Command
	Containers []engine.Container
	// Module is set if Redis has the commands in a module.
	Module command.ModuleInfo
	// View is for the console.
	View command.View
	// Import reads a value that is too large for one RESTORE, and sends the commands that build it under key.
	Import func(in *rdb.Reader, key string, to Sink) error
}

// Linked is a collection that refers to other keys of its database, as a time series does by its rules.
type Linked interface {
	// LinkedKeys returns the keys that a command on this value may reach without naming them.
	LinkedKeys() []string
	// Unlinked returns the value without its links, for DUMP and COPY. The result may only be read or cloned.
	Unlinked() store.Collection
	// CanRestore replies with an error if shards would keep a link from working under a key.
	CanRestore(tx *engine.Tx, key []byte, r command.Reply) bool
	// Renaming lets the linked values follow, just before this one gets another key.
	Renaming(tx *engine.Tx, from, to []byte)
}

// LinkedOf returns the value of an item if that is Linked.
func LinkedOf(it *store.Item) (l Linked, ok bool) {
	if b := it.Big(); b != nil {
		l, ok = b.Obj.(Linked)
	}
	return l, ok
}

// Sink takes the commands of an import. After an unknown outcome they may be sent again from any earlier one on, and
// that must lead to the same value. The arguments need to be valid only during the call.
type Sink interface {
	Send(args [][]byte) error
	// SendWithNext sends a command that is repeated whenever the next one is.
	SendWithNext(args [][]byte) error
}

// Args converts strings, byte slices and 64-bit integers to command arguments.
func Args(words ...any) [][]byte {
	args := make([][]byte, len(words))
	for i, w := range words {
		switch w := w.(type) {
		case string:
			args[i] = []byte(w)
		case []byte:
			args[i] = w
		case int64:
			args[i] = strconv.AppendInt(nil, w, 10)
		case uint64:
			args[i] = strconv.AppendUint(nil, w, 10)
		}
	}
	return args
}

const (
	// batchElementsMax bounds the arguments of a Batch's command.
	batchElementsMax = 1 << 14
	// PartBytesGoal is the size at which a part of a value is sent.
	PartBytesGoal = 1 << 20
)

// Batch collects elements into commands that extend a value.
type Batch struct {
	To Sink
	// Head is the beginning of each command.
	Head [][]byte
	// Sent counts the elements that have been sent, and Pending those that have not.
	Sent, Pending int64

	args [][]byte
	buf  []byte // backs args
}

// Add copies the arguments of one element, and sends the command if it is full.
func (b *Batch) Add(args ...[]byte) error {
	for _, a := range args {
		from := len(b.buf)
		b.buf = append(b.buf, a...)
		b.args = append(b.args, b.buf[from:len(b.buf):len(b.buf)])
	}
	b.Pending++
	if len(b.buf) >= PartBytesGoal || len(b.args) >= batchElementsMax {
		return b.Flush()
	}
	return nil
}

// Flush sends the pending elements.
func (b *Batch) Flush() error {
	if b.Pending == 0 {
		return nil
	}
	if err := b.To.Send(slices.Concat(b.Head, b.args)); err != nil {
		return err
	}
	b.Sent += b.Pending
	b.args, b.buf, b.Pending = b.args[:0], b.buf[:0], 0
	return nil
}
