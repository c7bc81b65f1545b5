package fsm

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// fillLargeKeys makes keys of ARGV[1] elements. The list and the bitmap get a layout that a snapshot does not keep.
const fillLargeKeys = `
local n, call = tonumber(ARGV[1]), redis.call
call('json.set', 'json', '$', '{"array": []}')
call('topk.reserve', 'topk', n, 8 * n, 3, 0.9)
for i = 1, n do
	call('rpush', 'list', i, 'gap')
	call('hset', 'hash', i, i)
	call('sadd', 'set', 'm' .. i)
	call('zadd', 'zset', i, 'm' .. i)
	call('geoadd', 'geo', i % 100 / 10, math.floor(i / 100) / 20, i)
	call('xadd', 'stream', i, 'f', 1)
	call('json.arrappend', 'json', '$.array', i)
	call('topk.incrby', 'topk', 'a' .. i, 9, 'b' .. i, 9)
	call('pfadd', 'hll', i)
end
call('lrem', 'list', 0, 'gap')
call('rpush', 'list', 'last')
call('xgroup', 'create', 'stream', 'g', 0)
call('xreadgroup', 'group', 'g', 'me', 'streams', 'stream', '>')
call('setrange', 'bits', 64 * n, 'x')
call('setrange', 'bits', 0, string.rep('\0', 32 * n))
call('sadd', 'few', 'm1', 'm2', 'other')
call('set', 'word', 'word')`

// quickCalls look at a few elements, however large their keys are.
var quickCalls = []string{
	"lrem list 1 2", "lrem list -1 last", "linsert list before 5 new", "lpos list 7", "lpos list none maxlen 10",
	"lset list -2 new", "lrange list 0 9", "ltrim list 1 -1",
	"hscan hash 0 count 10", "sscan set 0 count 10", "zscan zset 0 count 10", "hrandfield hash -3",
	"sinter set few", "sdiff few set", "sintercard 2 set set limit 3", "sunioncard 2 set few limit 3",
	"sdiffcard 2 set few limit 3", "sinterstore out set few", "sdiffstore out few set", "sunionstore out few",
	"zinter 2 zset few", "zdiff 2 few zset", "zintercard 2 zset set limit 3", "zinterstore out 2 zset few",
	"zdiffstore out 2 few zset", "zunionstore out 1 few", "zrangestore out zset 0 3",
	"geosearch geo fromlonlat 1 0 byradius 1 km", "geosearch geo fromlonlat 1 0 byradius 9000 km count 3 any",
	"geosearchstore out geo frommember 7 bybox 1 1 km", "georadius geo 1 0 1 km", "georadius_ro geo 1 0 1 km",
	"georadiusbymember geo 7 1 km", "georadiusbymember_ro geo 7 1 km",
	"xpending stream g", "xpending stream g 7 7 1 me", "xautoclaim stream g me 0 0 count 3",
	"xtrim stream minid 3 acked", "xadd stream acked minid 3 * f 1",
	"bitcount bits 0 999", "bitpos bits 0", "bitop not out word",
	"sort list by nosort desc limit 0 3", "sort_ro zset by nosort limit 400 3 get #", "sort few alpha store out",
	"json.arrindex json $.array 7", "json.arrindex json $.array 0 5 9", "json.objkeys json $",
	"json.arrlen json $.array", "json.get json $.array[7]", "topk.add topk rare", "topk.count topk a1",
}

// fullScans have to look at all elements of a large key.
var fullScans = []string{
	"lrem list 0 9", "lrem list -1 8", "linsert list before none new", "lpos list none",
	"sinter set set", "sunion set few", "sdiff set few", "sunionstore out set", "sscan set 0 count 1000000 match none",
	"zinter 2 zset set", "zunion 2 zset few", "zdiff 2 zset set", "zunionstore out 1 zset",
	"geosearch geo fromlonlat 1 0 byradius 9000 km count 1",
	"xpending stream g idle 9999 - + 1", "xautoclaim stream g me 9999 0 count 1000000", "xtrim stream maxlen 0 acked",
	"bitcount bits", "bitpos bits 1", "bitop not out bits", "lcs bits word len", "pfcount hll",
	"sort list alpha limit 0 1", "json.arrindex json $.array 0", "topk.query topk none", "topk.list topk",
}

