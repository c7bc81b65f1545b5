package keptsettings

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// story applies changes to a cluster of the voters a, b and c, whose instances are their ids. They began with the limit w.
type story struct {
	t     *testing.T
	state *State
	at    Context
}

func founding() Values {
	values := Values{}
	for _, name := range Level18Names {
		values[name] = Value{}
	}
	values[MaxMemory], values[Policy] = Value{Text: "w"}, Value{Text: "noeviction"}
	return values
}

func newStory(t *testing.T) *story {
	s := &story{t: t, at: Context{Members: map[string]string{"a": "a", "b": "b", "c": "c"}}}
	s.must(Change{Op: OpFound, Values: founding()})
	s.tell("a=w b=w c=w")
	return s
}

// apply also checks that the former state stays as it was, since snapshots share it, and that JSON loses nothing.
func (s *story) apply(c Change) error {
	s.t.Helper()
	s.at.NowMillis += 1000
	former, _ := json.Marshal(s.state)
	var loaded *State
	if err := json.Unmarshal(former, &loaded); err != nil {
		s.t.Fatal(err)
	}
	next, err := s.state.Apply(c, s.at)
	nextOfLoaded, _ := loaded.Apply(c, s.at)
	if again, _ := json.Marshal(s.state); !slices.Equal(former, again) {
		s.t.Fatalf("%+v has changed the former state", c)
	}
	want, _ := json.Marshal(next)
	if got, _ := json.Marshal(nextOfLoaded); !slices.Equal(got, want) {
		s.t.Fatalf("after a snapshot, %+v gives\n%s, not\n%s", c, got, want)
	}
	s.state = next
	return err
}

func (s *story) must(c Change) {
	s.t.Helper()
	if err := s.apply(c); err != nil {
		s.t.Fatalf("%+v: %v", c, err)
	}
}

func limit(text string) Values {
	if text == "" {
		return Values{}
	}
	if text == "_" {
		return Values{MaxMemory: {}}
	}
	if top, hidden, layered := strings.Cut(text, "/"); layered {
		return Values{MaxMemory: {Text: top, Hidden: hidden + "\n"}}
	}
	return Values{MaxMemory: {Text: text}}
}

// tell makes the steps that are separated by blanks:
//
//	set=x   CONFIG SET
//	a=x     a starts with x, or without the line if x is empty
//	a=_     the same, with a line whose value is empty
//	a=x/y   the same, with a line y that x overrides
//	a<x     the same, but a had started ahead of the previous step
//	a!x     the same, but a had started at the time of the previous step
//	a~x     a announces that CONFIG REWRITE may write x
//	+d, -a  a voter joins or leaves
func (s *story) tell(steps string) {
	s.t.Helper()
	for step := range strings.FieldsSeq(steps) {
		node, text := step[:1], step[min(2, len(step)):]
		switch {
		case strings.HasPrefix(step, "set="):
			s.must(Change{Op: OpSet, Values: limit(step[4:])})
		case node == "+":
			s.at.Members[step[1:]] = step[1:]
		case node == "-":
			delete(s.at.Members, step[1:])
		case step[1] == '=':
			s.must(Change{Op: OpReport, Instance: node, Values: limit(text)})
		case step[1] == '<':
			s.must(Change{Op: OpReport, Instance: node, Values: limit(text), AgeMillis: 3500})
		case step[1] == '!':
			s.must(Change{Op: OpReport, Instance: node, Values: limit(text), AgeMillis: 2000})
		default:
			s.must(Change{Op: OpReport, Instance: node, Values: s.state.Reports[node].Given, Rewritten: limit(text)})
		}
		s.must(Change{Op: OpEdit, Voters: slices.Sorted(maps.Keys(s.at.Members))})
	}
}

