package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// patchingCalls has a call of each command that changes part of a value, after the calls that create the values.
const (
	patchedValues = `SET s text; PFADD p a; PFADD p2 x y; RPUSH l a b c d e f g h i j k l m n o p q r s t u v w x y z; RPUSH l2 a;
		HSET h a 1 b 2 c 3; SADD t a b c d e; SADD t2 a; ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j 11 k 12 l;
		ZADD lex 0 a 0 b; GEOADD g 1 1 a; XADD x 1 a b; XADD x 2 a b; XADD x 3 a b; XADD x 4 a b; XGROUP CREATE x g 0;
		XREADGROUP GROUP g c STREAMS x >; BF.ADD b a; JSON.SET j $ {"a":[1,2,3],"n":2,"s":"x","t":true,"u":1,"v":1};
		TS.CREATE ts; TS.CREATE sums`
	patchingCalls = `APPEND s x; SETRANGE s 9 x; SETBIT s 99 1; BITFIELD s SET u8 0 1; PFADD p b; PFMERGE p p2;
		LPUSH l a; RPUSH l a; LPUSHX l a; RPUSHX l a; LPOP l; RPOP l; LSET l 1 x; LINSERT l BEFORE m x; LREM l 1 x; LTRIM l 1 -2;
		LMOVE l l2 LEFT LEFT; RPOPLPUSH l l2; LMPOP 1 l LEFT; LMOVEM l l2 LEFT LEFT; BLPOP l 0; BRPOP l 0; BLMOVE l l LEFT RIGHT 0;
		BRPOPLPUSH l l2 0; BLMPOP 0 1 l RIGHT; BLMOVEM l l2 LEFT LEFT 0;
		HSET h d 1; HMSET h e 1; HSETNX h f 1; HINCRBY h a 1; HINCRBYFLOAT h a 1; HDEL h b; HGETDEL h FIELDS 1 c;
		HSETEX h EX 9 FIELDS 1 g 1; HGETEX h EX 8 FIELDS 1 g; HEXPIRE h 7 FIELDS 1 g; HPEXPIRE h 7 FIELDS 1 g;
		HEXPIREAT h 1800000000 FIELDS 1 g; HPEXPIREAT h 1900000000000 FIELDS 1 g; HPERSIST h FIELDS 1 g;
		SADD t f; SREM t a; SMOVE t t2 b; SPOP t;
		ZADD z 0 m; ZINCRBY z 1 m; ZREM z m; ZPOPMIN z; ZPOPMAX z; ZMPOP 1 z MIN; BZPOPMIN z 0; BZPOPMAX z 0; BZMPOP 0 1 z MAX;
		ZREMRANGEBYRANK z 0 0; ZREMRANGEBYSCORE z 6 6; ZREMRANGEBYLEX lex [a [a; GEOADD g 2 2 b;
		XADD x 5 a b; XDEL x 2; XDELEX x IDS 1 3; XACKDEL x g IDS 1 4; XTRIM x MAXLEN 1;
		BF.ADD b b; BF.MADD b c; BF.INSERT b ITEMS d;
		JSON.SET j $.n 3; JSON.MSET j $.n 4; JSON.MERGE j $.n 5; JSON.NUMINCRBY j $.n 1; JSON.NUMMULTBY j $.n 2;
		JSON.NUMPOWBY j $.n 2; JSON.STRAPPEND j $.s "y"; JSON.TOGGLE j $.t; JSON.ARRAPPEND j $.a 4; JSON.ARRINSERT j $.a 0 0;
		JSON.ARRPOP j $.a; JSON.ARRTRIM j $.a 1 2; JSON.CLEAR j $.a; JSON.DEL j $.u; JSON.FORGET j $.v;
		TS.CREATERULE ts sums AGGREGATION sum 2; TS.ADD ts 0 1; TS.MADD ts 5 1 ts 1 1; TS.DELETERULE ts sums;
		TS.ALTER ts RETENTION 9 LABELS a b; TS.INCRBY ts 1; TS.DECRBY ts 1; TS.DEL ts 5 +`
)

// needingNoPatch has the other write commands, by the reason.
var needingNoPatch = map[string]string{
	"replaces or removes whole values": `bitop copy decr decrby del delex delifeq flushall flushdb georadius georadiusbymember
		geosearchstore getdel getset incr incrby incrbyfloat increx move mset msetex msetnx psetex rename renamenx restore
		restore-asking sdiffstore set setex setnx sinterstore sort sunionstore swapdb unlink zdiffstore zinterstore zrangestore
		zunionstore bf.reserve bf.loadchunk pfdebug ts.create ts._loadchunk restore-once rename-once`,
	"changes no key":       "restore-record",
	"changes the deadline": "expire expireat getex persist pexpire pexpireat",
	"leaves the entries alone": `xack xautoclaim xcfgset xclaim xgroup|create xgroup|createconsumer xgroup|delconsumer
		xgroup|destroy xgroup|setid xidmprecord xnack xreadgroup xsetid`,
}

// prefixesWithoutPatches start the commands that change no key, or one whose type has patches only with CALLS.
var prefixesWithoutPatches = strings.Fields("feed| function| ft. cf. cms. topk. tdigest.")

