package migration

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// sentinelApp is an application that discovers Redis through Sentinel and writes continuously to database appDB.
type sentinelApp struct {
	client *redis.Client
	stop   func()
	mu     sync.Mutex
	acked  int // writes 1 to acked were acknowledged
	last   time.Time
	pause  time.Duration // the longest time from one acknowledged write to the next
}

const (
	appDB       = 2
	appPassword = "secret"
)

func startApp(t *testing.T, sentinel string) *sentinelApp {
	a := &sentinelApp{client: redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{sentinel}, DB: appDB, Password: appPassword,
	})}
	a.stop = pace.StartWorkers(t, 1, a.write)
	return a
}

func (a *sentinelApp) write(ctx context.Context, _ int) {
	defer a.client.Close()
	for n := 1; pace.Next(ctx); {
		if a.client.HSet(context.Background(), "app", strconv.Itoa(n), n).Err() != nil {
			continue // retry
		}
		a.mu.Lock()
		now := time.Now()
		if !a.last.IsZero() {
			a.pause = max(a.pause, now.Sub(a.last))
		}
		a.acked, a.last = n, now
		a.mu.Unlock()
		n++
	}
}

func (a *sentinelApp) writes() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acked
}

// awaitWrites waits until the application has written more, and returns its longest pause since the last call.
func (a *sentinelApp) awaitWrites(c *testcluster.Cluster) time.Duration {
	from := a.writes()
	c.Await("the application writes", func() bool { return a.writes() > from+pace.Scaled(20) })
	a.mu.Lock()
	defer a.mu.Unlock()
	pause := a.pause
	a.pause = 0
	return pause
}

// masterOf returns the master's address according to a Sentinel.
func masterOf(t *testing.T, sentinel *respclient.Conn) string {
	t.Helper()
	words := talk.MustDo(t, sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").Strings()
	return strings.Join(words, ":")
}

// awaitWatched waits until a Sentinel has subscribed to the hello channel of a Redis, which is how an import finds it.
func awaitWatched(t *testing.T, source *respclient.Conn) {
	t.Helper()
	testcluster.Await(t, "the Sentinel monitors the source", func() bool {
		return talk.MustDo(t, source, "PUBSUB", "NUMSUB", "__sentinel__:hello").Elems[1].Int == 1
	})
}

// infoOf returns INFO replication, or "" if a Sentinel kills the connection meanwhile.
func infoOf(t *testing.T, addr string) string {
	t.Helper()
	c := talk.Dial(t, addr)
	defer c.Close()
	_, _ = c.Do("AUTH", appPassword)
	v, _ := c.Do("INFO", "replication")
	return v.Str
}

// TestCutOverBehindSentinel migrates an unmodified application behind a real Sentinel to a cluster, importing from a
// replica. It then transfers the cluster's leadership.
func TestCutOverBehindSentinel(t *testing.T) {
	t.Parallel()
	master := startSource(t, "--masterauth", appPassword)
	host, port := talk.SplitAddr(t, master)
	replica := startSource(t, "--replicaof", host, port, "--masterauth", appPassword)
	for _, addr := range []string{master, replica} {
		talk.SendAll(t, talk.Dial(t, addr), []string{"CONFIG", "SET", "requirepass", appPassword})
	}
	sentinelAddr := oracle.StartSentinel(t, master)
	sentinel := talk.Dial(t, sentinelAddr)
	talk.SendAll(t, sentinel, []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "1000", "PUBLISH-PERIOD", testenv.Size("200", "2000")},
		[]string{"SENTINEL", "SET", "mymaster", "auth-pass", appPassword, "down-after-milliseconds", "5000"})
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: appPassword})
	importTo := func(args ...string) (output string, status int) {
		return operator.Import(t, append([]string{"redis://:" + appPassword + "@" + replica, "--addr", c.Nodes[1].RespAddr, "--password", appPassword}, args...)...)
	}
	app := startApp(t, sentinelAddr)
	app.awaitWrites(c)
	c.Await("the replica follows", func() bool {
		return strings.Contains(infoOf(t, replica), "master_link_status:up")
	})
	source := talk.Dial(t, master)
	talk.SendAll(t, source, []string{"AUTH", appPassword})
	awaitWatched(t, source)
	output, status := importTo("--check")
	for _, want := range []string{"the writes go to its master, " + master, "replica: " + replica, "Sentinel: " + sentinelAddr, "nothing stands in the way"} {
		if status != 0 || !strings.Contains(output, want) {
			t.Errorf("--check: exit status %d, without %q", status, want)
		}
	}
	if output, status := importTo("--cut-over"); status != 0 {
		t.Fatalf("exit status %d: %s", status, output)
	}
	t.Logf("at the cut-over the application wrote nothing for %s", app.awaitWrites(c))
	if at, lead := masterOf(t, sentinel), c.Leader().RespAddr; at != lead {
		t.Errorf("the Sentinel has the master at %s, the leader is at %s", at, lead)
	}
	lead := c.Leader()
	c.Await("the old Redis is a replica of the cluster", func() bool {
		info := infoOf(t, master)
		return strings.Contains(info, "role:slave") && strings.Contains(info, "slave_priority:0\r\n") && strings.Contains(info, "master_link_status:up")
	})
	if output, status := importTo("--remove-all-data", "--cut-over"); status == 0 || !strings.Contains(output, "Redoubt") {
		t.Errorf("the command is given again: exit status %d, %s", status, output)
	}
	mHost, mPort := talk.SplitAddr(t, master)
	if v, err := lead.Try("REDOUBT", "IMPORT", mHost, mPort, "REPLACE"); err == nil || !strings.Contains(err.Error(), "replica of this cluster") {
		t.Errorf("an import from the cluster's own replica: %v, %v", v, err)
	}
	lead.Do("FAILOVER")
	c.Await("another node leads", func() bool { return c.Leader() != lead })
	next := c.Leader()
	c.Await("the Sentinel follows", func() bool { return masterOf(t, sentinel) == next.RespAddr })
	t.Logf("at the change of leader it wrote nothing for %s", app.awaitWrites(c))
	app.stop()
	if is := c.Leader(); is != next {
		t.Errorf("leadership was given to %s, and went on to %s", next.ID, is.ID)
	}
	redoubt := next.Dial()
	talk.SendAll(t, redoubt, []string{"SELECT", strconv.Itoa(appDB)})
	if n := talk.MustDo(t, redoubt, "HLEN", "app").Int; n < int64(app.acked) {
		t.Errorf("%d writes were acknowledged, the cluster has %d", app.acked, n)
	}
}

