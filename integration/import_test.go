package integration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// longValues are scripts that create values that an import has to split into several commands, including a string that
// is larger than a log entry.
var longValues = []string{
	`for i = 1, 12000 do redis.call('rpush', 'long:list', string.format('%07d', i) .. string.rep('l', 400)) end
	redis.call('pexpireat', 'long:list', '4102444800000')`,
	`for i = 1, 12000 do redis.call('sadd', 'long:set', string.format('%07d', i) .. string.rep('s', 400)) end`,
	`for i = 1, 12000 do redis.call('zadd', 'long:zset', i / 7, string.format('%07d', i) .. string.rep('z', 400)) end`,
	`for i = 1, 12000 do redis.call('hset', 'long:hash', i, string.rep('h', 400)) end`,
	`for i = 1, 12000 do redis.call('xadd', 'long:stream', i .. '-1', 'field', i .. string.rep('x', 400)) end
	redis.call('xgroup', 'create', 'long:stream', 'group', '100-1')
	redis.call('xreadgroup', 'group', 'group', 'alice', 'count', '10', 'streams', 'long:stream', '>')
	redis.call('xgroup', 'createconsumer', 'long:stream', 'group', 'idle')
	redis.call('xdel', 'long:stream', '5-1', '12000-1')`,
	`redis.call('setrange', 'long:string', 35000000, 'end') redis.call('setrange', 'long:string', 1000000, string.rep('middle', 100000))`,
}

// fillLong creates the long values in database 1. The short run creates only the list.
func fillLong(t *testing.T, c *respclient.Conn) {
	t.Helper()
	sendAll(t, c, []string{"SELECT", "1"})
	for _, script := range testenv.Size(longValues[:1], longValues) {
		sendAll(t, c, []string{"EVAL", script, "0"})
	}
}

// fillRedis creates a value of each encoding, a function library, expiry times and an expired key. Long values dominate
// a test's time, so the short run adds them only if alwaysLong is set.
func fillRedis(t *testing.T, c *respclient.Conn, alwaysLong bool) {
	t.Helper()
	fillEncodings(t, c)
	if alwaysLong || !testing.Short() {
		fillLong(t, c)
	}
	sendAll(t, c, []string{"SELECT", "0"},
		[]string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"},
		[]string{"SET", "gone", "1", "PX", "1"})
}

// sameData compares all keys and returns their number. Redis restores each of Redoubt's dumps under a scratch name, so
// that it can compare the digests itself.
func sameData(t *testing.T, redis, redoubt *respclient.Conn) (keys int) {
	t.Helper()
	const scratchKey = "what ours has dumped"
	for db := range 16 {
		sendAll(t, redis, []string{"SELECT", strconv.Itoa(db)})
		sendAll(t, redoubt, []string{"SELECT", strconv.Itoa(db)})
		names := mustDo(t, redis, "KEYS", "*").Elems
		// DBSIZE counts expired keys until they are removed.
		testcluster.Await(t, fmt.Sprintf("database %d has the source's %d keys", db, len(names)),
			func() bool { return mustDo(t, redoubt, "DBSIZE").Int == int64(len(names)) },
			func() string { return replytest.Render(mustDo(t, redoubt, "KEYS", "*")) })
		for _, key := range names {
			keys++
			dump := mustDo(t, redoubt, "DUMP", key.Str)
			if dump.Kind == respclient.Null {
				t.Errorf("database %d: %q is missing", db, key.Str)
				continue
			}
			until := strconv.FormatInt(max(0, mustDo(t, redis, "PEXPIRETIME", key.Str).Int), 10) // the digest covers it
			sendAll(t, redis, []string{"RESTORE", scratchKey, until, dump.Str, "REPLACE", "ABSTTL"})
			if d := mustDo(t, redis, "DEBUG", "DIGEST-VALUE", key.Str, scratchKey).Elems; d[0].Str != d[1].Str {
				t.Errorf("database %d: %q has another value", db, key.Str)
			}
			for _, q := range []query{{args: []string{"PEXPIRETIME", key.Str}}, consumersOf(key.Str, "g"), consumersOf(key.Str, "group"), pendingOf(key.Str)} {
				if a, b := q.run(t, redis), q.run(t, redoubt); a != b {
					t.Errorf("database %d: %q: %s here, %s at the source", db, q.args, b, a)
				}
			}
		}
		mustDo(t, redis, "DEL", scratchKey)
	}
	libraries := func(c *respclient.Conn) string { // Redis lists them in any order
		return fmt.Sprint(replytest.Sorted(mustDo(t, c, "FUNCTION", "LIST", "WITHCODE").Elems))
	}
	if a, b := libraries(redis), libraries(redoubt); a != b {
		t.Errorf("libraries: %s here, %s at the source", b, a)
	}
	return keys
}

// query is a command together with the columns of its reply that do not depend on the time.
type query struct {
	args    []string
	columns []int
}

func consumersOf(key, group string) query {
	return query{[]string{"XINFO", "CONSUMERS", key, group}, []int{1, 3}}
}

