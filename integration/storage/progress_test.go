package storage

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestStuckFollower has a follower of an idle cluster miss one entry, because its disk is full.
func TestStuckFollower(t *testing.T) {
	testenv.FullOnly(t, "TestFollowerLacksOneEntry")
	t.Parallel()
	c, disks := startOnSmallDisks(t, 1, "--disk-reserve-bytes", "16mb")
	full, leader := c.Nodes[0], c.Nodes[1]
	operator.MustCluster(t, leader, "transfer-leader", "--to", leader.ID)
	web := testcluster.FreeAddr(t)
	_, port := talk.SplitAddr(t, web)
	full.Term()
	full.Restart("--http-port", port)
	operator.MustCluster(t, leader, "check", "--patience", "1m")
	get := func(path string) (int, string) {
		resp, err := http.Get("http://" + web + path)
		testenv.Must(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		testenv.Must(t, err)
		return resp.StatusCode, string(body)
	}

	if os.WriteFile(filepath.Join(disks[0].dir, "ballast"), make([]byte, smallDiskBytes()), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	c.Await("the follower finds its disk full", func() bool { return lowOnDisk(full) })
	c.Do("SET", "k", "v")
	for _, n := range c.Nodes {
		c.Await(n.ID+" calls it stuck", func() bool {
			st := testnode.MustStatus(t, n)
			m, _ := st.Member(full.ID)
			return st.CanLose == 0 && strings.Contains(strings.Join(m.Problems, "; "), "its disk is too full to take entries")
		})
	}
	c.Await("it is not ready", func() bool {
		code, why := get("/readyz")
		return code == http.StatusServiceUnavailable && strings.Contains(why, "stuck")
	})
	if code, why := get("/healthz"); code != http.StatusOK {
		t.Errorf("/healthz: %d %s", code, why)
	}
	_, metrics := get("/metrics")
	testenv.Contains(t, metrics, "\nredoubt_stuck 1\n")
	for _, command := range [][]string{{"check"}, {"roll", "--allow-pause", "--restart-command", "true"}} {
		if out, errs, code := operator.Cluster(t, leader, command...); code == 0 || !strings.Contains(errs, full.ID+" is not healthy") {
			t.Errorf("%s ends with %d: %s%s", command[0], code, out, errs)
		}
	}

	disks[0].enlarge()
	operator.MustCluster(t, leader, "check", "--patience", "1m")
	if code, why := get("/readyz"); code != http.StatusOK {
		t.Errorf("/readyz: %d %s", code, why)
	}
}

// TestSmallWitnessIsNamed adds a witness with less memory than the others, which lowers the budget of all.
func TestSmallWitnessIsNamed(t *testing.T) {
	testenv.FullOnly(t, "TestBottleneck")
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, Flags: []string{"--maxmemory", "1gb"}})
	t.Setenv("GOMEMLIMIT", "115MiB")
	witness := c.Add()
	witness.Flags = []string{"--witness", "--join", c.Nodes[0].RespAddr}
	witness.Launch()
	c.AwaitVoters(3)
	c.Await("the status names the witness", func() bool {
		return strings.Contains(operator.MustCluster(t, c.Nodes[0], "status"), "the memory budget is set by "+witness.ID)
	})
}
