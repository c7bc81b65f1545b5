package fsm

import (
	"encoding/binary"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
)

// PutBack reverses a blocking pop whose client has left (docs/adr/0017).
type PutBack struct {
	Key   []byte
	Index uint64 // of the entry that popped
	Units []byte // the transaction that restores the elements and the deadline
}

// NewPutBack returns the reversal of the last pop of the client whose replies go to r. call inserts the elements, and
// its first argument is the key. ok is false if the pop has been seen on this node.
func (m *machine) NewPutBack(r command.Reply, db int, call [][]byte) (p PutBack, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	key := call[1]
	pop := m.core.UnseenPop(key)
	if pop == nil || pop.Reply != r {
		return p, false
	}
	calls := []command.Call{{DB: db, Args: call}}
	if pop.ExpireAt != 0 {
		args := [][]byte{[]byte("PEXPIREAT"), key, strconv.AppendInt(nil, pop.ExpireAt, 10)}
		calls = append(calls, command.Call{DB: db, Args: args})
	}
	return PutBack{Key: key, Index: pop.Index, Units: command.AppendTxn([]byte(pop.Step), nil, calls)}, true
}

// PopUnseen reports whether the last pop at a key is that of the entry at index, and no client of this node can have
// seen it. If after is not 0 it must also be the applied index. The answer then stays true until the next entry is
// applied, because reads of the key are abandoned meanwhile.
func (m *machine) PopUnseen(key []byte, index, after uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	pop := m.core.UnseenPop(key)
	if pop == nil || pop.Index != index || after != 0 && after != m.core.Index {
		return false
	}
	if after != 0 {
		m.core.Pops.Fence(pop, after)
	}
	return true
}

// putBackHeaderBytes is the size of the index (u64) that precedes the units of an EntryPutBack.
const putBackHeaderBytes = 8

// AppendPutBack appends the body of an EntryPutBack. It takes effect only at the index that follows after.
func AppendPutBack(body []byte, after uint64, units []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(body, after), units...)
}

func (m *machine) applyPutBack(index uint64, body []byte, h EntryHeader) error {
	if len(body) < putBackHeaderBytes {
		return ErrEntryCorrupt
	}
	if index != binary.LittleEndian.Uint64(body)+1 {
		return nil // An entry in between may have shown the pop to a client.
	}
	m.feeds().SetCause(feed.CausePutBack)
	return m.applyUnits(body[putBackHeaderBytes:], h, nil)
}

// expirePops forgets the pops that are too old, or that an entry of this kind may affect other than by a call.
// An eviction forgets only those at its keys, or no job could be put back beside a full cache.
func (m *machine) expirePops(kind EntryKind) {
	switch kind {
	case EntryImport, EntryRestore, EntryTermStart:
		m.core.Pops.Forget()
	default:
		m.core.Pops.Expire(m.core.Now)
	}
}
