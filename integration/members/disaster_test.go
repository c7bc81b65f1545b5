package members

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestMajorityLost loses two of three nodes under load and recovers the cluster from the third. Acknowledged writes
// must survive, and the lost nodes may return only without their old state.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: "secret"})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, Pause: time.Millisecond})
	load.AwaitAcks(pace.Scaled(500))
	survivor, lost := c.Leader(), c.Followers()
	for _, n := range lost {
		n.Kill9()
	}
	survivor.Kill9()
	testenv.Must(t, os.RemoveAll(lost[0].Dir))
	out, err := exec.Command(testcluster.Binary(t), "cluster", "recover", survivor.Dir, "--yes").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	testenv.Contains(t, string(out), "surely committed", "does not answer", "is a cluster of its own now")
	survivor.Flags = nil
	survivor.Restart()
	c.AwaitVoters(1)
	load.AwaitAcks(pace.Scaled(100))

	lost[0].Flags = []string{"--join", survivor.RespAddr}
	lost[0].Launch()
	lost[1].Flags = nil
	testenv.Contains(t, testnode.MustNotStart(t, lost[1]), "recovered without it", "--rejoin")
	lost[1].Restart("--rejoin") // it finds the others through its address book
	c.AwaitVoters(3)
	load.AwaitAcks(pace.Scaled(100))
	record := load.Stop()
	t.Log(record)
	record.Verify(c)
	c.CheckDigests()
}

// TestRejoin repairs a node with a corrupt log under load. The rejoin is refused while the cluster may still need the
// node's data.
func TestRejoin(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, Pause: time.Millisecond})
	load.AwaitAcks(pace.Scaled(200))
	victim, other := c.Followers()[0], c.Followers()[1]
	victim.AwaitCaughtUp()
	victim.Term()
	segment := testnode.NewestSegment(t, victim)
	testenv.FlipBit(t, segment, "SET")
	victim.Flags = nil
	testenv.Contains(t, testnode.MustNotStart(t, victim), "damaged", filepath.Dir(segment), "--rejoin")

	if !testing.Short() { // this refusal takes seconds; TestRejoinAlone has a quick one
		other.Kill9()
		testenv.Contains(t, testnode.MustNotStart(t, victim, "--rejoin"), "rejoin is refused", "majority")
		if _, err := os.Stat(segment); err != nil {
			t.Errorf("the data of a node that could not rejoin were touched: %v", err)
		}
		other.Restart()
	}
	load.AwaitAcks(pace.Scaled(100))
	rejoin(t, c, victim)
	victim.Term()
	victim.Restart("--rejoin") // the flag has no effect while the data is intact
	c.AwaitVoters(3)
	if n := strings.Count(victim.Log(), "this node's data is set aside"); n != 1 {
		t.Errorf("its data were set aside %d times", n)
	}
	record := load.Stop()
	t.Log(record)
	c.CheckDigests()
	record.VerifyAt(c, victim)
}

// TestRejoinAlone checks that --rejoin never discards the data of a single-node cluster.
func TestRejoinAlone(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Unchecked: true})
	n := c.Add()
	n.Restart("--bootstrap")
	c.AwaitVoters(1)
	n.Do("SET", "k", "v")
	n.Term()
	segment := testnode.NewestSegment(t, n)
	testenv.FlipBit(t, segment, "SET")
	testenv.Contains(t, testnode.MustNotStart(t, n, "--rejoin"), "rejoin is refused", "the only copy of the data")
	if _, err := os.Stat(segment); err != nil {
		t.Error(err)
	}
}
