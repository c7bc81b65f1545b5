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
	case text == "_":
		return Value{}
	case strings.HasPrefix(text, "*"):
		value := s.value(text[1:])
		value.Default = true
		return value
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

// tell is story.tell, and retires passwords as the state machine does. It has these further steps:
//
//	found=x  the cluster is created with x
//	pass=x   another shard passes on the password x
//	copy=x   this shard copies the password x of the first shard
//	cancel   a recovery cancels the edits
//	upgrade  the cluster's level rises
//	a=*x     a starts without the line, in a release whose default is x
//	a>x      a had started with x a millisecond after the previous step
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
		case op == "pass":
			s.must(Change{Op: OpPass, Values: Values{Password: {Text: value}}})
		case op == "copy":
			s.must(Change{Op: OpCopy, Values: Values{Password: {Text: value}}, Access: Access{Follows: "first"}})
		case op == "cancel":
			s.must(Change{Op: OpCancel})
		case op == "upgrade":
			s.state = s.state.Upgrade()
		case node == "+":
			s.at.Members[step[1:]] = step[1:]
		case node == "-":
			delete(s.at.Members, step[1:])
		case step[1] == '~':
			report.Values, report.Rewritten = s.state.Reports[node].Given, Values{s.name: s.value(text)}
			s.must(report)
		default: // A step makes three changes, which are a second apart.
			report.AgeMillis = map[byte]int64{'<': 4500, '!': 3000, '>': 2999}[step[1]]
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
	// HasEdits may also count a replica's edit of its own password, which is never pending.
	if got := s.state.HasEdits(); got != (pending > 0) && (!got || s.replicas == "") {
		s.t.Errorf("%s: HasEdits is %t", why, got)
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
		{"also of a node that has joined with another value", "+d d=e d=e", "w", 0},
		{"nor is a line with the value in effect", "set=x a=x", "x", 0},
		{"nor is the new default of a release", "a= b= c= a=*f b=*f c=*f", "d", 0},
		{"a line with an empty value is one", "set=x a=_ b=_", "", 0},
		{"new nodes change nothing", "+d +e -a -b d=e e=e", "w", 0},
		{"not even if they lack the line", "+d +e -a -b d= e=", "w", 0},
		{"but they count for an edit", "+d -c d=e a=e", "e", 0},
		{"a deleted line undoes its value", "a= b=", "d", 0},
		{"once most voters lack it", "a=", "w", 1},
		{"also after an edit", "a=e b=e c=e a= b=", "d", 0},
		{"and if only the founder had it", "+d +e -b -c d= e= a=", "d", 0},
		{"a voter that has not reported may have the line", "+d +e -b -c a=", "w", 1},
		{"a deleted line may lower a limit", "a=9 b=9 a=*5 b=*5", "5", 0},
		{"a deleted flag returns to the file's line", "a=e/w b=e/w c=e/w a=w b=w", "w", 0},
		{"a deleted line does not undo CONFIG SET", "set=x a= b= c=", "x", 0},
		{"nor does a deleted flag", "a=e/f b=e/f c=e/f set=x a=f b=f c=f", "x", 0},
		{"a line with the default does", "a= b= c= set=x a=d b=d", "d", 0},
		{"CONFIG SET cancels an edit for the rest of its rollout", "a=e set=x b=e c=e", "x", 0},
		{"and two edits", "a=e set=x b=f set=y b=e c=e", "y", 0},
		{"and one that was not reported yet", "set=x a<e b=e c=e", "x", 0},
		{"and a deletion, even if the default changes meanwhile", "a=x b=x c=x a=*x set=x b=*f c=*f", "x", 0},
		{"a start in the millisecond of a CONFIG SET is too early", "set=x a!e b=e", "x", 0},
		{"a start just after it counts", "set=x a>e b=e", "e", 0},
		{"only CONFIG SET cancels an edit that was not reported yet", "a=e b=e c<f", "e", 1},
		{"a recovery cancels an edit, also for the only voter that is left", "a=e cancel -b -c", "w", 0},
		{"and for the rest of its rollout", "a=e cancel b=e c=e", "w", 0},
		{"but it overrules no value that was not an edit", "+d -c d=f a=e cancel b=f", "f", 0},
		{"a later rise of the level overrules nothing", "+d -c set=x d=e upgrade a=e", "e", 0},
		{"the way back from an edit does not undo CONFIG SET", "set=x a=e a=w", "x", 0},
		{"a later edit counts", "a=e set=x b=e c=e a=f b=f", "f", 0},
		{"and so does the cancelled one, if it is made anew", "a=e set=x a=w a=e b=e", "e", 0},
		{"also one to an empty value", "a=_ set=x a=w a=_ b=_", "", 0},
		{"also after CONFIG REWRITE has replaced another value", "a=e set=x b~x b=x a=w a=e c=e", "e", 0},
		{"a rollback in the middle of a rollout counts", "a=e b=e a=w", "w", 0},
		{"CONFIG REWRITE is no edit", "set=x a~x b~x set=y a=x b=x", "y", 0},
		{"also if a flag hides the line for a while", "set=x a~x b~x a=f b=f set=y a=x b=x", "y", 0},
		{"nor is the template that comes back", "set=x a~x b~x c~x a=x b=x c=x a=w b=w c=w", "x", 0},
		{"also after a second CONFIG REWRITE", "-b -c set=x a~x a=x set=y a~y a=y a=w", "y", 0},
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
		{"an empty line does not remove it", "", "a=_ b=_ c=_", "w", 1},
		{"and is a deletion, which leaves a CONFIG SET alone", "", "set=x a=_ b=_", "x", 0},
		{"an edit after CONFIG SET counts", "", "set=x a=e b=e", "e", 0},
		{"the rest of a rollout does not", "", "a=e set=x b=e c=e", "x", 0},
		{"CONFIG SET does not overrule a replica's own", "bc", "b=e set=x a=e", "e", 0},
		{"the first shard takes the edit of another", "", "pass=e", "e", 0},
		{"unless that removes the password", "", "pass=", "w", 0},
		{"or brings an old one back", "", "set=x pass=w", "x", 0},
		{"a shard that follows copies the password", "", "copy=x", "x", 0},
		{"and leaves its edit to the first shard", "", "copy=w a=e b=e", "w", 1},
		{"a copy overrules the rest of a rollout", "", "a=e copy=x b=e c=e", "x", 0},
		{"but not a replica's own", "bc", "b=e copy=x a=e", "x", 1},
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
	for was, want := range map[string]string{"30": "30", "8": "8", "0": "0", "3": "7"} {
		s := newTale(t, Retention)
		s.tell(strings.ReplaceAll("found=# a=# b=# c=# a= b= c=", "#", was))
		if got := s.state.Values[Retention].Text; got != want {
			t.Errorf("%s has become %s", was, got)
		}
	}
}

