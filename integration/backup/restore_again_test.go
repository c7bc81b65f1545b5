package backup

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/cutoff"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func doLines(c *testcluster.Cluster, lines ...string) {
	for _, line := range lines {
		c.Do(strings.Fields(line)...)
	}
}

// restorerOf makes a backup, and returns a function that gives the arguments of its restore.
func restorerOf(t *testing.T, c *testcluster.Cluster) func(flags string) []string {
	file := filepath.Join(t.TempDir(), "backup.rdb")
	operator.MustRun(t, "backup", "--addr", c.Leader().RespAddr, "-o", file)
	return func(flags string) []string {
		return append([]string{"restore", file, "--addr", c.Leader().RespAddr}, strings.Fields(flags)...)
	}
}

// stringsIn returns the keys of shards, with the length in place of a long value.
func stringsIn(shards ...*testcluster.Cluster) map[string]string {
	all := map[string]string{}
	for _, c := range shards {
		for _, key := range c.Do("KEYS", "*").Strings() {
			if all[key] = c.Do("GETRANGE", key, "0", "20").Str; len(all[key]) > 20 {
				all[key] = c.Do("STRLEN", key).Text()
			}
		}
	}
	return all
}

const undoFlags = "--only-missing --as old:*"

func TestSecondUndoDoesOnlyTheRest(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	doLines(c, "MSET changed 1 deleted 1 joined 1 same 1")
	restore := restorerOf(t, c)
	expect := func(want string) {
		t.Helper()
		testenv.Contains(t, fmt.Sprint(stringsIn(c)), "map["+want+"]")
	}
	doLines(c, "FLUSHALL", "MSET joined 5 same 1")
	testenv.Contains(t, operator.MustRun(t, restore(undoFlags)...), "2 keys missing", "1 key different", "joined (database 0): is", "1 key equal")
	testenv.Contains(t, c.Leader().Log(), "REDOUBT RESTORE KEYS", "state=begun kind=only-missing from=backup.rdb", "written=4")
	doLines(c, "INCR changed", "DEL deleted", "INCR joined", "DEL old:joined")
	testenv.Contains(t, operator.MustRun(t, restore(undoFlags)...), "2 by an earlier run", "deleted (database 0), went missing")
	expect("changed:2 joined:6 old:same:1 same:1")
	operator.MustFail(t, "another restore", restore(undoFlags+" --keys s*")...)

	doLines(c, "FLUSHALL", "SET same 7")
	operator.MustFail(t, "--start-over", restore(undoFlags+" --dry-run")...)
	operator.MustRun(t, restore(undoFlags+" --start-over")...)
	expect("changed:1 deleted:1 joined:1 old:same:1 same:7")
	doLines(c, "FLUSHALL")
	operator.MustRun(t, restore(undoFlags)...)
	expect("changed:1 deleted:1 joined:1 same:1")

	doLines(c, "FLUSHALL", "ACL SETUSER default -restore-record")
	testenv.Contains(t, operator.MustRun(t, restore(undoFlags)...), "no record can be kept", "4 keys restored")
	operator.MustFail(t, "no record of earlier runs", restore(undoFlags)...)
	doLines(c, "SET new 1")
	testenv.Contains(t, operator.MustRun(t, restore("--dry-run")...), "4 keys equal", "1 key only in the cluster", "The keys fit")
	doLines(c, "DEL same", "ACL SETUSER default -type")
	testenv.Contains(t, operator.MustRun(t, restore("--only-missing")...), "1 key missing", "3 keys not compared", "1 key restored")
	doLines(c, "DEL same changed", "ACL SETUSER default resetkeys %R~* ~changed")
	operator.MustFail(t, "same (database 0) cannot be restored", restore("--only-missing --dry-run")...)
	operator.MustFail(t, "nothing was changed", restore("--only-missing")...)
}

