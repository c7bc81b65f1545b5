package fsm

import (
	"encoding/binary"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// AppendUnblock appends one waiter to the body of an EntryUnblock.
func AppendUnblock(body []byte, waiter uint64, how command.UnblockReason) []byte {
	return append(binary.LittleEndian.AppendUint64(body, waiter), byte(how))
}

// CheckUnblock validates the body of an EntryUnblock.
func CheckUnblock(body []byte) error {
	if len(body)%engine.UnblockBytes != 0 {
		return ErrEntryCorrupt
	}
	for ; len(body) > 0; body = body[engine.UnblockBytes:] {
		if how := command.UnblockReason(body[8]); how < command.UnblockTimeout || how > command.UnblockGone {
			return ErrEntryVersion
		}
	}
	return nil
}

// SetBlockedClients sets the receiver of replies to blocked calls; by default they are discarded. Call it before the
// first entry is applied.
func (m *machine) SetBlockedClients(w engine.BlockedClients) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Clients = w
}

// BlockedCount returns the number of blocked calls.
func (m *machine) BlockedCount() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.Blocked.Waiters.Len()
}

// IsBlocked reports whether a call is still blocked.
func (m *machine) IsBlocked(waiter uint64) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, exists := m.core.Blocked.Waiters.Get(waiter)
	return exists
}

func (m *machine) applyUnblock(body []byte, seed uint64) error {
	if err := CheckUnblock(body); err != nil {
		return err
	}
	tx := &m.writeTx
	tx.Begin(&m.core, seed)
	for ; len(body) > 0; body = body[engine.UnblockBytes:] {
		m.core.Unblock(tx, binary.LittleEndian.Uint64(body), command.UnblockReason(body[8]))
	}
	m.counters.Add(tx)
	return nil
}

func (m *machine) retryRead(k *engine.BlockedRead, key string) (answered bool) {
	if !m.core.Events.MayShow() { // The retry writes to the client's reply, so asking afterwards would be too late.
		return false
	}
	tx := m.readTx(k.Options)
	tx.Attempt, tx.CountsHits, tx.Ready = engine.AttemptRetry, false, key
	m.readCall(&tx, &k.Call, k.Reply)
	if !tx.Blocked {
		m.endRead(&tx)
	}
	return !tx.Blocked
}

// ViewBlocking executes a read that may block. If it does not block, answered is nil and ok has the same meaning as for
// View. Otherwise answered is closed once the reply has been written to r, and leave cancels the wait. leave returns
// false if the call was already answered; after it returns, r is no longer written to.
func (m *machine) ViewBlocking(c *command.Call, o command.ReadOptions, r command.Reply) (answered <-chan struct{}, leave func() bool, ok bool) {
	m.mu.RLock()
	rd := m.beginRead(o)
	defer rd.end()
	if m.failed {
		r.Error(m.readRefusal())
		r.EndCall()
		return nil, nil, true
	}
	// Only the entries that it finds can make this read long, so one that blocks has not released the lock.
	rd.tx.Attempt, rd.left = engine.AttemptFirst, []command.Call{*c}
	m.readCall(&rd.tx, c, r)
	if ok = rd.finish(); !ok || !rd.tx.Blocked {
		return nil, nil, ok
	}
	o.Clock, o.LeaderClock, o.OnRead = 0, false, nil // retries use log time and do not report the read again
	o.EstimatedLogTime = 0
	k := &engine.BlockedRead{Call: *c, Options: o, Reply: r, Answered: make(chan struct{})}
	refs, _ := c.Spec.FindKeys(c.Args)
	db := c.DB
	if m.feeds().Reads(c.Spec, c.Args) {
		db = engine.FeedDB
	}
	for _, ref := range refs {
		k.Keys = append(k.Keys, engine.DBKey{DB: db, Key: string(c.Args[ref.Pos])})
	}
	m.core.BlockedReads.Add(k)
	return k.Answered, func() bool { return m.core.BlockedReads.Cancel(k) }, true
}
