package fsm

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// The digests of these chapters cover every byte of the records, as long as a feed still has them.

// withFeed repeats a chapter in a cluster that has a feed. The chapter's own EntryInit has no effect.
func withFeed(chapter func(*logRecorder)) func(*logRecorder) {
	return func(rec *logRecorder) {
		beginWithFeed(rec)
		chapter(rec)
	}
}

func beginWithFeed(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.must("FEED CREATE f OLD WHOLE 16 MAXBYTES 1mb")
}

func (rec *logRecorder) stepFeeds(step FeedStep) {
	rec.log(LevelNewest, EntryFeeds, toJSON(rec.t, step))
	rec.compare()
}

func (rec *logRecorder) finishScans() {
	for rec.m.FeedsDue(rec.now) {
		rec.stepFeeds(FeedStep{Keys: 7})
		rec.now += 1000
	}
}

func recordFeedValues(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.must("FEED CREATE patches WHOLE 0 MAXBYTES 4mb")
	rec.must("FEED CREATE old OLD DB 0")
	rec.must("FEED CREATE names NOVALUES PREFIX 2 s h MAXBYTES 1mb")
	recordValues(rec)
	for line := range strings.Lines(`APPEND string# more
		SETRANGE string# 9000 x
		SETBIT string# 3 1
		BITFIELD string# SET u8 8 1 INCRBY u4 12 1 SET u8 800 1
		PFADD hll# more
		PFCOUNT hll#
		LPUSH list# a b a
		LSET list# 1 c
		LINSERT list# AFTER c d
		LREM list# -2 a
		LMOVE list# list# LEFT RIGHT
		LTRIM list# 1 -2
		SADD set# a b
		SMOVE set# integers# a
		SPOP set# 2
		HSETEX hash# PX 5 FIELDS 2 a 1 b 2
		HINCRBYFLOAT hash# f1 0.1
		HDEL hash# f0 none
		ZADD zset# inf a -inf b 1e21 c 1e20 d 1e-7 e 0.000001 f -0 g 0.30000000000000004 h
		ZPOPMIN zset# 2
		XADD stream# * a b a c
		XADD stream# MAXLEN 2 9000000000000-1 a b
		XDEL stream# 9000000000000-1
		BF.MADD bloom# a b
		JSON.ARRINSERT json# $.m1 1 1.5 null
		JSON.MERGE json# $ {"m0":null,"a/~":{"b":"\u00e9\n"}}
		JSON.DEL json# $.m2[0]
		CF.ADD cuckoo# a
		FT.SUGADD suggestions a# 1
		PEXPIRE set# 100000
		RENAME zset# renamed#
		SET list# replaced
		DEL integers#
		FEED GET old hash#`) {
		rec.must(strings.ReplaceAll(line, "#", "3"))
		rec.must(strings.ReplaceAll(line, "#", "600"))
	}
	for _, text := range []string{"\"\\\x00\n\t\x1f\x7f<&>" + oddRunes, "\xff", "\xed\xa0\x80"} {
		for _, line := range []string{"HSETEX hash3 PX 9000 FIELDS 1 f", "ZADD z 1", "SADD s", "RPUSH l", "XADD x * f", "APPEND a", "BF.ADD b"} {
			rec.must(line, text)
		}
	}
	rec.must("CMS.INITBYDIM large 20000 2")
	rec.must("CMS.INCRBY large a 1")
	rec.log(LevelNewest, EntryExpire, binary.LittleEndian.AppendUint32(nil, 100))
	txn := []command.Call{callOf("SET", "gone", "v"), callOf("FLUSHDB"), callOf("INCR", "n"), callOf("INCR", "n"), callOf("SADD", "s", "a")}
	rec.must("FEED SCAN old")
	rec.finishScans()
	rec.log(LevelNewest, EntryCalls, command.AppendTxn(nil, nil, txn))
	rec.must("SWAPDB 0 1")
	rec.finishScans()
	rec.must("FEED ALTER old NOOLD WHOLE 1")
	rec.must("FEED DROP names")
	rec.must("FEED LIST")
}

