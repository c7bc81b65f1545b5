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
	sharded := tripRules{sharded: true}
	for _, c := range []struct {
		commands    string
		rules       tripRules
		open, joins bool
	}{
		{commands: "GET a", joins: true},
		{commands: "MULTI, GET a, EXEC", joins: true},
		{commands: "MULTI, EXEC"},
		{commands: "MULTI, INFO, GET a, EXEC"},
		{commands: "GET a, GET b, EXEC", open: true},
		{commands: "MULTI, INCR a, GET a, EXEC", joins: true},
		{commands: "MULTI, INFO, INCR a, EXEC"},
		{commands: "INFO"},
		{commands: "SCAN 0", joins: true},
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

func TestExecStaysBehindAfterARefusedCommand(t *testing.T) {
	var st state
	st.txn.open = true
	st.txn.refused = true
	if p := planOf("INCR n, EXEC", st, tripRules{}); p != (plan{calls: 1}) {
		t.Errorf("the node would run a part of the transaction: %+v", p)
	}
}

// The proxy undoes the SELECT of a round trip that is cut short with another, which an open transaction would queue.
func TestQueuedSelectNeedsNoUndoing(t *testing.T) {
	for _, open := range []bool{false, true} {
		var st state
		st.txn.open = open
		if p := planOf("SELECT 1, GET k", st, tripRules{}); p.selects == open {
			t.Errorf("in a transaction: %t, the round trip selects: %t", open, p.selects)
		}
	}
}
