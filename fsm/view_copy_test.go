package fsm

import (
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// limiter is a command.CopyLimiter that records what it is asked.
type limiter struct {
	asked []command.LongRead
	allow func(command.LongRead) bool // nil allows everything
}

func (l *limiter) AllowCopy(read command.LongRead) bool {
	l.asked = append(l.asked, read)
	return l.allow == nil || l.allow(read)
}

// largeMachine has a value of each type that is just large enough to make reading it long.
func largeMachine(t *testing.T) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 2)))
	var calls [][]string
	each := func(n int, line string) {
		for i := range n {
			calls = append(calls, strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(i))))
		}
	}
	each(6000, "SET k# v")
	each(6000, "HSET hash f# v")
	each(6000, "SADD set m#")
	each(6000, "ZADD zset # m#")
	each(6000, "RPUSH list # 1 2 3 4 5 6 7 8 9")
	each(1000, "GEOADD geo 1.# 2.# m#")
	each(2000, "XADD stream 1-# f v")
	each(2000, "XGROUP CREATE stream g# 0")
	each(2000, "XREADGROUP GROUP g0 c# COUNT 1 STREAMS stream >")
	each(1, "JSON.SET j $ ["+strings.Repeat("[1],", 10_000)+"[1]]")
	each(1, "BF.RESERVE bloom 0.01 2000000")
	each(1, "CF.INSERT cuckoo CAPACITY 2000000 ITEMS a")
	each(1, "CMS.INITBYDIM cms 10 10")
	each(1, "TOPK.RESERVE topk 3000")
	each(1, "TDIGEST.CREATE td COMPRESSION 1000")
	each(1, "TDIGEST.ADD td"+strings.Repeat(" 1 2", 1500))
	each(1500, "TS.CREATE ts# CHUNK_SIZE 48 UNCOMPRESSED LABELS a b")
	each(1, "TS.CREATERULE ts0 ts1 AGGREGATION sum 1")
	each(3000, "TS.ADD ts0 # 1")
	each(1, "FT.CREATE index PREFIX 1 doc SCHEMA t TEXT g TAG")
	each(2000, "HSET doc# t w# g #")
	each(1, "FT.SYNUPDATE index group"+numbered(3000, "s#"))
	each(1, "FEED CREATE feed PREFIX 1 blob MAXBYTES 64kb")
	each(1, "FT.DICTADD words"+numbered(5000, "w#"))
	each(2000, "FT.SUGADD suggestions w# 1")
	each(1, "SADD few m1 m2")
	each(1, "PFADD hll a")
	each(1, "SETRANGE blob 2000000 x")
	each(1, "SETRANGE text 1000 x")
	long := strings.Repeat("x", 2<<20)
	calls = append(calls, []string{"HSET", "wide", "f", long}, []string{"RPUSH", "tall", long},
		[]string{"SCRIPT", "LOAD", keysScript}, []string{"FUNCTION", "LOAD",
			"#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, " +
				"callback=function() " + keysScript + " end}"})
	applyNext(t, m, entryOf(testTime, 0, calls...))
	for m.BuildIndexes() {
	}
	return m
}

const keysScript = "return(#redis.call('keys','*'))"

// changeEverything returns an entry that changes each value of largeMachine, in place where that is allowed.
func changeEverything(round int) []byte {
	var calls [][]string
	for line := range strings.SplitSeq("SET new# v;DEL k#;HSET hash f0 # n# v;SADD set n#;SREM set m#;ZADD zset -# m#;"+
		"LPUSH list 7;LSET list 50 #;GEOADD geo 1 2 n#;XADD stream 2-# f v;XGROUP CREATE stream n# 0;"+
		"XREADGROUP GROUP g0 n# COUNT 1 STREAMS stream >;PFADD hll #;SETRANGE blob # y;APPEND text y;HSET wide n# v;"+
		"JSON.ARRAPPEND j $[0] #;JSON.DEL j $[#];HSET doc# t new;FT.SUGADD suggestions n# 2;"+
		"FT.SYNUPDATE index group n#;FT.DICTADD words n#;FT.DICTDEL words w#;BF.ADD bloom #;"+
		"CF.ADD cuckoo #;CMS.INCRBY cms # 1;TOPK.ADD topk #;TDIGEST.ADD td -#;TS.ADD ts0 #000 1;TS.ALTER ts# LABELS;"+
		"SCRIPT LOAD return(#)", ";") {
		calls = append(calls, strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(round+10))))
	}
	return entryOf(testTime, 0, calls...)
}

