package probe_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestResponseEncoding(t *testing.T) {
	r := probe.Response{Term: 1, LastIndex: 2, Applied: 3, ContactAge: 4 * time.Millisecond, WallMillis: 5}
	var want []byte
	for v := range byte(5) {
		want = append(want, v+1, 0, 0, 0, 0, 0, 0, 0)
	}
	if got, err := probe.Decode(want); err != nil || got != r || !bytes.Equal(r.Append(nil), want) {
		t.Errorf("decoded %+v, %v; encoded %x", got, err, r.Append(nil))
	}
	if _, err := probe.Decode(want[1:]); err == nil {
		t.Error("a short response was decoded")
	}
}

func TestDelayIsThatOfTheNearestMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := parttest.New(t, release.LevelGuards)
		table := probe.NewTable(n, n.RPC, n.Clock, api.Profile{})
		delays := map[string]time.Duration{"n2": 30 * time.Millisecond, "n3": 10 * time.Millisecond}
		n.SetPeers(func(to string, _ byte, _ []byte) ([]byte, error) {
			time.Sleep(delays[to])
			return probe.Response{Applied: 5}.Append(nil), nil
		})
		table.All(t.Context(), 20*time.Millisecond)
		if table.Alive("n2") || !table.Alive("n3") {
			t.Error("All did not return at its limit")
		}
		table.All(t.Context(), time.Second)
		table.MeasureNetwork(n.Servers())
		if table.NetworkDelay() != delays["n3"] {
			t.Errorf("a delay of %s", table.NetworkDelay())
		}
		time.Sleep(probe.AliveWithin)
		if table.Alive("n2") || table.MeasureNetwork(n.Servers()) != 0 {
			t.Error("old responses still count")
		}
		table.RecordApplied("n2", 9)
		for id, want := range map[string]uint64{"n2": 9, "n3": 5} {
			if got, _, _ := table.LastKnown(id); got != want {
				t.Errorf("%s has applied %d, want %d", id, got, want)
			}
		}
	})
}
