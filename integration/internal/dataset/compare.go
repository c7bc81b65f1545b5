package dataset

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// Same compares all keys and returns their number. Redis restores each of Redoubt's dumps under a scratch name, so
// that it can compare the digests itself.
func Same(t *testing.T, redis, redoubt *respclient.Conn) (keys int) {
	t.Helper()
	const scratchKey = "what ours has dumped"
	for db := range 16 {
		talk.SendAll(t, redis, []string{"SELECT", strconv.Itoa(db)})
		talk.SendAll(t, redoubt, []string{"SELECT", strconv.Itoa(db)})
		names := talk.MustDo(t, redis, "KEYS", "*").Elems
		// DBSIZE counts expired keys until they are removed.
		testcluster.Await(t, fmt.Sprintf("database %d has the source's %d keys", db, len(names)),
			func() bool { return talk.MustDo(t, redoubt, "DBSIZE").Int == int64(len(names)) },
			func() string { return replytest.Render(talk.MustDo(t, redoubt, "KEYS", "*")) })
		for _, key := range names {
			keys++
			dump := talk.MustDo(t, redoubt, "DUMP", key.Str)
			if dump.Kind == respclient.Null {
				t.Errorf("database %d: %q is missing", db, key.Str)
				continue
			}
			until := strconv.FormatInt(max(0, talk.MustDo(t, redis, "PEXPIRETIME", key.Str).Int), 10) // the digest covers it
			talk.SendAll(t, redis, []string{"RESTORE", scratchKey, until, dump.Str, "REPLACE", "ABSTTL"})
			if d := talk.MustDo(t, redis, "DEBUG", "DIGEST-VALUE", key.Str, scratchKey).Elems; d[0].Str != d[1].Str {
				t.Errorf("database %d: %q has another value", db, key.Str)
			}
			for _, q := range []query{{args: []string{"PEXPIRETIME", key.Str}}, consumersOf(key.Str, "g"), consumersOf(key.Str, "group"), pendingOf(key.Str)} {
				if a, b := q.run(t, redis), q.run(t, redoubt); a != b {
					t.Errorf("database %d: %q: %s here, %s at the source", db, q.args, b, a)
				}
			}
		}
		talk.MustDo(t, redis, "DEL", scratchKey)
	}
	libraries := func(c *respclient.Conn) string { // Redis lists them in any order
		return fmt.Sprint(replytest.Sorted(talk.MustDo(t, c, "FUNCTION", "LIST", "WITHCODE").Elems))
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

func (q query) run(t *testing.T, c *respclient.Conn) string {
	t.Helper()
	v := talk.MustDo(t, c, q.args...)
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

func consumersOf(key, group string) query {
	return query{[]string{"XINFO", "CONSUMERS", key, group}, []int{1, 3}}
}

func pendingOf(key string) query {
	return query{[]string{"XPENDING", key, "group", "-", "+", "9"}, []int{0, 1, 3}}
}

// GatherShards copies all shards into a new cluster of one node, by way of a backup.
func GatherShards(t *testing.T, s *testcluster.Shards) *respclient.Conn {
	t.Helper()
	file, addr := filepath.Join(t.TempDir(), "all.rdb"), testnode.Start(t)
	operator.MustRun(t, "backup", "--addr", testnode.AnyAddr(s), "-o", file)
	operator.MustRun(t, "restore", file, "--addr", addr)
	return talk.Dial(t, addr)
}