var longReads = strings.Split(strings.Join(jsonReadsOfAll, ";")+";JSON.GET j INDENT ................;"+
	"FT.SEARCH index w* LIMIT 0 2000;FT.AGGREGATE index w* LOAD *;FT.SUGGET suggestions w MAX 2000;"+
	"FT.SYNDUMP index;FT.DICTDUMP words;FT.EXPLAIN index s1;FT.EXPLAINCLI index s1;FT.TAGVALS index g;"+
	"FT.SPELLCHECK index x1|x2|x3 DISTANCE 3 TERMS INCLUDE words;"+
	"BF.SCANDUMP bloom 1;BF.MEXISTS bloom"+numbered(3000, "#")+";BF.EXISTS bloom "+strings.Repeat("x", 2<<20)+";"+
	"CF.SCANDUMP cuckoo 1;CF.MEXISTS cuckoo"+numbered(6000, "#")+";CF.EXISTS cuckoo "+strings.Repeat("x", 2<<20)+";"+
	"CF.COUNT cuckoo "+strings.Repeat("x", 2<<20)+";CMS.QUERY cms"+numbered(2000, "#")+";TOPK.LIST topk WITHCOUNT;"+
	"TOPK.QUERY topk"+numbered(100, "#")+";TOPK.COUNT topk"+numbered(100, "#")+";TDIGEST.QUANTILE td 0;TDIGEST.CDF td 1;"+
	"TDIGEST.RANK td 1;TDIGEST.REVRANK td 1;TDIGEST.BYRANK td 0;TDIGEST.BYREVRANK td 0;TDIGEST.TRIMMED_MEAN td 0 1;"+
	"TS.RANGE ts1 - + LATEST;TS.REVRANGE ts0 - +;TS.INFO ts1 DEBUG;TS.QUERYINDEX a=b;TS.MGET FILTER a=b;"+
	"TS.MRANGE - + FILTER a=b;TS.MREVRANGE - + FILTER a=b GROUPBY a REDUCE sum;"+
	"FEED GET feed blob;"+
	"KEYS *;SCAN 0 COUNT 100000;SORT list LIMIT 0 2000 BY nosort;SORT_RO set ALPHA GET k*;"+
	"DUMP zset;GET blob;MGET blob text;DIGEST blob;GETRANGE blob 0 -1;SUBSTR blob 0 -1;BITCOUNT blob;BITPOS blob 1 999;"+
	"LCS text text;PFCOUNT"+strings.Repeat(" hll", 11)+";HGETALL hash;HKEYS hash;HVALS hash;HGET wide f;HMGET wide f;"+
	"HSCAN hash 0 COUNT 100000;HRANDFIELD hash -5000;LRANGE list 0 12000;LPOS list none;LINDEX tall 0;SMEMBERS set;"+
	"SSCAN set 0 COUNT 100000;SRANDMEMBER set 5000;SINTER set set;SUNION few set;SDIFF set few;SINTERCARD 1 set;"+
	"SUNIONCARD 1 set;SDIFFCARD 2 set few;ZRANGE zset 0 -1;ZREVRANGE zset 0 -1;ZRANGEBYSCORE zset -inf +inf;"+
	"ZREVRANGEBYSCORE zset +inf -inf;ZRANGEBYLEX zset - +;ZREVRANGEBYLEX zset + -;ZSCAN zset 0 COUNT 100000;"+
	"ZRANDMEMBER zset -5000;ZUNION 2 zset set;ZINTER 2 zset set;ZDIFF 2 zset few;ZINTERCARD 2 zset set;"+
	"GEOSEARCH geo FROMLONLAT 1 2 BYRADIUS 500 km;GEORADIUS geo 1 2 500 km;GEORADIUS_RO geo 1 2 500 km;"+
	"GEORADIUSBYMEMBER geo m1 500 km;GEORADIUSBYMEMBER_RO geo m1 500 km;XRANGE stream - +;XREVRANGE stream + -;"+
	"XREAD STREAMS stream 0;XPENDING stream g0;XPENDING stream g0 - + 5000;XINFO STREAM stream FULL;"+
	"XINFO GROUPS stream;XINFO CONSUMERS stream g0;FCALL f 0;FCALL_RO f 0;EVAL "+keysScript+" 0;"+
	"EVAL_RO "+keysScript+" 0;EVALSHA "+script.SHA(keysScript)+" 0;EVALSHA_RO "+script.SHA(keysScript)+" 0", ";")

// boundedReads take a time that depends on their arguments, or at most logarithmically on the data.
const boundedReads = "feed|list feed|info ts.get " +
	"clusterscan strlen getbit bitfield_ro hlen hstrlen hexists httl hpttl hexpiretime hpexpiretime llen " +
	"sismember smismember scard zcard zscore zmscore zrank zrevrank zcount zlexcount xlen exists touch type ttl pttl " +
	"expiretime pexpiretime geodist geohash geopos object|encoding object|freq object|idletime object|refcount " +
	"memory|usage ft.suglen bf.card bf.info bf.debug cf.info cf.debug cms.info topk.info tdigest.min tdigest.max tdigest.info"