func pendingOf(key string) query {
	return query{[]string{"XPENDING", key, "group", "-", "+", "9"}, []int{0, 1, 3}}
}

func (q query) run(t *testing.T, c *respclient.Conn) string {
	t.Helper()
	v := mustDo(t, c, q.args...)
	if len(v.Elems) == 0 {
		return v.Text()
	}
	output := ""
	for _, row := range v.Elems {
		for _, i := range q.columns {
			output += row.Elems[i].Text() + " "
		}
	}
	return output
}

// runImport runs the command, and returns its output and exit status.
func runImport(t *testing.T, args ...string) (output string, status int) {
	t.Helper()
	return runRedoubt(t, append([]string{"import"}, args...)...)
}

func dirOf(t *testing.T, redis *respclient.Conn) string {
	t.Helper()
	return mustDo(t, redis, "CONFIG", "GET", "dir").Elems[1].Str
}

// TestImportFiles imports an RDB file, a multi-part AOF and a single-file AOF, and compares the result with Redis.
func TestImportFiles(t *testing.T) {
	t.Parallel()
	for _, preamble := range []string{"yes", "no"} {
		redis := dial(t, startRedis(t, "--enable-debug-command", "yes", "--appendonly", "yes", "--aof-use-rdb-preamble", preamble,
			"--aof-timestamp-enabled", "yes", "--auto-aof-rewrite-percentage", "0"))
		sendAll(t, redis, []string{"RPUSH", "early", "a", "b"}, []string{"SET", "counter", "5"}, []string{"BGREWRITEAOF"})
		testcluster.Await(t, "the AOF is rewritten", func() bool {
			return strings.Contains(mustDo(t, redis, "INFO", "persistence").Str, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
		})
		fillRedis(t, redis, preamble == "yes")
		sendAll(t, redis, []string{"RPUSH", "early", "c"}, []string{"MULTI"}, []string{"INCR", "counter"}, []string{"INCR", "counter"}, []string{"EXEC"}, []string{"SAVE"})
		dir := dirOf(t, redis)
		paths := []string{filepath.Join(dir, "appendonlydir"), oldAppendOnlyFile(t, dir)}
		if preamble == "yes" {
			paths = append(paths, filepath.Join(dir, "dump.rdb"))
			paths = testenv.Size(paths[1:], paths)
		} else {
			paths = testenv.Size(paths[:1], paths)
		}
		for _, path := range paths {
			addr := startRedoubt(t)
			mustRun(t, "import", path, "--addr", addr)
			redoubt := dial(t, addr)
			if keys := sameData(t, redis, redoubt); keys < 39 {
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
	redis, addr := dial(t, startRedis(t)), startRedoubt(t)
	redoubt := dial(t, addr)
	sendAll(t, redis, []string{"SET", "both", "theirs"}, []string{"SET", "new", "theirs"}, []string{"SAVE"})
	sendAll(t, redoubt, []string{"SET", "both", "ours"}, []string{"SET", "own", "ours"})
	path := filepath.Join(dirOf(t, redis), "dump.rdb")
	if output, status := runImport(t, path, "--addr", addr); status != 1 || !strings.Contains(output, "--merge") {
		t.Errorf("exit status %d: %s", status, output)
	}
	for _, c := range []struct{ flag, both string }{{"--merge", "ours"}, {"--replace", "theirs"}} {
		if output, status := runImport(t, path, "--addr", addr, c.flag); status != 0 {
			t.Errorf("%s: exit status %d: %s", c.flag, status, output)
		}
		got := mustDo(t, redoubt, "MGET", "both", "new", "own")
		if fmt.Sprint(got.Elems[0].Str, got.Elems[1].Str, got.Elems[2].Str) != c.both+"theirsours" {
			t.Errorf("%s: %v", c.flag, got)
		}
	}
}

// TestImportDamaged checks that corrupt files are reported with the position of the error before anything is sent.
func TestImportDamaged(t *testing.T) {
	t.Parallel()
	redis, addr := dial(t, startRedis(t)), startRedoubt(t)
	for i := range 100 {
		sendAll(t, redis, []string{"SET", fmt.Sprint("key ", i), strings.Repeat("v", 100+i)})
	}
	sendAll(t, redis, []string{"SAVE"})
	full := testenv.ReadFile(t, filepath.Join(dirOf(t, redis), "dump.rdb"))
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
		output, status := runImport(t, path, "--addr", addr, "--replace")
		place := "offset"
		if name == "unknown.aof" {
			place = `key "k": the command "JSON.SETX"`
		}
		if status != 1 || !strings.Contains(output, place) || !strings.Contains(output, "nothing was sent") || strings.Count(output, "\n") != 1 {
			t.Errorf("%s: exit status %d: %s", name, status, output)
		}
	}
	if got := mustDo(t, dial(t, addr), "DBSIZE"); got.Int != 0 {
		t.Errorf("%d keys were sent", got.Int)
	}
}
