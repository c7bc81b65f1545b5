package sentinel

import (
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

func TestSentinelChanges(t *testing.T) {
	view := func(change func(t *topology.View)) *topology.View {
		top := &topology.View{HasLeader: true, LeaderTerm: 3, Term: 3, Nodes: []topology.Node{
			{ID: "a", Host: "h", Port: 1, Master: true, Up: true, Voter: true}, {ID: "b", Host: "h", Port: 2, Up: true, Voter: true, Offset: 9},
		}}
		top.Master = &top.Nodes[0]
		change(top)
		return top
	}
	same := view(func(*topology.View) {})
	silent := view(func(t *topology.View) { t.HasLeader, t.LastContact = false, time.Second })
	outvoted := view(func(t *topology.View) { t.HasLeader, t.LastContact, t.Term = false, time.Second, 4 })
	handing := view(func(t *topology.View) { t.HasLeader, t.Term = false, 4 })
	gone := view(func(t *topology.View) { t.Nodes[1].Up = false })
	alone := view(func(t *topology.View) { t.Nodes = t.Nodes[:1] })
	reborn := view(func(t *topology.View) { t.Nodes[1].Offset = 1 })
	const b = "slave h:2 h 2 @ mymaster h 1"
	for _, c := range []struct {
		name        string
		before, now *topology.View
		want        []string
	}{
		{"nothing", same, same, nil},
		{"the first look", nil, same, nil},
		{"silence", same, silent, []string{"+sdown master mymaster h 1"}},
		{"an election", silent, outvoted, []string{"+odown master mymaster h 1 #quorum 2/2"}},
		{"the same leader again", outvoted, same, []string{"-sdown master mymaster h 1", "-odown master mymaster h 1"}},
		{"a hand-over", same, handing, nil},
		{"a follower goes", same, gone, []string{"+sdown " + b}},
		{"a follower comes back", gone, same, []string{"-sdown " + b}},
		{"a follower is new", alone, same, []string{"+slave " + b, "+sentinel sentinel b h 2 @ mymaster h 1"}},
		{"a follower is another process", same, reborn, []string{"+reboot " + b}},
	} {
		var got []string
		for _, e := range Events("mymaster", c.before, c.now) {
			got = append(got, e[0]+" "+e[1])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
