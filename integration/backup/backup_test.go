package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// pairLoad atomically writes increasing numbers to pairs of keys. If the keys of a pair differ, two states were mixed.
type pairLoad struct {
	c    *testcluster.Cluster
	stop func()

	mu sync.Mutex
	// acked and sent hold each writer's last acknowledged and last sent number.
	acked, sent map[string]int
}

const pairWriters = 3

func startPairLoad(t *testing.T, c *testcluster.Cluster) *pairLoad {
	p := &pairLoad{c: c, acked: make(map[string]int), sent: make(map[string]int)}
	p.stop = pace.StartWorkers(t, pairWriters, p.write)
	return p
}

func (p *pairLoad) write(ctx context.Context, worker int) {
	name, addrs := fmt.Sprint("twin:", worker), p.c.Addrs()
	var conn *respclient.Conn
	for n, at := 1, 0; pace.Next(ctx); n++ {
		text := strconv.Itoa(n)
		p.note(p.sent, name, n)
		var v respclient.Value
		var err error
		if conn == nil {
			conn, err = respclient.Dial(addrs[at%len(addrs)])
		}
		if err == nil {
			v, err = conn.Do("MSET", name+":a", text, name+":b", text)
		}
		if err == nil && !v.IsError() {
			p.note(p.acked, name, n)
			continue
		}
		if conn != nil {
			_ = conn.Close()
			conn = nil
		}
		at++
	}
}

func (p *pairLoad) note(in map[string]int, name string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	in[name] = n
}

// await waits until every writer has completed a write that it began after this call.
func (p *pairLoad) await() {
	p.mu.Lock()
	from := make(map[string]int)
	for w := range pairWriters {
		name := fmt.Sprint("twin:", w)
		from[name] = p.sent[name]
	}
	p.mu.Unlock()
	p.c.Await("each writer has written", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for name, n := range from {
			if p.acked[name] <= n {
				return false
			}
		}
		return true
	})
}

// check verifies a server's pairs against what was sent. If exact is set, no acknowledged write may be missing.
func (p *pairLoad) check(t *testing.T, what string, do func(args ...string) respclient.Value, exact bool) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, acked := range p.acked {
		both := do("MGET", name+":a", name+":b").Strings() // atomic, because the writers may still run
		a, b := both[0], both[1]
		n, err := strconv.Atoi(a)
		if a != b || err != nil || n > p.sent[name] || exact && n < acked {
			t.Errorf("%s: %s has %q and %q; %d was acknowledged, %d sent", what, name, a, b, acked, p.sent[name])
		}
	}
}

// TestBackupAndRestore takes a backup from a follower and restores it, both under load. It restores without a fault,
// with the leader killed midway, and with a follower killed midway.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	blobs := pace.Scaled(24)
	rng := rand.NewChaCha8([32]byte{})
	blob := make([]byte, 512<<10)
	for i := range blobs {
		_, _ = rng.Read(blob)
		c.Do("SET", fmt.Sprint("blob:", i), string(blob))
	}
	load := startPairLoad(t, c)
	load.await()

	dir := t.TempDir()
	file := filepath.Join(dir, "backup.rdb")
	follower := c.Followers()[0]
	if output := operator.MustRun(t, "backup", "--addr", follower.RespAddr, "-o", file); !strings.Contains(output, "by node "+follower.ID) {
		t.Errorf("the backup is of another node: %s", output)
	}
	redis := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, file))
	load.check(t, "redis-server with the backup", func(args ...string) respclient.Value { return talk.MustDo(t, redis, args...) }, false)
	offset := pace.Scaled(7_000_000)
	flipped, want := flipBit(t, file, offset), fmt.Sprintf("at byte %d: bit 4 was flipped", offset)
	if output, status := operator.Run(t, "backup", "verify", file, flipped); status != 1 || !strings.Contains(output, want) || !strings.Contains(output, "whole") {
		t.Errorf("exit status %d", status)
	}
	if _, status := operator.Run(t, "restore", file, "--addr", follower.RespAddr); status != 1 {
		t.Error("data are replaced without a word")
	}
	if _, status := operator.Run(t, "restore", flipped, "--addr", follower.RespAddr, "--yes"); status != 1 || c.Do("EXISTS", "blob:0").Int != 1 {
		t.Error("a damaged backup was taken")
	}

	for _, victim := range testenv.Size([]string{"leader"}, []string{"nobody", "leader", "follower"}) {
		load.await()
		c.Do("FLUSHALL")
		c.Do("SET", "since", "1")
		load.await()
		restoreAndKill(t, c, file, victim)
		if v := c.Do("EXISTS", "since"); v.Int != 0 {
			t.Errorf("%s killed: what was written before the restore is there", victim)
		}
		if v := c.Do("STRLEN", fmt.Sprint("blob:", blobs-1)); v.Int != int64(len(blob)) {
			t.Errorf("%s killed: a value of the backup has %d bytes", victim, v.Int)
		}
		load.await()
		load.check(t, "the cluster", c.Do, false)
	}
	load.stop()
	load.check(t, "the cluster at last", c.Do, true)
	c.CheckDigests()
	c.KillAll()
	c.LaunchAll()
	c.AwaitVoters(3)
	load.check(t, "after a restart of all", c.Do, true)
	if v := c.Do("EXISTS", "since"); v.Int != 0 {
		t.Error("an old write has come back by the restart")
	}
	c.Do("SET", "later", "1")
	c.CheckDigests()
}