func TestEditsAtLevel18(t *testing.T) {
	for _, c := range []struct{ why, steps, want, waiting string }{
		{"one voter is no majority", "a=e", "w", "e"},
		{"a repeated report counts once", "a=e a=e", "w", "e"},
		{"two voters are", "a=e b=e", "e", ""},
		{"the edits must be the same", "a=e b=f", "w", "ef"},
		{"the last node's edit does not wait", "a=e b=e c=e", "e", ""},
		{"a restart is no edit", "set=x a=w b=w c=w", "x", ""},
		{"new nodes change nothing", "+d +e -a -b d=e e=e", "w", ""},
		{"a deleted line is no edit", "set=x a= b= c=", "x", ""},
		{"an added line is one", "set=x a= b= a=w b=w", "w", ""},
		{"a deleted line takes an edit back", "a=e a= b=e", "w", "e"},
		{"so does another edit", "a=e a=f b=e", "w", "fe"},
		{"CONFIG SET cancels an edit for the rest of its rollout", "a=e set=x b=e c=e", "x", ""},
		{"and two edits", "a=e set=x a=f set=y b=e c=e b=f c=f", "y", ""},
		{"also one that has taken effect", "+d +e d=w e=w a=e b=e c=e set=x -a -b d=e e=e", "x", ""},
		{"and one that was not reported yet", "set=x a<e b=e c=e", "x", ""},
		{"a later edit counts", "a=e set=x b=e c=e a=f b=f", "f", ""},
		{"and so does the cancelled one, if it is made anew", "a=e set=x b=e c=e a= b= a=e b=e", "e", ""},
		{"a rollback in the middle of a rollout counts", "a=e b=e a=w b=w", "w", ""},
		{"and so does the next attempt", "a=e b=e a=w b=w c=e a=e", "e", ""},
		{"a node that has left does not count", "a=e -a +d d=w b=e", "w", "e"},
		{"a smaller cluster needs fewer", "+d +e a=e b=e -d -e", "e", ""},
		{"half of the voters are no majority", "+d a=e b=e", "w", "e"},
		{"CONFIG REWRITE is no edit", "set=x a~x b~x set=y a=x b=x", "y", ""},
		{"also if a flag hides the line for a while", "set=x a~x b~x a=f b=f set=y a=x b=x", "y", ""},
		{"nor is the template that replaces it", "set=x a~x b~x a=x b=x a=w b=w", "x", ""},
		{"an edit after it counts", "set=x a~x b~x a=x b=x a=e b=e", "e", ""},
		{"even one to the same value", "set=x a~x b~x a=x b=x a=e b=e a=x b=x", "x", ""},
		{"or if it has failed", "set=x a~x b~x a~ b~ set=y a=x b=x", "x", ""},
		{"a node for which an edit was not closed makes it anew", "+d +e a=e set=x d=w e=w d=e e=e", "x", "e"},
		{"so does a node that had the value when the edit was closed", "a=e set=x a= a=e", "x", "e"},
		{"a node that gets a new edit has passed the closed ones", "a=e set=x a=f set=y b=g b=f", "y", "f"},
		{"a start in the millisecond of a CONFIG SET is too early", "set=x a!e", "x", ""},
		{"only CONFIG SET cancels an edit that was not reported yet", "a=e b=e c<f", "e", "f"},
		{"a restart without the line leaves the edit closed", "b= c= a=e set=x b= c= b=e c=e", "x", ""},
		{"an edit that is taken back leaves nothing", "a=e set=x a=w", "x", ""},
		{"also after a second one", "a=e a=f set=x a=w", "x", ""},
		{"and its next rollout counts", "a=e set=x a=w b=e c=e", "e", ""},
		{"as it does after the line was deleted", "a=e set=x a= b=e c=e", "e", ""},
		{"but not while another node still has it", "+d +e d=w e=w a=e b=e set=x a=w c=e d=e e=e", "x", ""},
		{"nor after CONFIG REWRITE", "a=e set=w a~w a=w b=e c=e", "w", ""},
		{"a missing line is no empty value, so a restart without it gives up no rollout", "b= c= a=_ set=x a=f b= b=_ c=_", "x", "f"},
		{"and an empty value is no way back to a missing line", "a= b= a=e b=f a=_ b=_", "", ""},
		{"and a deleted line is not the empty one of CONFIG REWRITE", "set=_ a~_ b~_ a= b= set=y a=_ b=_", "y", ""},
		{"the way back from a cancelled rollout is no edit", "a=e set=x b=e a=w b=w", "x", ""},
		{"also if that has reached all nodes", "a=e set=x b=e c=e a=w b=w c=w", "x", ""},
		{"the way back from an edit that took effect is one, also on a late node", "a=e b=e c=e c=w a=w", "w", ""},
		{"CONFIG REWRITE leaves an edit closed", "a=e set=x b~x c~x b=x c=x b=e c=e", "x", ""},
		{"and so does the template that replaces it", "a=e set=x b~x c~x b=x c=x b=w c=w b=e c=e", "x", ""},
		{"a deleted flag uncovers no edit", "a=e/w b=e/w set=x a=w b=w", "x", ""},
		{"but a changed flag is one", "a=e/w b=e/w set=x a=w/w b=w/w", "w", ""},
		{"and so is a new value in the file", "a=e/w b=e/w set=x a=f b=f", "f", ""},
		{"a stranger's report is ignored", "z=w z=e a=e", "w", "e"},
	} {
		s := newStory(t)
		s.tell(c.steps)
		waiting := ""
		for _, e := range s.state.Waiting {
			waiting += e.Value.Text
		}
		if got := s.state.Values[MaxMemory].Text; got != c.want || waiting != c.waiting {
			t.Errorf("%s: %s gives %s with %q waiting, want %s with %q", c.why, c.steps, got, waiting, c.want, c.waiting)
		}
	}
}

