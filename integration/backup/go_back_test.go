package backup

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// awaitPosition returns the position of the first command of a name, once the history has it.
func awaitPosition(t *testing.T, command string, source ...string) string {
	t.Helper()
	var found struct{ Matches []struct{ Position string } }
	var err error
	testcluster.Await(t, "the history has "+command, func() bool {
		err = operator.RunJSON(t, &found, append([]string{"archive", "search", "--command", command}, source...)...)
		return len(found.Matches) > 0
	}, func() string { return fmt.Sprint(err) })
	return found.Matches[0].Position
}

// All nodes are lost. Their replacement has the same settings, and so the same archive, which is encrypted.
func TestRestoreAfterADisaster(t *testing.T) {
	testenv.FullOnly(t, "TestArchiveOutlivesTheCluster and TestPageReadme")
	t.Parallel()
	//lint:ignore SA1019 Existing archives have classic keys.
	key, err := age.GenerateX25519Identity()
	testenv.Must(t, err)
	keyFile := testenv.WriteFile(t, filepath.Join(t.TempDir(), "archive.key"), key.String())
	url := objstore.FolderURL(t.TempDir())
	o := testcluster.Options{Nodes: 1, Unchecked: true, Flags: []string{
		"--archive-url", url, "--archive-interval", "20ms", "--archive-recipient", key.Recipient().String(),
	}}
	old := testcluster.Start(t, o)
	testnode.AwaitArchive(t, old.Leader())
	dataset.FillRedis(t, old.Leader().Dial(), false)
	old.Do("SET", "session", "1", "PX", "600000")
	old.Do("HSET", "cart", "book", "1")
	redis, file := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes")), filepath.Join(t.TempDir(), "dump.rdb")
	operator.MustRun(t, "export", "--addr", old.Leader().RespAddr, "-o", file)
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, file))
	old.Do("UNLINK", "cart")
	position := awaitPosition(t, "UNLINK", url, "--identity", keyFile)
	old.KillAll()

	testenv.Contains(t, operator.MustRun(t, "archive", "status", url), "encrypted", "(current, 1 base)", "from 20")
	testenv.Contains(t, operator.MustRun(t, "archive", "verify", url, "--identity", keyFile), ": whole")
	operator.MustFail(t, "--identity", "archive", "verify", url)
	testenv.Contains(t, operator.MustRun(t, "archive", "verify", url, "--checksums-only"), "only checksums were verified")
	moment := []string{"--identity", keyFile, "--before", position}

	addr, log := testcluster.FreeAddr(t), filepath.Join(t.TempDir(), "serve.log")
	host, port, _ := net.SplitHostPort(addr)
	serve := testcluster.Execute(t, "serve", log,
		append([]string{testcluster.Binary(t), "archive", "serve", url, "--bind", host, "--port", port}, moment...)...)
	testnode.AwaitText(t, log, "Serving it read-only")
	past := talk.Dial(t, addr)
	left := talk.MustDo(t, past, "PTTL", "session").Int
	if v, err := past.Do("DEL", "cart"); err != nil || !strings.HasPrefix(v.Str, "READONLY") {
		t.Errorf("a write: %v, %v", v, err)
	}
	operator.MustRun(t, append([]string{"export", "--archive", url, "-o", file}, moment...)...)
	if now := talk.MustDo(t, past, "PTTL", "session").Int; now != left || talk.MustDo(t, past, "HLEN", "cart").Int != 1 {
		t.Errorf("the time to live went from %d to %d, or the key is missing", left, now)
	}
	serve.Term()

	fresh := testcluster.Start(t, o).Leader()
	testnode.AwaitArchive(t, fresh)
	restore := []string{"restore", "--addr", fresh.RespAddr, "--archive", url, "--identity", keyFile}
	operator.MustFail(t, "it is empty", append(restore, "--to-time", "")...)
	var result struct {
		Cluster string
		Written int `json:"keys_written"`
	}
	testenv.Must(t, operator.RunJSON(t, &result, append(restore, "--dry-run")...))
	if keys := fresh.Do("DBSIZE").Int; keys != 0 || result.Written != 0 {
		t.Errorf("a dry run has left %d keys: %+v", keys, result)
	}
	operator.MustRun(t, restore...)
	operator.MustFail(t, "holds data", restore...)
	operator.MustFail(t, "--cluster", append(restore, "--yes")...)

	restore = append(restore, "--cluster", result.Cluster, "--before", position, "--keys", "cart")
	fresh.Do("SET", "cart", "newer")
	testenv.Contains(t, operator.MustRun(t, append(restore, "--only-missing")...), "0 keys restored", "1 in the cluster already")
	operator.MustFail(t, "holds data", restore...)
	testenv.Contains(t, operator.MustRun(t, append(restore, "--yes")...), "1 key restored")
	dataset.Same(t, redis, fresh.Dial())
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, file))
	dataset.Same(t, redis, fresh.Dial())
}

