package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/heaproom"
)

// A node holds more than the budget counts: its search indexes, and the old values that snapshots and long reads keep
// alive. As an entry allocates, the node gives those up to stay alive. None of this decides an outcome.

const (
	// callBytes is what a write is taken to allocate beyond its arguments, by copying what a snapshot shares.
	callBytes = 4 << 10
	// relieveBytes is how much may be written between two looks at the heap.
	relieveBytes = 256 << 10
)

// noteCall precedes a call of an entry.
func (m *State) noteCall(c *command.Call) {
	bytes := int64(callBytes)
	for _, arg := range c.Args {
		bytes += int64(len(arg))
	}
	m.noteWrite(bytes, 0)
}

// noteWrite precedes an allocation by an entry. working is the memory that its call has asked for so far.
func (m *State) noteWrite(bytes, working int64) {
	if m.Heap.written += bytes; m.Heap.written < relieveBytes {
		return
	}
	if m.Heap.MakeRoom != nil {
		m.Heap.MakeRoom(max(bytes, working))
	}
	heaproom.Relieve(m.Heap.written, bytes)
	m.Heap.written = 0
}