// TestLeaderDiesAtCutOver checks that a Sentinel learns of the next leader even before it knows the other nodes.
func TestLeaderDiesAtCutOver(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	master := startSource(t)
	sentinel, source := talk.Dial(t, oracle.StartSentinel(t, master)), talk.Dial(t, master)
	talk.SendAll(t, sentinel, []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "600000", "PUBLISH-PERIOD", "200"},
		[]string{"SENTINEL", "SET", "mymaster", "down-after-milliseconds", "600000"})
	awaitWatched(t, source)
	lead := c.Leader()
	cmd := exec.CommandContext(t.Context(), testcluster.Binary(t), "import", master, "--addr", lead.RespAddr, "--cut-over")
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	testenv.Must(t, cmd.Start())
	c.Await("the Sentinel names the leader", func() bool { return masterOf(t, sentinel) == lead.RespAddr })
	lead.Kill9()
	c.Await("the Sentinel names the next leader", func() bool { return masterOf(t, sentinel) == c.Leader().RespAddr })
	talk.SendAll(t, sentinel, []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "100"})
	if err := cmd.Wait(); err != nil || !strings.Contains(output.String(), "from now on the cluster tells") {
		t.Errorf("%v: %s", err, output.String())
	}
}

// TestImportFailedOver checks that an import follows a Sentinel failover of its source.
func TestImportFailedOver(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	host, port := talk.SplitAddr(t, master)
	replica := startSource(t, "--replicaof", host, port)
	sentinelAddr := oracle.StartSentinel(t, master)
	sentinel := talk.Dial(t, sentinelAddr)
	talk.SendAll(t, sentinel, []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "200"})
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	replicaOfSource(t, c, master)
	awaitLink(c)
	c.Await("the Sentinel knows both replicas", func() bool {
		all := oracle.Instances(t, sentinelAddr, "REPLICAS", "mymaster") // the importing leader is not announced
		return len(all) == 1 && strings.Contains(all[0], "master-link-status=ok") &&
			strings.Contains(strings.Join(talk.MustDo(t, sentinel, "SENTINEL", "MASTER", "mymaster").Strings(), " "), "num-slaves 2")
	})
	c.Await("it fails over", func() bool { return talk.MustDo(t, sentinel, "SENTINEL", "FAILOVER", "mymaster").Str == "OK" })
	c.Await("the replica is the master", func() bool { return masterOf(t, sentinel) == replica })
	_, newPort := talk.SplitAddr(t, replica)
	c.Await("the import has gone on there", func() bool {
		info := c.Leader().Fields("replication")
		return info["master_port"] == newPort && info["master_link_status"] == "up"
	})
	talk.SendAll(t, talk.Dial(t, replica), []string{"SET", "late", "1"})
	c.Await("what is written there is here", func() bool {
		v, err := c.Leader().Try("GET", "late")
		return err == nil && v.Str == "1"
	})
	operator.MustRun(t, "import", "redis://"+replica, "--addr", c.Nodes[0].RespAddr, "--cut-over")
}

