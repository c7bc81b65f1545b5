package revert

import (
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// phase numbers the parts of a run, for the lines that show its progress. A dry run ends before the last phase, in
// which the keys are written.
type phase int

const (
	tracing phase = iota + 1
	replaying
	comparing
	looking
	rehearsing
	writing
)

var phaseTitles = [...]string{
	tracing:    "reading the writes of the window",
	replaying:  "replaying both ends of the window",
	comparing:  "comparing the ends",
	looking:    "looking for conflicts",
	rehearsing: "checking memory and permissions",
	writing:    "writing",
}

func (r *run) announce(p phase) {
	last := writing
	if r.DryRun {
		last = rehearsing
	}
	// A failure to print does not stop the run.
	_ = terminal.PrintText(r.ui.Progress.Out, "Phase %d of %d: %s\n", int(p), int(last), phaseTitles[p])
}

// bar shows the progress of one pass over some keys. Several connections may add to it at once.
type bar struct {
	mu sync.Mutex
	// progress is separate from the UI's own Progress, because a replay may use that one in the middle of the pass.
	progress terminal.Progress
}

func (r *run) beginBar(what string, totalBytes int64) *bar {
	b := &bar{progress: terminal.Progress{Out: r.ui.Progress.Out, Terminal: r.ui.Progress.Terminal}}
	b.progress.Begin(what, totalBytes)
	return b
}

func (b *bar) add(bytes int64, keys int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.progress.UpdateNow(b.progress.Bytes+bytes, b.progress.Keys+uint64(keys))
}

func (b *bar) addBatch(changes batch) { b.add(changes.bytes(), len(changes)) }

func (b *bar) end() { b.progress.End() }
