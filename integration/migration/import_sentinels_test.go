package migration

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startWatchedRedis returns the address of a Redis, and connections to it and to its Sentinel.
func startWatchedRedis(t *testing.T) (addr string, source, sentinel *respclient.Conn) {
	addr = startSource(t)
	source, sentinel = talk.Dial(t, addr), talk.Dial(t, oracle.StartSentinel(t, addr))
	talk.SendAll(t, sentinel, []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "500", "PUBLISH-PERIOD", "200"})
	awaitWatched(t, source)
	return addr, source, sentinel
}

func TestCutOverComparesLogins(t *testing.T) {
	t.Parallel()
	addr, source, sentinel := startWatchedRedis(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Password: "own", Unchecked: true})
	cutOver := []string{"import", addr, "--addr", c.Leader().RespAddr, "-a", "own", "--cut-over"}
	operator.MustFail(t, "clients and Sentinels send none", cutOver...)
	admin := c.Leader().Dial()
	talk.MustDo(t, admin, "ACL", "SETUSER", "default", "nopass")
	talk.SendAll(t, source, strings.Fields("ACL SETUSER shop on >pw ~* +@all"), []string{"AUTH", "shop", "pw"})
	talk.MustDo(t, admin, "ACL", "SETUSER", "shop", "on", ">other")
	operator.MustFail(t, `the user "shop"`, cutOver...)
	talk.SendAll(t, source, []string{"SET", "k", "v"})
	talk.MustDo(t, admin, "ACL", "SETUSER", "shop", ">pw")
	operator.MustRun(t, cutOver...)
	if n := len(talk.MustDo(t, sentinel, "SENTINEL", "MASTERS").Elems); n != 1 {
		t.Errorf("the Sentinel is left with %d masters", n)
	}
}

func TestCutOverBehindSentinelWithAPassword(t *testing.T) {
	testenv.FullOnly(t, "TestCutOverBehindSentinel")
	t.Parallel()
	addr, _, sentinel := startWatchedRedis(t)
	talk.SendAll(t, sentinel, []string{"ACL", "SETUSER", "default", ">own"})
	to := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader().RespAddr
	dryRun := exec.Command(testcluster.Binary(t), "import", addr, "--addr", to, "--dry-run")
	dryRun.Env = append(dryRun.Environ(), "REDOUBT_SOURCE_SENTINEL_PASSWORD=own")
	if output, err := dryRun.CombinedOutput(); err != nil || strings.Contains(string(output), "NOT known") {
		t.Errorf("%v: %s", err, output)
	}
	output, status := operator.Import(t, addr, "--addr", to, "--cut-over")
	if status != 0 || !strings.Contains(output, "NOT known") || masterOf(t, sentinel) != to {
		t.Errorf("exit status %d: %s", status, output)
	}
}

// The Sentinel knows INFO by another name for this master, which no check can see beforehand.
func TestStrandedSentinelsGetTheWayBack(t *testing.T) {
	testenv.FullOnly(t, "TestCutOverComparesLogins; it waits for a timeout")
	t.Parallel()
	addr, _, sentinel := startWatchedRedis(t)
	talk.SendAll(t, sentinel, strings.Fields("SENTINEL SET mymaster rename-command INFO unknown"))
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	output, status := operator.Import(t, addr, "--addr", c.Leader().RespAddr, "--cut-over")
	if status == 0 || !strings.Contains(output, "NO MASTER") {
		t.Fatalf("exit status %d: %s", status, output)
	}
	source := talk.Dial(t, addr)
	for _, step := range regexp.MustCompile(`(?m)^\d\. On (.*): (.*)$`).FindAllStringSubmatch(output, -1) {
		if step[1] == "each Sentinel" {
			talk.SendAll(t, sentinel, strings.Fields(step[2]))
		} else if step[1] != "its replicas" {
			talk.SendAll(t, source, strings.Fields(step[2]))
		}
	}
	if now := masterOf(t, sentinel); now != addr {
		t.Errorf("the master is %s", now)
	}
	talk.SendAll(t, source, []string{"SET", "k", "v"})
}

// A Sentinel may promote any replica that it lists, whether or not the cut-over tells it of the cluster.
func TestCutOverFencesEachReplicaThatSentinelsList(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, to string, _ bool) {
		addr, _, sentinel := startWatchedRedis(t)
		host, port := talk.SplitAddr(t, addr)
		replica := startRestartable(t, "--replicaof", host, port)
		testcluster.Await(t, "the Sentinel lists the replica", func() bool {
			return len(talk.MustDo(t, sentinel, "SENTINEL", "SLAVES", "mymaster").Elems) > 0
		})
		_, _ = talk.Dial(t, replica.addr).Do("SHUTDOWN", "NOSAVE") // The connection ends in place of a reply.
		replica.process.Wait()
		cutOver := []string{"import", addr, "--addr", to, "--cut-over", "--leave-sentinels", "--remove-all-data"}
		operator.MustFail(t, "its replica "+replica.addr, cutOver...)
		wantReply(t, addr, "SET k 1", "OK")
		replica.start()
		operator.MustRun(t, cutOver...)
		ask(t, replica.addr, "REPLICAOF NO ONE")
		wantReply(t, replica.addr, "SET k 2", "NOREPLICAS")
	})
}
