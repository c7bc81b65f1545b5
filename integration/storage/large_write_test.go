package storage

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestWritesLargerThanAnEntry stores and publishes a result in one transaction, as Celery does, on the leader and
// through a follower. Other writes go on meanwhile, and the leader stays.
func TestWritesLargerThanAnEntry(t *testing.T) {
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--follower-writes", "forward"}})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 2, Pause: time.Millisecond})
	leader := c.Leader()
	term := leader.Info("raft", "raft_term")
	result := strings.Repeat("0123456789abcdef", testenv.Size(17<<20, 300<<20)/16)
	for _, n := range []*testcluster.Node{leader, c.Followers()[0]} {
		conn := n.Dial()
		for _, call := range [][]string{{"MULTI"}, {"SET", n.ID, result}, {"PUBLISH", n.ID, result}, {"EXEC"}} {
			if v, err := conn.Do(call...); err != nil || v.IsError() {
				t.Fatalf("%s on %s: %v %s", call[0], n.ID, err, v.Text())
			}
		}
		if got := n.Do("STRLEN", n.ID).Text(); got != strconv.Itoa(len(result)) {
			t.Errorf("%s: STRLEN %s", n.ID, got)
		}
	}
	load.Stop().Verify(c)
	c.CheckDigests()
	if now := c.Leader().Info("raft", "raft_term"); now != term || term == "" {
		t.Errorf("the term went from %q to %q", term, now)
	}
}
