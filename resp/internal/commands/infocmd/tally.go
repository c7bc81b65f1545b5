package infocmd

import (
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Tally sums up clients for INFO clients. The zero value is ready.
type Tally struct {
	info.Clients
	watched map[watchedKey]bool
}

type watchedKey struct {
	db  int
	key string
}

// Add counts a client, which has queuedBytes of output beside its buffers. The caller need not own it.
func (t *Tally) Add(s *session.Session, queuedBytes int64) {
	t.Connected++
	if s.Subs.Any() {
		t.Subscribed++
	}
	if s.Shared.Blocked.Load() {
		t.Blocked++
	}
	if s.Shared.Timed.Load() {
		t.Timed++
	}
	t.QueryMax = max(t.QueryMax, s.Shared.Buffers.QueryCap.Load())
	t.ReplyMax = max(t.ReplyMax, s.Shared.Buffers.Peak.Load(), queuedBytes)
	watches := s.Shared.Watched()
	t.Watching += min(len(watches), 1)
	if t.watched == nil {
		t.watched = map[watchedKey]bool{}
	}
	for _, w := range watches {
		t.watched[watchedKey{w.DB, string(w.Key)}] = true
	}
	t.WatchedKeys = len(t.watched)
}