func TestRestoreLeavesMemoryToTheApplication(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	for i := range 10 {
		c.Do("SET", fmt.Sprint("k", i), incompressible(100_000))
	}
	restore := restorerOf(t, c)
	used := c.Leader().InfoInt("memory", "used_memory")
	copies := 10 * uint64(c.Do("MEMORY", "USAGE", "k0").Int)
	c.Do("CONFIG", "SET", "maxmemory", fmt.Sprint(used+copies+20_000))
	operator.MustFail(t, "not enough memory", restore("--as old:* --dry-run")...)
	operator.MustFail(t, "nothing was changed", restore("--as old:*")...)
	testenv.Contains(t, operator.MustRun(t, restore("--keys * --yes")...), "which fits")
	testenv.Contains(t, operator.MustRun(t, restore("--as old:* --use-all-memory")...), "10 old values copied")
}

// The plan cannot know what an index takes that is newer than the backup.
func TestRestoreStopsWhenMemoryRunsShort(t *testing.T) {
	testenv.FullOnly(t, "TestRestoreLeavesMemoryToTheApplication")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	c.Do("EVAL", "for i=1,4000 do redis.call('HSET','k'..i,'v',string.rep('a',1024)) end", "0")
	restore := restorerOf(t, c)
	c.Do("CONFIG", "SET", "maxmemory", fmt.Sprint(c.Leader().InfoInt("memory", "used_memory")*6/5))
	doLines(c, "FLUSHALL", "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 256 DISTANCE_METRIC L2")
	operator.MustFail(t, "not enough memory to go on", restore(undoFlags)...)
	doLines(c, "SET order 1", "CONFIG SET maxmemory 0")
	operator.MustFail(t, "is incomplete", restore(undoFlags+" --keys k1*")...)
	operator.MustRun(t, restore(undoFlags+" --start-over")...)
	if n := c.Do("DBSIZE").Int; n != 4001 {
		t.Errorf("%d keys", n)
	}
}

func TestUndoKeepsRulesAndAnnouncesCopies(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	doLines(c, "TS.CREATE meter LABELS is meter", "TS.CREATE sums", "TS.CREATERULE meter sums AGGREGATION sum 10", "HSET user name ann",
		"FT.CREATE all SCHEMA name TAG", "FT.CREATE users PREFIX 1 user SCHEMA name TAG", "FT.CREATE docs ON JSON SCHEMA $.a TAG")
	restore := restorerOf(t, c)
	doLines(c, "FLUSHALL", "TS.ADD meter 21 3", "HSET user name bob")
	output := operator.MustRun(t, restore(undoFlags)...)
	testenv.Contains(t, output, `"sums" is in force again`, "count them: old:meter.", `index "all" covers the copies of 1 key`)
	if strings.Count(output, "covers the copies") != 1 {
		t.Errorf("other indexes are named: %s", output)
	}
	doLines(c, "TS.MADD meter 31 1 meter 32 1 meter 41 1")
	testenv.Contains(t, fmt.Sprint(c.Do("TS.GET", "sums").Flat()), "[30 2]")

	doLines(c, "DEL sums", "TS.CREATE peaks", "TS.CREATERULE meter peaks AGGREGATION max 5")
	operator.MustFail(t, "nothing was changed", restore("--keys meter --yes")...)
	testenv.Contains(t, operator.MustRun(t, restore("--keys meter --yes --lose-series-rules")...),
		`"peaks" will end`, `"sums" is not in force`, "TS.CREATERULE meter peaks AGGREGATION")
}

func TestRestoresThatAreCutOff(t *testing.T) {
	testenv.FullOnly(t, "TestSecondUndoDoesOnlyTheRest")
	t.Parallel()
	for flags, want := range map[string]string{
		"--yes":          "map[a:1 b:2 c:3]",
		"--yes --keys *": "map[a:1 b:2 c:3 new:1]",
		"--only-missing": "map[a:1 b:7 c:3 new:1]",
		"--as old:*":     "map[b:7 new:1 old:a:1 old:b:2 old:c:3]",
		undoFlags:        "map[a:1 b:7 c:3 new:1 old:b:2]",
	} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testnode.ArchivingTo(objstore.FolderURL(t.TempDir())))
			testnode.AwaitArchive(t, c.Leader())
			cutoff.Sweep{
				First: 5, Later: 15,
				Prepare: func() []string {
					doLines(c, "FLUSHDB", "MSET a 1 b 2 c 3", "FLUSHALL", "MSET b 7 new 1")
					return strings.Fields("restore --before FLUSHALL --addr " + c.Leader().RespAddr + " " + flags)
				},
				Check: func(last cutoff.Result) error {
					failed := last.Status != 0 && !strings.Contains(last.Output, "by keys with those very values")
					if got := fmt.Sprint(stringsIn(c)); got != want || failed {
						return fmt.Errorf("got %s, want %s", got, want)
					}
					return nil
				},
			}.Run(t)
		})
	}
}

