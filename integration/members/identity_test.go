package members

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// relocate assigns new ports to a stopped node.
func relocate(t *testing.T, n *testcluster.Node) {
	n.RespAddr, n.RaftAddr = testcluster.FreeAddr(t), testcluster.FreeAddr(t)
}

// TestAllNodesMove restarts a whole cluster on new ports. The address of one node in --join must be enough for all to
// find each other, and later restarts must not need it.
func TestAllNodesMove(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: "secret"})
	c.Do("SET", "k", "v")
	c.Stop()
	for _, n := range c.Nodes {
		relocate(t, n)
		n.Flags = []string{"--join", c.Nodes[0].RespAddr}
	}
	c.LaunchAll()
	c.AwaitVoters(3)
	if v := c.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
	awaitAddresses(t, c)
	for _, n := range c.Nodes {
		n.Kill9()
		n.Flags = nil
	}
	c.LaunchAll()
	c.AwaitVoters(3)
}

// TestWrongServerIDIsCorrected gives a voter the plain id that release 0.4.0 could store by mistake after a snapshot. Of
// two voters neither can be elected without the other's vote.
func TestWrongServerIDIsCorrected(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Join(c.Leader())
	c.AwaitVoters(2)
	c.Do("SET", "k", "v")
	c.CheckDigests()
	operator.MustCluster(t, n, "snapshot")
	c.KillAll()

	dir, err := storage.Open(storage.Options{Path: n.Dir})
	testenv.Must(t, err)
	testenv.Must(t, dir.SetServerID(n.ID))
	testenv.Must(t, dir.Close())

	c.LaunchAll()
	c.AwaitVoters(2)
	if v := c.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
	testenv.Contains(t, n.Log(), "under another server id")
}

// TestDamagedAddressBook checks that a corrupt address book, which is only a hint, is logged and rewritten.
func TestDamagedAddressBook(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	n := c.Followers()[0]
	book := filepath.Join(n.Dir, "book")
	c.Await("the book has all nodes", func() bool {
		b, err := os.ReadFile(book)
		return err == nil && bytes.Contains(b, []byte(c.Nodes[0].RaftAddr)) && bytes.Contains(b, []byte(c.Nodes[1].RaftAddr)) &&
			bytes.Contains(b, []byte(c.Nodes[2].RaftAddr))
	})
	n.Term()
	testenv.FlipBit(t, book, "addr")
	n.Restart()
	c.AwaitVoters(3)
	if log := n.Log(); !strings.Contains(log, "ignoring the address book") || !strings.Contains(log, book) {
		t.Errorf("the damaged book is not named:\n%s", log)
	}
	c.Await("the book is whole again", func() bool {
		b, err := os.ReadFile(book)
		return err == nil && bytes.Contains(b, []byte(`"addr"`)) && bytes.Contains(b, []byte(c.Leader().RaftAddr))
	})
}

// TestRemovedWhileDown checks that a node learns at its next start that it was removed.
func TestRemovedWhileDown(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	gone := c.Followers()[0]
	gone.Term()
	operator.MustCluster(t, c.Leader(), "remove", gone.ID)
	gone.Restart()
	c.Await("the removed node knows", func() bool { return gone.State() == "removed" })
}

// TestStaleDirectory puts a node's old data directory back after the node was removed and has rejoined with an empty
// one. The members must reject it, and its log must say why.
func TestStaleDirectory(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	lead, n := c.Leader(), c.Followers()[0]
	lead.Do("SET", "k", "v")
	c.Await("it has the write", func() bool { return n.Do("GET", "k").Str == "v" })
	n.Term()
	old := n.Dir + ".old"
	testenv.Must(t, os.Rename(n.Dir, old))
	operator.MustCluster(t, lead, "remove", n.ID)
	n.Flags = []string{"--join", lead.RespAddr}
	n.Restart()
	c.AwaitVoters(3)
	lead.Do("SET", "k", "w")
	c.Await("it has the write", func() bool { return n.Do("GET", "k").Str == "w" })
	n.Term()

	n.Dir, old = old, n.Dir
	term := testnode.MustStatus(t, lead).Term
	n.Restart()
	c.Await("the node is told why it is kept out", func() bool { return strings.Contains(n.Log(), "is out of date") })
	if v, err := n.Try("GET", "k"); err == nil {
		t.Errorf("it serves reads: %+v", v)
	}
	st := testnode.MustStatus(t, lead)
	if st.Term != term {
		t.Errorf("it raised the term from %d to %d", term, st.Term)
	}
	if m, _ := st.Member(n.ID); m.State != "unreachable" {
		t.Errorf("the leader takes it for a member: %+v", m)
	}
	n.Term()
	n.Dir = old
	n.Restart()
	c.AwaitVoters(3)
}

