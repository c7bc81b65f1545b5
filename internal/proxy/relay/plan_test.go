package relay

import (
	"strings"
	"testing"
)

// planOf plans the first round trip of commands that are separated by commas.
func planOf(commands string, st state, rules tripRules) plan {
	calls := idleSession(strings.ReplaceAll(commands, ", ", "\r\n") + "\r\n").in.calls()
	rules.unitsMax = len(calls)
	rules.mayWrite = true
	return st.planRoundTrip(calls, rules)
}

func TestWhatAWriteMayFollow(t *testing.T) {
	mixed, sharded := tripRules{mixes: true}, tripRules{mixes: true, sharded: true}
	for _, c := range []struct {
		commands    string
		rules       tripRules
		open, joins bool
	}{
		{commands: "GET a", joins: true},
		{commands: "MULTI, GET a, EXEC"},
		{commands: "MULTI, GET a, EXEC", rules: mixed, joins: true},
		{commands: "MULTI, EXEC", rules: mixed},
		{commands: "MULTI, INFO, GET a, EXEC", rules: mixed},
		{commands: "GET a, GET b, EXEC", rules: mixed, open: true},
		{commands: "MULTI, INCR a, GET a, EXEC", rules: mixed, joins: true},
		{commands: "MULTI, INFO, INCR a, EXEC", rules: mixed},
		{commands: "INFO", rules: mixed},
		{commands: "SCAN 0", rules: mixed, joins: true},
		{commands: "SCAN 0", rules: sharded},
	} {
		var st state
		st.txn.open = c.open
		want := strings.Count(c.commands, ",") + 1
		if c.joins {
			want++
		}
		if p := planOf(c.commands+", INCR n", st, c.rules); p.calls != want {
			t.Errorf("%+v: %d commands travel together, want %d", c, p.calls, want)
		}
	}
}

func TestNodeThatDoesNotMixGetsShortRoundTrips(t *testing.T) {
	commands := strings.Repeat("INCR n, ", unmixedCallsMax) + "INCR n"
	for mixes, want := range map[bool]int{false: unmixedCallsMax, true: unmixedCallsMax + 1} {
		if p := planOf(commands, state{}, tripRules{mixes: mixes}); p.calls != want {
			t.Errorf("%d commands travel together, want %d", p.calls, want)
		}
	}
}

func TestExecStaysBehindAfterARefusedCommand(t *testing.T) {
	var st state
	st.txn.open = true
	st.txn.refused = true
	if p := planOf("INCR n, EXEC", st, tripRules{}); p != (plan{calls: 1}) {
		t.Errorf("the node would run a part of the transaction: %+v", p)
	}
}

func TestLoneSelectIsNotTakenBack(t *testing.T) {
	if p := planOf("SELECT 1, GET a", state{}, tripRules{}); p != (plan{calls: 1}) {
		t.Errorf("the plan is %+v", p)
	}
}
