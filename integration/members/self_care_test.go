package members

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRemovedNodeComesBack restarts a removed node on its old directory, as a StatefulSet does that is scaled up again.
func TestRemovedNodeComesBack(t *testing.T) {
	t.Parallel()
	c := newExpectCluster(t, "3")
	c.LaunchAll()
	c.AwaitVoters(3)
	n, lead := c.Followers()[0], c.Leader()
	n.Term()
	operator.MustCluster(t, lead, "remove", n.ID)
	c.Do("SET", "k", "v")
	if _, errs, code := operator.Cluster(t, lead, "check", "--voters", "3"); code != 1 || !strings.Contains(errs, "2 nodes vote") {
		t.Errorf("check: exit status %d, %s", code, errs)
	}
	testenv.Contains(t, operator.MustCluster(t, lead, "check", "--patience", "1m"), "the cluster is healthy\nwarning: ")
	n.Launch()
	c.Await("the node has copied the data", func() bool { return strings.Contains(n.Log(), "removed its old data") })
	operator.MustCluster(t, n, "check", "--voters", "3", "--patience", "1m")
	if v := n.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
}

// TestRemovedNodeIsNotNeeded restarts a removed node whose place another has taken.
func TestRemovedNodeIsNotNeeded(t *testing.T) {
	testenv.FullOnly(t, "TestRemovedWhileDown")
	t.Parallel()
	c := newExpectCluster(t, "3")
	c.LaunchAll()
	c.AwaitVoters(3)
	n := c.Followers()[0]
	n.Term()
	operator.MustCluster(t, c.Leader(), "remove", n.ID)
	c.Join(c.Leader())
	c.AwaitVoters(3)
	n.Launch()
	c.Await("the node stays out", func() bool { return strings.Contains(n.Log(), "the 3 members of bootstrap-expect") })
}

// TestNodeSecretFromDirectory changes masterauth on running nodes. One that starts with the new secret can then join.
func TestNodeSecretFromDirectory(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, filepath.Join(t.TempDir(), "masterauth"), "one")
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--config-dir", filepath.Dir(file)}})
	first := c.Leader()
	testenv.WriteFile(t, file, "two")
	c.Await("the node has the new secret", func() bool {
		return first.Do("CONFIG", "GET", "masterauth").Strings()[1] == "two"
	})
	c.Join(first)
	c.AwaitVoters(2)
}

// TestLostNodeReplacesItself also removes the node afterwards, as a script does that means its former self.
func TestLostNodeReplacesItself(t *testing.T) {
	testenv.FullOnly(t, "TestLostDataIsReplaced") // The leader waits ten seconds.
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	c.Do("SET", "k", "v")
	lead, lost := c.Leader(), c.Followers()[0]
	lost.Term()
	testenv.Must(t, os.RemoveAll(lost.Dir))
	lost.Restart("--join", lead.RespAddr)
	operator.MustCluster(t, lost, "check", "--voters", "3", "--patience", "1m")
	operator.MustCluster(t, lead, "remove", lost.ID)
	c.Await("the node is back", func() bool { return strings.Contains(lost.Log(), "removed its old data") })
	if v := lost.Do("GET", "k"); v.Str != "v" {
		t.Errorf("GET k: %+v", v)
	}
}

// TestStopWaitsForMajority stops a node while another is down.
func TestStopWaitsForMajority(t *testing.T) {
	testenv.FullOnly(t, "the tests of internal/app/node/autopilot")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	third.Kill9()
	second.Do("CONFIG", "SET", "shutdown-quorum-timeout", "600")
	testenv.Must(t, syscall.Kill(second.Pid(), syscall.SIGTERM))
	c.Await("the node waits", func() bool { return strings.Contains(second.Log(), "not available: "+third.ID) })
	c.Do("SET", "k", "v")
	testenv.Contains(t, operator.MustCluster(t, first, "status"), "waits until the others have a majority")
	third.Restart()
	if exit := second.Wait(); exit.Code != 0 {
		t.Errorf("exit status %d", exit.Code)
	}
}

// TestRejoinWithDamagedIdentity checks that rejoin also repairs the file that a start reads first.
func TestRejoinWithDamagedIdentity(t *testing.T) {
	testenv.FullOnly(t, "TestRejoin")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	n := c.Followers()[0]
	n.Term()
	testenv.FlipBit(t, filepath.Join(n.Dir, "identity"), n.ID)
	n.Restart("--rejoin", "--join", c.Leader().RespAddr)
	c.AwaitVoters(3)
}

// A restarted node has applied nothing until there is a leader, and so cannot know that writes may span entries.
func TestLargeWriteAtARestartedNodeMayBeRepeated(t *testing.T) {
	t.Parallel()
	flags := []string{"--raft-max-entry-bytes", "65536", "--follower-writes", "forward"}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: flags})
	for _, n := range c.Nodes {
		n.Kill9()
	}
	c.Nodes[0].Restart()
	v, _ := c.Nodes[0].Try("SET", "k", strings.Repeat("v", 100_000))
	if code, _, _ := strings.Cut(v.Str, " "); code != "TRYAGAIN" && code != "READONLY" {
		t.Errorf("SET: %q", v.Str)
	}
}
