package shard

import (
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
