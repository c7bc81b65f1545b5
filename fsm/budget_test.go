package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const errTxnOOM = "EXECABORT Transaction discarded because of: " + command.ErrOOM

func budgetEntry(t testing.TB, peak int64) []byte {
	return rawEntry(EntryBudget, testTime, toJSON(t, Budget{Data: peak, Peak: peak}))
}

// withRoom returns a machine whose data may grow by room bytes.
func withRoom(t testing.TB, room int64, setup ...string) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, DatabasesDefault)))
	for _, line := range setup {
		if v := call(t, m, strings.Fields(line)...); v.IsError() {
			t.Fatalf("%.100s: %s", line, v.Str)
		}
	}
	if room != 0 {
		applyNext(t, m, budgetEntry(t, m.Memory()+room))
	}
	return m
}

// numbered repeats a pattern n times, with # replaced by 1 to n.
func numbered(n int, pattern string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(" " + strings.ReplaceAll(pattern, "#", strconv.Itoa(i+1)))
	}
	return b.String()
}

// dataOf returns the keys and libraries of a machine, without the versions that a rollback uses up.
func dataOf(t testing.TB, m *machine) string {
	var b bytes.Buffer
	s, w := m.Snapshot(), rdb.NewWriter(&b)
	for _, l := range s.libs {
		w.Function(l.Code)
	}
	s.writeKeys(w)
	w.Flush()
	return b.String()
}

