package upload

import (
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// isWrite reports whether an entry may change what a restore brings back. Expiry does not, for the deadlines are there.
func (u *Uploader) isWrite(e archive.Entry) bool {
	h, _, ok := e.Header()
	if !ok {
		return false
	}
	switch h.Kind {
	case fsm.EntryInit, fsm.EntryRecover: // A timeline begins with these, so a restore needs them.
		return true
	case fsm.EntryUnblock, fsm.EntryMessages, fsm.EntryMail, fsm.EntryVoid: // Clients wait for these, but no key changes.
		return false
	case fsm.EntryImport:
		return len(e.Units()) > 0
	case fsm.EntryCalls, fsm.EntryCallsOOM, fsm.EntryForwarded:
		return hasWrite(e.Units(), u.node.ChangedNoKey(e.Index))
	}
	return !h.Kind.IsBookkeeping()
}

// hasWrite reports whether any unit is more than a message, as Redis's Sentinels send every two seconds, or the
// blocking pop of an idle worker.
//
// Other commands count even if they have changed no key. They may have changed users, functions or a stream's groups,
// and a revert waits until its barrier, a transaction without any effect, is in the archive.
func hasWrite(units []byte, changedNoKey bool) bool {
	var r command.UnitReader
	r.Reset(units)
	for u := r.Next(); u != nil; u = r.Next() {
		if u.Txn {
			return true
		}
		_, args, _ := acl.CutUser(u.Calls[0].Args)
		spec := commands().Lookup(args)
		if spec == nil {
			return true
		}
		idlePop := changedNoKey && isBlockingPop(spec)
		if !idlePop && !isMessage(spec) {
			return true
		}
	}
	return false
}

var commands = sync.OnceValue(func() *command.Table {
	t := command.NewTable()
	fsm.Commands(t)
	return t
})

func isMessage(s *command.Spec) bool { return s.Name == "publish" || s.Name == "spublish" }

// isBlockingPop leaves out XREADGROUP, which may create or update its consumer even if it finds nothing.
func isBlockingPop(s *command.Spec) bool {
	return s.Is(command.Blocking) && (s.Group == "list" || s.Group == "sorted-set")
}

// effectEntriesMax covers the entries that wait for a write, and as many again that arrive during their upload.
const effectEntriesMax = 2 * quietEntriesMax

// Effects remembers which of a node's recent entries have changed no key. The zero value knows of none. It is safe for
// concurrent use.
type Effects struct {
	// unchanged is a ring. Each place has a whole index, so an entry that has been overwritten, or was skipped by a
	// snapshot, is never taken for another.
	unchanged [effectEntriesMax]atomic.Uint64
}

// Record notes what an entry has done.
func (e *Effects) Record(index uint64, changedKey bool) {
	place := &e.unchanged[index%effectEntriesMax]
	if changedKey {
		place.Store(0)
	} else {
		place.Store(index)
	}
}

// ChangedNoKey implements the method of Node.
func (e *Effects) ChangedNoKey(index uint64) bool {
	return e.unchanged[index%effectEntriesMax].Load() == index
}
