package clusterclient

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestFenceRecovery(t *testing.T) {
	founded, err := (*slots.State)(nil).Apply("a", 1, slots.Step{Op: slots.OpFound})
	testenv.Must(t, err)
	plain, err := founded.Apply("a", 2, slots.Step{Op: slots.OpUnshard})
	testenv.Must(t, err)
	const table = `{"cluster":"a","pages":[{"shard":"c"},{"shard":"a"},{"shard":"b"},{"shard":"d","removed":true}]}`
	for name, c := range map[string]struct {
		state    *slots.State
		table    string
		waitsFor []string
	}{
		"the log ends before the first shard": {nil, table, []string{"b", "c"}},
		"the log ends before the second":      {founded, table, []string{"b", "c"}},
		"the cluster is a plain one again":    {plain, table, nil},
		"the table has no other shard":        {nil, `{"cluster":"a","pages":[{"shard":"a"}]}`, nil},
		"there is no table":                   {nil, "", nil},
	} {
		entries, err := cluster.RecoveryEntries(10, 3, 1000, "a.2.1000", raft.Server{ID: "n1", Address: "n1:7379"})
		testenv.Must(t, err)
		entries, err = FenceRecovery(entries, []byte(c.table))
		testenv.Must(t, err)
		s := c.state
		for i, e := range entries {
			if e.Index != uint64(11+i) || e.Term != 3 {
				t.Errorf("%s: entry %d of term %d is out of place", name, e.Index, e.Term)
			}
			if e.Type == raft.LogCommand {
				s = ReplaySlots(s, "a", e.Data)
			}
		}
		if c.waitsFor == nil {
			if s != c.state {
				t.Errorf("%s: %+v", name, s)
			}
			continue
		}
		if !slices.Equal(s.WaitingFor(), c.waitsFor) || !s.Owned.Empty() || s.Copied() != slots.All() {
			t.Errorf("%s: it waits for %q, owns %q, and has the keys of %q", name, s.WaitingFor(), s.Owned, s.Copied())
		}
		if s.Recovery < slots.NewIncarnation(2, 1000) {
			t.Errorf("%s: the other shards would not see a recovery in incarnation %d", name, s.Recovery)
		}
	}
}