func machineWithLargeKeys(t testing.TB, level Level, elements int) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: level})))
	if v := call(t, m, "EVAL", fillLargeKeys, "0", fmt.Sprint(elements)); v.Kind == respclient.Error {
		t.Fatal(v.Str)
	}
	return m
}

// stepAccount stands for a script that may take limit steps.
type stepAccount struct{ taken, limit int }

func (a *stepAccount) ChargeDeferred(_, steps int) bool {
	a.taken += steps
	return a.taken <= a.limit
}

// run makes a call as a script does. It returns the work that the executor has announced, whether paid for or not.
func (a *stepAccount) run(m *machine, c command.Call, r command.Reply) (announced int) {
	var tx engine.Tx
	tx.Begin(&m.core, 1)
	tx.SelectDB(0)
	a.taken += tx.CostBefore(&c)
	tx.ExecuteFor(a, &c, r)
	a.taken += tx.CostAfter(&c)
	return engine.Spent(&tx, &c)
}

// chargeOf returns what a script pays for a call, apart from the fixed price and the reply.
func chargeOf(t *testing.T, m *machine, line string) (steps int, reply string) {
	t.Helper()
	execute(t, m, "copy zset out replace") // A destination is large too.
	account, rec := stepAccount{limit: math.MaxInt}, &replytest.Recorder{}
	rec.BeginCall()
	account.run(m, callOf(strings.Fields(line)...), rec)
	rec.EndCall()
	got, ok := rec.Take()
	if !ok || got[0].Kind == respclient.Error {
		t.Fatalf("%s: %q", line, rendered(got))
	}
	return account.taken, replytest.Render(got[0])
}

func TestChargesFollowTheWork(t *testing.T) {
	const elements, factor = 500, 4
	small := machineWithLargeKeys(t, LevelNewest, elements)
	large := machineWithLargeKeys(t, LevelNewest, factor*elements)
	released := machineWithLargeKeys(t, release.Level060, factor*elements)
	loaded := restored(t, snapshotOf(t, large))
	for _, line := range slices.Concat(quickCalls, fullScans) {
		few, _ := chargeOf(t, small, line)
		many, reply := chargeOf(t, large, line)
		if slices.Contains(quickCalls, line) {
			if many != few || many > 1200 {
				t.Errorf("%s does the same little work on both keys, for %d and %d steps", line, few, many)
			}
		} else if few < elements/4 || many < (factor-1)*few {
			t.Errorf("%s does %d times the work on the larger key, for %d and %d steps", line, factor, few, many)
		}
		if steps, _ := chargeOf(t, loaded, line); steps != many {
			t.Errorf("%s costs %d steps, but %d after a snapshot's load", line, many, steps)
		}
		if steps, was := chargeOf(t, released, line); steps < many || was != reply {
			t.Errorf("%s gives %.50s for %d steps, but %.50s for %d at level 14", line, reply, many, was, steps)
		}
	}
}

// A command with a CostMax is free unless its executor charges, so none may go untested.
func TestEveryCostMaxHasACase(t *testing.T) {
	tested := map[string]bool{}
	for _, line := range slices.Concat(quickCalls, fullScans) {
		tested[strings.Fields(line)[0]] = true
	}
	for _, spec := range engine.Table.All() {
		if cmd, ok := spec.Impl.(*engine.Command); ok && cmd.CostMax != nil && !tested[spec.Name] {
			t.Errorf("%s is in neither quickCalls nor fullScans", spec.Name)
		}
	}
}

