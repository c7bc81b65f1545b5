package audit

import "time"

// A flood must neither fill the disk nor hide a command. So lines are rationed by what they would say, not by their
// number alone. In each window, the first command of its kind from each source gets a line whatever else has arrived.
// Repetitions share an allowance, and beyond it they are counted for their source.

const (
	windowLength = 10 * time.Second
	// repeatsMax is the number of repeated lines in a window, for each allowance.
	repeatsMax = 100
	// sourcesMax is how many sources of one kind a window tells apart. refusedSourcesMax is lower, because anyone who can
	// connect can have commands refused.
	sourcesMax        = 32
	refusedSourcesMax = 8
)

// kind is a command with its outcome. Commands are named from a fixed list, so there are only so many kinds.
type kind struct {
	command string
	outcome outcome
}

// source is who sends a kind. With only the kind set, it stands for all that a window does not tell apart.
type source struct {
	kind
	user, host, db string
}

// allowance names a share of the repeated lines. Refused commands cannot use up that of applied ones, nor harmless
// commands that of the flushes.
type allowance struct {
	outcome outcome
	erases  bool
}

// tally counts the commands of a source that had no line.
type tally struct {
	source
	count                       int
	since                       time.Time
	firstPosition, lastPosition string
}

// window rations the lines of windowLength. The zero value begins with its first event.
type window struct {
	began   time.Time
	tallies map[source]*tally
	sources map[kind]int
	repeats map[allowance]int
	// omitted has the tallies that have counted something, in the order in which they began to.
	omitted []*tally
}

// over is also true after the clock has been set back, so that no window lasts long.
func (w *window) over(now time.Time) bool { return now.Sub(w.began).Abs() >= windowLength }

// admit reports whether an event gets a line, and counts it if not.
func (w *window) admit(now time.Time, e *event) bool {
	if w.tallies == nil {
		*w = window{began: now, tallies: map[source]*tally{}, sources: map[kind]int{}, repeats: map[allowance]int{}}
	}
	t, first := w.tallyOf(source{kind{e.command, e.outcome}, e.from.user, e.from.host(), e.db})
	if first {
		return true
	}
	if a := (allowance{e.outcome, e.erases}); w.repeats[a] < repeatsMax {
		w.repeats[a]++
		return true
	}
	if t.count == 0 {
		t.since = now
		t.firstPosition = e.position
		w.omitted = append(w.omitted, t)
	}
	t.count += 1 + e.times
	t.lastPosition = e.position
	return false
}

// tallyOf returns the tally that counts for a source, and whether that is new in this window.
func (w *window) tallyOf(s source) (t *tally, first bool) {
	limit := sourcesMax
	if s.outcome == refused {
		limit = refusedSourcesMax
	}
	if w.tallies[s] == nil && w.sources[s.kind] >= limit {
		s = source{kind: s.kind}
	}
	if t = w.tallies[s]; t != nil {
		return t, false
	}
	t = &tally{source: s}
	w.tallies[s] = t
	w.sources[s.kind]++
	return t, true
}
