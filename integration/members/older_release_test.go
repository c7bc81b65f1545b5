package members

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A cluster of 1.1.0 is refused at each stage at which an operator may try to skip the upgrade to 1.2.0, and the advice
// leads on from there.
func TestUpgradeThatSkipsAReleaseIsRefused(t *testing.T) {
	testenv.FullOnly(t, "TestRollingRestart")
	t.Parallel()
	older, last, this := testenv.Release(t, testenv.Release110), testenv.LastRelease(t), testcluster.Binary(t)
	installed := filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(older, installed))
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, Binary: installed, StandalonePorts: true, Flags: []string{"--auto-finalize-upgrade", "no"},
	})
	c.Do("SET", "k", "kept")
	restartAs := func(n *testcluster.Node, program string) {
		testenv.Must(t, os.Remove(installed))
		testenv.Must(t, os.Symlink(program, installed))
		n.Term()
		n.Launch()
	}
	toolsRefuse := func(why string) {
		t.Helper()
		operator.RefusedCluster(t, c.Leader(), why, "roll", "--restart-command", "false")
		operator.RefusedCluster(t, c.Leader(), why, "check", "--upgrade")
	}
	awaitLoading := func(n *testcluster.Node, why string) {
		t.Helper()
		c.Await("the node says why it does not serve", func() bool {
			v, _ := n.Try("GET", "k")
			return strings.HasPrefix(v.Str, "LOADING ") && strings.Contains(v.Str, why)
		})
	}

	toolsRefuse(release.AdviceOlder)
	p := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: []string{c.Leader().StandaloneAddr}})
	c.Await("the proxy says why it does not serve", func() bool {
		_, body := p.Get("/readyz")
		return strings.Contains(body, release.AdviceOlder)
	})
	operator.RefusedCluster(t, c.Leader(), release.AdviceOlder, "acl", "setuser", "app")
	operator.RefusedCluster(t, c.Leader(), release.AdviceOlder, "check", "--patience", "1h")
	checkJoinIsRefused(t, c.Leader())
	early := c.Followers()[0]
	restartAs(early, this)
	awaitLoading(early, release.AdviceOlder)
	operator.RefusedCluster(t, early, release.AdviceOlder, "check", "--upgrade")
	operator.RefusedCluster(t, early, release.AdviceOlder, "roll", "--restart-command", "false")
	c.Await("the old nodes are told", func() bool { return strings.Count(testnode.Logs(c), "the peer says: node") > 0 })

	restartAs(early, last)
	c.AwaitVoters(3)
	for _, n := range c.Nodes {
		if n != early {
			restartAs(n, last)
			c.AwaitVoters(3)
		}
	}
	toolsRefuse("the upgrade to 1.2.0 is not final")
	early = c.Followers()[0]
	restartAs(early, this)
	awaitLoading(early, release.AdviceNotFinal)
	if out, _, _ := operator.Cluster(t, c.Leader(), "status"); !strings.Contains(out, "the upgrade to 1.2.0 is not final") {
		t.Errorf("the status does not explain the node that waits:\n%s", out)
	}

	// The operator may have the tool of either release.
	operator.MustCluster(t, early, "config", "set", "auto-finalize-upgrade", "yes", "--force")
	advice := []string{"cluster", "config", "set", "auto-finalize-upgrade", "yes", "--force", "--addr", early.RespAddr}
	if out, err := exec.Command(last, advice...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	c.Await("the node serves", func() bool {
		v, _ := early.Try("GET", "k")
		return v.Str == "kept"
	})
	operator.MustCluster(t, c.Leader(), "check", "--upgrade")
	p.AwaitNodes(3)
	c.CheckDigests()
}

func checkJoinIsRefused(t *testing.T, leader *testcluster.Node) {
	other := testcluster.New(t, testcluster.Options{Nodes: 1})
	n := other.Add()
	n.ID = "newcomer"
	n.Launch("--join", leader.RespAddr)
	other.Await("the node says why it does not join", func() bool {
		return strings.Contains(testnode.Logs(other), "is refused, because "+release.AdviceOlder)
	})
	if members := testnode.MustStatus(t, leader).Members; len(members) != 3 {
		t.Errorf("the cluster has %d members", len(members))
	}
	other.Stop()
}
