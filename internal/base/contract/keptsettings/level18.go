package keptsettings

import (
	"errors"
	"maps"
	"slices"
)

// This file has the rules of level 18, at which a cluster could choose to keep the eight Level18Names. Logs of that
// level are replayed, and a cluster stays at it until its upgrade is final.
//
// An edit waits until a majority of the voters have made it, and a deleted line is none. An edit is closed when it
// takes effect, or when CONFIG SET cancels it. The nodes that have not made it yet may still get it from the same
// rollout, so their next report of that value does not count.

// Level18Names has the settings that a cluster could keep at level 18.
var Level18Names = []string{Retention, LFUDecay, LFUFactor, MaxMemory, EvictKeys, Policy, Samples, Events}

// closedMax limits State.Closed. A rollout that is that many edits old has ended.
const closedMax = 64

func (s *State) applyAtLevel18(c Change, at Context) (*State, error) {
	switch {
	case !c.Values.areAmong(Level18Names) || !c.Rewritten.areAmong(Level18Names):
		return s, ErrMalformed
	case s == nil && (c.Op == OpFound || c.Op == OpKeep):
		return begin(c, at)
	case s == nil && c.Op == OpRelease:
		return nil, nil
	case s == nil:
		return nil, ErrNotKept
	}
	next := s.cloneFor(at.Members)
	switch c.Op {
	case OpKeep, OpRelease:
		return s.confirm(c)
	case OpSet:
		next.setAtLevel18(c, at)
	case OpReport:
		next.reportAtLevel18(c, at)
	case OpCancel:
		next.cancel()
	case OpEdit:
		next.applyEdits(c.Voters, at)
	default:
		return s, ErrMalformed
	}
	if why := next.Values.Conflict(); why != "" {
		return s, errors.New(why)
	}
	next.dropEmptyEdits()
	return next, nil
}

func begin(c Change, at Context) (*State, error) {
	if len(c.Values) != len(Level18Names) || c.Values.Conflict() != "" {
		return nil, ErrMalformed
	}
	s := &State{Values: c.Values, Origins: map[string]Origin{}}
	for _, name := range Level18Names {
		s.Origins[name] = Origin{Op: c.Op, By: c.By, TimeMillis: at.NowMillis}
	}
	return s, nil
}

// confirm applies a choice to a cluster that keeps its settings. Whoever chose has compared the nodes with c.Values.
func (s *State) confirm(c Change) (*State, error) {
	switch {
	case !s.Values.Same(c.Values):
		return s, ErrChanged
	case c.Op == OpRelease:
		return nil, nil
	}
	return s, nil
}

// cloneFor returns a copy that may be changed, without the nodes that are no longer members.
func (s *State) cloneFor(members map[string]string) *State {
	hasLeft := func(instance string) bool { return members[instance] == "" }
	cloneEdits := func(edits []Edit) []Edit {
		edits = slices.Clone(edits)
		for i := range edits {
			edits[i].Instances = slices.DeleteFunc(slices.Clone(edits[i].Instances), hasLeft)
		}
		return edits
	}
	next := &State{
		Values: maps.Clone(s.Values), Origins: maps.Clone(s.Origins), Reports: map[string]Report{},
		Waiting: cloneEdits(s.Waiting), Closed: cloneEdits(s.Closed),
	}
	for instance, r := range s.Reports {
		if !hasLeft(instance) {
			next.Reports[instance] = r.clone()
		}
	}
	next.dropEmptyEdits()
	return next
}

func (s *State) dropEmptyEdits() {
	isEmpty := func(e Edit) bool { return len(e.Instances) == 0 }
	s.Waiting = slices.DeleteFunc(s.Waiting, isEmpty)
	s.Closed = slices.DeleteFunc(s.Closed, isEmpty)
	s.Closed = s.Closed[max(0, len(s.Closed)-closedMax):]
}

func (s *State) setAtLevel18(c Change, at Context) {
	for _, e := range s.Waiting {
		if _, cancelled := c.Values[e.Name]; cancelled {
			s.close(e.Name, e.Value)
		}
	}
	for name, value := range c.Values {
		s.assign(name, value, Origin{Op: OpSet, By: c.By, TimeMillis: at.NowMillis})
	}
}

func (s *State) cancel() {
	for _, e := range s.Waiting {
		s.close(e.Name, e.Value)
	}
	s.Waiting = nil
}

// assign changes a value, and ends the wait of all edits of that setting.
func (s *State) assign(name string, value Value, origin Origin) {
	s.Values[name] = value
	s.Origins[name] = origin
	s.Waiting = withoutSetting(s.Waiting, name)
}

func withoutSetting(edits []Edit, name string) []Edit {
	return slices.DeleteFunc(edits, func(e Edit) bool { return e.Name == name })
}

// close closes an edit for the nodes whose configuration does not have its value yet.
func (s *State) close(name string, value Value) {
	closed := Edit{Name: name, Value: value}
	for _, instance := range slices.Sorted(maps.Keys(s.Reports)) {
		if !s.Reports[instance].Given.has(name, value) {
			closed.Instances = append(closed.Instances, instance)
		}
	}
	s.Closed = append(slices.DeleteFunc(s.Closed, closed.equals), closed)
}

func (e Edit) equals(other Edit) bool { return e.Name == other.Name && e.Value.Same(other.Value) }

