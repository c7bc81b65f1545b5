package engine

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Blocked calls are replicated state. Every node knows which call is blocked on which key, so the entry that pushes an
// element also hands it to the longest waiting call, identically everywhere. Only the proposing node has a client to
// answer.
//
// A call that finds nothing registers itself through the Tx. It is retried after each unit that changes one of its
// keys, until it succeeds. It also ends on an EntryUnblock (timeout or disconnect) and when a new term begins, because
// its client waited at the previous leader.

// BlockedCall is a call that is blocked on keys. It is immutable once registered.
type BlockedCall struct {
	ID   uint64 // increases with each blocked call and determines the serving order
	DB   int
	Args [][]byte
	Keys []string
	// wakeOnDelete is set if the call must also wake up when a key is deleted or changes type.
	wakeOnDelete bool
	// claim is set if the call also waits for pending entries to be idle for idle milliseconds (XREADGROUP CLAIM).
	claim bool
	idle  int64
}

// DBKey identifies a key across databases.
type DBKey struct {
	DB  int
	Key string
}

// BlockedCalls holds all blocked calls. Last and Waiters are stored in snapshots; the other fields are derived.
type BlockedCalls struct {
	Last    uint64 // id of the latest waiter
	Waiters tree.Map[uint64, *BlockedCall]
	byKey   map[DBKey][]*BlockedCall       // each list is sorted by id; the map is never iterated
	Claims  tree.Map[uint64, *BlockedCall] // the calls that use CLAIM
	ready   []DBKey                        // keys with blocked calls that the current unit changed
	bytes   int64                          // the estimated size of the calls
}

const (
	// waitersMax limits the blocked calls of the whole cluster.
	waitersMax = 1 << 16
	errWaiters = "ERR too many clients wait for keys already"
	// errUnblockedByRole is Redis 7.0's error for a client that was blocked on a demoted master. The call was certainly
	// not served.
	errUnblockedByRole   = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"
	errUnblockedByClient = "UNBLOCKED client unblocked via CLIENT UNBLOCK"
)

// UnblockBytes is the length of one waiter in the body of EntryUnblock.
const UnblockBytes = 9

// BlockedClients connects blocked calls to this node's clients. Its methods are called on the applying goroutine, under
// the machine's lock.
type BlockedClients interface {
	// OnRemoteBlocked reports a blocked call that has no waiting proposal here. Either another process proposed it, or
	// its client was already told that the outcome is unknown. origin identifies the proposing process.
	OnRemoteBlocked(waiter, origin uint64)
	// Reply returns the destination of a waiter's reply, or nil if its client is not on this node.
	Reply(waiter uint64) command.Reply
	// Orphaned reports whether this process has proposed a call whose client has since been given up.
	Orphaned(waiter uint64) bool
	// Served is called when the reply is written, or never will be.
	Served(waiter uint64)
}

// NoClients is the default for a node without blocked clients.
type NoClients struct{}

func (NoClients) OnRemoteBlocked(_, _ uint64) {}
func (NoClients) Reply(uint64) command.Reply  { return nil }
func (NoClients) Orphaned(uint64) bool        { return false }
func (NoClients) Served(uint64)               {}

// NewBlockedCalls returns an empty set of blocked calls.
func NewBlockedCalls() BlockedCalls {
	return BlockedCalls{Waiters: tree.NewMap[uint64, *BlockedCall](), byKey: make(map[DBKey][]*BlockedCall),
		Claims: tree.NewMap[uint64, *BlockedCall]()}
}

// blockedBytes estimates the size of a blocked call, whose keys are stored twice and indexed.
func blockedBytes(args [][]byte) int64 { return 2 * StoredBytes(args) }

// Add adds a waiter.
func (w *BlockedCalls) Add(e *BlockedCall) {
	e.wakeOnDelete = Table.Lookup(e.Args).Name == "xreadgroup"
	if e.wakeOnDelete {
		e.idle, e.claim = ReadOption(e.Args, "claim")
	}
	if e.claim {
		w.Claims.Set(e.ID, e)
	}
	w.Waiters.Set(e.ID, e)
	w.bytes += blockedBytes(e.Args)
	for _, key := range e.Keys {
		at := DBKey{e.DB, key}
		if list := w.byKey[at]; len(list) == 0 || list[len(list)-1] != e { // a key may be named twice
			w.byKey[at] = append(list, e)
		}
	}
}

// remove removes a waiter.
func (w *BlockedCalls) remove(e *BlockedCall) {
	w.Waiters.Delete(e.ID)
	w.bytes -= blockedBytes(e.Args)
	w.Claims.Delete(e.ID)
	for _, key := range e.Keys {
		at := DBKey{e.DB, key}
		rest := slices.DeleteFunc(slices.Clone(w.byKey[at]), func(o *BlockedCall) bool { return o == e })
		if len(rest) == 0 {
			delete(w.byKey, at)
		} else {
			w.byKey[at] = rest
		}
	}
}

// attempt says in which situation a blocking command runs.
type attempt uint8

const (
	AttemptNone    attempt = iota // it must not block: in a transaction, a script or a View
	AttemptFirst                  // it may block
	AttemptRetry                  // it is blocked and one of its keys has changed
	AttemptTimeout                // it has timed out
)

// Wait blocks a call that found nothing at keys. If the call must not block or has timed out, none is called instead to
// write the empty reply.
func (tx *Tx) Wait(c *command.Call, keys [][]byte, r command.Reply, none func()) {
	switch tx.Attempt {
	case AttemptRetry:
		tx.Blocked = true
	case AttemptFirst:
		if !tx.Write {
			tx.Blocked = true // see ViewBlocking
			return
		}
		tx.block(c, keys, r)
	default:
		none()
	}
}