// The archive alone cannot tell a cluster that has stopped uploading from an idle one.
func TestRestoreRefusesATimeThatTheArchiveLacks(t *testing.T) {
	testenv.FullOnly(t, "TestExtractFindsTheMoment in internal/app/tools/pitr")
	s3test.Setenv(t)
	bucket := s3test.NewServer()
	defer bucket.Close()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: []string{"--archive-url", bucket.URL("")}})
	c.Do("SET", "a", "1")
	restore := []string{"restore", "--addr", c.Leader().RespAddr, "--archive", bucket.URL(""), "--dry-run"}
	testnode.AwaitArchive(t, c.Leader())
	c.Do("SET", "b", "1")
	testenv.Contains(t, operator.MustRun(t, append(restore, "--to-time", "now")...), "2 keys")
	bucket.SetFault(func(_ context.Context, op s3test.Op, _ string) error {
		if op == s3test.Put {
			return s3test.Error{Status: 403, Code: "AccessDenied"}
		}
		return nil
	})
	c.Do("SET", "c", "1")
	operator.MustFail(t, "have not reached the archive", append(restore, "--to-time", "now")...)
	operator.MustFail(t, "--lose-recent-writes", restore...)
	testenv.Contains(t, operator.MustRun(t, append(restore, "--lose-recent-writes")...), "warning: the archive lacks the writes")
}

// Nobody has set up an archive. The node keeps running, and its log no longer begins with the first entry.
func TestGoBackFromADataDirectory(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"wal", "boltdb"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			flags := []string{"--log-store", store, "--trailing-logs", "2"}
			c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: flags})
			n := c.Leader()
			for i := range 12 {
				c.Do("INCR", "n")
				if i == 4 || i == 9 {
					c.Do("SAVE")
				}
			}
			c.Do("EVAL", "return redis.call('del', 'n')", "0")
			load := c.StartLoad(testcluster.LoadOptions{Writers: 1, Pause: 10 * time.Millisecond})
			load.AwaitAcks(1)
			position := awaitPosition(t, "DEL", n.Dir, "--keys", "n")
			restore := []string{"restore", "--addr", n.RespAddr, "--archive", n.Dir, "--only-missing", "--before"}
			operator.MustFail(t, "begins later", append(restore, "5")...)
			operator.MustRun(t, append(restore, position)...)
			load.Stop().Verify(c)
			if c.Do("GET", "n").Str != "12" {
				t.Errorf("n is %v", c.Do("GET", "n"))
			}
			operator.MustRun(t, "archive", "verify", n.Dir)
		})
	}
}

// sequence writes one new key after the other to whichever shard owns it, and notes the times.
type sequence struct {
	sent, acked []int64
}

