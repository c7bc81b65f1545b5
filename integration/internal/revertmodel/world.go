package revertmodel

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// Request has the flags of a revert.
type Request struct {
	Patterns, Ignore                     []string
	Databases                            []int
	Partial, AllowOutside, SkipConflicts bool
}

func (k Key) matches(pattern string) bool {
	ok, _ := path.Match(pattern, k.Name) // The patterns are well formed.
	return ok
}

func (r Request) covers(k Key) bool {
	return slices.ContainsFunc(r.Patterns, k.matches) && (len(r.Databases) == 0 || slices.Contains(r.Databases, k.DB))
}

// CoversAll reports whether the patterns and databases choose each of the keys.
func (r Request) CoversAll(keys []Key) bool {
	return !slices.ContainsFunc(keys, func(k Key) bool { return !r.covers(k) })
}

func (r Request) ignores(k Key) bool { return slices.ContainsFunc(r.Ignore, k.matches) }

// KeepsMoney reports whether the request allows no way to split a transfer.
func (r Request) KeepsMoney() bool {
	ignoresMoney := slices.ContainsFunc(r.Ignore, func(pattern string) bool { return strings.HasPrefix(pattern, moneyPrefix) })
	return !r.Partial && !r.AllowOutside && !ignoresMoney
}

// World is a state in which the cluster may be, with as much of its past as a revert depends on.
type World struct {
	Data Data
	// Leaky is set once money has been lost or made by other means than a revert, as by a flush or an expiry.
	Leaky bool

	lapses  int
	window  *window
	written map[Key]bool // by the application, since the window
	done    map[Key]bool // by a revert
	reading reading
}

// window never changes once it has ended.
type window struct {
	before, after Data
	lapses        int // at its end
	// groups has the keys of each write. Those of a flush or a swap each stand alone.
	groups [][]Key
}

// followSwap repeats each group at the place to which a swap takes its values.
func (w *window) followSwap(a, b int) {
	for _, group := range w.groups {
		var moved []Key
		for _, k := range group {
			if k.DB == a || k.DB == b {
				k.DB = a + b - k.DB
			}
			moved = append(moved, k)
		}
		if slices.ContainsFunc(moved, func(k Key) bool { return k != moved[0] }) {
			w.groups = append(w.groups, moved)
		}
	}
}

// losesItsRule reports whether a series outlasts the source of its rule. TS.INFO shows that, so it is a change.
func (w *window) losesItsRule(k Key) bool {
	source := Key{k.DB, rawSeries}
	return k.Name == sumSeries && w.after[k].linked && w.before[source].linked && !w.after[source].linked
}

// reading decides what the promises leave open. No choice can lose a write, or split one.
type reading struct {
	// A key that the window has left as it found it needs no revert. It may still count as a conflict, and as a key
	// outside the request.
	unchangedConflicts, unchangedIsOutside bool
	// A key whose earlier value would have expired within the window, and which is missing at its end, may count as such.
	expiredIsUnchanged bool
	// A key that already has its earlier value may be marked as reverted, or passed over.
	marksEqual bool
}

// Play returns the worlds after a scenario's history, one for each reading.
func Play(s Scenario) (worlds []*World) {
	w := &World{Data: Data{}, written: map[Key]bool{}, done: map[Key]bool{}}
	for _, step := range s.Before {
		w.Apply(step)
	}
	w.window = &window{before: maps.Clone(w.Data)}
	w.Leaky = false
	for _, step := range s.Window {
		keys := w.Apply(step)
		if step.Form != Lapse && step.Calls[0].Words[0] == "SWAPDB" {
			w.window.followSwap(number(step.Calls[0].Words[1]), number(step.Calls[0].Words[2]))
		}
		if step.formsGroup() {
			w.window.groups = append(w.window.groups, keys)
		} else {
			w.window.groups = slices.AppendSeq(w.window.groups, slices.Chunk(keys, 1))
		}
	}
	w.window.after, w.window.lapses = maps.Clone(w.Data), w.lapses
	for k := range w.window.before {
		if w.window.losesItsRule(k) {
			w.window.groups = append(w.window.groups, []Key{k})
		}
	}
	clear(w.written)
	for _, step := range s.After {
		w.Apply(step)
	}
	for bits := range 16 {
		variant := w.clone()
		variant.reading = reading{bits&1 == 0, bits&2 == 0, bits&4 != 0, bits&8 == 0}
		worlds = append(worlds, variant)
	}
	return worlds
}

func (w *World) clone() *World {
	c := *w
	c.Data, c.written, c.done = maps.Clone(w.Data), maps.Clone(w.written), maps.Clone(w.done)
	return &c
}

// Apply takes a step of the application, and returns the keys that it has written. An expiry is nobody's write.
func (w *World) Apply(s Step) []Key {
	money, change := w.Data.Money(), write{data: w.Data}
	if s.Form == Lapse {
		w.lapses++
		maps.DeleteFunc(w.Data, func(_ Key, v Value) bool { return !v.at(w.lapses).exists })
	}
	fed := w.fedSeries()
	for _, c := range s.Calls {
		change.run(c)
	}
	for _, k := range fed {
		if !slices.Contains(w.fedSeries(), k) {
			w.written[k] = true // The loss of its rule changes a series after the window as it does within it.
		}
	}
	for _, k := range change.keys {
		w.written[k] = true
	}
	// The accounts of a swap or a flush form no group, even if their sum stays the same.
	ungrouped := !s.formsGroup() && slices.ContainsFunc(change.keys, Key.isAccount)
	w.Leaky = w.Leaky || w.Data.Money() != money || ungrouped
	return change.keys
}

// earlier returns what a revert gives a key.
func (w *World) earlier(k Key) Value { return w.window.before[k].at(w.lapses) }

func (w *World) unchanged(k Key) bool {
	before := w.window.before[k]
	if w.reading.expiredIsUnchanged {
		before = before.at(w.window.lapses)
	}
	return before == w.window.after[k] && !w.window.losesItsRule(k)
}

// lapsed reports whether the window has changed a key, but neither of its two values would exist by now.
func (w *World) lapsed(k Key) bool {
	return !w.unchanged(k) && !w.earlier(k).exists && !w.window.after[k].at(w.lapses).exists
}

// moneyExpiresInWindow reports whether a key had money whose deadline passes within the window.
// A revert of its group loses that money even if the key counts as unchanged, and so is not taken back.
func (w *World) moneyExpiresInWindow(k Key) bool {
	before := w.window.before[k]
	return Data{k: before}.Money() != 0 && !before.at(w.window.lapses).exists
}

func (w *World) takeBack(keys []Key) {
	for _, k := range keys {
		if w.reading.marksEqual || w.Data[k] != w.earlier(k) {
			w.done[k] = true
		}
		w.Data.put(k, w.earlier(k))
		w.Leaky = w.Leaky || Data{k: w.window.before[k]}.Money() != Data{k: w.earlier(k)}.Money()
	}
}

// Probe returns samples that close the open bucket of each rule that is in force, which shows the bucket's sum.
func (w *World) Probe() (steps []Step) {
	const late = "100000"
	for _, k := range w.fedSeries() {
		steps = append(steps, plain(k.DB, "TS.ADD", rawSeries, late, "1"))
	}
	return steps
}

// fedSeries returns the destinations of the rules that are in force.
func (w *World) fedSeries() (keys []Key) {
	for db := range Databases {
		if w.Data[Key{db, rawSeries}].linked && w.Data[Key{db, sumSeries}].linked {
			keys = append(keys, Key{db, sumSeries})
		}
	}
	return keys
}
