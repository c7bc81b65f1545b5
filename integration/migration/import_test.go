package migration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestImportFiles imports an RDB file, a multi-part AOF and a single-file AOF, and compares the result with Redis.
func TestImportFiles(t *testing.T) {
	t.Parallel()
	for _, preamble := range []string{"yes", "no"} {
		redis := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes", "--appendonly", "yes", "--aof-use-rdb-preamble", preamble,
			"--aof-timestamp-enabled", "yes", "--auto-aof-rewrite-percentage", "0"))
		talk.SendAll(t, redis, []string{"RPUSH", "early", "a", "b"}, []string{"SET", "counter", "5"}, []string{"BGREWRITEAOF"})
		testcluster.Await(t, "the AOF is rewritten", func() bool {
			return strings.Contains(talk.MustDo(t, redis, "INFO", "persistence").Str, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
		})
		dataset.FillRedis(t, redis, preamble == "yes")
		talk.SendAll(t, redis, []string{"RPUSH", "early", "c"}, []string{"MULTI"}, []string{"INCR", "counter"}, []string{"INCR", "counter"}, []string{"EXEC"}, []string{"SAVE"})
		dir := oracle.DirOf(t, redis)
		paths := []string{filepath.Join(dir, "appendonlydir"), oldAppendOnlyFile(t, dir)}
		if preamble == "yes" {
			paths = append(paths, filepath.Join(dir, "dump.rdb"))
			paths = testenv.Size(paths[1:], paths)
		} else {
			paths = testenv.Size(paths[:1], paths)
		}
		for _, path := range paths {
			addr := testnode.Start(t)
			operator.MustRun(t, "import", path, "--addr", addr)
			redoubt := talk.Dial(t, addr)
			if keys := dataset.Same(t, redis, redoubt); keys < 39 {
				t.Errorf("only %d keys were compared", keys)
			}
			_ = redoubt.Close()
		}
	}
}

// oldAppendOnlyFile concatenates a multi-part AOF into the single file that Redis 4 to 6 wrote.
func oldAppendOnlyFile(t *testing.T, dir string) string {
	t.Helper()
	parts, err := filepath.Glob(filepath.Join(dir, "appendonlydir", "*.aof*"))
	testenv.Must(t, err)
	slices.SortFunc(parts, func(a, b string) int {
		return strings.Compare(strings.ReplaceAll(a, ".base.", ".0."), strings.ReplaceAll(b, ".base.", ".0."))
	})
	var all []byte
	for _, part := range parts {
		if strings.HasSuffix(part, ".manifest") {
			continue
		}
		b := testenv.ReadFile(t, part)
		all = append(all, b...)
	}
	path := filepath.Join(dir, "appendonly.aof")
	testenv.Must(t, os.WriteFile(path, all, 0o600))
	return path
}

// TestImportIntoData checks that an import into a non-empty cluster requires --merge or --replace.
func TestImportIntoData(t *testing.T) {
	t.Parallel()
	redis, addr := talk.Dial(t, oracle.StartRedis(t)), testnode.Start(t)
	redoubt := talk.Dial(t, addr)
	talk.SendAll(t, redis, []string{"SET", "both", "theirs"}, []string{"SET", "new", "theirs"}, []string{"SAVE"})
	talk.SendAll(t, redoubt, []string{"SET", "both", "ours"}, []string{"SET", "own", "ours"})
	path := filepath.Join(oracle.DirOf(t, redis), "dump.rdb")
	if output, status := operator.Import(t, path, "--addr", addr); status != 1 || !strings.Contains(output, "--merge") {
		t.Errorf("exit status %d: %s", status, output)
	}
	for _, c := range []struct{ flag, both string }{{"--merge", "ours"}, {"--replace", "theirs"}} {
		if output, status := operator.Import(t, path, "--addr", addr, c.flag); status != 0 {
			t.Errorf("%s: exit status %d: %s", c.flag, status, output)
		}
		got := talk.MustDo(t, redoubt, "MGET", "both", "new", "own")
		if fmt.Sprint(got.Elems[0].Str, got.Elems[1].Str, got.Elems[2].Str) != c.both+"theirsours" {
			t.Errorf("%s: %v", c.flag, got)
		}
	}
}

// TestImportDamaged checks that corrupt files are reported with the position of the error before anything is sent.
func TestImportDamaged(t *testing.T) {
	t.Parallel()
	redis, addr := talk.Dial(t, oracle.StartRedis(t)), testnode.Start(t)
	for i := range 100 {
		talk.SendAll(t, redis, []string{"SET", fmt.Sprint("key ", i), strings.Repeat("v", 100+i)})
	}
	talk.SendAll(t, redis, []string{"SAVE"})
	full := testenv.ReadFile(t, filepath.Join(oracle.DirOf(t, redis), "dump.rdb"))
	flipped := bytes.Clone(full)
	flipped[len(flipped)/2] ^= 1
	command := "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
	for name, content := range map[string][]byte{
		"cut.rdb":     full[:len(full)/2],
		"flipped.rdb": flipped,
		"broken.aof":  []byte(command + "SET k v\r\n"),
		"unknown.aof": []byte("*2\r\n$9\r\nJSON.SETX\r\n$1\r\nk\r\n"),
	} {
		path := filepath.Join(t.TempDir(), name)
		testenv.Must(t, os.WriteFile(path, content, 0o600))
		output, status := operator.Import(t, path, "--addr", addr, "--replace")
		place := "offset"
		if name == "unknown.aof" {
			place = `key "k": the command "JSON.SETX"`
		}
		if status != 1 || !strings.Contains(output, place) || !strings.Contains(output, "nothing was sent") || strings.Count(output, "\n") != 1 {
			t.Errorf("%s: exit status %d: %s", name, status, output)
		}
	}
	if got := talk.MustDo(t, talk.Dial(t, addr), "DBSIZE"); got.Int != 0 {
		t.Errorf("%d keys were sent", got.Int)
	}
}
