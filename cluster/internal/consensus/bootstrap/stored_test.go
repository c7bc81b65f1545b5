package bootstrap

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestMayBeAlone(t *testing.T) {
	withSecond := func(s raft.ServerSuffrage) raft.Configuration {
		return raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a"}, {ID: "n2", Address: "b", Suffrage: s}}}
	}
	pair, alone := withSecond(raft.Voter), withSecond(raft.Nonvoter)
	for name, c := range map[string]struct {
		snapshot raft.Configuration // It is at index 2.
		log      map[uint64]raft.Configuration
		first    uint64
		want     bool
	}{
		"the snapshot has two voters": {pair, nil, 3, false},
		"it has one":                  {alone, nil, 3, true},
		"it replaces the log":         {pair, map[uint64]raft.Configuration{2: alone}, 1, false},
		"the cluster has shrunk":      {pair, map[uint64]raft.Configuration{3: pair, 4: alone}, 3, true},
		"it has grown":                {alone, map[uint64]raft.Configuration{3: pair}, 3, false},
		"the log has a gap":           {pair, nil, 4, true},
	} {
		log, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		_, transport := raft.NewInmemTransport("")
		sink, err := snapshots.Create(raft.SnapshotVersionMax, 2, 1, c.snapshot, 1, transport)
		testenv.Must(t, err)
		testenv.Must(t, sink.Close())
		for index := c.first; index <= 5; index++ {
			e := &raft.Log{Index: index}
			if configuration, changes := c.log[index]; changes {
				e.Type, e.Data = raft.LogConfiguration, raft.EncodeConfiguration(configuration)
			}
			testenv.Must(t, log.StoreLog(e))
		}
		if MayBeAlone(log, snapshots) != c.want {
			t.Errorf("if %s, the node may be alone: %t", name, !c.want)
		}
	}
}
