package revertmodel

import (
	"maps"
	"slices"
)

// Outcome is a way in which a run may end.
type Outcome struct {
	*World
	// Refused is set if the run must fail, and change nothing.
	Refused bool
	// Idle is set if the request covers nothing of the window. The run may then fail, since that is likely a slip.
	Idle bool
	// Futile is set if keys are left and none is back, so the run must fail. Fruitful is set if the run changes a value,
	// so it must succeed. With neither, all that is back had its earlier value already.
	Futile, Fruitful bool
	// Outside has the keys that the request does not cover, of the groups that are yet to be reverted.
	Outside []Key
	// Left counts the Conflicts, and the keys that stay with them.
	Conflicts, Left int

	reverts []Key
}

// joined returns the groups of the window, of which those that share a key are one. Ignored keys are in none.
func (w *window) joined(r Request) [][]Key {
	parent := map[Key]Key{}
	var root func(Key) Key
	root = func(k Key) Key {
		if p, ok := parent[k]; !ok {
			parent[k] = k
		} else if p != k {
			parent[k] = root(p)
		}
		return parent[k]
	}
	for _, group := range w.groups {
		group = slices.DeleteFunc(slices.Clone(group), r.ignores)
		for _, k := range group {
			first := root(group[0])
			parent[root(k)] = first
		}
	}
	members := map[Key][]Key{}
	for k := range parent {
		members[root(k)] = append(members[root(k)], k)
	}
	return slices.Collect(maps.Values(members))
}

// plan decides on each group, and changes nothing.
func (w *World) plan(r Request) Outcome {
	o := Outcome{World: w.clone(), Idle: true}
	anyBack, losesMoney := false, false
	for _, group := range w.window.joined(r) {
		var free, conflicts, outside []Key
		chosen := false
		for _, k := range group {
			switch {
			case !r.covers(k):
				if w.reading.unchangedIsOutside || !w.unchanged(k) {
					outside = append(outside, k)
				}
				continue
			case w.unchanged(k) && !w.reading.unchangedConflicts:
				continue
			case w.done[k]:
				anyBack = true
			case w.written[k]:
				conflicts = append(conflicts, k)
			default:
				free = append(free, k)
			}
			chosen = true
		}
		if !chosen {
			continue
		}
		o.Idle = false
		// A group in which expiry has left nothing to write cannot be split.
		needsWrite := slices.ContainsFunc(free, func(k Key) bool { return !w.lapsed(k) })
		if needsWrite || len(conflicts) > 0 {
			o.Outside = append(o.Outside, outside...)
		}
		o.Conflicts += len(conflicts)
		o.Left += len(conflicts)
		if r.SkipConflicts && len(conflicts) > 0 {
			o.Left += len(free)
		} else if len(free) > 0 {
			o.reverts = append(o.reverts, free...)
			losesMoney = losesMoney || slices.ContainsFunc(group, w.moneyExpiresInWindow)
		}
	}
	o.Refused = !r.Partial && (len(o.Outside) > 0 && !r.AllowOutside || o.Conflicts > 0 && !r.SkipConflicts)
	if o.Refused {
		o.reverts = nil
	} else if losesMoney {
		o.Leaky = true
	}
	o.Futile = o.Left > 0 && !anyBack && len(o.reverts) == 0
	o.Fruitful = slices.ContainsFunc(o.reverts, func(k Key) bool { return w.Data[k] != w.earlier(k) })
	return o
}

// Revert returns the end of a run that nothing disturbs.
func (w *World) Revert(r Request) Outcome {
	o := w.plan(r)
	o.takeBack(o.reverts)
	return o
}

// RevertBeside returns the ends of a run during which the application takes a step. That comes before the revert or
// after it. Only with --partial can it find some of its keys reverted, and others not.
func (w *World) RevertBeside(r Request, s Step) []Outcome {
	after := w.Revert(r)
	keys := after.Apply(s)
	outcomes := []Outcome{after}
	early := [][]Key{nil}
	for _, k := range keys {
		if r.Partial && slices.Contains(after.reverts, k) {
			for _, others := range early {
				early = append(early, append(slices.Clone(others), k))
			}
		}
	}
	for _, reverted := range early {
		before := w.clone()
		before.takeBack(reverted)
		before.Apply(s)
		outcomes = append(outcomes, before.Revert(r))
	}
	return outcomes
}

// Interrupt returns the worlds that an interrupted run may leave. It has done all or nothing, but with --partial it may
// have done any of its keys, which are then taken from what a client sees.
func (w *World) Interrupt(r Request, seen Data) []*World {
	whole := w.Revert(r)
	worlds := []*World{w.clone(), whole.World}
	if !r.Partial {
		return worlds
	}
	some := w.clone()
	for _, k := range whole.reverts {
		if v, found := seen[k]; found != w.Data[k].exists || v.Text != w.Data[k].Text || v.Deadline != w.Data[k].Deadline {
			some.takeBack([]Key{k})
		}
	}
	return append(worlds, some)
}