func (s *State) reportAtLevel18(c Change, at Context) {
	if at.Members[c.Instance] == "" {
		return
	}
	previous, hasReported := s.Reports[c.Instance]
	current := previous.clone()
	current.Given = c.Values
	s.Reports[c.Instance] = current
	for _, name := range Level18Names {
		value, isGiven := current.Given[name]
		_, wasGiven := previous.Given[name]
		if hasReported && (isGiven && !previous.Given.has(name, value) || !isGiven && wasGiven) {
			s.noteChange(name, c.Instance, previous, at.NowMillis-c.AgeMillis)
		}
	}
	if c.Rewritten != nil {
		current.Rewritten = c.Rewritten
		s.Reports[c.Instance] = current
	}
}

// clone returns a copy whose Rewritten and Former may be changed.
func (r Report) clone() Report {
	c := Report{Given: r.Given, Rewritten: Values{}, Former: Values{}}
	maps.Copy(c.Rewritten, r.Rewritten)
	maps.Copy(c.Former, r.Former)
	return c
}

// noteChange judges a setting in which a node's report differs from its previous one. The node has run with the new
// configuration since startMillis.
func (s *State) noteChange(name, instance string, previous Report, startMillis int64) {
	current := s.Reports[instance]
	value, isGiven := current.Given[name]
	was, wasGiven := previous.Given[name]
	isDeletion := !isGiven || value.Uncovers(was)
	value.Hidden, was.Hidden = "", ""
	e := Edit{Name: name, Value: value, Instances: []string{instance}}
	withdraw(s.Waiting, e)
	if _, hasFormer := previous.Former[name]; wasGiven && !hasFormer {
		current.Former[name] = was
	}
	switch {
	case isGiven && previous.Rewritten.has(name, value):
		delete(current.Rewritten, name)
	case isDeletion, previous.Former.has(name, value):
		delete(current.Former, name)
		s.takeBack(Edit{Name: name, Value: was})
	case s.isClosed(e):
		// Rollouts reach a node in their order, so the node may still get those that were closed later.
		withdraw(s.Closed[:slices.IndexFunc(s.Closed, e.equals)+1], e)
		if s.Values.has(name, value) { // The edit has taken effect without this node.
			delete(current.Former, name)
		}
	default:
		withdraw(s.Closed, e)
		s.addEdit(e, startMillis)
	}
}

// takeBack forgets a closed edit once no node has its value any more, because its rollout has then been given up.
func (s *State) takeBack(e Edit) {
	for _, r := range s.Reports {
		if r.Given.has(e.Name, e.Value) {
			return
		}
	}
	s.Closed = slices.DeleteFunc(s.Closed, e.equals)
}

func (s *State) forgetFormer(name string) {
	for _, r := range s.Reports {
		delete(r.Former, name)
	}
}

// isClosed reports whether an edit of one node is closed for that node.
func (s *State) isClosed(e Edit) bool {
	i := slices.IndexFunc(s.Closed, e.equals)
	return i >= 0 && slices.Contains(s.Closed[i].Instances, e.Instances[0])
}

// withdraw takes the one node of an edit out of the given edits of the same setting.
func withdraw(edits []Edit, of Edit) {
	for i, e := range edits {
		if e.Name == of.Name {
			edits[i].Instances = slices.DeleteFunc(e.Instances, func(instance string) bool { return instance == of.Instances[0] })
		}
	}
}

// addEdit counts the edit of one node, which has run with it since startMillis. A node can report only after it has
// caught up. So a CONFIG SET may be logged ahead of the report although it came after the start, and must then win.
func (s *State) addEdit(e Edit, startMillis int64) {
	i := slices.IndexFunc(s.Waiting, e.equals)
	switch last := s.Origins[e.Name]; {
	case last.Op == OpSet && last.TimeMillis >= startMillis:
		s.close(e.Name, e.Value)
	case i >= 0:
		s.Waiting[i].Instances = append(s.Waiting[i].Instances, e.Instances...)
	default:
		s.Waiting = append(s.Waiting, e)
	}
}

func (s *State) applyEdits(voters []string, at Context) {
	due, _ := s.dueAtLevel18(voters)
	for _, e := range due {
		s.assign(e.Name, e.Value, Origin{Op: OpEdit, By: e.Nodes(at.Members), TimeMillis: at.NowMillis})
		s.Closed = withoutSetting(s.Closed, e.Name) // A rollback to one of those values is a new edit.
		s.close(e.Name, e.Value)
		s.forgetFormer(e.Name)
	}
}

// dueAtLevel18 returns the waiting edits that a majority of the voters have made.
func (s *State) dueAtLevel18(voters []string) (due []Edit, conflict string) {
	for _, e := range s.Waiting {
		if e.Votes(voters) > len(voters)/2 {
			due = append(due, e)
		}
	}
	return s.withoutConflict(due)
}

// Upgrade returns the state with which level 19 begins. s may be nil, and stays as it is.
func (s *State) Upgrade() *State {
	switch {
	case s == nil:
		return (&State{Always: true}).clone()
	case s.Always:
		return s
	}
	next := s.clone()
	next.Always = true
	for _, name := range Level18Names {
		if s.Origins[name].Op == OpSet {
			next.overruleFiles(name, func(instance string) bool {
				return !slices.ContainsFunc(s.Waiting, func(e Edit) bool {
					return e.Name == name && slices.Contains(e.Instances, instance)
				})
			})
		}
	}
	for _, e := range s.Waiting {
		for _, instance := range e.Instances {
			if r, reported := next.Reports[instance]; reported && !e.Value.Same(s.Values[e.Name]) {
				r.Edits[e.Name] = Written
			}
		}
	}
	return next
}
