package nodesim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// cast is the part that each voter has in an outage. The minority and the leader are never the same.
type cast struct {
	leader, follower *machine
	// minority is as large as the cluster tolerates, and rest has the other voters.
	minority, rest []*machine
}

// longAbsence is more than a voter may be silent and stay in the others' company.
const longAbsence = 10 * time.Second

func (w *world) losePower(machines ...*machine) {
	w.kill(machines...)
	time.Sleep(time.Second)
	w.start(machines...)
}

// everydayOutages must all end by themselves (guarantee 5). If deadMinority is set, the minority has long been dead.
var everydayOutages = []struct {
	name         string
	deadMinority bool
	happen       func(w *world, c cast)
}{
	{"the follower reboots", true, func(w *world, c cast) { w.losePower(c.follower) }},
	{"the leader reboots", true, func(w *world, c cast) { w.losePower(c.leader) }},
	{"the rest loses its power", true, func(w *world, c cast) { w.losePower(c.rest...) }},
	{"the rest is stopped one by one", true, func(w *world, c cast) {
		for _, m := range c.rest {
			w.stop(m)
			time.Sleep(longAbsence)
		}
		w.start(c.rest...)
	}},
	{"the power fails, and the leader stays dead", false, func(w *world, c cast) {
		w.kill(slices.Concat(c.minority, c.rest)...)
		w.start(without(slices.Concat(c.minority, c.rest), c.leader)...)
	}},
	{"all stop together, and the leader stays dead", false, func(w *world, c cast) {
		all := slices.Concat(c.minority, c.rest)
		for _, m := range all {
			w.signalStop(m)
		}
		time.Sleep(time.Second)
		w.kill(all...)
		w.start(without(all, c.leader)...)
	}},
	{"the leader dies, and the minority returns", true, func(w *world, c cast) {
		w.kill(c.leader)
		w.start(c.minority...)
	}},
	{"all nodes move", false, func(w *world, c cast) {
		all := slices.Concat(c.minority, c.rest)
		w.kill(all...)
		var moved []*machine
		for _, m := range all {
			twin := w.copyMachine(m)
			w.set("witness", m.settings["witness"], twin)
			w.replaceVolume(m, w.newVolume())
			moved = append(moved, twin)
		}
		w.set("join", addresses(moved...), moved...)
		w.start(moved...)
	}},
}

func (w *world) signalStop(m *machine) { w.running.Go(func() { w.stop(m) }) }

// castOf returns the parts, after it has added voters until there are that many.
func (w *world) castOf(s *shard, voters int) (c cast) {
	for len(s.main) < voters {
		s.main = append(s.main, w.addMachine(s, "join", addresses(s.main[:3]...)))
		w.start(s.main[len(s.main)-1])
	}
	w.await(settleLimit, func() bool {
		c.leader = w.leader(s)
		count := 0
		if c.leader != nil {
			count, _ = w.nodeOf(c.leader).Suffrage()
		}
		return count == voters
	})
	time.Sleep(longAbsence)
	others := without(s.main, c.leader) // A witness is the last, so it is the follower that remains.
	c.minority, c.follower = others[:voters/2], others[len(others)-1]
	c.rest = append(slices.Clone(others[voters/2:]), c.leader)
	return c
}

//test:check
func TestEverydayOutagesEndByThemselves(t *testing.T) {
	clusters := []struct {
		beginning string
		voters    int
	}{{"guide", 3}, {"guide", 5}, {"witness", 3}}
	for i, outage := range everydayOutages {
		for k, cl := range clusters {
			if testing.Short() && k != i%len(clusters) {
				continue
			}
			moves = append(moves, move{name: "outage", make: func(w *world, m *machine) {
				c := w.castOf(m.shard, cl.voters)
				if outage.deadMinority {
					w.kill(c.minority...)
					time.Sleep(longAbsence)
				}
				outage.happen(w, c)
				began := time.Now()
				if !w.await(settleLimit, func() bool { return w.someoneLeads(m.shard) }) {
					w.violatef("no service: nobody leads")
				}
				t.Logf("%s, %v: a leader after %v", outage.name, cl, time.Since(began))
				w.excuseHealth("some voters stay dead")
			}})
			r := Scenario{Beginning: cl.beginning, Moves: []string{"outage:first"}, Brief: true}.Run(t)
			moves = moves[:len(moves)-1]
			trace := strings.Join(r.Trace, "\n")
			if len(r.Violations) > 0 {
				t.Errorf("%s, %v: %q\n%s", outage.name, cl, r.Violations, trace)
			}
		}
	}
}

// One voter has long been away, the two others stop, and only one of those two returns, beside the first.
func TestWaitForAVoterIsNamedAndEndsByARecovery(t *testing.T) {
	var said string
	moves = append(moves, move{name: "wait", make: func(w *world, m *machine) {
		c := w.castOf(m.shard, 3)
		w.kill(c.minority...)
		time.Sleep(longAbsence)
		w.kill(c.rest...)
		w.start(c.follower, c.minority[0])
		time.Sleep(longAbsence)
		for _, at := range []*machine{c.follower, c.minority[0]} {
			st, err := w.admin(at).Status(w.ctx, at.respAddr())
			w.must(err)
			_, refusal := w.admin(at).Do(w.ctx, at.respAddr(), "SET", "k", "v")
			if slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return m.Stuck != nil }) {
				w.violatef("wrong cause: %s says %q", at, st.Problems)
			}
			for _, said = range []string{strings.Join(st.Problems, "; "), refusal.Error()} {
				if !strings.Contains(said, "until it hears from "+c.leader.String()) || !strings.Contains(said, "cluster recover") {
					w.violatef("silent: %s says %q", at, said)
				}
			}
		}
		w.recoverQuorum(m.shard)
		if !w.await(settleLimit, func() bool { return w.someoneLeads(m.shard) }) {
			w.violatef("no recovery: nobody leads")
		}
		w.excuseHealth("a voter stays dead")
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "guide", Moves: []string{"wait:first"}, Brief: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
	testenv.Contains(t, said, "is needed for a majority")
}
