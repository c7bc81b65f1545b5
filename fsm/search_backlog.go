package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// What the search indexes of this node still have to take in decides whether a write may enter the log now
// (docs/adr/0053). Nothing here takes the machine's lock.

// IndexRoom returns by how many bytes the queues of the indexes may grow before they are full, which is negative if
// they are beyond that. stalls grows while a transaction or a script waits for a queue to become empty.
func (m *Machine) IndexRoom() (bytes int64, stalls uint64) {
	bytes = live.QueuedBytesMax
	if b := m.search.backlog.Load(); b != nil {
		bytes -= b.Bytes
	}
	return bytes, m.search.Stalls.Load()
}

// IndexLoad looks at the units of a proposal. It returns the bytes that they may add to the queues of the indexes, or 0
// if those are few. crowded says that they write to an index whose own queue is full, however small they are.
func (m *Machine) IndexLoad(body []byte) (bytes int64, crowded bool) {
	b := m.search.backlog.Load()
	if b == nil || b.Ignores(len(body)) {
		return 0, false
	}
	var units command.UnitReader
	units.Reset(body)
	for u := units.Next(); u != nil; u = units.Next() {
		for i := range u.Calls {
			indexes, full := indexesOf(b, &u.Calls[i])
			for _, arg := range u.Calls[i].Args {
				bytes += int64(indexes) * int64(len(arg))
			}
			crowded = crowded || full
		}
	}
	if bytes < live.LargeWriteBytes {
		return 0, crowded
	}
	return bytes, crowded
}

// indexesOf is live.Backlog.Covering for the keys of a call, if that may write a document.
func indexesOf(b *live.Backlog, c *command.Call) (indexes int, crowded bool) {
	_, args, _ := acl.CutUser(c.Args)
	if c.DB != 0 || len(args) == 0 {
		return 0, false
	}
	spec := lookupLogged(args)
	if spec == nil || !spec.ArityOK(len(args)) || !mayWriteDocuments(spec) {
		return 0, false
	}
	refs, _ := spec.FindKeys(args)
	if len(refs) == 0 && spec.RunsScript() {
		return b.CoveringAny()
	}
	for _, ref := range refs {
		n, full := b.Covering(store.UnsafeString(args[ref.Pos]))
		indexes, crowded = max(indexes, n), crowded || full
	}
	return indexes, crowded
}

func mayWriteDocuments(spec *command.Spec) bool {
	return spec.RunsScript() ||
		spec.Is(command.Write) && (spec.Group == "hash" || spec.Group == "json" || spec.Group == "generic")
}
