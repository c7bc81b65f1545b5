package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
)

func (c *Cluster) archiveDir() string { return filepath.Join(c.o.Dir, "archive") }

// archiveFlags give all shards one archive, with a digest every few seconds.
func (c *Cluster) archiveFlags() []string {
	dir, _ := filepath.Abs(c.archiveDir()) // It fails only without a working directory, and then the node says so.
	return []string{"--archive-url", objstore.FolderURL(dir), "--compare-interval", "5"}
}

// checkArchive checks that replays of the archive have the digests that the cluster had, and has now.
func (c *Cluster) checkArchive(ctx context.Context) error {
	n := c.Nodes()[0]
	st, err := n.status()
	if err != nil {
		return err
	}
	now, err := n.Do("REDOUBT", "DIGEST")
	if err != nil || len(now.Elems) != 2 {
		return fmt.Errorf("the digest of %s: %v %v", n.ID, now, err)
	}
	index := uint64(now.Elems[0].Int)
	frozen := c.archiveDir() + "-of-" + n.ID
	audit := archivetest.Audit{
		Store: objstore.NewFolder(frozen), Shard: slots.ShardID(st.ClusterID), Rand: rand.IntN,
		Recovered: c.recovered,
		Digests:   map[uint64]string{index: now.Elems[1].Str},
	}
	err = retry(ctx, AwaitTimeout, "the archive has the last entry", func() error {
		if _, err := n.Do("SCRIPT", "LOAD", "return 'a write that any node of any shard takes'"); err != nil {
			return err
		}
		if err := archivetest.Freeze(ctx, c.archiveDir(), frozen); err != nil {
			return err
		}
		s, err := archive.LoadShard(ctx, audit.Store, audit.Shard)
		if err == nil && (len(s.Timelines) == 0 || !s.Timelines[0].Whole() || s.Timelines[0].End.Index < index) {
			err = fmt.Errorf("it lacks entry %d", index)
		}
		return err
	})
	if err != nil {
		return err
	}
	found, err := audit.Run(ctx)
	if err != nil {
		return fmt.Errorf("the archive of %s: %w", n.ID, err)
	}
	c.o.Log("%s: %v", n.ID, found)
	return nil
}
