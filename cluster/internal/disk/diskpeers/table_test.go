package diskpeers

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestReportsRankPeersUntilTheyAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := parttest.New(t, release.LevelGuards)
		table := New(n.RPC, n.Group)
		for want, st := range []api.NodeStatus{{}, {DiskSlow: true}, {DiskLow: true}, {OldCopy: "yes"}} {
			n.SetPeers(func(to string, _ byte, _ []byte) ([]byte, error) {
				st := st
				st.ID = to
				return json.Marshal(st)
			})
			table.Poll(n.Servers())()
			if table.Handicap("n2") != want {
				t.Errorf("handicap %d, want %d", table.Handicap("n2"), want)
			}
		}
		time.Sleep(reportAgeMax + 1)
		if _, ok := table.Get("n2"); ok || table.Handicap("n2") != 0 {
			t.Error("an old report counts")
		}
	})
}