// restoreAndKill restores a backup and kills a node during the upload.
func restoreAndKill(t *testing.T, c *testcluster.Cluster, file, victim string) {
	t.Helper()
	lead, follower := c.Leader(), c.Followers()[0]
	restore := testcluster.Execute(t, "restore", filepath.Join(t.TempDir(), "log"),
		testcluster.Binary(t), "restore", file, "--yes", "--addr", lead.RespAddr)
	node := map[string]*testcluster.Node{"leader": lead, "follower": follower}[victim]
	if node != nil {
		c.AwaitWithin(testcluster.AwaitTimeout, "a part of the backup has arrived", func() bool {
			if !restore.Running() && restore.Wait().Code == 0 {
				restore.Relaunch() // it finished between two polls
			}
			v, err := lead.Try("REDOUBT", "RESTORE", "STATUS")
			var st struct{ Came int64 }
			return err == nil && json.Unmarshal([]byte(v.Str), &st) == nil && st.Came > 0
		})
		node.Kill9()
	}
	c.Await("the restore has finished", func() bool { return !restore.Running() })
	if exit := restore.Wait(); exit.Code != 0 {
		t.Fatalf("%s killed: exit status %d", victim, exit.Code)
	}
	if node != nil {
		node.Restart()
		c.AwaitVoters(3)
	}
}

// flipBit copies a file with bit 4 of one byte flipped, and returns the path of the copy.
func flipBit(t *testing.T, path string, at int) string {
	t.Helper()
	b := testenv.ReadFile(t, path)
	b[at] ^= 1 << 4
	testenv.Must(t, os.WriteFile(path+".flipped", b, 0o600))
	return path + ".flipped"
}

// TestRestoreIntoNewCluster checks that an empty cluster accepts a restore without confirmation, and that nodes that
// join later receive the data.
func TestRestoreIntoNewCluster(t *testing.T) {
	t.Parallel()
	redis := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	from := testcluster.Start(t, testcluster.Options{Nodes: 1, Password: "secret"}).Nodes[0]
	source := from.Dial()
	dataset.FillRedis(t, source, false)
	talk.SendAll(t, source, []string{"SELECT", "0"}, []string{"SCRIPT", "LOAD", "return 7"})
	file := filepath.Join(t.TempDir(), "backup.rdb")
	if _, status := operator.Run(t, "backup", "--addr", from.RespAddr, "-o", file); status != 1 {
		t.Error("a backup without the password")
	}
	operator.MustRun(t, "backup", "--addr", from.RespAddr, "--password", "secret", "-o", file)
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, file))

	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Password: "later"})
	operator.MustRun(t, "restore", file, "--addr", c.Nodes[0].RespAddr, "--password", "later")
	for range 2 {
		c.Join(c.Nodes[0])
	}
	c.AwaitVoters(3)
	c.CheckDigests()
	redoubt := c.Leader().Dial()
	if keys := dataset.Same(t, redis, redoubt); keys < testenv.Size(39, 45) {
		t.Errorf("only %d keys were compared", keys)
	}
	if v := talk.MustDo(t, redoubt, "EVALSHA", talk.MustDo(t, source, "SCRIPT", "LOAD", "return 7").Str, "0"); v.Int != 7 {
		t.Errorf("a script of the cache: %+v", v)
	}
}
