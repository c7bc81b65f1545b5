package keptsettings

import (
	"errors"
	"maps"
	"slices"
	"testing"
)

func TestOnlyChangesThatNodesRepeatAreBookkeeping(t *testing.T) {
	for op, want := range map[Op]bool{
		OpReport: true, OpAgree: true, OpEdit: true,
		OpFound: false, OpSet: false, OpCancel: false, OpPass: false, OpCopy: false, OpKeep: false, OpRelease: false,
	} {
		if got := op.IsBookkeeping(); got != want {
			t.Errorf("%s: got %t", op, got)
		}
	}
}

func TestMalformedChangeChangesNothing(t *testing.T) {
	s := newTale(t, MaxMemory)
	s.must(Change{Op: OpFound, Values: limit("w")})
	before, unkept := s.state, Values{"port": {}}
	for _, c := range []Change{
		{Op: OpSet, Values: unkept},
		{Op: OpReport, Instance: "a", Rewritten: unkept},
		{Op: OpReport, Instance: "a", Own: unkept},
		{Op: OpFound, Values: limit("x")},
		{Op: OpRelease, Values: limit("w")},
	} {
		if err := s.apply(c); !errors.Is(err, ErrMalformed) || s.state != before {
			t.Errorf("%+v: %v, %+v", c, err, s.state)
		}
	}
}

func TestRuleOfEvictionConflictsOnlyWithAKeptPolicy(t *testing.T) {
	s := newTale(t, Policy)
	s.must(Change{Op: OpSet, Values: Values{EvictKeys: {Text: "db1"}}})
	if s.apply(Change{Op: OpSet, Values: Values{Policy: {Text: "allkeys-lru"}}}) == nil {
		t.Error("the conflicting policy was accepted")
	}
	s.check("after the refusal", "unkept", 0)
}

func TestOnlyMembersHaveReportsAtLevel19(t *testing.T) {
	s := newTale(t, MaxMemory)
	s.tell("found=w a=w b=w c=w -c")
	s.must(Change{Op: OpReport, Instance: "z", Values: s.all("e")})
	if got := slices.Sorted(maps.Keys(s.state.Reports)); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("there are reports of %s", got)
	}
}

// The leader leaves out the settings in which another shard differs, even if the nodes here agree on an empty value.
func TestAgreementKeepsOnlyWhatTheLeaderNames(t *testing.T) {
	s := newTale(t, Password)
	for _, node := range s.voters() {
		s.must(Change{Op: OpReport, Instance: node, Values: s.all(""), Own: s.all("")})
	}
	s.must(Change{Op: OpAgree, Values: Values{MaxMemory: {}}})
	if got := s.state.Values; !maps.Equal(got, Values{MaxMemory: {}}) {
		t.Errorf("%+v", got)
	}
}

func TestWitnessesAloneAgreeOnNothing(t *testing.T) {
	s := newTale(t, MaxMemory)
	s.at.Witnesses = s.voters()
	s.tell("a=w b=w c=w")
	s.check("no member serves clients", "unkept", 0)
}

func TestBackdateMovesOnlyChangesThatAreInTheFuture(t *testing.T) {
	const nowMillis = 1000
	if got := (*State)(nil).Backdate(-1, nowMillis); got != nil {
		t.Errorf("a cluster that keeps no settings has got %+v", got)
	}
	for _, c := range []struct {
		why               string
		was, millis, want int64
	}{
		{"a change in the future moves with the time", 5000, -4500, 500},
		{"also by a millisecond", 1001, -1, 1000},
		{"but not below zero", 2000, -4500, 0},
		{"a change of this moment stays", 1000, -500, 1000},
		{"and so does an earlier one", 900, -500, 900},
		{"a correction forward moves nothing", 5000, 1, 5000},
		{"nor does one by nothing", 5000, 0, 5000},
	} {
		before := &State{Origins: map[string]Origin{MaxMemory: {OpSet, "ops", c.was}}}
		after := before.Backdate(c.millis, nowMillis)
		if got, want := after.Origins[MaxMemory], (Origin{OpSet, "ops", c.want}); got != want {
			t.Errorf("%s: got %+v, want %+v", c.why, got, want)
		}
		if before.Origins[MaxMemory].TimeMillis != c.was {
			t.Errorf("%s: the former state has changed", c.why)
		}
		if c.millis >= 0 && after != before { // The state machine tells its listeners of each new state.
			t.Errorf("%s: the state is a new one", c.why)
		}
	}
}

func TestOnlyMakesUpNoValue(t *testing.T) {
	values := Values{MaxMemory: {Text: "w"}, Samples: {Text: "5"}}
	if got := values.Only(MaxMemory, Policy); !maps.Equal(got, limit("w")) {
		t.Errorf("%+v", got)
	}
}