func TestOtherEditsOfTheRetentionTakeEffect(t *testing.T) {
	for _, c := range []struct{ why, steps, want string }{
		{"a written line shortens it", "a=3 b=3", "3"},
		{"a deleted line may lead to for ever", "a=*0 b=*0", "0"},
		{"a deletion stops waiting once the default is as long", "a= b= a=*30 b=*30", "30"},
	} {
		s := newTale(t, Retention)
		s.tell("found=30 a=30 b=30 c=30 " + c.steps)
		s.check(c.why, c.want, 0)
	}
}

func TestReplicasHaveASayExceptOnAccess(t *testing.T) {
	for _, c := range []struct {
		why, name, steps, want string
		pending                int
	}{
		{"the master's file decides on the users", Users, "a=e", "e", 0},
		{"but not on a setting", MaxMemory, "a=e", "w", 1},
		{"CONFIG SET overrules a replica's setting", MaxMemory, "b=e set=x a=e c=e", "x", 0},
	} {
		s := newTale(t, c.name)
		s.replicas = "bc"
		s.tell("found=w a=w b=w c=w " + c.steps)
		s.check(c.why, c.want, c.pending)
	}
}

func TestRulesOfThePasswordBarNoSetting(t *testing.T) {
	s := newTale(t, MaxMemory)
	s.tell("found=w a=w b=w c=w")
	s.must(Change{Op: OpCopy, Access: Access{Follows: "first", Retired: []string{"e"}}})
	s.tell("a=e b=e")
	s.check("the shard follows another, and has retired the same text", "e", 0)
}

func TestEditsOfTwoSettingsToOneValueBothWait(t *testing.T) {
	s := newTale(t, MaxMemory)
	s.tell("found=w a=w b=w c=w")
	both := s.all("e")
	both[Samples] = both[MaxMemory]
	s.edit(both, "a")
	s.check("one voter has both", "w", 2)
}

