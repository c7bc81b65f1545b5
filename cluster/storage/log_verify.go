package storage

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"
)

// checkLog verifies the log at Open against the mark, the newest usable snapshot and the stored term.
//
// It reads every entry after the snapshot. Raft reads the same entries at startup and panics on a missing or bad one,
// whereas Open can explain the problem. This also warms the page cache for raft. Earlier entries only serve lagging
// followers and are verified when they are read.
func checkLog(s *logStore, snap snapshotPoint, term uint64, logger *slog.Logger) error {
	slot, _ := s.mark.get()
	first, last, err := s.checkBounds(slot)
	if err != nil || last == 0 {
		return err
	}
	last, lastTerm, err := s.checkEntries(slot, snap, first, last, logger)
	if err != nil {
		return err
	}
	if lastTerm > term || snap.term > term {
		// A term is persisted before any of its entries, so the stable store was rolled back and we might vote twice.
		return damagedf(stableName, "holds term %d, but the log or a snapshot reaches term %d", term, max(lastTerm, snap.term))
	}
	return s.dropObsolete(snap, first, last, logger)
}

func (s *logStore) checkBounds(slot markSlot) (first, last uint64, err error) {
	err = recoverPanic(func() error {
		first, last, err = logBounds(s.raw)
		return err
	})
	if err != nil {
		return 0, 0, classify(s.path, err)
	}
	if last < slot.index {
		return 0, 0, damagedf(s.path, "ends at entry %d, but entry %d was durable", last, slot.index)
	}
	if (first == 0) != (last == 0) || first > last {
		return 0, 0, damagedf(s.path, "reports the invalid range of entries %d to %d", first, last)
	}
	return first, last, nil
}

// checkEntries verifies the entries that raft will read and returns the last index and its term. A power loss may have
// torn entries that were never synced. The log is truncated at the first of those.
func (s *logStore) checkEntries(slot markSlot, snap snapshotPoint, first, last uint64, logger *slog.Logger) (end, term uint64, err error) {
	if first > snap.index+1 {
		return 0, 0, damagedf(s.path, "begins at entry %d, but the newest usable snapshot ends at %d", first, snap.index)
	}
	from := max(first, snap.index+1)
	if slot.async {
		from = max(first, min(from, slot.index+1))
	}
	// Check the last entry first: if its index is corrupt, the loop below might never end.
	newest, err := s.read(last)
	if err != nil && !(slot.async && last > slot.index) {
		return 0, 0, s.entryDamage(last, err)
	}
	for index := from; index <= last; index++ {
		l, err := s.read(index)
		if err == nil && l.Term < term {
			err = fmt.Errorf("entry %d: term %d after term %d", index, l.Term, term)
		}
		if err != nil && slot.async && index > slot.index {
			return s.truncateTornTail(index, first, last, term, err, logger)
		}
		if err != nil {
			return 0, 0, s.entryDamage(index, err)
		}
		term = l.Term
	}
	return last, newest.Term, nil
}

func (s *logStore) entryDamage(index uint64, err error) error {
	if errors.Is(err, raft.ErrLogNotFound) {
		err = fmt.Errorf("entry %d is missing", index)
	}
	return classify(s.path, err)
}

// truncateTornTail deletes the entries from index on, and returns the new last index and term.
func (s *logStore) truncateTornTail(index, first, last, term uint64, cause error, logger *slog.Logger) (uint64, uint64, error) {
	logger.Warn("log: dropping unsynced entries torn by a power loss, as the fsync mode allows",
		"from", index, "to", last, "err", cause)
	if err := recoverPanic(func() error { return s.deleteLocked(index, last) }); err != nil {
		return 0, 0, err
	}
	if index == first {
		return 0, 0, nil
	}
	return index - 1, term, nil
}