// TestBootstrapTwice starts a node that has lost its data with a leftover --bootstrap. It must not create a second
// cluster. It waits if a member connects to it, and joins if --join names a member.
func TestBootstrapTwice(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	first := c.Nodes[0] // its flag is --bootstrap
	c.Do("SET", "k", "v")
	first.Term()
	// The node listens for members for half a second only, and misses a leader that stalls for that long.
	c.Await("the node waits", func() bool {
		first.Kill9()
		testenv.Must(t, os.RemoveAll(first.Dir))
		c.Leader()
		first.Launch()
		waits := func() bool { return strings.Contains(first.Log(), "still counts on node n1") }
		c.Await("the node has decided", func() bool { return waits() || first.State() == "leader" })
		return waits()
	})
	testenv.Contains(t, first.Log(), "--join", "--bootstrap-force")
	testenv.Contains(t, operator.MustCluster(t, first, "status"), "begins none")
	first.Term()
	first.Launch("--bootstrap-force")
	c.Await("both clusters report the other", func() bool {
		return strings.Contains(first.Log(), "TWO CLUSTERS") && strings.Contains(operator.MustCluster(t, c.Nodes[1], "status"), "another cluster")
	})
	first.Term()
	testenv.Must(t, os.RemoveAll(first.Dir))
	first.Flags = []string{"--bootstrap", "--join", c.Nodes[1].RespAddr + "," + c.Nodes[2].RespAddr}
	first.Restart()
	c.Await("it joins, and is told to be removed before", func() bool {
		return strings.Contains(first.Log(), "skipping bootstrap") && strings.Contains(first.Log(), "remove it first")
	})
	operator.MustCluster(t, c.Leader(), "remove", first.ID)
	c.AwaitVoters(3)
	if v := first.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
}

// TestBootstrapWithJoin checks that --bootstrap takes effect if none of the nodes in --join is in a cluster.
func TestBootstrapWithJoin(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{})
	first, second, third := c.Add(), c.Add(), c.Add()
	second.Restart("--join", first.RespAddr) // it answers that it is not in a cluster
	first.Launch("--bootstrap", "--join", second.RespAddr, "--join", third.RespAddr)
	third.Launch("--join", first.RespAddr)
	c.AwaitVoters(3)
}

// TestStatusOfPausedMember checks that the status shows the last known state of a frozen member, marked as stale.
func TestStatusOfPausedMember(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	lead, paused := c.Leader(), c.Followers()[0]
	paused.Pause()
	lead.Do("SET", "k", "v")
	c.Await("the status has the member's last figures", func() bool {
		var st struct {
			Members []struct {
				ID, State string
				Applied   uint64 `json:"applied_index"`
				Stale     int64  `json:"stale_ms"`
			}
		}
		testenv.Must(t, json.Unmarshal([]byte(lead.Do("REDOUBT", "STATUS").Str), &st))
		for _, m := range st.Members {
			if m.ID == paused.ID && (m.State != "unreachable" || m.Applied == 0 || m.Stale <= 0) {
				t.Errorf("%+v", m)
			}
			if m.ID != paused.ID && (m.State == "unreachable" || m.Stale != 0) {
				return false // a running member was too slow to answer
			}
		}
		return len(st.Members) == 3
	})
	if out := operator.MustCluster(t, lead, "status"); !strings.Contains(out, " ago)") {
		t.Errorf("the table does not say how old the figures are:\n%s", out)
	}
	paused.Continue()
}