func callsOf(lines ...string) (calls []command.Call) {
	for _, line := range lines {
		calls = append(calls, callOf(strings.Fields(line)...))
	}
	return calls
}

func supervised(copies command.CopyLimiter) command.ReadOptions {
	scripts := &command.ScriptReads{ShouldContinue: func(bool) bool { return true }}
	return command.ReadOptions{Copies: copies, Scripts: scripts}
}

func viewAll(m *machine, calls []command.Call, o command.ReadOptions) (replies []respclient.Value, ok bool) {
	var r replytest.Recorder
	ok = m.View(calls, o, &r)
	replies, _ = r.Take()
	return replies, ok
}

// writeDuringCopy returns a limiter that starts to apply an entry when it is first asked, and a function that waits for
// that entry.
func writeDuringCopy(t *testing.T, m *machine, entry []byte) (l *limiter, await func()) {
	l, index, applied := new(limiter), m.Index()+1, make(chan error, 1)
	l.allow = func(command.LongRead) bool {
		if len(l.asked) == 1 {
			go func() {
				applied <- m.Apply(index, entry, nil)
				close(applied)
			}()
		}
		return true
	}
	return l, func() {
		if len(l.asked) == 0 {
			t.Fatal("the read has not asked for a copy")
		}
		select {
		case err := <-applied:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(time.Minute):
			t.Fatal("the write waits for the read")
		}
	}
}

// Each read runs twice in one View, and an entry is applied in between. Neither may see it.
func TestLongReadsHoldUpNoWriteAndSeeNone(t *testing.T) {
	m := largeMachine(t)
	for round, line := range longReads {
		t.Run(strings.Fields(line)[0], func(t *testing.T) {
			calls := callsOf(line, line)
			want, _ := viewAll(m, calls, supervised(nil))
			if want[0].Kind == respclient.Error {
				t.Fatal(want[0].Str)
			}
			forgetSummaries := func() {
				if strings.HasPrefix(line, "TDIGEST.") {
					runtime.GC()
				}
			}
			forgetSummaries()
			l, await := writeDuringCopy(t, m, changeEverything(round))
			o := supervised(l)
			o.ShouldStop = func(int) bool { await(); return false }
			if got, ok := viewAll(m, calls, o); !ok || !slices.EqualFunc(got, want, equalValues) {
				t.Errorf("valid: %v; the replies differ from those under the lock", ok)
			}
			forgetSummaries()
			never := &limiter{allow: func(command.LongRead) bool { return false }}
			if _, ok := viewAll(m, calls, supervised(never)); ok {
				t.Error("the read was served although it was refused a copy")
			}
		})
	}
	if p := m.TakePanic(); p != "" {
		t.Error(p)
	}
}

func TestEveryReadIsBoundedOrMetered(t *testing.T) {
	known := append(strings.Fields(boundedReads), "dbsize", "randomkey", "feed|read") // These have tests of their own.
	known = append(known, "ft._list", "ft.aliaslist", "ft._dump", "ft.info", "ft.cursor|read", "ft.cursor|del")
	known = append(known, "ft.hybrid") // It runs on the meter of FT.SEARCH.
	for _, c := range callsOf(longReads...) {
		known = append(known, c.Spec.Name)
	}
	for s := range engine.Table.Each {
		if s.InFSM() && (s.Is(command.ReadOnly) || s.OnlyReads != nil) && !slices.Contains(known, s.Name) {
			t.Errorf("%s: call Tx.Afford and add it to longReads, or add it to boundedReads", s.Name)
		}
	}
}

func TestShortReadsOfLargeValuesNeedNoCopy(t *testing.T) {
	m := largeMachine(t)
	for _, line := range []string{
		"SCAN 0", "DBSIZE", "RANDOMKEY", "LRANGE list 0 99", "LPOS list 5", "ZRANGE zset 0 99", "HSCAN hash 0",
		"ZRANGEBYSCORE zset 0 +inf LIMIT 0 10", "SINTER set few", "SDIFF few set", "ZINTER 2 zset few",
		"SRANDMEMBER set 5", "XRANGE stream - + COUNT 10", "XPENDING stream g0 - + 10",
		"GEOSEARCH geo FROMLONLAT 1 2 BYRADIUS 1 m",
		"BITCOUNT blob 0 99", "GETRANGE blob 0 99", "EVAL return(redis.call('sinter','set','few')) 0",
	} {
		var l limiter
		if _, ok := viewAll(m, callsOf(line), supervised(&l)); !ok || len(l.asked) > 0 {
			t.Errorf("%s: valid %v, asked for %v", line, ok, l.asked)
		}
	}
}

