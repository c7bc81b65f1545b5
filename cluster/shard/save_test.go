package shard

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// testdata/format-1/shards is the routing table that a node of a two-shard cluster saved. The file never changes.
func TestSavedTableFormat(t *testing.T) {
	dir, err := storage.Open(storage.Options{Path: t.TempDir(), NodeID: "n1"})
	testenv.Must(t, err)
	defer dir.Close()
	testenv.Must(t, os.CopyFS(dir.Path(), os.DirFS("testdata/format-1")))
	d := newDirectory(func() *slots.State { return nil }, func() slots.Node { return slots.Node{} })
	saved, err := dir.LoadShards()
	if err == nil {
		err = d.load(saved)
	}
	testenv.Must(t, err)
	var owned slots.Set
	infos, _ := d.infosAfter(nil)
	for _, p := range infos {
		owned = owned.Union(p.Owned)
		if leader := p.Leader(); leader == nil || leader.RaftAddr == "" {
			t.Errorf("no leader's address on the info %+v", p)
		}
	}
	if len(infos) != 2 || owned != slots.All() || d.clusterID() == "" {
		t.Errorf("cluster %q has %d infos with the slots %s", d.clusterID(), len(infos), owned)
	}
}

func TestTableWithoutAddresses(t *testing.T) {
	real := &slots.ShardInfo{Shard: "b", Term: 1, Serial: 1, Owned: slots.All(), Nodes: []slots.Node{{RaftAddr: "production"}}}
	saved, err := json.Marshal(savedTable{"a", []*slots.ShardInfo{real}})
	testenv.Must(t, err)
	d := newDirectory(func() *slots.State { return nil }, func() slots.Node { return slots.Node{} })
	testenv.Must(t, d.load(WithoutAddresses(saved)))
	forgotten := d.info("b")
	if forgotten == nil || len(forgotten.Nodes) > 0 || forgotten.Owned != real.Owned {
		t.Fatalf("a clone knows %+v", forgotten)
	}
	d.learn("a", real, forgotten)
	if d.info("b") != real {
		t.Error("a node that has only moved does not learn the addresses again")
	}
}