func TestOrigins(t *testing.T) {
	s := newStory(t)
	s.tell("c=e a=e")
	if got, want := s.state.Origins[MaxMemory], (Origin{OpEdit, "a, c", s.at.NowMillis}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	s.must(Change{Op: OpSet, By: "ops", Values: limit("x")})
	if got, want := s.state.Origins[MaxMemory], (Origin{OpSet, "ops", s.at.NowMillis}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := s.state.Origins[Policy].Op; got != OpFound {
		t.Errorf("another setting has the origin %s", got)
	}
}

func TestConflictsNeverTakeEffect(t *testing.T) {
	s := newStory(t)
	s.must(Change{Op: OpSet, Values: Values{EvictKeys: {Text: "db1"}}})
	both := Values{Policy: {Text: "allkeys-lru"}, MaxMemory: {Text: "e"}}
	if err := s.apply(Change{Op: OpSet, Values: both}); err == nil || s.state.Values[MaxMemory].Text != "w" {
		t.Fatalf("%v, %+v", err, s.state.Values)
	}
	edit := func(values Values) {
		for _, node := range []string{"a", "b"} {
			s.must(Change{Op: OpReport, Instance: node, Values: values})
		}
		s.must(Change{Op: OpEdit, Voters: []string{"a", "b", "c"}})
	}
	edit(both)
	if _, why := s.state.dueAtLevel18([]string{"a", "b", "c"}); why == "" || s.state.Values[MaxMemory].Text != "e" {
		t.Fatalf("%q, %+v", why, s.state.Values)
	}
	edit(Values{Policy: {Text: "allkeys-lru"}, EvictKeys: {}})
	if got := s.state.Values; got[Policy].Text != "allkeys-lru" || got[EvictKeys].Text != "" {
		t.Errorf("%+v", got)
	}
}

func TestChoice(t *testing.T) {
	s := newStory(t)
	other := founding()
	other[MaxMemory] = Value{Text: "x"}
	conflicting := founding()
	conflicting[Policy], conflicting[EvictKeys] = Value{Text: "allkeys-lru"}, Value{Text: "db1"}
	for i, c := range []struct {
		change Change
		want   error
		kept   bool
	}{
		{Change{Op: OpKeep, Values: founding()}, nil, true},
		{Change{Op: OpKeep, Values: other}, ErrChanged, true},
		{Change{Op: OpRelease, Values: other}, ErrChanged, true},
		{Change{Op: OpSet, Values: Values{"port": {}}}, ErrMalformed, true},
		{Change{Op: OpReport, Instance: "a", Rewritten: Values{"port": {}}}, ErrMalformed, true},
		{Change{Op: "unknown"}, ErrMalformed, true},
		{Change{Op: OpRelease, Values: founding()}, nil, false},
		{Change{Op: OpRelease, Values: founding()}, nil, false},
		{Change{Op: OpSet, Values: limit("x")}, ErrNotKept, false},
		{Change{Op: OpKeep, Values: limit("x")}, ErrMalformed, false},
		{Change{Op: OpKeep, Values: conflicting}, ErrMalformed, false},
		{Change{Op: OpKeep, Values: other}, nil, true},
	} {
		if err := s.apply(c.change); !errors.Is(err, c.want) || (s.state != nil) != c.kept {
			t.Errorf("step %d: %v, %+v", i, err, s.state)
		}
	}
}

func TestSameMeansTheSame(t *testing.T) {
	week := Value{Text: "7d", Number: 604_800_000}
	if !week.Same(Value{Text: "168h", Number: 604_800_000}) || week.Same(Value{Text: "0"}) || (Value{Text: "db1"}).Same(Value{Text: "db2"}) {
		t.Error("wrong")
	}
}

// Each rollout brings a new value to the nodes in any order, and rollouts do not overlap on a node. Once one node has
// reported a value, no later report of that value may undo a CONFIG SET. The state must also stay small.
func TestNoRolloutUndoesALaterConfigSet(t *testing.T) {
	for seed := range uint64(200) {
		r, s := rand.New(rand.NewPCG(seed, 0)), newStory(t)
		has, newest, newestAtSet := map[string]int{}, 0, 0
		for range 40 {
			if r.IntN(5) == 0 {
				s.tell("set=x")
				newestAtSet = newest
				continue
			}
			node := []string{"a", "b", "c"}[r.IntN(3)]
			if has[node] > slices.Min([]int{has["a"], has["b"], has["c"]}) {
				continue
			}
			has[node]++
			newest = max(newest, has[node])
			before := s.state.Values[MaxMemory]
			s.tell(node + "=" + strings.Repeat("e", has[node]))
			if after := s.state.Values[MaxMemory]; has[node] <= newestAtSet && after != before {
				t.Fatalf("seed %d: %s has undone a CONFIG SET", seed, after.Text)
			}
			if len(s.state.Waiting)+len(s.state.Closed) > 2 {
				t.Fatalf("seed %d: %+v", seed, s.state)
			}
		}
	}
}

func TestClosedEditsHaveALimit(t *testing.T) {
	s := newStory(t)
	for i := range closedMax + 1 {
		s.tell("a=" + strings.Repeat("e", i+1) + " set=x")
	}
	if closed := s.state.Closed; len(closed) != closedMax || closed[0].Value.Text != "ee" {
		t.Errorf("%+v", closed)
	}
}

// edit has some nodes start with a configuration, and lets the edits of the voters a, b and c take effect.
func (s *story) edit(given Values, nodes ...string) {
	s.t.Helper()
	for _, node := range nodes {
		s.must(Change{Op: OpReport, Instance: node, Values: given})
	}
	s.must(Change{Op: OpEdit, Voters: []string{"a", "b", "c"}})
}

func TestSettingsAreIndependent(t *testing.T) {
	s := newStory(t)
	both := Values{MaxMemory: {Text: "e"}, Samples: {Text: "e"}}
	s.edit(both, "a")
	s.tell("set=x")
	s.edit(both, "b")
	if got := s.state.Values; got[MaxMemory].Text != "x" || got[Samples].Text != "e" {
		t.Errorf("%+v", got)
	}
}

func TestOnlyVotersCount(t *testing.T) {
	s := newStory(t)
	s.tell("+d d=w")
	s.edit(limit("e"), "a", "d")
	if got := s.state.Values[MaxMemory].Text; got != "w" {
		t.Errorf("the limit is %s", got)
	}
}

func TestOnlyMembersHaveReports(t *testing.T) {
	s := newStory(t)
	s.tell("-c")
	s.must(Change{Op: OpReport, Instance: "z", Values: limit("e")})
	if got := slices.Sorted(maps.Keys(s.state.Reports)); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("there are reports of %s", got)
	}
}

// An empty rule of eviction looks like the value of a missing line.
func TestDeletedEmptyLineCanBeAddedAgain(t *testing.T) {
	s := newStory(t)
	empty := Values{EvictKeys: {}}
	s.edit(empty, "a")
	s.edit(Values{}, "a")
	s.edit(empty, "b")
	if got := s.state.Origins[EvictKeys].Op; got != OpFound {
		t.Errorf("the deleted line of a still counts: the origin is %s", got)
	}
}

func TestConflictingRuleWaits(t *testing.T) {
	s := newStory(t)
	s.must(Change{Op: OpSet, Values: Values{Policy: {Text: "allkeys-lru"}}})
	s.edit(Values{EvictKeys: {Text: "db1"}, MaxMemory: {Text: "e"}}, "a", "b")
	if got := s.state.Values; got[EvictKeys].Text != "" || got[MaxMemory].Text != "e" {
		t.Errorf("%+v", got)
	}
}

func TestRetention(t *testing.T) {
	if _, kept := (*State)(nil).Retention(); kept {
		t.Error("a cluster that keeps no settings has a retention")
	}
	s := newStory(t)
	s.must(Change{Op: OpSet, Values: Values{Retention: {Text: "1m", Number: 60_000}}})
	if got, kept := s.state.Retention(); got != time.Minute || !kept {
		t.Errorf("%v, %t", got, kept)
	}
}

func TestWholeRolloutLeavesNothingClosed(t *testing.T) {
	s := newStory(t)
	s.tell("a=e b=e c=e")
	if len(s.state.Closed) > 0 {
		t.Errorf("%+v", s.state.Closed)
	}
}

func TestStartJustAfterConfigSetCounts(t *testing.T) {
	s := newStory(t)
	s.must(Change{Op: OpSet, Values: limit("x")})
	s.must(Change{Op: OpReport, Instance: "a", Values: limit("e"), AgeMillis: 999})
	if len(s.state.Waiting) != 1 {
		t.Errorf("%+v", s.state)
	}
}