// A command that forgot its patch would be correct, but would repeat large values or leave them stale.
func TestEveryWriteReportsAPatchOrNeedsNone(t *testing.T) {
	f, c := newFed(t, "WHOLE 0"), newConsumer(t, "f")
	f.do(strings.Split(patchedValues, ";")...)
	testenv.Must(t, c.check(f.m))
	var listed []string
	for line := range strings.SplitSeq(patchingCalls, ";") {
		var ops []string
		c.seen = func(r feedmirror.Record) bool { ops = append(ops, r.Op); return true }
		f.do(line)
		if err := c.check(f.m); err != nil || !slices.Equal(slices.Compact(ops), []string{"patch"}) {
			t.Errorf("%s gives %q: %v", strings.TrimSpace(line), ops, err)
		}
		listed = append(listed, strings.ToLower(strings.Fields(line)[0]))
	}
	for _, names := range needingNoPatch {
		listed = append(listed, strings.Fields(names)...)
	}
	for s := range testTable().Each {
		exempt := slices.ContainsFunc(prefixesWithoutPatches, func(prefix string) bool { return strings.HasPrefix(s.Name, prefix) })
		if s.InFSM() && s.Is(command.Write) && !exempt && !slices.Contains(listed, s.Name) {
			t.Errorf("%s must report to Tx.Patch and be in patchingCalls, or be in needingNoPatch", s.Name)
		}
	}
}

// Comparing two versions of a document skips what they share, which must not show in the patch.
func TestFeedPatchesOfWideDocuments(t *testing.T) {
	const width = 600
	seedsOfFeeds(t, 1, 40, func(t *testing.T, seed uint64) {
		f, c, rng := newFed(t, "WHOLE 0"), newConsumer(t, "f"), rand.New(rand.NewPCG(seed, 5))
		elements := strings.Join(countedArgs([]string{`"the-element-#"`, `"always-the-same"`}[seed%2], width), ",")
		f.do(`JSON.SET j $ {"a":[` + elements + `],"o":{` + strings.Join(countedArgs(`"m#":[#]`, width), ",") + "}}")
		edits := []string{
			"JSON.SET j $.a[#] 1", "JSON.ARRINSERT j $.a # 2 3", `JSON.ARRINSERT j $.a # "always-the-same"`, "JSON.ARRPOP j $.a #",
			"JSON.ARRAPPEND j $.a 4", "JSON.DEL j $.o.m#", "JSON.SET j $.o.m# [5]", "JSON.SET j $.o.new# 6", "JSON.NUMINCRBY j $.o.m#[0] 1",
		}
		var enc encode.Encoder
		for range testenv.Size(10, 40) {
			var unit []string
			for range 1 + rng.IntN(3) {
				unit = append(unit, strings.Replace(edits[rng.IntN(len(edits))], "#", fmt.Sprint(rng.IntN(width)), 1))
			}
			testenv.Must(t, c.check(f.m))
			unshared, _ := jsondoc.RootOf(itemOf(restored(t, snapshotOf(t, f.m)), "j"))
			was, _ := jsondoc.RootOf(itemOf(f.m, "j"))
			f.txn(unit...)
			now, _ := jsondoc.RootOf(itemOf(f.m, "j"))
			got, _ := enc.DocumentPatch(was, now, 1<<20)
			if want, _ := new(encode.Encoder).DocumentPatch(unshared, now, 1<<20); !bytes.Equal(got.Data, want.Data) {
				t.Fatalf("%q: %.300s, but without sharing %.300s", unit, got.Data, want.Data)
			}
		}
	})
}

func TestFeedSkipsWhatTwoDocumentsShare(t *testing.T) {
	f := newFed(t, "")
	f.do("JSON.SET j $ ["+strings.Join(countedArgs("#", 20_000), ",")+"]", "JSON.SET o $ {"+strings.Join(countedArgs(`"m#":1`, 20_000), ",")+"}")
	for _, line := range []string{"JSON.ARRAPPEND j $ 1", "JSON.ARRINSERT j $ 9000 1", "JSON.DEL o $.m7", "JSON.SET o $.m9000 2"} {
		key := strings.Fields(line)[1]
		was, _ := jsondoc.RootOf(itemOf(f.m, key))
		f.do(line)
		now, _ := jsondoc.RootOf(itemOf(f.m, key))
		if head, tail := jsonval.SharedEnds(was, now); now.Len()-head-tail > now.Len()/8 {
			t.Errorf("%s: only %d and %d of %d children are skipped", line, head, tail, now.Len())
		}
	}
}

// The transactions here are too special for random programs.
func TestFeedMirrorsOddUnits(t *testing.T) {
	for name, c := range map[string]struct{ before, unit string }{
		"a stream starts again at lower IDs": {"XADD x 5 a b; XADD x 6 a b", "XTRIM x MAXLEN 0; XSETID x 1; XADD x 2 c d"},
		"a string shrinks and grows":         {"PFADD p a b c d e f g h", "PFDEBUG TODENSE p; SETRANGE p 20000 x"},
		"a patch follows a swap":             {"RPUSH l a; MOVE l 1; RPUSH l b c", "RPUSH l d; SWAPDB 0 1; RPUSH l e"},
		"a document becomes a string":        {"JSON.SET j $ [1]", "SET j text KEEPTTL; APPEND j more"},
		"a hash is left with expired fields": {"HSET h b 1; HSETEX h PX 1 FIELDS 1 a 1", "HDEL h b; HSET h c 1"},
	} {
		t.Run(name, func(t *testing.T) {
			ff := newFedFleet(t, nil, 0, map[string]bool{})
			for line := range strings.SplitSeq(c.before, ";") {
				ff.do(line)
			}
			ff.now += 10
			ff.apply(EntryCalls, command.AppendTxn(nil, nil, callsOf(strings.Split(c.unit, ";")...)), 1)
			ff.end()
		})
	}
}