func (q *sequence) run(t *testing.T, addr string, stop <-chan struct{}) {
	conns := map[string]*respclient.Conn{}
	for {
		select {
		case <-stop:
			return
		default:
		}
		if conns[addr] == nil {
			conns[addr] = talk.Dial(t, addr)
		}
		sent := time.Now().UnixMilli()
		switch v, err := conns[addr].Do("SET", fmt.Sprint("seq:", len(q.acked)), "1"); {
		case strings.HasPrefix(v.Str, "MOVED"):
			addr = strings.Fields(v.Str)[2]
		case v.Str == "OK":
			q.sent, q.acked = append(q.sent, sent), append(q.acked, time.Now().UnixMilli())
		case !strings.HasPrefix(v.Str, "TRYAGAIN"):
			t.Errorf("SET: %v, %v", v, err)
			return
		}
	}
}

// TestMomentOfShardsInAMove restores moments of a move under load into clusters with fewer and more shards.
func TestMomentOfShardsInAMove(t *testing.T) {
	testenv.FullOnly(t, "the moments of a move in internal/app/tools/pitr")
	t.Parallel()
	launcher.Reserve(t, 6)
	url := objstore.FolderURL(t.TempDir())
	o := testcluster.Options{Nodes: 1, Flags: []string{"--archive-url", url, "--archive-interval", "20ms"}}
	s := testcluster.StartShards(t, 2, o)
	for _, shard := range s.All {
		testnode.AwaitArchive(t, shard.Leader())
	}
	var q sequence
	var writer sync.WaitGroup
	addr, stop := testnode.AnyAddr(s), make(chan struct{})
	writer.Go(func() { q.run(t, addr, stop) })
	end := sync.OnceFunc(func() { close(stop); writer.Wait() })
	defer end()
	s.All[0].Await("there are keys", func() bool { return s.All[0].Do("DBSIZE").Int > 50 })
	m := s.AwaitMigration(s.Migrate(s.All[0], s.All[1], slots.Range(0, 6000)))
	s.AwaitIdle()
	end()
	// Other shards go to the millisecond before a position.
	s.All[0].Await("the last write's millisecond is over", func() bool {
		return time.Now().UnixMilli() > q.acked[len(q.acked)-1]+2
	})
	for _, shard := range s.All {
		shard.Do("FLUSHALL")
		awaitPosition(t, "FLUSHALL", url, "--shard", shard.ID)
	}

	one := testcluster.StartShards(t, 1, testcluster.Options{Nodes: 1})
	three := testcluster.StartShards(t, 3, testcluster.Options{Nodes: 1})
	restore := func(into *testcluster.Shards, least, most int, args ...string) {
		t.Helper()
		operator.MustRun(t, append([]string{"restore", "--yes", "--addr", testnode.AnyAddr(into)}, args...)...)
		have := map[string]int{}
		for _, shard := range into.All {
			for _, key := range shard.Do("KEYS", "*").Strings() {
				have[key]++
			}
		}
		for key, times := range have {
			if n, _ := strconv.Atoi(strings.TrimPrefix(key, "seq:")); times != 1 || n >= len(have) {
				t.Fatalf("%q: %s is there %d times, among %d keys", args, key, times, len(have))
			}
		}
		if len(have) < least || len(have) > most {
			t.Errorf("%q: %d keys, want %d to %d", args, len(have), least, most)
		}
	}
	upTo := func(times []int64, at int64) (n int) {
		for n < len(times) && times[n] <= at {
			n++
		}
		return n
	}
	for i, at := range []int64{m.StartedAt, (m.StartedAt + m.UpdatedAt) / 2, m.UpdatedAt - 1, m.UpdatedAt} {
		// Log time is rounded, and may differ that much from this clock.
		restore([]*testcluster.Shards{three, one}[i%2], upTo(q.acked, at-2), upTo(q.sent, at+2),
			"--archive", url, "--to-time", fmt.Sprint(at))
	}
	all, dirs := len(q.acked), s.All[0].Leader().Dir+","+s.All[1].Leader().Dir
	operator.MustFail(t, "other shards are missing", "restore", "--yes", "--addr", addr, "--archive", s.All[0].Leader().Dir)
	restore(s, all, all, "--archive", dirs, "--only-missing", "--before", awaitPosition(t, "FLUSHALL", dirs))
}
