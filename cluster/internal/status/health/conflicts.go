package health

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

// A ConflictBoard remembers the signs that two clusters, or two histories of one, serve side by side.
//
// A node cannot know which side its clients should use, so it keeps serving. It says what it has seen in its log, and
// in its status for as long as it keeps seeing it. All methods of ConflictBoard are safe for concurrent use, and do not
// block.

const (
	// shownFor is several times the longest pause between two calls of a node that looks for its peers.
	shownFor  = 10 * time.Second
	logPeriod = time.Minute
	// conflictsMax limits what peers can make a node remember.
	conflictsMax = 16
)

// ConflictBoard holds the current conflicts. Logger is required.
type ConflictBoard struct {
	Logger *slog.Logger

	mu     sync.Mutex
	byText map[string]sighting
}

type sighting struct{ seen, logged time.Time }

// Note records that a conflict exists now. The text is for an operator.
func (b *ConflictBoard) Note(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expireLocked()
	s, known := b.byText[text]
	if !known && len(b.byText) == conflictsMax {
		return
	}
	s.seen = time.Now()
	if s.seen.Sub(s.logged) >= logPeriod {
		s.logged = s.seen
		b.Logger.Error("TWO CLUSTERS: " + text)
	}
	if b.byText == nil {
		b.byText = make(map[string]sighting)
	}
	b.byText[text] = s
}

// Current returns the conflicts that were noted a moment ago.
func (b *ConflictBoard) Current() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expireLocked()
	return slices.Sorted(maps.Keys(b.byText))
}

func (b *ConflictBoard) expireLocked() {
	maps.DeleteFunc(b.byText, func(_ string, s sighting) bool { return time.Since(s.seen) > shownFor })
}