func recordFeedLimits(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.must("FEED CREATE f MAXBYTES 64kb ONFULL REFUSE SCANRATE 8")
	rec.must("XGROUP CREATE __feed__:f g 0")
	for i := range 16 { // The last ones are refused.
		rec.do(fmt.Sprint("SET k", i), strings.Repeat("v", 4000))
	}
	rec.do("EVAL", "redis.call('SET', 'k', 'v')", "0")
	rec.must("XREADGROUP GROUP g c COUNT 3 STREAMS __feed__:f >")
	rec.must("FEED INFO f")
	rec.must("FEED ALTER f ONFULL DROP MAXAGE 100")
	for _, size := range []int{14_000, 14_400, 14_500, 14_000} { // around the size from which a record is stale
		rec.must("SET large", strings.Repeat("v", size))
	}
	rec.do("XREADGROUP GROUP g c STREAMS __feed__:f >")
	rec.must("XGROUP SETID __feed__:f g $")
	rec.must("FEED SCAN f")
	rec.finishScans()
	rec.must("XGROUP DESTROY __feed__:f g")
	rec.finishScans()
	rec.now += 100_000
	rec.stepFeeds(FeedStep{})

	rec.must("XGROUP CREATE __feed__:f g $")
	rec.log(LevelNewest, EntryRecover, toJSON(rec.t, Recovery{ClusterID: "next"}))
	rec.do("XREADGROUP GROUP g c STREAMS __feed__:f >")
	rec.stepFeeds(FeedStep{Break: true, Keys: 3})
	for _, keys := range []int{200, 250} { // The second does not fit.
		rec.must("MSET", countedArgs("key# v", keys)...)
		rec.compare()
	}
	rec.must("FEED INFO f")

	rec.must("FEED ALTER f ORDERED g")
	rec.must("XGROUP SETID __feed__:f g $")
	for range 3 {
		rec.must("INCR n")
		rec.must("XREADGROUP GROUP g c COUNT 2 STREAMS __feed__:f >")
	}
	rec.compare()
	rec.must("XGROUP SETID __feed__:f g $")
	rec.do("XGROUP SETID __feed__:f g 9900000000000-0")
	recordFeedBounds(rec)
	rec.must("FEED _INHERIT f inherited")
	rec.must("INCR n")
	rec.compare()
	rec.must("XGROUP CREATE __feed__:f inherited $")
	rec.do("XGROUP CREATE __feed__:f inherited $")
}

func recordFeedBounds(rec *logRecorder) {
	rec.must("FEED DROP f")
	rec.must("FEED CREATE f WHOLE 0 CALLS MAXBYTES 1mb GROUPBYTES 256kb ONFULL REFUSE")
	rec.must("XGROUP CREATE __feed__:f g $")
	for _, line := range []string{"TOPK.RESERVE top 2", "TOPK.ADD top a b", "CF.ADD cf a", "CF.DEL cf a"} {
		rec.must(line)
	}
	for _, keys := range []int{900, 4000} { // The second is refused.
		rec.do("MSET", countedArgs("key# v", keys)...)
	}
	rec.must("XREADGROUP GROUP g c STREAMS __feed__:f >")
	rec.do("XREADGROUP GROUP g c STREAMS __feed__:f >")
	rec.do("FEED ALTER f MAXBYTES 64kb")
	set := acl.SetCall("u", acl.Defaults{}, []string{"on", "~*", "+@stream", "+get"})
	for _, args := range [][][]byte{set, acl.As("u", splitWords("XREADGROUP GROUP g c STREAMS __feed__:f 0"))} {
		rec.log(LevelNewest, EntryCalls, command.AppendCall(nil, 0, args))
	}
	rec.must("FEED INFO f")
}

func recordFeedOfShard(rec *logRecorder) {
	beginWithFeed(rec)
	peer := &mockPeer{t: rec.t, shard: rec.m, log: func(k EntryKind, body []byte, _ ...int) []respclient.Value {
		return rec.log(LevelNewest, k, body).replies
	}}
	peer.found()
	rec.must("SET a 1")
	rec.must("SET b 1")
	peer.release(slotsOfKeys("a"))
	peer.observe(nil)
	rec.finishScans()
	peer.beginReturn(slotsOfKeys("b"))
	rec.do("FLUSHALL")
	peer.endReturn()
	rec.finishScans()
	for _, line := range []string{"copy 0 MAXBYTES 64kb", "copy 7 MAXBYTES 64kb OLD", "copy 7 MAXBYTES 64kb PREFIX 1 b"} {
		rec.must("FEED _APPLY " + line)
		rec.finishScans()
	}
	rec.do("FEED CREATE copy MAXBYTES 64kb PREFIX 1 b")
	rec.do("FEED CREATE copy")
	rec.do("FEED _OOM")
	peer.step(slots.Step{Op: slots.OpFence, Incarnation: 9})
	rec.must("FEED _APPLY adopted 7 MAXBYTES 64kb")
}
