package keptsettings

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// tale is a story at level 19 about one setting. "d" stands for its default, except for the password.
type tale struct {
	*story
	name     string
	replicas string
}

func (s *tale) value(text string) Value {
	top, hidden, layered := strings.Cut(text, "/")
	number, _ := strconv.ParseInt(top, 10, 64)
	switch {
	case text == "" && s.name == Retention:
		return Value{Text: "7", Number: 7, Default: true}
	case text == "" && s.name == Password:
		return Value{Default: true}
	case text == "":
		return Value{Text: "d", Default: true}
	case layered:
		return Value{Text: top, Hidden: hidden + "\n"}
	}
	return Value{Text: text, Number: number}
}

func (s *tale) all(text string) Values {
	values := Values{}
	for _, name := range All {
		values[name] = Value{Default: true}
	}
	values[s.name] = s.value(text)
	return values
}

// newTale begins like a cluster that has just been upgraded.
func newTale(t *testing.T, name string) *tale {
	s := &story{t: t, at: Context{Members: map[string]string{"a": "a", "b": "b", "c": "c"}}}
	s.state = s.state.Upgrade()
	return &tale{story: s, name: name}
}

// tell is story.tell. It also has found=x, and retires passwords as the state machine does.
func (s *tale) tell(steps string) {
	s.t.Helper()
	for step := range strings.FieldsSeq(steps) {
		node, text := step[:1], step[min(2, len(step)):]
		before := s.state.Values[Password].Text
		report := Change{Op: OpReport, Instance: node, Values: s.all(text), Own: s.all(text), Replica: strings.Contains(s.replicas, node)}
		switch op, value, _ := strings.Cut(step, "="); {
		case op == "set":
			s.must(Change{Op: OpSet, Values: Values{s.name: s.value(value)}})
		case op == "found":
			s.must(Change{Op: OpFound, Values: s.all(value)})
		case node == "+":
			s.at.Members[step[1:]] = step[1:]
		case node == "-":
			delete(s.at.Members, step[1:])
		case step[1] == '=':
			s.must(report)
		case step[1] == '<':
			report.AgeMillis = 4500
			s.must(report)
		default:
			report.Values, report.Rewritten = s.state.Reports[node].Given, Values{s.name: s.value(text)}
			s.must(report)
		}
		s.must(Change{Op: OpEdit, Voters: s.voters()})
		s.must(Change{Op: OpAgree, Values: s.state.Agreed(s.at)})
		if before != "" {
			s.state = s.state.NotePasswords(defaultUser, []string{before}, []string{s.state.Values[Password].Text}, 1)
		}
	}
}

func (s *tale) voters() []string { return slices.Sorted(maps.Keys(s.at.Members)) }

func (s *tale) check(why, want string, pending int) {
	s.t.Helper()
	got, kept := s.state.Kept(s.name)
	if !kept {
		got.Text = "unkept"
	}
	if list := s.state.Pending(s.voters(), s.at); got.Text != want || len(list) != pending {
		s.t.Errorf("%s: the value is %q, want %q; pending: %+v", why, got.Text, want, list)
	}
}

func TestEdits(t *testing.T) {
	for _, c := range []struct {
		why, steps, want string
		pending          int
	}{
		{"one voter is no majority", "a=e", "w", 1},
		{"two voters are", "a=e b=e", "e", 0},
		{"the edits must be the same", "a=e b=f", "w", 2},
		{"the last node's edit does not wait", "a=e b=e c=e", "e", 0},
		{"the way back ends the wait", "a=e a=w", "w", 0},
		{"a restart is no edit", "set=x a=w b=w c=w", "x", 0},
		{"new nodes change nothing", "+d +e -a -b d=e e=e", "w", 0},
		{"not even if they lack the line", "+d +e -a -b d= e=", "w", 0},
		{"but they count for an edit", "+d -c d=e a=e", "e", 0},
		{"a deleted line undoes its value", "a= b=", "d", 0},
		{"once most voters lack it", "a=", "w", 1},
		{"also after an edit", "a=e b=e c=e a= b=", "d", 0},
		{"and if only the founder had it", "+d +e -b -c d= e= a=", "d", 0},
		{"a deleted flag returns to the file's line", "a=e/w b=e/w c=e/w a=w b=w", "w", 0},
		{"a deleted line does not undo CONFIG SET", "set=x a= b= c=", "x", 0},
		{"nor does a deleted flag", "a=e/f b=e/f c=e/f set=x a=f b=f c=f", "x", 0},
		{"a line with the default does", "a= b= c= set=x a=d b=d", "d", 0},
		{"CONFIG SET cancels an edit for the rest of its rollout", "a=e set=x b=e c=e", "x", 0},
		{"and two edits", "a=e set=x b=f set=y b=e c=e", "y", 0},
		{"and one that was not reported yet", "set=x a<e b=e c=e", "x", 0},
		{"the way back from an edit does not undo CONFIG SET", "set=x a=e a=w", "x", 0},
		{"a later edit counts", "a=e set=x b=e c=e a=f b=f", "f", 0},
		{"and so does the cancelled one, if it is made anew", "a=e set=x a=w a=e b=e", "e", 0},
		{"a rollback in the middle of a rollout counts", "a=e b=e a=w", "w", 0},
		{"CONFIG REWRITE is no edit", "set=x a~x b~x set=y a=x b=x", "y", 0},
		{"nor is the template that comes back", "set=x a~x b~x c~x a=x b=x c=x a=w b=w c=w", "x", 0},
		{"a node that has left does not count", "a=e -a +d d=w b=e", "w", 1},
		{"a smaller cluster needs fewer", "+d +e a=e b=e -d -e", "e", 0},
	} {
		s := newTale(t, MaxMemory)
		s.tell("found=w a=w b=w c=w " + c.steps)
		s.check(c.why, c.want, c.pending)
	}
}

