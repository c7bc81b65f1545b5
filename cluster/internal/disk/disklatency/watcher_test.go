package disklatency

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskpeers"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

type host struct {
	*parttest.Node
	successor string
}

func (*host) AppendTrial(time.Duration) uint64                        { return 10 }
func (h *host) TransferLeadership(_ context.Context, id string) error { h.successor = id; return nil }

func TestSlowLeaderHandsOverToAFasterMajority(t *testing.T) {
	fast, slow := api.NodeStatus{LastIndex: 10}, api.NodeStatus{LastIndex: 10, DiskSlow: true, DiskStallMillis: 2000}
	for name, c := range map[string]struct {
		n2, n3 api.NodeStatus
		want   string
	}{
		"both are fast":       {fast, api.NodeStatus{LastIndex: 10, DiskStallMillis: 200}, "n2"},
		"the first is full":   {api.NodeStatus{LastIndex: 10, DiskLow: true}, fast, "n3"},
		"one is as slow":      {fast, slow, ""},
		"one fails the trial": {fast, api.NodeStatus{LastIndex: 9}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &host{Node: parttest.New(t, release.LevelGuards)}
			c.n2.ID, c.n3.ID = "n2", "n3"
			h.SetPeers(func(to string, _ byte, _ []byte) ([]byte, error) {
				return json.Marshal(map[string]api.NodeStatus{"n2": c.n2, "n3": c.n3}[to])
			})
			w := NewWatcher(Config{
				Host: h, Peers: diskpeers.New(h.RPC, h.Group), Member: h.Machine.Member, Self: "n1",
				Suspicion: time.Second, Group: h.Group, Log: h.Log,
			})
			for range 2 {
				w.begin(kindLog, 0)
				pass(&w.Meter, 2*time.Second)
				w.end(kindLog)
			}
			w.Check(time.Second)
			pass(&w.Meter, 2*trialTimeout)
			h.Group.Wait()
			if h.successor != c.want || w.CampaignDelay() == 0 {
				t.Errorf("%s: the successor is %q, and the delay %s", name, h.successor, w.CampaignDelay())
			}
		})
	}
}