// TestCutOverRefuses checks that a cut-over that would lose writes is refused and leaves the source writable.
func TestCutOverRefuses(t *testing.T) {
	t.Parallel()
	// The backlog holds the large write below. Otherwise a retry would get the value by a full sync, and end the block.
	addr := startSource(t, "--repl-backlog-size", "16mb")
	other := startSource(t) // on the same host
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--raft-max-entry-bytes", "2097152"}})
	to := []string{"--addr", c.Nodes[0].RespAddr}
	source := talk.Dial(t, addr)
	talk.SendAll(t, source, []string{"SET", "k", "v"})
	refused := func(what string, words []string, want ...string) {
		t.Helper()
		output, status := operator.Import(t, slices.Concat(words, to)...)
		for _, w := range want {
			if status == 0 || !strings.Contains(output, w) {
				t.Errorf("%s: exit status %d, %q; want %q", what, status, output, w)
			}
		}
		talk.SendAll(t, source, []string{"SET", "k", "v"})
	}
	if output, status := operator.Import(t, slices.Concat([]string{addr}, to)...); status != 0 { // redis:// is implied
		t.Fatalf("exit status %d: %s", status, output)
	}
	refused("another Redis of the host", []string{"redis://" + other, "--cut-over"}, "another Redis", "--stop")
	if !testing.Short() { // the source has to allocate 512 MiB
		talk.SendAll(t, source, []string{"CONFIG", "SET", "proto-max-bulk-len", "1gb"},
			[]string{"SETRANGE", "longest", strconv.Itoa(512 << 20), "x"}, []string{"DEL", "longest"})
		c.Await("it has failed here", func() bool { return c.Leader().Info("replication", "import_failed_commands") == "1" })
		refused("a write that failed here", []string{"redis://" + addr, "--cut-over"}, "SETRANGE", "longest", "--lose-failed-writes")
	}
	talk.SendAll(t, source, []string{"SET", "large", strings.Repeat("x", 3<<20)})
	c.Await("the import is blocked", func() bool { return c.Leader().Info("replication", "import_blocked") == "1" })
	refused("a value over the limit", []string{"redis://" + addr, "--cut-over"}, "SET", "large", "raft-max-entry-bytes")
	if output, status := operator.Import(t, slices.Concat([]string{"--stop"}, to)...); status != 0 {
		t.Errorf("exit status %d: %s", status, output)
	}
	c.Do("SET", "k", "own")
	refused("a cluster with data", []string{"redis://" + addr}, "--remove-all-data")
	refused("a cut-over after the end", []string{"redis://" + addr, "--cut-over"}, "starts a new import", "only copy")
	if output, status := operator.Import(t, slices.Concat([]string{"redis://" + addr, "--check"}, to)...); status == 0 || !strings.Contains(output, "holds data") {
		t.Errorf("exit status %d: %s", status, output)
	}
}