// The list is part of each snapshot, so repeated commands must not make it grow.
func TestOverruledHasEachContraryValueOnce(t *testing.T) {
	for steps, want := range map[string]map[string][]Value{
		"set=x set=y":       {MaxMemory: {{Text: "w"}}},
		"a=e set=e":         {MaxMemory: {{Text: "w"}}},
		"set=w":             nil,
		"set=x a=x b=x c=x": nil,
	} {
		s := newTale(t, MaxMemory)
		s.tell("found=w a=w b=w c=w " + steps)
		if got := s.state.Overruled; !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("%s: got %+v, want %+v", steps, got, want)
		}
	}
}

// upgraded goes on with a story of level 18 at level 19.
func (s *story) upgraded(name string) *tale {
	s.state = s.state.Upgrade()
	return &tale{story: s, name: name}
}

func TestUpgradeGoesOnWhereLevel18Was(t *testing.T) {
	for _, c := range []struct {
		why, before, after, want string
		pending                  int
	}{
		{"the first reports are no edits", "set=x", "a=w b=w c=w", "x", 0},
		{"an edit goes on waiting", "a=e", "", "w", 1},
		{"until it has its majority", "a=e", "b=e", "e", 0},
		{"also one that came after a CONFIG SET", "set=x a=e", "b=e", "e", 0},
		{"and the next node's edit counts by itself", "+d +e d=w e=w set=x a=e", "b=e a=w", "x", 1},
		{"the way back from that does not undo the CONFIG SET", "set=x a=e", "a=w", "x", 0},
		{"an edit to the value in effect stops waiting", "set=x a=x", "", "x", 0},
		{"an edit may come with the upgrade", "", "a=e b=e", "e", 0},
		{"a cancelled one stays so", "a=e set=x", "b=e c=e", "x", 0},
		{"without a CONFIG SET no value is overruled", "+d -c d=e", "a=e", "e", 0},
		{"a line that was missing already is no deletion", "a= b=", "a= b=", "w", 0},
		{"but it counts for the deletion at another node", "b= c=", "a=", "d", 0},
	} {
		old := newStory(t)
		old.tell(c.before)
		s := old.upgraded(MaxMemory)
		s.tell(c.after)
		s.check(c.why, c.want, c.pending)
	}
}

func TestUpgradeOverrulesAFileThatHasAnEditOfAnotherSetting(t *testing.T) {
	old := newStory(t)
	old.tell("a=e set=x")
	old.edit(Values{MaxMemory: {Text: "e"}, Samples: {Text: "f"}}, "a")
	s := old.upgraded(MaxMemory)
	s.tell("b=e c=e")
	s.check("only the other edit waits", "x", 1)
}

// A report of level 18 says nothing of the settings that came with level 19.
func TestFirstReportOfANewSettingIsNoEdit(t *testing.T) {
	s := newStory(t).upgraded("timeout")
	s.must(Change{Op: OpSet, Values: Values{"timeout": {Text: "x"}}})
	values := s.all("e")
	values[MaxMemory] = Value{Text: "w"}
	s.edit(values, "a", "b")
	s.check("the files may have had the value for long", "x", 0)
}

// A node may make its report at level 18, and the log may get it at level 19.
func TestLateReportOfLevel18(t *testing.T) {
	for _, c := range []struct {
		why, steps, late, want string
		pending                int
	}{
		{"its edit counts", "", "e", "e", 0},
		{"its deleted line is no edit", "", "", "w", 0},
		{"it does not replace a report of level 19", "a=w b=w", "e", "w", 0},
	} {
		s := newStory(t).upgraded(MaxMemory)
		s.tell(c.steps)
		s.edit(limit(c.late), "a", "b")
		s.check(c.why, c.want, c.pending)
	}
}

func TestPendingAtLevel18HasOnlyTheEditsOfVoters(t *testing.T) {
	if (*State)(nil).HasEdits() {
		t.Error("a cluster that keeps no settings has edits")
	}
	s := &tale{story: newStory(t), name: MaxMemory}
	s.check("no node was edited", "w", 0)
	s.story.tell("a=e")
	s.check("a voter was edited", "w", 1)
	if got := s.state.Pending([]string{"b", "c"}, s.at); len(got) > 0 {
		t.Errorf("the edit of a node without a vote is pending: %+v", got)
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
