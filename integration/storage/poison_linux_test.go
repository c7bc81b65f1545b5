package storage

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// poisoned is a cluster under a memory limit that its nodes cannot know, with a supervisor that restarts them.
type poisoned struct {
	*testcluster.Cluster
	t     *testing.T
	limit int64
	index string // of the entry that the nodes are parked at
}

var poisonOptions = testcluster.Options{Nodes: 3, DefaultTimeouts: true}

// Each of these needs several times the limit. Shards refuse the first.
const (
	greedySort = "SORT {k}orders BY nosort GET {k}docu* STORE {k}report"
	greedyBits = "MULTI; SETBIT {k}report 2000000000 1; BITOP NOT {k}report {k}report; EXEC"
)

// poison sends commands, and waits until all nodes are parked.
func poison(t *testing.T, cluster *testcluster.Cluster, commands string) *poisoned {
	c := &poisoned{Cluster: cluster, t: t, limit: 80 << 20}
	c.Do("SET", "{k}document", strings.Repeat("x", 100_000))
	c.Do(append([]string{"RPUSH", "{k}orders"}, slices.Repeat([]string{"ment"}, 3000)...)...)
	for _, n := range c.Nodes {
		c.Await("the level is on the disk", func() bool {
			identity, _ := os.ReadFile(filepath.Join(n.Dir, "identity"))
			return strings.Contains(string(identity), `"level"`)
		})
	}
	testenv.Must(t, c.Leader().Dial().SendRaw([]byte(strings.ReplaceAll(commands+"; ", "; ", "\r\n"))))
	c.supervise(c.Nodes, func(n *testcluster.Node) bool { return strings.Contains(n.Log(), "died more than once") })
	out := c.cluster("status")
	testenv.Contains(t, out, "PARKED")
	c.index = regexp.MustCompile(`while applying entry (\d+) of 20`).FindStringSubmatch(out)[1]
	return c
}

// supervise kills and restarts nodes until done holds for all of them.
func (c *poisoned) supervise(nodes []*testcluster.Node, done func(*testcluster.Node) bool) {
	c.t.Helper()
	for end := time.Now().Add(testcluster.AwaitTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		all := true
		for _, n := range nodes {
			if testcluster.AnonymousMemory(n.Pid()) > c.limit {
				n.Kill9()
				n.Launch()
			}
			all = all && done(n)
		}
		if all {
			return
		}
	}
	c.t.Fatal("the nodes did not get there")
}

// cluster runs a subcommand of "redoubt cluster" and returns its output, whether it fails or not.
func (c *poisoned) cluster(args ...string) string {
	args = append([]string{"cluster", "--addr", c.Nodes[0].RespAddr}, args...)
	out, _ := exec.Command(testcluster.Binary(c.t), args...).CombinedOutput()
	return string(out)
}

func (c *poisoned) wantLengths(orders, report int64) {
	c.t.Helper()
	if o, r := c.Do("LLEN", "{k}orders").Int, c.Do("LLEN", "{k}report").Int; o != orders || r != report {
		c.t.Errorf("%d orders, %d in the report", o, r)
	}
}

func TestPoisonIsMadeVoid(t *testing.T) {
	t.Parallel()
	c := poison(t, testcluster.Start(t, poisonOptions), greedySort)
	testenv.Contains(t, c.cluster("void-entry", c.index), `(SORT "{k}orders" ...)`, "nothing was changed")
	c.Nodes[2].Kill9()
	testenv.Contains(t, c.cluster("void-entry", c.index, "--yes"), "node n3 cannot be asked")
	c.Nodes[2].Restart()
	testenv.Contains(t, c.cluster("void-entry", c.index, "--yes"), "is void")
	c.wantLengths(3000, 0)
	c.Join(c.Leader()) // It has no limit, and replays the log.
	c.AwaitVoters(4)
	c.Nodes[0].Kill9()
	c.Nodes[0].Restart()
	c.AwaitVoters(4)
	c.CheckDigests()
	// The node's log still has the entry, and a replay from there must skip it too.
	if found := operator.MustRun(t, "archive", "search", c.Nodes[1].Dir, "--keys", "{k}*r*"); strings.Contains(found, "SORT") ||
		!strings.Contains(found, "RPUSH") {
		t.Error("the replay differs from the cluster's history")
	}
}

func TestPoisonIsMadeVoidWithoutALostNode(t *testing.T) {
	testenv.FullOnly(t, "TestVoidEntryRetiresNodes")
	t.Parallel()
	c := poison(t, testcluster.Start(t, poisonOptions), greedySort)
	c.Nodes[2].Kill9()
	testenv.Contains(t, c.cluster("void-entry", c.index, "--yes", "--retire-and-risk-writes", "n3"), "is void")
	c.AwaitVoters(2)
	c.wantLengths(3000, 0)
}

func TestPoisonIsAppliedWithMoreMemory(t *testing.T) {
	testenv.FullOnly(t, "TestAcknowledgedEntryIsNeverVoid")
	t.Parallel()
	c := poison(t, testcluster.Start(t, poisonOptions), greedySort)
	testenv.Contains(t, c.cluster("retry-entry"), "try again")
	c.wantLengths(3000, 3000)
	testenv.Contains(t, c.cluster("void-entry", c.index, "--yes"), "has finished")
	c.Do("DEL", "{k}report")
}

func TestPoisonInAShard(t *testing.T) {
	testenv.FullOnly(t, "TestPoisonIsMadeVoid")
	t.Parallel()
	s := testcluster.StartShards(t, 2, poisonOptions)
	owner, other := s.All[0], s.All[1]
	if s.Owner("k") == other {
		owner, other = other, owner
	}
	c := poison(t, owner.Cluster, greedyBits)
	testenv.Contains(t, c.cluster("void-entry", c.index, "--yes"), "is void")
	slot := slots.Of([]byte("k"))
	s.Move(owner, other, slots.Range(slot, slot))
	c.Cluster = other.Cluster
	c.wantLengths(3000, 0)
}