func TestReadOfARememberedTDigestIsShort(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	m := withRoom(t, 0, "TDIGEST.CREATE td COMPRESSION 1000", "TDIGEST.ADD td"+numbered(3000, "#"))
	for _, copies := range []int{1, 0} {
		var l limiter
		if _, ok := viewAll(m, callsOf("TDIGEST.QUANTILE td 0.5"), supervised(&l)); !ok || len(l.asked) != copies {
			t.Errorf("valid %v, asked for %v, want %d copies", ok, l.asked, copies)
		}
	}
}

func TestWalksOverExpiredKeysAreLong(t *testing.T) {
	m := largeMachine(t)
	var calls [][]string
	for i := range 6000 {
		calls = append(calls, []string{"PEXPIRE", "k" + strconv.Itoa(i), "1"})
	}
	applyNext(t, m, entryOf(testTime, 0, calls...))
	applyNext(t, m, rawEntry(EntryTick, testTime+1, ""))
	for _, line := range []string{"DBSIZE", "RANDOMKEY"} {
		var l limiter
		want, _ := viewAll(m, callsOf(line), supervised(nil))
		if got, _ := viewAll(m, callsOf(line), supervised(&l)); len(l.asked) != 1 || !equalValues(got[0], want[0]) {
			t.Errorf("%s: %v, want %v; asked for %v", line, got, want, l.asked)
		}
	}
}

func TestCopyIsDescribedToTheLimiter(t *testing.T) {
	m := largeMachine(t)
	set, all := itemOf(m, "set").CountedSize(), m.core.DBs[0].Total.Bytes
	for _, tt := range []struct {
		calls []command.Call
		want  []command.LongRead
	}{
		{callsOf("SMEMBERS set"), []command.LongRead{{Bytes: set}}},
		{callsOf("SMEMBERS set", "DBSIZE"), []command.LongRead{{Bytes: all}}},
		{callsOf("SRANDMEMBER set -150000"), []command.LongRead{{Large: true, Bytes: set}}},
		{callsOf("SMEMBERS set", "SRANDMEMBER set -150000"),
			[]command.LongRead{{Bytes: 2 * set}, {Large: true, Bytes: 2 * set}}},
		{[]command.Call{callOf("EVAL", "while true do end", "0")},
			[]command.LongRead{{Bytes: all}, {Large: true, Bytes: all}}},
	} {
		l := limiter{allow: func(read command.LongRead) bool { return !read.Large }}
		viewAll(m, tt.calls, supervised(&l))
		if !slices.Equal(l.asked, tt.want) {
			t.Errorf("%q: asked for %v, want %v", tt.calls[0].Args, l.asked, tt.want)
		}
	}
}

// A key that was reported after the lock was released could have changed already, and would never be invalidated.
func TestKeysAreTrackedBeforeTheLockIsReleased(t *testing.T) {
	m := largeMachine(t)
	o, tracked := supervised(new(limiter)), map[string]bool{}
	o.OnRead = func(c *command.Call) {
		if m.mu.TryLock() {
			m.mu.Unlock()
			t.Errorf("%q was reported without the lock", c.Args)
		}
		tracked[string(c.Args[1])] = true
	}
	if !m.ViewTxn(nil, append(callsOf("SMEMBERS set", "GET k1"), command.Call{}), o, command.Discard) || !tracked["k1"] {
		t.Errorf("tracked %v", tracked)
	}
}

func TestReadOnCopyCountsAndNeedsTicks(t *testing.T) {
	m := largeMachine(t)
	applyNext(t, m, entryOf(testTime, 0, []string{"PEXPIRE", "k1", "10"}))
	o, before := supervised(new(limiter)), m.Counters()
	o.Clock, o.LeaderClock = testTime+5000, true
	if _, ok := viewAll(m, callsOf("SMEMBERS set", "GET k1"), o); ok {
		t.Error("a key that has expired by the leader's clock was served")
	}
	viewAll(m, callsOf("SMEMBERS set", "GET k2", "GET none"), o)
	if now := m.Counters(); now.Hits-before.Hits != 2 || now.Misses-before.Misses != 1 {
		t.Errorf("counters went from %+v to %+v", before, now)
	}
	if idle := engine.IdleFor(itemOf(m, "k2").Access.Load(), o.Clock/1000); idle != 0 {
		t.Errorf("idle for %d s", idle)
	}
}

func TestGenerationsSkipTheFrozenOne(t *testing.T) {
	if next := store.NextGeneration(math.MaxUint32 - 1); next != 0 {
		t.Errorf("generation %d", next)
	}
}
