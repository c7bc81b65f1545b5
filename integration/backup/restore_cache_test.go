package backup

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fillCache writes more than the nodes of these tests can hold. It takes the prefix of the names.
const fillCache = "for i=1,100 do redis.call('SETRANGE',ARGV[1]..i,50000,'x') end"

var cacheFlags = []string{"--maxmemory", "4mb", "--maxmemory-evict-keys", "a:cache:* db1"}

func TestRestoreBesideAFullCache(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: cacheFlags})
	expectKeys := func(pattern string, least, most int) {
		t.Helper()
		if n := len(c.Do("KEYS", pattern).Elems); n < least || n > most {
			t.Errorf("%d keys match %s", n, pattern)
		}
	}
	c.Do("EVAL", fillCache, "0", "a:cache:")
	doLines(c, "SETRANGE job:1 300000 x", "SET job:2 x", "COPY job:2 page DB 1")
	restore := restorerOf(t, c)

	doLines(c, "FLUSHALL")
	c.Do("EVAL", fillCache, "0", "a:cache:")
	testenv.Contains(t, operator.MustRun(t, restore(undoFlags)...), "keys of the cache", "--with-cache", "2 keys restored")
	expectKeys("old:*", 0, 0)
	operator.MustFail(t, "of the cache cannot be evicted", restore("--keys a:cache:* --as old:*")...)
	testenv.Contains(t, operator.MustRun(t, restore("--keys job:* --to-db 1 --dry-run")...), "2 keys become part of the cache")

	for flags, wantsCache := range map[string]bool{
		"--only-missing": false, "--only-missing --db 0": false,
		"--only-missing --with-cache": true, "--only-missing --keys *": true, "--keys * --yes": true, "--yes": true,
	} {
		doLines(c, "FLUSHALL")
		operator.MustRun(t, restore(flags)...)
		expectKeys("job:*", 2, 2)
		if n := len(c.Do("KEYS", "a:cache:*").Elems); (n > 0) != wantsCache {
			t.Errorf("%s has brought back %d keys of the cache", flags, n)
		}
	}
	doLines(c, "FLUSHALL")
	testenv.Contains(t, operator.MustRun(t, restore("--only-missing --db 1")...), "1 key restored")
}

func TestRevertBesideAFullCache(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t, cacheFlags...)
	fill := func(prefix string) {
		for i := range 100 {
			sendLine(t, conn, fmt.Sprintf("SETRANGE %s%d 50000 x", prefix, i))
		}
	}
	fill("a:cache:")
	sendLine(t, conn, "SETRANGE a:job 300000 x")
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "EVAL redis.call('DEL',unpack(redis.call('KEYS','a:*'))) 0") })
	fill("a:cache:new:")
	operator.MustRun(t, revert...)
	expectLine(t, conn, "STRLEN a:job", "300001")
}