func (tx *Tx) block(c *command.Call, keys [][]byte, r command.Reply) {
	w := &tx.State.Blocked
	if w.Waiters.Len() >= waitersMax {
		r.Error(errWaiters)
		return
	}
	// Waiting workers are how a full queue drains, so they have a share of the budget however large the data are.
	if n := blockedBytes(c.Args); n > tx.Room() && w.bytes+n > tx.budget.limit/workingShare {
		tx.Refuse(r)
		return
	}
	w.Last++
	e := &BlockedCall{ID: w.Last, DB: tx.DB, Args: make([][]byte, len(c.Args)), Keys: make([]string, len(keys))}
	for i, a := range c.Args {
		e.Args[i] = slices.Clone(a)
	}
	for i, k := range keys {
		e.Keys[i] = string(k)
	}
	w.Add(e)
	tx.Blocked = true
}

// SignalKeyAsReady marks a key as ready, so that the calls and reads blocked on it are retried.
func (tx *Tx) SignalKeyAsReady(key string) {
	if tx.State.BlockedReads.Any() {
		tx.State.BlockedReads.signalReady(DBKey{tx.DB, key})
	}
	w := &tx.State.Blocked
	if w.Waiters.Len() == 0 {
		return
	}
	if at := (DBKey{tx.DB, key}); len(w.byKey[at]) > 0 {
		at.Key = w.byKey[at][0].keyOf(key) // key may point into an item or an entry
		w.ready = append(w.ready, at)
	}
}

// keyOf returns the call's own copy of key.
func (e *BlockedCall) keyOf(key string) string { return e.Keys[slices.Index(e.Keys, key)] }

// SignalDatabases marks all keys that calls are blocked on in databases a and b as ready, after SWAPDB or a flush.
func (w *BlockedCalls) SignalDatabases(a, b int) {
	for _, e := range w.Waiters.Scan {
		if e.DB == a || e.DB == b {
			for _, key := range e.Keys {
				w.ready = append(w.ready, DBKey{e.DB, key})
			}
		}
	}
}

// ServeBlocked retries the calls blocked on ready keys, including keys that those calls change in turn.
func (m *State) ServeBlocked(tx *Tx) {
	w := &m.Blocked
	for len(w.ready) > 0 {
		at := w.ready[0]
		w.ready = w.ready[1:]
		for _, e := range w.byKey[at] { // safe, because removing a call copies the list
			if _, exists := w.Waiters.Get(e.ID); !exists {
				continue
			}
			tx.SelectDB(at.DB)
			if !e.wakeOnDelete && tx.Peek(store.UnsafeBytes(at.Key)) == nil {
				tx.AppendRecords() // The key may have expired just now.
				continue           // an earlier call took the last element
			}
			tx.Ready = at.Key
			m.retry(tx, e, AttemptRetry)
		}
	}
	w.ready = nil
}

// retry executes a blocked call again and removes it if it replied.
func (m *State) retry(tx *Tx, e *BlockedCall, how attempt) {
	r := m.Clients.Reply(e.ID)
	if r == nil {
		r = command.Discard
	}
	tx.ProposedHere = r == command.Discard && m.Clients.Orphaned(e.ID)
	c := command.Call{Args: e.Args, DB: e.DB}
	c.Spec = Table.Lookup(c.Args)
	tx.SelectDB(e.DB)
	tx.Attempt, tx.Blocked, tx.CountsHits, tx.ReplyTo = how, false, false, r
	m.PropagateModified() // changes made outside a call, such as an eviction, come first
	m.Propagation.Begin()
	m.runAgain(tx, e.ID, &c, r)
	m.Propagation.End()
	tx.AppendRecords()
	tx.Attempt = AttemptNone
	if !tx.Blocked {
		m.Blocked.remove(e)
		m.endWait(e.ID)
	}
}

// Unblock applies one element of an EntryUnblock.
func (m *State) Unblock(tx *Tx, id uint64, how command.UnblockReason) {
	e, exists := m.Blocked.Waiters.Get(id)
	if !exists {
		return // served in the meantime
	}
	if how == command.UnblockTimeout {
		m.retry(tx, e, AttemptTimeout)
		return
	}
	m.Blocked.remove(e)
	if r := m.Clients.Reply(id); r != nil && how == command.UnblockError {
		RejectCall(r, errUnblockedByClient)
	}
	m.endWait(id)
}

// UnblockAll fails all blocked calls. It runs when a term or an import begins, and when a backup replaces the data.
func (m *State) UnblockAll() {
	m.RejectBlocked(func(*BlockedCall) string { return errUnblockedByRole })
}

// RejectBlocked fails the blocked calls for which errorOf returns an error.
func (m *State) RejectBlocked(errorOf func(*BlockedCall) string) {
	was := m.Blocked
	m.Blocked = NewBlockedCalls() // Removing the calls of one key one by one would take quadratic time.
	m.Blocked.Last = was.Last
	if m.Feeds != nil { // The entry may have appended records whose readers are not served yet.
		m.Blocked.ready = was.ready
	}
	for id, e := range was.Waiters.Scan {
		text := errorOf(e)
		if text == "" {
			m.Blocked.Add(e)
			continue
		}
		if r := m.Clients.Reply(id); r != nil {
			RejectCall(r, text)
		}
		m.endWait(id)
	}
}

// RejectCall answers a call with an error instead of executing it.
func RejectCall(r command.Reply, errText string) {
	r.BeginCall()
	r.Error(errText)
	r.EndCall()
}