func allocatedBy(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

const errScriptOOM = "OOM command not allowed when a script "

func isOOM(v respclient.Value) bool {
	return v.IsError() && (strings.HasPrefix(v.Str, command.ErrOOM) || strings.HasPrefix(v.Str, errScriptOOM))
}

// withinArguments lists the commands that do not ask the budget. What they store is no more than their arguments and a
// constant. Their working memory is a small fraction of the data that they visit, and their replies are bounded as they
// are written. A search asks the budget only as a read, because what it needs differs between nodes.
const withinArguments = `
	feed|_inherit feed|_oom feed|drop feed|scan feed|list feed|info feed|read feed|help
	set setnx setex psetex getset mset msetnx msetex append incr decr incrby decrby incrbyfloat increx getdel getex
	delex delifeq get mget digest strlen getrange substr getbit bitcount bitpos bitfield_ro pfadd pfmerge pfdebug
	pfcount pfselftest hset hsetnx hmset hincrby hincrbyfloat hexpire hpexpire hexpireat hpexpireat hsetex hdel
	hpersist hgetdel hgetex hget hmget hlen hstrlen hexists hkeys hvals hgetall hrandfield hscan httl hpttl hexpiretime
	hpexpiretime lpush rpush lpushx rpushx lset linsert lmove rpoplpush blmove brpoplpush lpop rpop ltrim lrem lmpop
	blpop brpop blmpop llen lindex lrange sadd srem spop smembers sismember smismember scard sscan sintercard sdiffcard
	srandmember zadd zincrby zrem zpopmin zpopmax zmpop zremrangebyrank zremrangebyscore zremrangebylex bzpopmin
	bzpopmax bzmpop zcard zscore zmscore zrank zrevrank zrandmember zscan zrange zrevrange zrangebyscore
	zrevrangebyscore zrangebylex zrevrangebylex zcount zlexcount zintercard geoadd geodist geohash geopos xadd xsetid
	xidmprecord xdel xtrim xack xdelex xackdel xcfgset xlen xrange xrevrange xread xpending xgroup|create
	xgroup|createconsumer xgroup|setid xgroup|destroy xgroup|delconsumer xgroup|help xinfo|stream xinfo|groups
	xinfo|consumers xinfo|help del unlink move expire pexpire expireat pexpireat persist flushdb flushall swapdb exists
	touch type ttl pttl expiretime pexpiretime keys scan clusterscan randomkey dbsize object|encoding object|freq object|idletime
	object|refcount object|help memory|usage publish spublish script|debug script|exists script|flush script|help
	script|kill script|show function|delete function|flush function|help function|kill function|list function|stats
	ft.create ft.alter ft.dropindex ft.aliasadd ft.aliasupdate ft.aliasdel ft._createifnx ft._alterifnx
	ft._dropindexifx ft._aliasaddifnx ft._aliasdelifx ft._list ft.aliaslist ft._dump ft.info ft.search ft.aggregate
	ft.cursor|read ft.cursor|del ft._dictdel ft.dictdel ft.dictdump ft.syndump ft.explain ft.explaincli ft.spellcheck
	ft.hybrid ft.tagvals ft.sugadd ft.sugdel ft.suglen
	json.debug|help bf.exists bf.mexists bf.card bf.info bf.debug
	cf.del cf.compact cf.exists cf.mexists cf.count cf.info cf.debug cms.incrby cms.query cms.info
	topk.query topk.count topk.info tdigest.create tdigest.reset tdigest.min tdigest.max tdigest.info
	ts.del ts.deleterule ts.get ts.info
	restore-record`

// greedyCase is a set of calls that need much more memory than their arguments take, and the data that they work on.
type greedyCase struct {
	setup []string
	calls [][]string
}

func greedyCases() []greedyCase {
	const n = 20_000
	lines := func(all ...string) (calls [][]string) {
		for _, line := range all {
			calls = append(calls, strings.Fields(line))
		}
		return calls
	}
	payload := func(write func(*rdb.Writer)) string {
		w := rdb.NewPayload()
		write(w)
		return string(w.Payload())
	}
	long := strings.Repeat("x", 4<<20)
	labels := " LABELS a " + long[:300_000]
	packed := payload(func(w *rdb.Writer) { w.Type(rdb.String); w.String(long) })
	packedList := payload(func(w *rdb.Writer) {
		w.Type(rdb.ListListpacks)
		w.List(slices.Values(slices.Repeat([][]byte{[]byte(long[:4000])}, 1000)))
	})
	const loop = "local t = {} for i = 1, 1000 do t[i] = string.rep('x', 10000) end "
	const register = "redis.register_function{function_name = 'f', flags = {'no-writes'}, callback = function() %s end}"
	library := "#!lua name=l\n" + fmt.Sprintf(register, loop)
	padded := "#!lua name=p\nredis.register_function('p', function() end) --" + long[:1<<20]
	return []greedyCase{
		{[]string{"SETRANGE s 4000000 x", "SET small x"}, append(lines(
			"SETRANGE d 9000000 x", "SETRANGE small 9000000 x", "SETBIT d 90000000 1", "BITFIELD d SET u8 90000000 1",
			"BITOP NOT d s", "COPY s d", "DUMP s", "LCS small s", "RENAME s "+long, "RENAMENX s "+long),
			[]string{"RESTORE", "d", "0", packed}, []string{"RESTORE-ASKING", "d", "0", packedList})},
		{[]string{"SET s x", "RESTORE-RECORD OPEN id run 1 note"}, [][]string{
			{"RESTORE-ONCE", "d", "0", packed, "run", "0"}, {"RENAME-ONCE", "s", long, "run", "0"},
		}},
		{[]string{"RPUSH l" + numbered(5*n, "1"), "RPUSH few" + numbered(500, "1"), "SET doc1 " + long[:20_000]}, lines(
			"SORT few BY nosort GET doc* STORE d", "SORT l STORE d", "SORT_RO few"+numbered(200, "GET nothing"),
			"LPOS l 1 COUNT 0", "LMOVEM l d LEFT RIGHT COUNT 100000 OBO", "BLMOVEM l d LEFT RIGHT 0 COUNT 100000 OBO")},
		{[]string{"SADD s" + numbered(n, "m#")}, lines(
			"SINTERSTORE d s", "SUNIONSTORE d s", "SDIFFSTORE d s", "SINTER s", "SUNION s", "SDIFF s", "SUNIONCARD 1 s",
			"SMOVE s "+long+" m1")},
		{[]string{"GEOADD z" + numbered(n, "1 1 m#")}, lines(
			"ZUNIONSTORE d 1 z", "ZINTERSTORE d 1 z", "ZDIFFSTORE d 1 z", "ZRANGESTORE d z 0 -1", "ZUNION 1 z", "ZINTER 1 z",
			"ZDIFF 1 z", "GEOSEARCHSTORE d z FROMLONLAT 1 1 BYRADIUS 1 km", "GEORADIUS z 1 1 1 km STORE d",
			"GEORADIUSBYMEMBER z m1 1 km STORE d", "GEOSEARCH z FROMLONLAT 1 1 BYRADIUS 1 km", "GEORADIUS_RO z 1 1 1 km",
			"GEORADIUSBYMEMBER_RO z m1 1 km")},
		{append(strings.Split(numbered(n/4, "XADD x #-0 f v,")+" XGROUP CREATE x g 0, XGROUP CREATE x busy 0", ","),
			"XREADGROUP GROUP busy c STREAMS x >"), lines(
			"XREADGROUP GROUP g c STREAMS x >", "XREADGROUP GROUP busy c STREAMS x 0", "XAUTOCLAIM x busy d 0 0 COUNT 100000",
			"XCLAIM x g c 0"+numbered(n/4, "#-0")+" FORCE", "XNACK x g FAIL IDS 5000"+numbered(n/4, "#-0")+" FORCE")},
		{[]string{"JSON.SET j $ [" + strings.Repeat("[1],", n) + "[1]]"}, lines(jsonCallsOnAll...)},
		{[]string{"BF.RESERVE large 0.01 3000000", "BF.INSERT full CAPACITY 99 EXPANSION 30000 ITEMS" + numbered(99, "#")},
			append(lines("BF.RESERVE d 0.01 3000000", "BF.INSERT d CAPACITY 3000000 ITEMS a", "BF.ADD full a",
				"BF.MADD full a b", "BF.SCANDUMP large 1"), []string{"BF.LOADCHUNK", "d", "1", bloomHeader(1, 4<<20)})},
		{[]string{"CF.INSERT large CAPACITY 1000000 ITEMS a", "CF.RESERVE full 128 BUCKETSIZE 64 EXPANSION 32768",
			"CF.INSERT full ITEMS" + numbered(128, "#"), "CF.RESERVE nearly 128 EXPANSION 32768"}, append(lines(
			"CF.RESERVE d 3000000", "CF.INSERTNX d CAPACITY 3000000 ITEMS a", "CF.ADD full a", "CF.ADDNX full c",
			"CF.INSERT nearly ITEMS"+numbered(200, "#"), "CF.SCANDUMP large 1"),
			[]string{"CF.LOADCHUNK", "d", "1", strings.Repeat("\x00", 10) + "\x40" + strings.Repeat("\x00", 13) +
				"\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x01\x00\x00\x00"})},
		{[]string{"CMS.INITBYDIM c 300000 1"}, append(lines(
			"CMS.INITBYDIM d 1000000 1", "CMS.INITBYPROB d 0.000001 0.5", "CMS.MERGE c 1 c"),
			[]string{"CMS._LOADCHUNK", "d", "1", "\x80\x80\x40\x01\x00"})},
		{[]string{"TOPK.RESERVE k 30000"}, append(lines(
			"TOPK.RESERVE d 100000", "TOPK.LIST k", "TOPK.ADD k a", "TOPK.INCRBY k a 1"),
			[]string{"TOPK._LOADCHUNK", "d", "1", "\x80\x80\x08\x01\x01\x01"})},
		{append(manyRules(), "TS.CREATE "+long[:300_000], "TS.CREATE t", "TS.CREATE empty", "TS.MADD t 0 0 t 99999 0"), append(lines(
			"TS.CREATE n"+labels, "TS.ALTER t"+labels, "TS.ADD n 1 1"+labels, "TS.INCRBY n 1"+labels, "TS.DECRBY n 1"+labels,
			"TS.MADD"+numbered(100, "s # 1"), "TS.CREATERULE t "+long[:300_000]+" AGGREGATION sum 1",
			"TS.RANGE t - + AGGREGATION sum 1 EMPTY", "TS.REVRANGE t - + AGGREGATION sum 1 EMPTY"),
			[]string{"TS._LOADCHUNK", "empty", "0", strings.Join(steadyChunks(3000, 2), "")})},
		{strings.Split("TS.CREATE t"+numbered(2000, ";TS.CREATE t# LABELS a b"), ";"), lines(
			"TS.QUERYINDEX a=b", "TS.MGET FILTER a=b", "TS.MRANGE - + FILTER a=b", "TS.MREVRANGE - + FILTER a=b")},
		{[]string{"TDIGEST.CREATE t COMPRESSION 2000", "TDIGEST.ADD t" + numbered(12_009, "#")}, lines(
			"TDIGEST.ADD t 1", "TDIGEST.MERGE d 1 t", "TDIGEST.QUANTILE t 0", "TDIGEST.CDF t 0", "TDIGEST.RANK t 0",
			"TDIGEST.REVRANK t 0", "TDIGEST.BYRANK t 0", "TDIGEST.BYREVRANK t 0", "TDIGEST.TRIMMED_MEAN t 0 1")},
		{append(strings.Split(numbered(n/4, "FT.SUGADD s w# 1,")+" FT.SUGADD s last 1", ","), "FT.CREATE i SCHEMA t TEXT"), lines(
			"FT.SUGGET s w MAX 10000", "FT.SYNUPDATE i g"+numbered(n/4, "w#"), "FT._SYNUPDATE i g"+numbered(n/4, "w#"),
			"FT.DICTADD d"+numbered(n/4, "w#"), "FT._DICTADD d"+numbered(n/4, "w#"))},
		{nil, [][]string{
			{"EVAL", loop, "0"}, {"EVAL_RO", loop, "0"},
			{"EVALSHA", script.SHA(loop), "0"}, {"EVALSHA_RO", script.SHA(loop), "0"},
			{"SCRIPT", "LOAD", "--" + long[:20_000]},
			{"FUNCTION", "LOAD", "#!lua name=m\nlocal s = 'x' for i = 1, 22 do s = s .. s end " +
				"redis.register_function('g', function() end)"},
			{"FUNCTION", "RESTORE", payload(func(w *rdb.Writer) { w.Function(padded) })},
			{"setup", "FUNCTION", "LOAD", library}, {"FCALL", "f", "0"}, {"FCALL_RO", "f", "0"},
			{"setup", "FUNCTION", "LOAD", "REPLACE", padded}, {"FUNCTION", "DUMP"},
		}},
		{[]string{"FEED CREATE f MAXBYTES 64kb", "CMS.INITBYDIM s 250000 2"}, [][]string{
			{"FEED", "CREATE", "g", "MAXBYTES", "1mb"}, {"FEED", "ALTER", "f", "MAXBYTES", "1mb"}, {"FEED", "GET", "f", "s"},
			{"FEED", "_APPLY", "g", "0", "MAXBYTES", "1mb"},
		}},
	}
}

// A new command fails this test until it has a greedy case or is listed in withinArguments.
//
//test:checkptr
func TestEveryCommandKeepsToTheBudget(t *testing.T) {
	const room = 200 << 10
	seen := map[string]bool{}
	for _, g := range greedyCases() {
		m := withRoom(t, 0, g.setup...)
		for _, args := range g.calls {
			if args[0] == "setup" {
				applyNext(t, m, budgetEntry(t, 0))
				call(t, m, args[1:]...)
				continue
			}
			seen[callOf(args...).Spec.Name] = true
			code := int64(m.scripts.Bytes + m.functions.Bytes)
			applyNext(t, m, budgetEntry(t, m.Memory()+code+room))
			before, unit := dataOf(t, m), command.AppendCall(nil, 0, words(args...))
			var got respclient.Value
			// Garbage counts here, and so does the working memory that is available in any case.
			allocated, most := allocatedBy(func() { got = applyUnit(t, m, unit) }), 4*max(room, m.Budget().Peak/8)
			if !isOOM(got) || allocated > most+16*int64(len(unit)) || dataOf(t, m) != before {
				t.Errorf("%.60q: %.80s; allocated %d bytes, changed data: %t",
					args[:min(len(args), 8)], replytest.Render(got), allocated, dataOf(t, m) != before)
			}
			large := restored(t, snapshotOf(t, m))
			applyNext(t, large, budgetEntry(t, 200<<20))
			if got := applyUnit(t, large, unit); got.IsError() {
				t.Errorf("%.60q with enough memory: %s", args[:min(len(args), 8)], got.Str)
			}
		}
	}
	modest := strings.Fields(withinArguments)
	for spec := range engine.Table.Each {
		if !spec.InFSM() {
			continue
		}
		if seen[spec.Name] == slices.Contains(modest, spec.Name) {
			t.Errorf("%s must either have a greedy case or be listed in withinArguments", spec.Name)
		}
		want := seen[spec.Name] && spec.Is(command.Write) && !spec.Is(command.NoScript)
		if engine.CommandOf(spec).Amplifies != want {
			t.Errorf("%s: Amplifies must be %t", spec.Name, want)
		}
	}
}

func TestBudgetBoundsTheSum(t *testing.T) {
	const room = 1 << 20
	for _, pattern := range []string{"SETRANGE k# 100000 x", "COPY s k#", "SET k# " + strings.Repeat("x", 5000), "BLPOP" +
		numbered(100, "key") + " 0"} {
		m := withRoom(t, room, "SETRANGE s 50000 x")
		body, units := encodeCalls(strings.Split(numbered(1000, pattern+",")+" DBSIZE", ",")...)
		rec := &replytest.Recorder{}
		testenv.Must(t, m.Apply(m.Index()+1, rawEntry(EntryCalls, testTime, body), []Target{{Units: units, Reply: rec}}))
		got, _ := rec.Take()
		peak := m.Budget().Peak
		if m.Memory() > peak+peak/50 || !isOOM(got[len(got)-2]) || len(got) == units && isOOM(got[0]) {
			t.Errorf("%.30s: %d bytes of %d; replies %.100q", pattern, m.Memory(), peak, rendered(got[len(got)-2:]))
		}
	}
}

func TestFullMemoryCanBeFreed(t *testing.T) {
	m := withRoom(t, -1<<20, "SETRANGE big 8000000 x", "RPUSH l a b c", "SADD s a", "SET lock me", "XADD x 1-0 f v")
	for _, c := range [][2]string{
		{"SET a 1", "OOM"}, {"SUNION s", "a"}, {"LPOP l", "a"}, {"BLPOP l 0", "b"}, {"XTRIM x MAXLEN 0", "1"},
		{"EVAL return(redis.call('del','lock')) 0", "1"}, {"EVAL return(redis.call('set','a',1)) 0", "OOM"},
		{"DEL big", "1"}, {"SET a 1", "OK"},
	} {
		if got := execute(t, m, c[0]); !strings.Contains(got, c[1]) || c[1] != "OOM" && strings.Contains(got, "OOM") {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
}

func TestBudgetAbortsTransactionsAndScripts(t *testing.T) {
	r := newReplicas(t)
	r.run("SETRANGE", "s", "400000", "x")
	r.run("RPUSH", "l", "a")
	r.apply(EntryBudget, toJSON(t, Budget{Peak: r.m[0].Memory() + 1<<20}))
	before := dataOf(t, r.m[0])
	check := func(what string, got respclient.Value, want string) {
		t.Helper()
		r.agree()
		if !strings.HasPrefix(got.Str, want) || dataOf(t, r.m[0]) != before {
			t.Errorf("%s: %.200s; changed data: %t", what, replytest.Render(got), dataOf(t, r.m[0]) != before)
		}
	}
	check("copies", r.transact(nil, "LPOP l", "COPY s a", "COPY s b", "COPY s c", "DEL s", "PUBLISH news done"), errTxnOOM)
	check("arguments", r.transact(nil, "LPOP l", "SADD a"+numbered(20_000, "#")), errTxnOOM)
	for _, body := range []string{
		"for i = 1, 9 do redis.pcall('copy', 's', i) end",
		// What a script removes stays in memory for the rollback.
		"redis.call('del', 's') redis.call('setrange', 'a', 1200000, 'x')",
		"local x = string.rep('x', 100000) for i = 1, 100 do redis.call('rpush', 'a', x) end",
		"local x = string.rep('x', 100000) for i = 1, 100 do redis.call('publish', 'c', x) end",
		"local v = redis.pcall('mget', 's', 's', 's') redis.call('set', 'went', 'on')",
	} {
		check(body, r.run("EVAL", "redis.call('lpop', 'l') "+body, "0"), errScriptOOM)
	}
	const reuse = "for i = 1, 50 do redis.call('copy', 's', 't') redis.call('del', 't') end redis.call('rename', 's', 't')"
	if got := r.run("EVAL", reuse+" return redis.call('copy', 't', 's')", "0"); got.Int != 1 {
		t.Errorf("a script that reuses memory: %s", replytest.Render(got))
	}
	got := r.transact(nil, "DEL t", "SETBIT a 9 1", "PUBLISH c m", "SETRANGE b 9000000 x")
	if len(got.Elems) != 4 || !isOOM(got.Elems[3]) {
		t.Errorf("a refusal after a message: %s", replytest.Render(got))
	}
	r.agree()
}

// Whether a call fits must not depend on snapshots, on restores, or on whether a client waits for the reply.
func TestReplicasRefuseAlike(t *testing.T) {
	v := newVocabulary(t)
	for i, group := range []string{"string", "bitmap", "set", "sorted-set", "stream", "generic", "list", "scripting"} {
		for _, room := range []int64{1500, 6000, 40_000} {
			fl, p := newFleet(t, v), &program{rest: groupProgram(v, group, uint64(i)+uint64(room))}
			fl.apply(EntryBudget, toJSON(t, Budget{Peak: 2 * room})) // Half of so small a budget is set aside.
			for n := 0; len(p.rest) > 0 && n < programOpsMax; n++ {
				fl.step(p)
			}
			fl.finish()
		}
	}
}

func TestMoveIsExemptFromTheBudget(t *testing.T) {
	x := newTransfer(t)
	x.do("SET {k}gone x PX 1", "SETRANGE {k}s 2000000 x")
	x.logTarget(EntryBudget, toJSON(t, Budget{Peak: 1 << 20}))
	applyNext(t, x.source, budgetEntry(t, 5<<20))
	x.open()
	x.catchUp(1 << 20)
	x.do("COPY {k}s {k}fits")
	applyNext(t, x.source, rawEntry(EntryTick, testTime+10, ""))
	if got := call(t, x.source, "BITOP", "OR", "{k}refused", "{k}gone", "{k}s"); !isOOM(got) {
		t.Fatal(replytest.Render(got))
	}
	x.finish(1 << 20)
}

func TestLargeEffectsResynchronizeReplicas(t *testing.T) {
	m := withRoom(t, 8<<20, "SETRANGE s 1000000 x")
	var streams [][]byte
	m.core.Propagation.Listen = func(_ uint64, stream []byte) { streams = append(streams, bytes.Clone(stream)) }
	applyNext(t, m, entryOf(testTime, 0, slices.Repeat([][]string{{"BITOP", "NOT", "d", "s"}}, 20)...))
	execute(t, m, "SET a 1")
	if len(streams) != 2 || streams[0] != nil || !bytes.Contains(streams[1], []byte("SELECT")) {
		t.Errorf("%.100q", streams)
	}
}

func TestBudgetStandsInForMaxmemory(t *testing.T) {
	m := withRoom(t, -1, "SETRANGE s 1000000 x")
	lru, _ := PolicyByName("allkeys-lru")
	for limit, evicts := range map[int64]bool{0: false, 1 << 30: true} {
		m.SetEviction(Eviction{Limit: limit, Policy: lru, Samples: 5})
		over, evictable := restored(t, snapshotOf(t, m)).OverMaxmemory()
		if !over || evictable {
			t.Errorf("after a restore: over %t, evictable %t", over, evictable)
		}
		over, evictable = m.OverMaxmemory()
		if !over || evictable != evicts || (m.EvictionCandidates(testTime, 1) != nil) != evicts {
			t.Errorf("maxmemory %d: over %t, evictable %t", limit, over, evictable)
		}
	}
}

func TestLongStringsAreNotFlattenedForNobody(t *testing.T) {
	m := withRoom(t, 0, "SETRANGE s 100000000 x")
	entry := entryOf(testTime, 0, []string{"GETRANGE", "s", "0", "-1"}, []string{"GETDEL", "s"})
	if n := allocatedBy(func() { applyNext(t, m, entry) }); n > store.BlobBytesMin {
		t.Errorf("allocated %d bytes", n)
	}
}

func TestScriptMemoryWithoutBudget(t *testing.T) {
	defer func(bytes int64) { script.Limits.Bytes = bytes }(script.Limits.Bytes)
	script.Limits.Bytes = 800 << 10
	const move = `local due = redis.call('lrange', 'a', 0, -1)
		redis.call('del', 'a')
		for i = 1, #due do redis.call('rpush', 'b', due[i]) end
		return due`
	const exceed = `redis.call('set', 'half', 1) return redis.call('mget', 's', 's')[1][1]`
	for level, want := range map[Level][2]string{release.LevelCompat: {"0", "index"}, release.LevelGuards: {"600", "nothing stays"}} {
		m := newMachine()
		applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: level})))
		execute(t, m, "RPUSH a"+numbered(600, strings.Repeat("x", 1000)))
		execute(t, m, "SETRANGE s 600000 x")
		call(t, m, "EVAL", move, "0")
		if got := execute(t, m, "LLEN b"); !strings.HasSuffix(got, want[0]) {
			t.Errorf("level %d: moved %s", level, got)
		}
		if got := call(t, m, "EVAL", exceed, "0"); !strings.Contains(got.Str, want[1]) {
			t.Errorf("level %d: %s", level, replytest.Render(got))
		}
	}
}

// The parts of a large write are held outside the keys, and take their room from every other command.
func TestStagedWritesCountAgainstTheBudget(t *testing.T) {
	m := withRoom(t, 8<<20)
	apply := func(args [][]byte) respclient.Value {
		return applyUnit(t, m, command.AppendCall(nil, 0, args))
	}
	if v := apply(StageCall("large", make([]byte, 1900<<10), 0, 10)); v.IsError() {
		t.Fatal(v.Str)
	}
	// The first size that does not fit beside the staged write is searched for, so that the test needs no estimate of its own.
	fits := func(kibibytes int) bool {
		v := call(t, m, "EVAL", "return #string.rep('x', ARGV[1] * 1024)", "0", strconv.Itoa(kibibytes))
		return !v.IsError()
	}
	size := 256
	for fits(size) {
		size += 64
	}
	apply(UnstageCall("large"))
	if !fits(size) {
		t.Errorf("a string of %d KiB is refused with and without the staged write", size)
	}
}
