package activity

import (
	"context"
	"log/slog"
	"slices"
	"sync"
)

// linesMax is how many audit lines a node remembers. The trail limits the size of each.
const linesMax = 50

// Line is a line of the audit trail, with the fields that it has in the log.
type Line struct {
	AtMillis int64             `json:"at_ms"`
	Fields   map[string]string `json:"fields"`
}

// Tail remembers the last audit lines of a log. The zero value is ready, and any goroutine may use it.
type Tail struct {
	mu    sync.Mutex
	lines []Line // oldest first; a line never changes
}

// Watch returns a handler that writes to next, and shows the audit lines to the Tail. Handlers that are derived from it
// only write, since the trail uses none.
func (t *Tail) Watch(next slog.Handler) slog.Handler { return watcher{next, t} }

// Lines returns the lines, oldest first.
func (t *Tail) Lines() []Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines)
}

func (t *Tail) add(r slog.Record) {
	line := Line{r.Time.UnixMilli(), map[string]string{}}
	for field := range r.Attrs {
		line.Fields[field.Key] = field.Value.String()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.lines) == linesMax {
		t.lines = t.lines[1:]
	}
	t.lines = append(t.lines, line)
}

type watcher struct {
	slog.Handler
	tail *Tail
}

func (w watcher) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "audit" || r.Message == "audit lines omitted" {
		w.tail.add(r)
	}
	return w.Handler.Handle(ctx, r)
}
