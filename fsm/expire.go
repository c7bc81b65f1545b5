package fsm

import (
	"encoding/binary"

	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/store"
)

func (m *machine) applyExpire(body []byte) error {
	if len(body) != 4 {
		return ErrEntryCorrupt
	}
	if m.cluster.currentImport() != nil {
		return nil
	}
	tx := &m.writeTx
	tx.Begin(&m.core, 0)
	m.feeds().SetCause(feed.CauseExpired)
	left := int(binary.LittleEndian.Uint32(body))
	for i, ks := range m.core.DBs {
		tx.SelectDB(i)
		for ; left > 0; left-- {
			d, ok := ks.Deadlines.FirstDue(m.core.Now)
			if !ok {
				break
			}
			tx.Expire(d.Hash, ks.Get(d.Hash, store.UnsafeBytes(d.Key)))
			tx.AppendRecords()
		}
	}
	fieldsMax := left
	for i := range m.core.DBs {
		tx.SelectDB(i)
		left = tx.ExpireFields(left)
	}
	m.counters.ExpiredFields.Add(uint64(fieldsMax - left))
	m.core.ServeClaims(tx)
	m.serveReadyKeys(tx)
	m.counters.Add(tx)
	return nil
}

// CountDue counts, up to limit, the work for an EntryExpire at time clock (milliseconds): expired keys, expired hash
// fields, and blocked XREADGROUP CLAIM calls that can be served.
func (m *machine) CountDue(clock int64, limit int) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	n := 0
	if m.cluster.currentImport() != nil {
		return 0
	}
	for _, ks := range m.core.DBs {
		n += ks.Deadlines.CountDue(clock, limit-n)
		n += ks.DueFields(clock, limit-n)
	}
	for _, e := range m.core.Blocked.Claims.Scan {
		if n == limit {
			break
		}
		if _, due := m.core.Claimable(e, clock); due {
			n++
		}
	}
	return n
}

// NeedsTick reports whether a key or field may have expired by clock (milliseconds) but not yet in log time.
func (m *machine) NeedsTick(clock int64) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, ks := range m.core.DBs {
		lapsed := false
		ks.Deadlines.Ascend(store.Deadline{At: m.core.Now + 1}, func(d store.Deadline) bool {
			lapsed = d.At <= clock
			return false
		})
		if lapsed || ks.DueFields(clock, 1) > 0 {
			return true
		}
	}
	return false
}
