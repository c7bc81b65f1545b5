package keptsettings

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
)

// Call is the internal command "keptsettings CHANGE", whose argument is a Change in JSON.
const Call = "keptsettings"

// Op is a kind of Change.
type Op string

const (
	// OpFound gives a new cluster its Values.
	OpFound Op = "found"
	// OpSet is CONFIG SET of some Values.
	OpSet Op = "set"
	// OpReport reports the configuration of the node Instance, which is Values.
	OpReport Op = "report"
	// OpAgree keeps those of the Values that all members use.
	OpAgree Op = "agree"
	// OpEdit lets the edits take effect that are due among Voters.
	OpEdit Op = "edit"
	// OpCancel cancels all edits that wait.
	OpCancel Op = "cancel"

	// OpPass gives the first shard a Password to which the files of another shard were edited.
	OpPass Op = "pass"
	// OpCopy gives another shard the Password of the first, if Values has it, and that shard's Access.
	OpCopy Op = "copy"

	// OpKeep and OpRelease make the choice of level 18. OpRelease fails if the log has other values than Values.
	OpKeep    Op = "keep"
	OpRelease Op = "release"
)

// IsBookkeeping reports whether nodes log such changes by themselves, and would do so again if one were lost.
func (op Op) IsBookkeeping() bool { return op == OpReport || op == OpAgree || op == OpEdit }

// Change is a step from one State to the next. The log holds it as JSON.
type Change struct {
	Op     Op     `json:"op"`
	Values Values `json:"values,omitempty"`
	By     string `json:"by,omitempty"`
	// PortEvents, if not nil, is the value of notify-keyspace-events that the same OpSet has at the standalone port.
	// The state machine holds that value apart (ADR 58).
	PortEvents *string `json:"port_events,omitempty"`

	Instance string `json:"instance,omitempty"`
	// AgeMillis is how long the node has run with the configuration that it reports.
	AgeMillis int64 `json:"age_ms,omitempty"`
	// Rewritten, if not nil, replaces Report.Rewritten. Own and Replica are as in a Report.
	Rewritten Values `json:"rewritten,omitzero"`
	Own       Values `json:"own,omitempty"`
	Replica   bool   `json:"replica,omitempty"`

	// Voters has instances.
	Voters []string `json:"voters,omitempty"`

	// Access belongs to OpCopy.
	Access Access `json:"access,omitzero"`
}

// Call returns the arguments of the command that logs the change.
func (c Change) Call() [][]byte {
	body, _ := json.Marshal(c) // It has only strings and numbers.
	return [][]byte{[]byte(Call), body}
}

// Context is what a Change needs of the rest of the state.
type Context struct {
	Index     uint64
	NowMillis int64
	// Members has the node id of each member by instance, and Witnesses the instances that serve no clients.
	Members   map[string]string
	Witnesses []string
	// ByACL is set if the default user's passwords come from ACL SETUSER or a file of users, and not from requirepass.
	// Passwords then has their hashes.
	ByACL     bool
	Passwords []string
}

// The reasons for refusing a Change, apart from Values.Conflict.
var (
	ErrNotKept   = errors.New("the cluster does not keep its settings")
	ErrChanged   = errors.New("the cluster keeps other values by now")
	ErrMalformed = errors.New("the change of the cluster's settings is malformed")
)

// Apply returns the state after a change. s may be nil, and stays as it is.
func (s *State) Apply(c Change, at Context) (*State, error) {
	if s == nil || !s.Always {
		return s.applyAtLevel18(c, at)
	}
	if !c.Values.areAmong(All) || !c.Rewritten.areAmong(All) || !c.Own.areAmong(All) {
		return s, ErrMalformed
	}
	next := s.clone()
	maps.DeleteFunc(next.Reports, func(instance string, _ Report) bool { return at.Members[instance] == "" })
	switch c.Op {
	case OpFound:
		if len(s.Values) > 0 {
			return s, ErrMalformed
		}
		next.keepAll(c, at)
	case OpSet:
		next.set(c, at)
	case OpReport:
		next.report(c, at)
	case OpAgree:
		next.agree(c.Values, at)
	case OpEdit:
		for _, e := range next.Due(c.Voters, at) {
			next.keep(e.Name, e.Value, Origin{Op: OpEdit, By: e.Nodes(at.Members)}, at)
		}
	case OpCancel:
		next.cancelEdits()
	case OpPass:
		if hash := c.Values[Password]; hash.Text != "" && !s.Access.HasRetired(hash.Text) {
			next.keep(Password, hash, Origin{Op: OpEdit, By: c.By}, at)
		}
	case OpCopy:
		next.copyAccess(c, at)
	default:
		return s, ErrMalformed
	}
	if why := next.Values.Conflict(); why != "" {
		return s, errors.New(why)
	}
	next.forgetOverruled()
	return next, nil
}