// Between the runs, the leader dies, the application changes the restored keys, the operator joins the copies, and
// slots move. The large values spread the writes over many requests.
func TestUndoGoesOnThroughFailoversAndMoves(t *testing.T) {
	testenv.FullOnly(t, "TestSecondUndoDoesOnlyTheRest")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 3})
	from, to := s.All[0], s.All[1]
	want := map[string]string{"large": "5242880", "huge": "5242880"}
	for key := range want {
		s.Owner(key).Do("SET", key, incompressible(5<<20))
	}
	const counters = 30
	for i := range counters {
		s.Owner(fmt.Sprint(i)).Do("SET", fmt.Sprint(i), "100")
	}
	restore := restorerOf(t, from.Cluster)
	from.Do("FLUSHALL")
	to.Do("FLUSHALL")
	deposits := map[string]int{}
	deposit := func(key string) {
		s.Owner(key).Do("INCR", key)
		deposits[key]++
	}
	for i := range counters / 2 {
		deposit(fmt.Sprint(i))
	}
	state := func() map[string]string { return stringsIn(from.Cluster, to.Cluster) }
	cut := cutoff.Cut{After: cutoff.Cut{}.Run(t, restore(undoFlags+" --dry-run")...).Requests, Signal: syscall.SIGKILL}
	for known := state(); ; cut.After += 7 {
		last := cut.Run(t, restore(undoFlags)...)
		if last.Status > 0 {
			t.Fatal(last.Output)
		}
		now := state()
		for key := range now {
			if name, isCopy := strings.CutPrefix(key, "old:"); isCopy {
				s.Owner(name).Do("INCRBY", name, s.Owner(key).Do("GETDEL", key).Str)
			} else if len(key) <= 2 {
				deposit(key)
			}
		}
		if last.Status == 0 {
			break
		}
		if len(now) != len(known) {
			t.Logf("after request %d: %v", cut.After, slices.Sorted(maps.Keys(now)))
			leader := from.Leader()
			testcluster.Kill9(leader)
			leader.Restart()
			s.Move(from, to, testcluster.EvenSlots(0, 4))
			from, to = to, from
		}
		known = state()
	}
	for i := range counters {
		want[fmt.Sprint(i)] = fmt.Sprint(100 + deposits[fmt.Sprint(i)])
	}
	if got := state(); !maps.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

// The tool stands still in the middle of its writes, while slots move and a leader dies, or a second run overtakes it.
func TestUndoThatIsOvertaken(t *testing.T) {
	testenv.FullOnly(t, "TestStepsOfARestoreDuringAMove")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 3})
	from, to := s.All[0], s.All[1]
	const keys = 8
	for i := range keys {
		s.Owner(fmt.Sprint(i)).Do("SET", fmt.Sprint(i), incompressible(5<<20))
	}
	restore := restorerOf(t, to.Cluster)
	for want, meanwhile := range map[string]func(){
		"8 keys restored": func() {
			s.Move(from, to, testcluster.EvenSlots(0, 2))
			leader := to.Leader()
			testcluster.Kill9(leader)
			leader.Restart()
		},
		"has taken over": func() { operator.MustRun(t, restore(undoFlags)...) },
	} {
		from.Do("FLUSHALL")
		to.Do("FLUSHALL")
		line := append([]string{testcluster.Binary(t)}, restore(undoFlags)...)
		p := testcluster.Execute(t, "restore", filepath.Join(t.TempDir(), "log"), line...)
		to.Await("a key is back", func() bool { return from.Do("DBSIZE").Int+to.Do("DBSIZE").Int > 1 })
		p.Pause()
		meanwhile()
		p.Continue()
		p.Wait()
		testenv.Contains(t, p.Log(), want)
		if got := stringsIn(from.Cluster, to.Cluster); len(got) != keys || strings.Count(fmt.Sprint(got), ":5242880") != keys {
			t.Errorf("%v\n%s", got, p.Log())
		}
	}
}
