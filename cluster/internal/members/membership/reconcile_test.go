package membership

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/fsm"
)

func TestWhatTheLeaderRepairs(t *testing.T) {
	displaced := func(id string) change {
		return func(n *node) {
			n.server(raft.ServerID(id)).Address = raft.ServerAddress(addrbook.Placeholder(id))
			edited(id, at(addrbook.Placeholder(id)))(n)
		}
	}
	replaced := displaced("n2")
	ownMove := func(n *node) { n.editSelf(func(fsm.Member) fsm.Member { return join("n1", at("n2")).Member }) }
	leaderLast := func(n *node) { slices.Reverse(n.raft.Servers) }
	failing := func(step int) change { return func(n *node) { n.failStep = step } }
	const removesN3 = "remove n3; forget n3"
	for name, c := range map[string]struct {
		given []change
		lasts time.Duration
		steps string
	}{
		"nothing":                  {nil, 2 * time.Minute, ""},
		"its own record":           {given(unrecorded("n1")), 0, "record n1"},
		"a leftover record":        {given(unconfigured("n3")), 0, "forget n3"},
		"an address":               {given(edited("n2", at("x"))), 0, "voter n2 at x"},
		"an address that is taken": {given(edited("n2", at("n3"))), 0, ""},
		"no record, no repair":     {given(unrecorded("n2"), nonvoter("n2")), 2 * time.Second, ""},
		"it has another's address": {given(ownMove, leaderLast), 0,
			"record n1 at n2; record n2 at unknown (n2); voter n2 at unknown (n2); voter n1 at n2"},
		"the other is moved once": {given(ownMove), 0,
			"record n1 at n2; record n2 at unknown (n2); voter n2 at unknown (n2); voter n1 at n2"},
		"it has no configuration": {given(unconfigured("n1"), unconfigured("n2"), unconfigured("n3")), 0, ""},
		"it was removed":          {given(unrecorded("n1"), func(n *node) { n.removed.Store(true) }), 0, ""},

		"its record fails":    {given(unrecorded("n1"), unconfigured("n3"), failing(1)), 0, "record n1"},
		"forgetting fails":    {given(unconfigured("n3"), edited("n2", at("x")), failing(1)), 0, "forget n3"},
		"maintenance fails":   {given(func(n *node) { n.maintainErr = io.EOF }, nonvoter("n2"), down("n3"), nonvoter("n3")), 2 * time.Minute, ""},
		"a move fails":        {given(nonvoter("n2"), edited("n2", at("x")), failing(1)), time.Second, "non-voter n2 at x; non-voter n2 at x"},
		"a demotion fails":    {given(nonvoter("n3"), replaced, down("n2"), failing(1)), time.Second, "demote n2"},
		"a removal fails":     {given(nonvoter("n3"), down("n3"), failing(1)), 90 * time.Second, "remove n3"},
		"it is tried again":   {given(nonvoter("n3"), down("n3"), failing(1)), 2 * time.Minute, "remove n3; " + removesN3},
		"a node is promoted":  {given(nonvoter("n3"), down("n2")), time.Second, "voter n3 at n3"},
		"not too early":       {given(nonvoter("n3")), time.Second - 1, ""},
		"a standby is not":    {given(nonvoter("n3"), standby("n3")), 2 * time.Second, ""},
		"it replaces a voter": {given(nonvoter("n3"), replaced, down("n2")), time.Second, "demote n2; voter n3 at n3"},
		"it replaces two": {given(nonvoter("n3"), replaced, down("n2"), added("n4"), displaced("n4"), down("n4")), time.Second,
			"demote n2; demote n4; voter n3 at n3"},
		"one that has just died": {given(nonvoter("n3"), replaced, silentFor("n2", time.Millisecond)), probe.AliveWithin,
			"demote n2; voter n3 at n3"},
		"one that is back":     {given(nonvoter("n3"), replaced), time.Second, "voter n3 at n3"},
		"one without a vote":   {given(nonvoter("n3"), replaced, down("n2"), nonvoter("n2")), time.Second, "voter n3 at n3"},
		"a voter is only slow": {given(nonvoter("n3"), silentFor("n2", time.Millisecond)), time.Second, "voter n3 at n3"},

		"a dead voter":           {given(added("n4"), down("n3")), time.Minute, removesN3},
		"a dead non-voter":       {given(nonvoter("n3"), down("n3")), time.Minute, removesN3},
		"one that is drained":    {given(added("n4"), down("n3"), drained("n3")), 2 * time.Minute, ""},
		"one of a standby zone":  {given(nonvoter("n3"), down("n3"), standby("n3"), inZone("n3", "a")), 2 * time.Minute, ""},
		"removals are off":       {given(added("n4"), down("n3"), func(n *node) { n.cfg.DeadAfter = 0 }), 2 * time.Minute, ""},
		"the leader is not dead": {given(added("n4")), 2 * time.Minute, ""},

		"it is drained":      {given(drained("n1")), 0, "transfer to any"},
		"it is handing over": {given(drained("n1"), func(n *node) { n.transferring = true }), 0, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := changed(t, c.given...)
			n.reconcile(c.lasts)
			if list(n.steps) != c.steps {
				t.Errorf("%s: the steps are %q", name, list(n.steps))
			}
		})
	}
}

func TestWhatTheLeaderLogs(t *testing.T) {
	for name, c := range map[string]struct {
		given []change
		lasts time.Duration
		text  string
		times int
	}{
		"a short outage":     {given(down("n3")), outageLogDelay - 1, "is unreachable", 0},
		"a long one":         {given(down("n3")), 2 * outageLogDelay, "is unreachable", 1},
		"a failed promotion": {given(nonvoter("n3"), callsFail(io.EOF)), 2 * time.Second, "is a voter now", 0},
		"a promotion":        {given(nonvoter("n3")), 2 * time.Second, "is a voter now", 1},
		"a move":             {given(edited("n2", at("x"))), 0, "a node moved", 1},
		"a removal":          {given(nonvoter("n3"), down("n3")), time.Minute, "removed a node", 1},
		"nobody to lead":     {given(drained("n1"), func(n *node) { n.transferErr = api.ErrNoSuchNode }), 0, "transfer failed", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := changed(t, c.given...)
			n.reconcile(c.lasts)
			if got := strings.Count(n.log.String(), c.text); got != c.times {
				t.Errorf("%s: %q is logged %d times", name, c.text, got)
			}
		})
	}
}

// The record of an earlier data directory must not pass for proof that this one has been a member.
func TestBookSkipsTheNodesFormerSelf(t *testing.T) {
	for own, want := range map[string]string{"of n1": "n1", "another": ""} {
		n := changed(t, edited("n1", func(m *fsm.Member) { m.Instance = own }))
		n.newReconciler().syncBook()
		if book := n.cfg.Book.State().Nodes; book["n1"].Logged != want || book["n2"].Logged != "n2" {
			t.Errorf("with the record of the instance %q, the book is %v", own, book)
		}
	}
}