// Backdate returns the state after a correction of log time to nowMillis. A CONFIG SET that stayed in the future would
// overrule every edit until then. s may be nil.
func (s *State) Backdate(millis, nowMillis int64) *State {
	if s == nil || millis >= 0 {
		return s
	}
	next := *s
	next.Origins = cloneMap(s.Origins)
	for name, origin := range s.Origins {
		if origin.TimeMillis > nowMillis {
			origin.TimeMillis = max(origin.TimeMillis+millis, 0)
			next.Origins[name] = origin
		}
	}
	return &next
}

// clone returns a copy whose maps may be changed. It has nothing of level 18.
func (s *State) clone() *State {
	next := &State{
		Always: s.Always, Values: cloneMap(s.Values), Origins: cloneMap(s.Origins), Reports: cloneMap(s.Reports),
		Overruled: cloneMap(s.Overruled), Access: s.Access,
	}
	for instance, r := range next.Reports {
		r.Own, r.Edits, r.Rewritten, r.Former = cloneMap(r.Own), cloneMap(r.Edits), cloneMap(r.Rewritten), cloneMap(r.Former)
		next.Reports[instance] = r
	}
	return next
}

// cloneMap never returns nil.
func cloneMap[M ~map[string]V, V any](m M) M {
	c := make(M, len(m))
	maps.Copy(c, m)
	return c
}

// keep makes a value the cluster's, and ends the wait of all edits of that setting.
func (s *State) keep(name string, value Value, origin Origin, at Context) {
	origin.TimeMillis = at.NowMillis
	s.Values[name], s.Origins[name] = value.plain(), origin
	delete(s.Overruled, name)
	for _, r := range s.Reports {
		delete(r.Edits, name)
		delete(r.Own, name)
	}
	if name == Password {
		s.Access.Index = at.Index
	}
}

func (s *State) keepAll(c Change, at Context) {
	for name, value := range c.Values {
		s.keep(name, value, Origin{Op: c.Op, By: c.By}, at)
	}
}

func (s *State) set(c Change, at Context) {
	if hash, sets := c.Values[Password]; sets {
		s.Access.Sets++
		s.retireOwnPasswords(func(r Report) bool { return !r.Replica && r.Own[Password].Text != hash.Text })
	}
	earlier := maps.Clone(s.Overruled)
	s.keepAll(c, at)
	for name := range c.Values {
		s.Overruled[name] = earlier[name]
		s.overruleFiles(name, func(instance string) bool { return name != Password || !s.Reports[instance].Replica })
	}
}

// Agreed returns the values that the cluster keeps, and those that all members which serve clients use of their own.
func (s *State) Agreed(at Context) Values {
	agreed := cloneMap(s.Values)
	var reports []Report
	for _, instance := range slices.Sorted(maps.Keys(at.Members)) {
		if !slices.Contains(at.Witnesses, instance) {
			reports = append(reports, s.Reports[instance])
		}
	}
	if len(reports) == 0 || slices.ContainsFunc(reports, func(r Report) bool { return !r.Complete() }) {
		return agreed
	}
	for name, value := range reports[0].Own {
		if !slices.ContainsFunc(reports, func(r Report) bool { return !r.Own.has(name, value) }) {
			agreed[name] = value
		}
	}
	if _, kept := s.Values[Password]; !kept && at.ByACL {
		agreed[Password] = passwordBesideACL(reports, at)
	}
	return agreed
}

func (s *State) agree(values Values, at Context) {
	agreed := s.Agreed(at)
	for _, name := range All {
		value, asked := values[name]
		if _, kept := s.Values[name]; kept || !asked || !agreed.has(name, value) {
			continue
		}
		if name == Password && at.ByACL {
			s.retireOwnPasswords(func(r Report) bool { return !slices.Contains(at.Passwords, r.Own[Password].Text) })
		}
		s.keep(name, value, Origin{Op: OpAgree}, at)
	}
}
