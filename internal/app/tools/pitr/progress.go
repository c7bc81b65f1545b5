package pitr

import (
	"sync"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// beginProgress returns a reader that shows how much of the total it has read. end must be called before anything else
// is printed, and after the reader's players are closed.
func (s *Source) beginProgress(what string, total int64) (r archive.Reader, end func()) {
	var mu sync.Mutex // A player reads ahead on a goroutine of its own.
	p := s.ui.Progress
	p.Begin(what, total)
	r = s.reader
	r.OnRead = func(bytes int64) {
		mu.Lock()
		defer mu.Unlock()
		p.UpdateNow(min(p.Bytes+bytes, total), 0)
	}
	return r, p.End
}

// replayBytes estimates what a replay reads that begins at or before one target and ends at another.
func replayBytes(t *archive.Timeline, from, to archive.Target) (n int64) {
	for _, b := range t.Bases {
		if b.Index <= indexOf(t, from) && (from.Time == 0 || b.Time <= from.Time) {
			n = b.Bytes + t.BytesAfter(b.Index)
		}
	}
	return max(n-t.BytesAfter(indexOf(t, to)), 1)
}

// indexOf returns an index near the target.
func indexOf(t *archive.Timeline, to archive.Target) uint64 {
	switch {
	case to.Time != 0:
		return t.IndexAt(to.Time)
	case to.Before.Index != 0:
		return to.Before.Index - 1
	}
	return t.End.Index
}
