package members

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
)

// awaitInSync waits as Redis's operators do, and requires that the node then has the entry at index and serves reads.
// It returns how often it saw a snapshot on its way.
func awaitInSync(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, index uint64) (sawSnapshot int) {
	t.Helper()
	var fields map[string]string
	c.Await(n.ID+" says that it is in sync", func() bool {
		fields = n.Fields("replication")
		if left := fields["master_sync_left_bytes"]; left != "" && left != "0" && fields["master_host"] != "" {
			sawSnapshot++
		}
		return fields["master_link_status"] == "up" && fields["master_sync_in_progress"] == "0"
	})
	if v, err := n.Try("DBSIZE"); err != nil || v.IsError() {
		t.Errorf("%s says that it is in sync, but answers %q, %v", n.ID, v.Text(), err)
	}
	if applied := n.InfoInt("replication", "slave_repl_offset"); applied < index {
		t.Errorf("%s says that it is in sync at entry %d, but lacks entry %d: %v", n.ID, applied, index, fields)
	}
	return sawSnapshot
}

// TestRollingRebootWaitsForTheLink reboots one node after the other under load, with nothing but INFO replication to go
// by. The first has missed so much that it needs a snapshot, over a slow link.
func TestRollingRebootWaitsForTheLink(t *testing.T) {
	t.Parallel()
	const keys, valueBytes, bytesPerSecond = entriesHeld + 200, 4000, 2 << 20
	flags := []string{"--trailing-logs", "50", "--log-store", "boltdb"}
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, Flags: flags})
	far := c.Add()
	link := netfault.Start(t, far.RaftAddr, 0, bytesPerSecond)
	far.Flags = []string{"--join", c.Leader().RespAddr, "--raft-advertise", link.Addr().String()}
	far.Launch()
	c.AwaitVoters(3)

	missed := far.InfoInt("raft", "raft_last_index")
	far.Kill9()
	lead := c.Leader()
	conn, value := lead.Dial(), make([]byte, valueBytes)
	random := rand.NewChaCha8([32]byte{}) // Random values do not compress.
	for i := range keys {
		_, _ = random.Read(value)
		talk.SendAll(t, conn, []string{"SET", fmt.Sprint("key:", i), string(value)})
	}
	c.Await("a snapshot", func() bool { return lead.Do("SAVE").Str == "OK" })
	awaitTruncated(c, lead, missed+entriesHeld)

	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2, ValueBytes: 100})
	for _, n := range slices.Backward(c.Nodes) {
		if n != far {
			n.Kill9()
		}
		load.AwaitAcks(100)
		committed := c.Leader().InfoInt("raft", "raft_commit_index")
		n.Restart()
		if saw := awaitInSync(t, c, n, committed); n == far && saw == 0 {
			t.Errorf("%s has never told of its snapshot", n.ID)
		}
	}
	load.Stop().Verify(c)
}

// TestFollowerRelaysTheMessagesOfAScript checks that they reach the subscribers of other nodes, and that the script
// does not claim success without a leader.
func TestFollowerRelaysTheMessagesOfAScript(t *testing.T) {
	t.Parallel()
	const script = "return redis.call('publish', 'news', 'hello')"
	// With local reads the script runs without a leader, and only its message fails.
	flags := []string{"--write-timeout-ms", "2000", "--follower-read-consistency", "local"}
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, Flags: flags})
	lead, follower := c.Leader(), c.Followers()[0]
	testnode.AwaitFollower(c, follower, lead)
	listener := lead.Dial()
	talk.MustDo(t, listener, "SUBSCRIBE", "news")
	client := follower.Dial()
	talk.MustDo(t, client, "EVAL", script, "0")
	if v, err := listener.Receive(); err != nil || !slices.Equal(v.Strings(), []string{"message", "news", "hello"}) {
		t.Errorf("the subscriber got %q, %v", v.Strings(), err)
	}
	lead.Kill9()
	v, err := client.Do("EVAL", script, "0")
	if code, _, _ := strings.Cut(v.Str, " "); code != "CLUSTERDOWN" && code != "UNKNOWN" {
		t.Errorf("without a leader: %q, %v", v.Text(), err)
	}
}
