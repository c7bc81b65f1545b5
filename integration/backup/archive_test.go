package backup

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The bucket refuses for a while, the leader dies, and in the end all nodes and their disks are destroyed.
func TestArchiveOutlivesTheCluster(t *testing.T) {
	t.Parallel()
	bucket := s3test.NewServer()
	defer bucket.Close()
	url := bucket.URL("")
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, Unchecked: true, Flags: []string{"--archive-url", url, "--archive-interval", "50ms"},
		Prepare: func(n *testcluster.Node) { n.Wrapper = append([]string{"env"}, s3test.Env()...) },
	})
	state := func(n *testcluster.Node, want string) {
		c.Await("the archive is "+want, func() bool { return n.Info("archive", "archive_state") == want })
	}
	state(c.Leader(), "ok")
	load := c.StartLoad(testcluster.LoadOptions{Writers: 2})

	bucket.SetFault(func(context.Context, s3test.Op, string) error {
		return s3test.Error{Status: 403, Code: "AccessDenied"}
	})
	state(c.Leader(), "failing")
	load.AwaitAcks(50)
	old := c.Leader()
	testenv.Contains(t, old.Info("archive", "archive_error"), "403 AccessDenied", "s3:PutObject")
	shown := fmt.Sprint(old.Do("CONFIG", "GET", "*"), old.Do("INFO", "everything").Str, old.Log())
	if !strings.Contains(shown, url) || strings.Contains(shown, s3test.SecretKey) {
		t.Errorf("the node hides its URL, or shows its key:\n%s", shown)
	}
	old.Kill9()
	bucket.SetFault(nil)
	load.AwaitAcks(50)
	load.Stop()

	lead := c.Leader()
	digest := lead.Do("REDOUBT", "DIGEST").Elems
	index := uint64(digest[0].Int)
	c.Do("SET", "last", "1")
	c.Await("the archive has all", func() bool { return lead.InfoInt("archive", "archive_to_index") > index })
	c.KillAll()
	for _, n := range c.Nodes {
		testenv.Must(t, os.RemoveAll(n.Dir))
	}

	store := bucket.Clone()
	all, err := archive.Load(t.Context(), store)
	testenv.Must(t, err)
	timeline := all.Clusters[0].Shards[0].Timelines[0]
	m, _, err := archive.Reader{Store: store}.Replay(t.Context(), timeline, archive.Through(index), archive.Options{})
	if err != nil || m.Digest() != digest[1].Str || len(timeline.Ranges) != 1 {
		t.Errorf("ranges %v, and another digest at entry %d: %v", timeline.Ranges, index, err)
	}
}
