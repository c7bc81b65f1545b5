package content

import (
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// workspace has the buffers of one Read or Pipeline. For small keys they would be most of the garbage.
type workspace struct {
	queue
	calls    [][]string
	replies  []respclient.Value
	text     []byte
	args     [][]byte
	reads    []command.Call
	readings []reading
	values   []Value
	// elements has those of the short arrays of one Read, and room is the part of it that is still free.
	elements, room []respclient.Value
}

// elementsMax is enough for a pipeline of small hashes.
const elementsMax = 16 << 10

// beginRead makes room for the keys of a Read, none of whose replies outlives it.
func (w *workspace) beginRead(keys int) {
	w.readings = slices.Grow(w.readings[:0], keys)[:keys]
	n := min(16*keys, elementsMax)
	w.elements = slices.Grow(w.elements[:0], n)[:n]
	w.room = w.elements
}

var workspaces = sync.Pool{New: func() any { return new(workspace) }}

// emptyReplies returns the room for n replies, in place of the earlier ones.
func (w *workspace) emptyReplies(n int) []respclient.Value {
	clear(w.replies)
	w.replies = slices.Grow(w.replies[:0], n)[:n]
	return w.replies
}

// pipeline returns replies that are valid until the workspace is used again.
func (w *workspace) pipeline(s Server, db int, calls [][]string) ([]respclient.Value, error) {
	switch s := s.(type) {
	case *connServer:
		return s.pipelineIn(w, db, calls)
	case *machineServer:
		return s.pipelineIn(w, db, calls)
	}
	return s.Pipeline(db, calls)
}

// ownReplies runs a pipeline whose replies the caller may keep.
func ownReplies(s Server, db int, calls [][]string) ([]respclient.Value, error) {
	w := workspaces.Get().(*workspace)
	defer w.release()
	replies, err := w.pipeline(s, db, calls)
	return slices.Clone(replies), err
}

// release lets go of all values, which may be large, and gives the workspace back.
func (w *workspace) release() {
	clear(w.replies)
	clear(w.calls)
	clear(w.readings)
	clear(w.elements[:len(w.elements)-len(w.room)])
	w.readings = w.readings[:0]
	w.elements = w.elements[:0]
	w.room = nil
	w.small.reset()
	w.large.reset()
	workspaces.Put(w)
}