// TestMissingWritesOutliveTheLeader checks that no leader ends a blocked import as if it were complete, although the
// source cannot be asked, and that the import recovers once the writes can be applied.
func TestMissingWritesOutliveTheLeader(t *testing.T) {
	t.Parallel()
	addr := startSource(t, "--repl-backlog-size", "16mb")
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--raft-max-entry-bytes", "2097152"}})
	operator.MustRun(t, "import", addr, "--addr", c.Nodes[0].RespAddr)
	source := talk.Dial(t, addr)
	large := strings.Repeat("x", 3<<20)
	talk.SendAll(t, source, []string{"SET", "large", large})
	c.Await("the import is blocked", func() bool { return c.Leader().Info("replication", "import_blocked") == "1" })
	talk.SendAll(t, source, []string{"CONFIG", "SET", "requirepass", "keeps the cluster out"})
	awaitRefusal := func(when string) {
		t.Helper()
		c.Await("the leader names the missing writes "+when, func() bool {
			_, err := c.Leader().Try("REPLICAOF", "NO", "ONE")
			return err != nil && strings.Contains(err.Error(), "latest writes are missing")
		})
	}
	c.Leader().Kill9()
	awaitRefusal("after a failover")
	for _, n := range c.Up() {
		n.Do("SAVE")
	}
	c.KillAll()
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, "--raft-max-entry-bytes", "8388608")
	}
	c.LaunchAll()
	awaitRefusal("after a restart of all nodes")
	talk.SendAll(t, source, []string{"CONFIG", "SET", "requirepass", ""})
	operator.MustRun(t, "import", addr, "--addr", c.Leader().RespAddr, "--cut-over")
	if got := c.Do("GET", "large").Str; got != large {
		t.Errorf("the value has %d bytes and differs from the source's", len(got))
	}
	c.CheckDigests()
}

// TestImportWithoutPsync checks the key-by-key copy of a Redis that has PSYNC disabled, as managed services do.
func TestImportWithoutPsync(t *testing.T) {
	t.Parallel()
	addr := startSource(t, "--rename-command", "PSYNC", "", "--rename-command", "SYNC", "", "--enable-debug-command", "yes")
	source := talk.Dial(t, addr)
	dataset.FillRedis(t, source, false)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	host, port, _ := net.SplitHostPort(addr)
	if v, err := c.Leader().Try("REPLICAOF", host, port); err == nil || !strings.HasPrefix(err.Error(), "NOPSYNC") {
		t.Errorf("REPLICAOF: %v, %v", v, err)
	}
	if output, status := operator.Import(t, "redis://"+addr, "--addr", c.Nodes[0].RespAddr); status != 0 || !strings.Contains(output, "may be missed") {
		t.Fatalf("exit status %d: %s", status, output)
	}
	redoubt := c.Leader().Dial()
	t.Logf("%d keys compared", dataset.Same(t, source, redoubt))
	talk.MustDo(t, source, "ACL", "SETUSER", "reader", "on", ">pw", "~*", "+@all", "-function")
	warnings, _ := operator.Import(t, "redis://reader:pw@"+addr, "--addr", c.Nodes[0].RespAddr, "--replace")
	testenv.Contains(t, warnings, "function libraries are not copied", "NOPERM")
	talk.SendAll(t, source, []string{"CONFIG", "SET", "notify-keyspace-events", "KA"}, []string{"SELECT", "3"}, []string{"SET", "stays", "1"}, []string{"SET", "goes", "1"})
	cmd := exec.Command(testcluster.Binary(t), "import", "redis://"+addr, "--addr", c.Nodes[0].RespAddr, "--replace")
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	testenv.Must(t, cmd.Start())
	talk.SendAll(t, redoubt, []string{"SELECT", "3"})
	c.Await("the copy has the database's last key", func() bool { return talk.MustDo(t, redoubt, "EXISTS", "stays", "goes").Int == 2 })
	talk.SendAll(t, source, []string{"SET", "stays", "2"}, []string{"DEL", "goes"}, []string{"RPUSH", "new", "a"})
	c.Await("changes are followed", func() bool {
		return talk.MustDo(t, redoubt, "EXISTS", "goes", "new").Int == 1 && talk.MustDo(t, redoubt, "GET", "stays").Str == "2"
	})
	talk.SendAll(t, source, []string{"SET", "stays", "3"})
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("%v: %s", err, output.String())
	}
	t.Logf("%d keys compared after %s", dataset.Same(t, source, redoubt), output.String())
}

// An import from a replica of the cluster's own replica would erase the data, also while their link is down.
func TestImportRefusesAnIndirectReplica(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	c.Do("SET", "k", "v")
	host, port := talk.SplitAddr(t, c.Nodes[0].RespAddr)
	host, port = talk.SplitAddr(t, startSource(t, "--replicaof", host, port))
	source := startSource(t, "--replicaof", host, port, "--masterauth", "keeps the link down")
	output, status := operator.Import(t, "redis://"+source, "--addr", c.Nodes[0].RespAddr, "--remove-all-data")
	if status == 0 || !strings.Contains(output, "replica of a Redoubt cluster") || c.Leader().Info("replication", "role") != "master" {
		t.Errorf("exit status %d: %s", status, output)
	}
}
