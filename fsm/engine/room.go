package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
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
	if m.noteWrite(bytes, 0) {
		m.Clean()
		m.noteMoved(m.Heap.defrag.Step(m.dataset()))
	}
}

// noteAllocation precedes an allocation by a call of an entry. working is the memory that it has asked for so far.
func (m *State) noteAllocation(bytes, working int64) {
	if m.noteWrite(bytes, working) || segment.MoveAll {
		m.cleanInCall(working)
	}
}

// noteWrite reports whether it has looked at the heap.
func (m *State) noteWrite(bytes, working int64) bool {
	if m.Heap.written += bytes; m.Heap.written < relieveBytes {
		return false
	}
	if m.Heap.MakeRoom != nil {
		m.Heap.MakeRoom(max(bytes, working))
	}
	m.relieve(bytes)
	return true
}

func (m *State) relieve(coming int64) {
	heaproom.Relieve(m.Heap.written, coming)
	m.Heap.written = 0
}
