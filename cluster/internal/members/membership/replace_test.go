package membership

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
)

func TestLostMemberIsReplacedOnlyIfSafe(t *testing.T) {
	for name, tc := range map[string]struct {
		down     []string
		edit     func(*fsm.Member)
		replaced bool
	}{
		"lost":                  {down: []string{"n3"}, replaced: true},
		"it still answers":      {},
		"no majority without":   {down: []string{"n2", "n3"}},
		"the node cannot join":  {down: []string{"n3"}, edit: func(rec *fsm.Member) { rec.RespAddr = "" }},
		"a new disk every time": {down: []string{"n3"}, edit: func(rec *fsm.Member) { rec.Instance += "+" }},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, old, wiped := newLeader(t, "n1", "n2", "n3"), record("n3"), record("n3")
			old.Drained, wiped.Instance = true, "another"
			l.members["n3"] = old
			for _, id := range tc.down {
				l.probes.Drop(id)
			}
			for waited := time.Duration(0); waited <= 2*replaceAfter; waited += time.Second {
				if tc.edit != nil {
					tc.edit(&wiped)
				}
				err := l.Admin(t.Context(), Request{Op: OpJoin, Member: wiped})
				if admit := tc.replaced && waited >= replaceAfter; admit && err != nil ||
					!admit && !errors.Is(err, api.ErrRefusedOp) {
					t.Fatalf("%s, after %s: %v", name, waited, err)
				}
				time.Sleep(time.Second)
			}
			now, voters := l.members["n3"], api.CountVoters(l.raft.Servers)
			if (now != old) != tc.replaced || (voters == 2) != tc.replaced || !now.Drained {
				t.Errorf("%s: %d voters, and the record %+v", name, voters, now)
			}
		})
	}
}
