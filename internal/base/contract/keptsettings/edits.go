package keptsettings

import (
	"maps"
	"slices"
)

func (s *State) report(c Change, at Context) {
	previous, hasReported := s.Reports[c.Instance]
	if at.Members[c.Instance] == "" || previous.Complete() && len(c.Values) != len(All) {
		return
	}
	current := Report{
		Given: c.Values, Own: cloneMap(c.Own), Replica: c.Replica,
		Edits: cloneMap(previous.Edits), Rewritten: cloneMap(previous.Rewritten), Former: cloneMap(previous.Former),
	}
	s.Reports[c.Instance] = current
	for _, name := range All {
		if _, kept := s.Values[name]; !kept {
			continue
		}
		delete(current.Own, name)
		wasReported := previous.Complete() || hasReported && slices.Contains(Level18Names, name)
		if _, isReported := c.Values[name]; isReported && wasReported {
			s.noteEdit(name, current, previous.Configured(name), at.NowMillis-c.AgeMillis)
		}
	}
	if c.Rewritten != nil {
		current.Rewritten = c.Rewritten
		s.Reports[c.Instance] = current
	}
}

// noteEdit judges a node's report of a setting that the cluster keeps. The node has run with it since startMillis.
func (s *State) noteEdit(name string, r Report, was Value, startMillis int64) {
	value, kept, last := r.Given[name], s.Values[name], s.Origins[name]
	if value.SameLine(was) {
		return
	}
	delete(r.Edits, name)
	if r.Rewritten.has(name, value) {
		delete(r.Rewritten, name)
		if _, hasFormer := r.Former[name]; !hasFormer {
			r.Former[name] = was
		}
		return
	}
	delete(r.Former, name)
	isDeletion := value.Default || value.Uncovers(was) || name == Password && value.Text == ""
	switch {
	case value.Same(kept), slices.ContainsFunc(s.Overruled[name], value.SameLine):
	case isDeletion && !was.Same(kept): // The value in effect does not come from that line.
	case last.Op == OpSet && last.TimeMillis >= startMillis:
		// A node can report only after it has caught up. So a CONFIG SET may be logged ahead of the report although it came
		// after the start, and must then win.
		s.overrule(name, value)
	case isDeletion:
		r.Edits[name] = Deleted
	default:
		r.Edits[name] = Written
	}
}

func (s *State) overrule(name string, value Value) {
	value.Hidden = ""
	isKept := !value.Default && value.Same(s.Values[name])
	if !isKept && !slices.ContainsFunc(s.Overruled[name], value.SameLine) {
		s.Overruled[name] = append(slices.Clip(s.Overruled[name]), value)
	}
}

// overruleFiles overrules what some nodes have in their configuration.
func (s *State) overruleFiles(name string, concerns func(instance string) bool) {
	for _, instance := range slices.Sorted(maps.Keys(s.Reports)) {
		if concerns(instance) {
			s.overrule(name, s.Reports[instance].Configured(name))
		}
	}
}

// forgetOverruled lets edits lead to a value again once no node has it, because its rollout has then been given up.
func (s *State) forgetOverruled() {
	for name, values := range s.Overruled {
		s.Overruled[name] = slices.DeleteFunc(slices.Clone(values), func(value Value) bool {
			for _, r := range s.Reports {
				if former, has := r.Former[name]; r.Configured(name).SameLine(value) || has && former.SameLine(value) {
					return false
				}
			}
			return true
		})
		if len(s.Overruled[name]) == 0 {
			delete(s.Overruled, name)
		}
	}
}

func (s *State) cancelEdits() {
	for _, name := range All {
		s.overruleFiles(name, func(instance string) bool { return s.Reports[instance].Edits[name] != "" })
	}
	for _, r := range s.Reports {
		clear(r.Edits)
	}
}

// Obstacle is what keeps an edit from taking effect, however many voters have it.
type Obstacle uint8

// The obstacles.
const (
	RemovesPassword Obstacle = iota + 1
	RetiredPassword
	ShortensRetention
)

