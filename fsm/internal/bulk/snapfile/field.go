// Package snapfile encodes the parts of a snapshot or backup that grow with the data: keys, tables and blocked calls.
// Package fsm puts them together, and describes the whole file. A value of this package belongs to one goroutine,
// unless its comment says otherwise.
package snapfile

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// FieldBytesGoal is a soft limit: a field ends after the element that reaches it.
const FieldBytesGoal = 64 << 10

// ErrCorrupt is fsm.ErrSnapshotCorrupt.
var ErrCorrupt = errors.New("snapshot is damaged")

// Corrupt returns an ErrCorrupt that says what is wrong.
func Corrupt(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, a...))
}

// Field buffers the value of a binary AUX field.
type Field struct {
	w    *rdb.Writer
	name string
	Buf  []byte // starts with the 0 byte
}

// NewField begins a field, which is only written if it gets any bytes.
func NewField(w *rdb.Writer, name string) Field { return Field{w, name, []byte{0}} }

// FlushIfFull starts a new field if the current one has reached FieldBytesGoal.
func (a *Field) FlushIfFull() {
	if len(a.Buf) >= FieldBytesGoal {
		a.Flush()
	}
}

// Flush writes the field, and starts another of the same name.
func (a *Field) Flush() {
	if len(a.Buf) > 1 {
		a.w.Aux(a.name, store.UnsafeString(a.Buf))
	}
	a.Buf = a.Buf[:1]
}