func TestUpgradedClusterKeepsOnlyWhatAllHave(t *testing.T) {
	for _, c := range []struct{ why, steps, want string }{
		{"a member has not reported", "a=w b=w", "unkept"},
		{"a majority is not enough", "a=w b=w c=e", "unkept"},
		{"all agree", "a=w b=w c=w", "w"},
		{"the last one is corrected", "a=w b=w c=e c=w", "w"},
		{"or removed", "a=w b=w c=e -c", "w"},
		{"an operator decides", "a=w b=w c=e set=x a=w", "x"},
	} {
		for _, name := range []string{MaxMemory, Password} {
			s := newTale(t, name)
			s.tell(c.steps)
			s.check(c.why, c.want, 0)
		}
	}
	s := newTale(t, MaxMemory)
	s.tell("a=w b=w")
	s.must(Change{Op: OpAgree, Values: s.all("w")})
	s.check("the log does not take the leader's word", "unkept", 0)
	s.at.Witnesses = []string{"c"}
	s.tell("c=e")
	s.check("a witness has no say", "w", 0)
}

func TestPassword(t *testing.T) {
	for _, c := range []struct {
		why, replicas, steps, want string
		pending                    int
	}{
		{"an edit changes it", "", "a=e b=e", "e", 0},
		{"a deleted line does not remove it", "", "a= b= c=", "w", 1},
		{"CONFIG SET does", "", "a= b= c= set=", "", 0},
		{"an old file does not bring it back", "", "a=e b=e c=e a=w b=w c=w", "e", 1},
		{"CONFIG SET does", "", "a=e b=e set=w", "w", 0},
		{"the master's file decides alone", "bc", "a=e", "e", 0},
		{"and those of the replicas do not", "bc", "b=e c=e", "w", 0},
		{"unless all are replicas", "abc", "b=e c=e", "e", 0},
	} {
		s := newTale(t, Password)
		s.replicas = c.replicas
		s.tell("found=w a=w b=w c=w " + c.steps)
		s.check(c.why, c.want, c.pending)
	}
}

func TestFirstPasswordRetiresThoseOfTheNodes(t *testing.T) {
	s := newTale(t, Password)
	s.replicas = "c"
	s.tell("a=m b=n c=r set=x")
	if got := s.state.Access.Retired; !slices.Equal(got, []string{"m", "n"}) {
		t.Errorf("after CONFIG SET: %q", got)
	}

	s = newTale(t, Password) // The cluster has rotated its password with ACL SETUSER before the upgrade.
	s.replicas, s.at.ByACL, s.at.Passwords = "c", true, []string{"new"}
	s.tell("a=new b= c=old")
	if got := s.state.Access.Retired; !slices.Equal(got, []string{"old"}) {
		t.Errorf("after an upgrade: %q", got)
	}
	s.check("the password is in the log already", "new", 0)
}

func TestDeletedLineNeverShortensTheRetention(t *testing.T) {
	for was, want := range map[string]string{"30": "30", "0": "0", "3": "7"} {
		s := newTale(t, Retention)
		s.tell(strings.ReplaceAll("found=# a=# b=# c=# a= b= c=", "#", was))
		if got := s.state.Values[Retention].Text; got != want {
			t.Errorf("%s has become %s", was, got)
		}
	}
}

func TestUpgradeGoesOnWhereLevel18Was(t *testing.T) {
	for _, c := range []struct{ why, before, after, want string }{
		{"the first reports are no edits", "set=x", "a=w b=w c=w", "x"},
		{"an edit goes on waiting", "a=e", "b=e", "e"},
		{"an edit may come with the upgrade", "", "a=e b=e", "e"},
		{"a cancelled one stays so", "a=e set=x", "b=e c=e", "x"},
	} {
		old := newStory(t)
		old.tell(c.before)
		old.state = old.state.Upgrade()
		s := &tale{story: old, name: MaxMemory}
		s.tell(c.after)
		s.check(c.why, c.want, 0)
	}
}

func TestRetiredPasswordsAreLimited(t *testing.T) {
	state := (*State)(nil).Upgrade().NotePasswords(defaultUser, []string{"leaked"}, nil, 1)
	for i := range RetiredMax + 1 {
		state = state.NotePasswords("u"+strconv.Itoa(i), []string{"x"}, nil, 1)
	}
	if a := state.Access; !a.HasRetired("leaked") || len(a.RetiredOthers) != RetiredMax || a.HasRetiredOf("u0", "x") {
		t.Errorf("%q and %d others", a.Retired, len(a.RetiredOthers))
	}
}

func TestSetAtTheFirstShardCancelsAnEditHere(t *testing.T) {
	s := newTale(t, Password)
	s.tell("found=w a=w b=w c=w a=e")
	for sets, pending := range []int{1, 0} {
		s.must(Change{Op: OpCopy, Values: Values{Password: {Text: "w"}}, Access: Access{Sets: uint64(sets), Follows: "first"}})
		s.check(strconv.Itoa(sets)+" commands", "w", pending)
	}
}
