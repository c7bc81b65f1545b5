package storage

import (
	"fmt"
	"log/slog"
)

// dropObsolete deletes the entries that do not belong to the history of the newest snapshot. first and last are the
// bounds of the log.
func (s *logStore) dropObsolete(snap snapshotPoint, first, last uint64, logger *slog.Logger) error {
	if last == 0 || snap.index < first {
		return nil
	}
	if last < snap.index {
		// The node has installed the snapshot, but a crash or an earlier release has left the old log in place. The
		// next append would leave a gap.
		return s.discard("it ends before the newest snapshot", snap, first, last, logger)
	}
	if end := s.leftoversEnd(snap, first); end > 0 {
		logger.Warn("log: discarding old entries that do not connect to the newest snapshot, which replaces them",
			"first", first, "last", end, "snapshot", snap.index)
		return recoverPanic(func() error { return s.deleteLocked(first, end) })
	}
	l, err := s.read(snap.index)
	if err != nil {
		return s.entryDamage(snap.index, err)
	}
	if l.Term == snap.term {
		return nil
	}
	// The whole log is of another history (Raft paper, section 7; hashicorp/raft #697).
	why := fmt.Sprintf("its entry %d has term %d, but the snapshot's has term %d", snap.index, l.Term, snap.term)
	return s.discard(why, snap, first, last, logger)
}

// discard empties the log.
func (s *logStore) discard(why string, snap snapshotPoint, first, last uint64, logger *slog.Logger) error {
	logger.Warn("log: discarding a log that the newest snapshot makes obsolete",
		"reason", why, "first", first, "last", last, "snapshot", snap.index)
	return recoverPanic(func() error { return s.deleteLocked(first, last) })
}

// leftoversEnd returns the index up to which the log has leftovers, or 0 if it has none. The result is never beyond the
// snapshot.
//
// Leftovers are the entries that a node had before it installed a snapshot. Up to 1.1.0, a node with raft-boltdb kept
// them. For example, a node with the entries 1 to 14 installed a snapshot at 50 and went on with 51. The result is then
// 50, also if the node has since taken a snapshot of its own at 70.
func (s *logStore) leftoversEnd(snap snapshotPoint, first uint64) uint64 {
	if s.wal != nil {
		return 0
	}
	if s.continuesAfterConflict(snap) {
		return snap.index
	}
	// A flipped bit that lowers the first key looks like a gap. The entry stays, so that a later read names the damage.
	if _, err := s.read(first); err != nil {
		return 0
	}
	return min(s.gapEnd, snap.index)
}

// continuesAfterConflict reports whether leftovers seem to reach up to the snapshot's last entry, with newer entries
// after them. For example, the snapshot ends at entry 50 of term 2, and the log has entry 50 of term 1 and entry 51 of
// term 2. The node may have acknowledged entry 51, so that entry must stay. If entry 51 is a leftover after all, it was
// never committed, and a leader will replace it.
func (s *logStore) continuesAfterConflict(snap snapshotPoint) bool {
	l, err := s.read(snap.index)
	if err != nil || l.Term == snap.term {
		return false
	}
	next, err := s.read(snap.index + 1)
	return err == nil && next.Term >= snap.term
}