// Pending is an edit that has not taken effect. Its instances are those of the deciding voters that have the value.
type Pending struct {
	Edit
	// Deciding counts the voters whose configuration decides on the setting.
	Deciding int
	Obstacle Obstacle
}

// HasMajority reports whether enough voters have the value.
func (p Pending) HasMajority() bool { return len(p.Instances) > p.Deciding/2 }

// HasEdits reports whether Pending may return anything. It spares a caller the Context. s may be nil.
func (s *State) HasEdits() bool {
	if s == nil {
		return false
	}
	for _, r := range s.Reports {
		if len(r.Edits) > 0 {
			return true
		}
	}
	return len(s.Waiting) > 0
}

// Pending returns the edits that have not taken effect.
func (s *State) Pending(voters []string, at Context) (all []Pending) {
	for _, e := range s.Waiting {
		e.Instances = slices.DeleteFunc(slices.Clone(e.Instances), func(i string) bool { return !slices.Contains(voters, i) })
		if len(e.Instances) > 0 {
			all = append(all, Pending{Edit: e, Deciding: len(voters)})
		}
	}
	for _, name := range All {
		deciding := s.deciding(name, voters, at)
		for _, editor := range deciding {
			kind, value := s.Reports[editor].Edits[name], s.Reports[editor].Configured(name)
			isListed := func(p Pending) bool { return p.Name == name && p.Value.SameLine(value) }
			if kind == "" || slices.ContainsFunc(all, isListed) {
				continue
			}
			holders := slices.DeleteFunc(slices.Clone(deciding), func(instance string) bool {
				r, reported := s.Reports[instance]
				return !reported || !r.Configured(name).SameLine(value)
			})
			all = append(all, Pending{Edit{name, value, holders}, len(deciding), s.obstacle(name, value, kind)})
		}
	}
	return all
}

// deciding returns the voters whose configuration decides on a setting. A witness needs no settings. In Redis's usual
// setup each replica has a password and users of its own, so the master's file decides on those alone.
func (s *State) deciding(name string, voters []string, at Context) []string {
	voters = slices.DeleteFunc(slices.Sorted(slices.Values(voters)), func(i string) bool { return slices.Contains(at.Witnesses, i) })
	masters := slices.DeleteFunc(slices.Clone(voters), func(instance string) bool { return s.Reports[instance].Replica })
	if len(masters) > 0 && (name == Password || name == Users) {
		return masters
	}
	return voters
}

func (s *State) obstacle(name string, value Value, kind EditKind) Obstacle {
	kept := s.Values[name].Number
	switch {
	case name == Password && value.Text == "":
		return RemovesPassword
	case name == Password && s.Access.HasRetired(value.Text):
		return RetiredPassword
	case name == Retention && kind == Deleted && value.Number != 0 && (kept == 0 || value.Number < kept): // 0 is for ever.
		return ShortensRetention
	}
	return 0
}

// Ripe returns the edits that a majority of the deciding voters have, and that nothing bars. If the values would
// conflict, it leaves out the edits that cause that, and returns why.
func (s *State) Ripe(voters []string, at Context) (ripe []Edit, conflict string) {
	for _, p := range s.Pending(voters, at) {
		if p.HasMajority() && p.Obstacle == 0 {
			ripe = append(ripe, p.Edit)
		}
	}
	return s.withoutConflict(ripe)
}

// Due returns the ripe edits that this shard decides on. One that follows another passes a new password on instead.
func (s *State) Due(voters []string, at Context) []Edit {
	ripe, _ := s.Ripe(voters, at)
	return slices.DeleteFunc(ripe, func(e Edit) bool { return e.Name == Password && s.Access.Follows != "" })
}

func (s *State) withoutConflict(edits []Edit) (_ []Edit, conflict string) {
	after := maps.Clone(s.Values)
	for _, e := range edits {
		after[e.Name] = e.Value
	}
	if conflict = after.Conflict(); conflict != "" {
		edits = slices.DeleteFunc(edits, func(e Edit) bool { return e.Name == EvictKeys || e.Name == Policy })
	}
	return edits, conflict
}