// These are the charges of release 0.6.0, which its level keeps.
func TestWholeKeysAreChargedAtLevel14(t *testing.T) {
	const n = 500
	m := machineWithLargeKeys(t, release.Level060, n)
	for line, want := range map[string]int{
		"lpos list 1": 2 * (n + 1), "sinter set few": 15 * (n + 3), "zinterstore out 2 zset few": 25 * (2*n + 3),
		"georadius geo 1 0 1 km": 20 * n, "xpending stream g": 5 * n, "xtrim stream minid 3 acked": 5 * n,
		"bitpos bits 0": n + 1, "sort zset by nosort limit 0 1": 40 * n, "pfcount hll": 5000,
		"topk.count topk a1": 12 + n/4,
	} {
		if got, _ := chargeOf(t, m, line); got != want {
			t.Errorf("%s costs %d steps, want %d", line, got, want)
		}
	}
}

func TestScanEndsWhenItsScriptRunsOut(t *testing.T) {
	m := machineWithLargeKeys(t, LevelNewest, 1000)
	for _, line := range fullScans {
		c := callOf(strings.Fields(line)...)
		if engine.CommandOf(c.Spec).CostMax == nil {
			continue
		}
		account := stepAccount{limit: 200}
		announced := account.run(m, c, command.Discard)
		// These announce all their work at once, before they begin.
		atOnce := slices.Contains([]string{"bitcount", "bitop", "lcs", "pfcount", "sort"}, c.Spec.Name)
		if account.taken <= account.limit || !atOnce && announced > 4*account.limit {
			t.Errorf("%s goes on for %d steps, and charges %d", line, announced, account.taken)
		}
	}
}

func TestScriptsOnLargeKeys(t *testing.T) {
	m := machineWithLargeKeys(t, LevelNewest, 2000)
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits.Steps = 1000
	eval := func(line string) respclient.Value {
		const source = "redis.call('incr', 'runs') redis.pcall(unpack(ARGV)) return 1"
		return call(t, m, append([]string{"EVAL", source, "0"}, strings.Fields(line)...)...)
	}
	for _, line := range quickCalls {
		if v := eval(line); v.Int != 1 {
			t.Errorf("%s: %s", line, v.Str)
		}
	}
	contents := func() (all string) {
		for _, key := range []string{"runs", "list", "out", "stream"} {
			all += call(t, m, "DUMP", key).Str
		}
		return all
	}
	execute(t, m, "xack stream g 1")
	before := contents()
	for _, line := range []string{
		"lrem list 0 9", "sunionstore out set", "zdiffstore out 2 zset few", "georadius geo 1 0 9000 km store out",
		"xautoclaim stream g you 0 0 count 9999", "xadd stream acked maxlen 0 * f 1", "sort list alpha store out",
		"bitop not out bits",
	} {
		if v := eval(line); !strings.Contains(v.Str, "Script stopped") || contents() != before {
			t.Errorf("%s is not stopped and undone: %s", line, replytest.Render(v))
		}
	}
}

// BenchmarkChargedStep compares charges with time. A step should take about 10 ns, at any size. Calls that remove an
// element find it only once, and then scan the whole list.
func BenchmarkChargedStep(b *testing.B) {
	const callSteps = 250
	for _, elements := range []int{2000, 20_000} {
		m := machineWithLargeKeys(b, LevelNewest, elements)
		for _, line := range slices.Concat(quickCalls, fullScans) {
			if strings.HasPrefix(line, "ltrim") { // It would empty the list.
				continue
			}
			b.Run(fmt.Sprint(line, "/", elements), func(b *testing.B) {
				c, account := callOf(strings.Fields(line)...), stepAccount{limit: math.MaxInt}
				for b.Loop() {
					account.run(m, c, command.Discard)
				}
				b.ReportMetric(float64(b.Elapsed())/float64(account.taken+callSteps*b.N), "ns/step")
			})
		}
	}
}
