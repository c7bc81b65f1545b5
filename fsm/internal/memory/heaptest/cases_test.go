package heaptest

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// measuredCase is some calls, and the data that they work on. Both are scripts, in which
//
//	;         ends a call
//	«text»    is repeated for each part of the shape, and «9×text» nine times
//	#         is the number of the repetition, and ¤ that of the repetition around it
//	§         is that number, padded to the length of a part
//	N°        is the number of parts
//	· ¶ ♯     are a blank, a newline and a # within an argument
type measuredCase struct {
	group, setup, calls string
	// only lists the shapes that suit the case, if not all do. sample is the one that also runs under -short.
	only, sample string
	// uncounted is what the case takes beyond the estimates, for a reason that bounds it. See despite.
	uncounted int64
	// fails is the first error among the replies, for calls that never succeed.
	fails string
}

// on returns a case for each line of calls.
func on(group, setup, lines string) (all []measuredCase) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		all = append(all, measuredCase{group: group, setup: setup, calls: strings.TrimSpace(line)})
	}
	return all
}

func in(shapes string, all []measuredCase) []measuredCase {
	for i := range all {
		all[i].only = shapes
	}
	return all
}

// despite allows for memory that is known to go uncounted. ADR 41 lists each such gap.
func despite(bytes int64, all []measuredCase) []measuredCase {
	for i := range all {
		all[i].uncounted = bytes
	}
	return all
}

// typed returns the cases of a type: its own calls, and those of all keys. setup makes the key k.
func typed(group, setup, lines string) []measuredCase {
	return on(group, setup, lines+`
		COPY k copy
		RESTORE copy 0 DUMP:k`)
}

func cases() (all []measuredCase) {
	for _, group := range [][][]measuredCase{
		stringCases(), collectionCases(), streamCases(), moduleCases(), sketchCases(), indexCases(), feedCases(),
		seriesCases(),
	} {
		for _, cases := range group {
			all = append(all, cases...)
		}
	}
	return all
}

func stringCases() [][]measuredCase {
	const keys = "MSET «k# § »"
	return [][]measuredCase{
		on("string", "", `
			«SET k# § EX 100;»
			«SETNX § §;SETEX k# 100 §;PSETEX p# 100 §;GETSET g# §;»
			MSET «k# § »
			MSETNX «§ 1 »
			MSETEX N° «k# § » EX 100
			«APPEND k §;»
			«INCR a§;DECR b#;INCRBY c# 5;DECRBY d# 5;INCRBYFLOAT e# 1.5;INCREX f#;»
			«PFADD k# §;»
			PFADD k «§ »`),
		in("tiny", on("string", "", `
			«200×SETRANGE k# 33000 x;»
			«200×SETBIT k# 250000 1;»
			SETBIT k 80000000 1;«600×SETRANGE k #0000 x;»
			BITFIELD k «2000×SET u8 #0000 1 »
			«400×PFADD k# a;PFDEBUG TODENSE k#;»`)),
		in("tiny", on("string", "PFADD a «§ »", "«400×PFMERGE k# a;»")),
		in("tiny", typed("string", "SETRANGE z 4000000 x;BITOP NOT k z", `
			BITOP XOR d k z k
			SETRANGE k 0 y
			APPEND k y`)),
		// The first change copies a long string into chunks. Whether a node has done that is not replicated.
		despite(4<<20, in("tiny", on("string", "SET k «4000000×x»", `
			SETBIT k 1 1
			SETRANGE k 0 y
			APPEND k y
			BITFIELD k INCRBY u8 0 1`))),
		on("keys", keys, `
			«GETDEL k#;»
			«GETEX k# EX 100;»
			«DELEX k#;DELIFEQ k# 1;»
			DEL «k# »
			UNLINK «k# »
			«EXPIRE k# 100;PEXPIRE k# 200000;EXPIREAT k# 1800000000;PEXPIREAT k# 1900000000000;»
			«EXPIRE k# 100;»«PERSIST k#;»
			«MOVE k# 1;»
			«RENAME k# a§;»
			«RENAMENX k# a§;»
			«RESTORE-ASKING a# 0 DUMP:k1;»
			RESTORE-RECORD OPEN id run 1000000 note;«RESTORE-ONCE a# 0 DUMP:k1 run #;»
			RESTORE-RECORD OPEN id run 1000000 note;«RENAME-ONCE k# a§ run #;»
			SWAPDB 0 1;FLUSHDB
			FLUSHALL`),
		in("tiny", on("scripts", "", `
			EVAL local·t={}·for·i=1,1e5·do·t[i]={}·end 0
			EVAL local·t={}·for·i=1,1e5·do·t['k'..i]=function()·return·i·end·end 0
			EVAL for·i=1,5e4·do·redis.call('set',i,i)·end 0
			EVAL_RO local·t=cjson.decode('['..string.rep('{},',1e5)..'1]') 0
			EVAL local·t={«50000×{},»} 0`)),
		in("tiny", on("scripts", "SCRIPT LOAD return·1", `
			«EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0;EVALSHA_RO e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0;»`)),
		in("tiny", on("scripts", "FUNCTION LOAD "+library("l"), `
			FCALL l 0
			FCALL_RO l 0
			FUNCTION RESTORE LIBRARIES: REPLACE
			FUNCTION DELETE l;FUNCTION FLUSH`)),
		// A library takes 2 KB besides its code, and there are at most 10,000.
		despite(4<<20, in("tiny", on("scripts", "", "«2000×FUNCTION LOAD "+library("m#")+";»"))),
	}
}

// library returns one with a function of its own name that makes many small tables.
func library(name string) string {
	return "♯!lua·name=" + name + "¶redis.register_function{function_name='" + name +
		"',flags={'no-writes'},callback=function()·local·t={}·for·i=1,1e5·do·t[i]={}·end·end}"
}

func collectionCases() [][]measuredCase {
	const fields = " FIELDS N° «f# »"
	return [][]measuredCase{
		on("hash", "", `
			HSET k «f# § »
			HMSET k «§ 1 »
			«HSETNX k# f §;»
			«HINCRBY k § 1;HINCRBYFLOAT k# f 1.5;»
			HSETEX k EX 100 FIELDS N° «f# § »`),
		// The first deadline of a hash brings tables of 130 bytes. The size of a key cannot change with the level.
		despite(5<<20, on("hash", "", "«HSETEX k# EX 100 FIELDS 1 f §;»")),
		typed("hash", "HSET k «f# § »", `
			HEXPIRE k 100`+fields+`
			HPEXPIRE k 100000`+fields+`;HEXPIREAT k 1800000000`+fields+`;HPEXPIREAT k 1900000000000`+fields+`
			HGETEX k EX 100`+fields+`;HPERSIST k`+fields+`
			HGETDEL k`+fields+`
			HDEL k «f#0 f#1 f#2 f#3 f#4 f#5 f#6 f#7 f#8 »`),
		on("list", "", `
			RPUSH k «§ »
			LPUSH k «§ »`),
		// The buffer of a short list keeps spare capacity after it has grown.
		despite(2<<20, on("list", "", "«RPUSH k# §;LPUSHX k# a;RPUSHX k# a;»")),
		typed("list", "RPUSH k «§ »", `
			«8×LSET k 0 §;LINSERT k AFTER § a;»
			«LMOVE k d# LEFT LEFT;»
			«RPOPLPUSH k d;BRPOPLPUSH d k 0;BLMOVE k e LEFT LEFT 0;»
			LMOVEM k d LEFT RIGHT COUNT N° BULK
			BLMOVEM k d LEFT RIGHT 0 COUNT N° OBO
			LPOP k N°
			RPOP k N°
			LMPOP 1 k LEFT COUNT N°
			BLMPOP 0 1 k LEFT COUNT N°
			«4×BLPOP k 0;BRPOP k 0;»
			LTRIM k 1 2
			LREM k 0 §
			SORT k ALPHA STORE d
			SORT k BY nosort «3×GET ♯ » STORE d`),
		on("set", "", `
			SADD k «§ »
			«SADD k# §;»`),
		typed("set", "SADD k «§ »;SADD other «a§ »", `
			SREM k «#0 #1 #2 #3 #4 #5 #6 #7 #8 »
			SPOP k N°
			SPOP k 39000
			«SMOVE k d# §;»
			SUNIONSTORE d k other
			SINTERSTORE d k k
			SDIFFSTORE d k other
			SORT k ALPHA STORE d`),
		on("zset", "", `
			ZADD k «# § »
			«ZINCRBY k# 1 §;»
			GEOADD k «1.# 1 § »`),
		typed("zset", "GEOADD k «1.# 1 § »;ZADD other «0 a§ »", `
			ZADD k «# § »
			ZREM k «#0 #1 #2 #3 #4 #5 #6 #7 #8 »
			ZPOPMIN k N°
			ZPOPMAX k N°
			ZMPOP 1 k MIN COUNT N°
			BZMPOP 0 1 k MIN COUNT N°
			«4×BZPOPMIN k 0;BZPOPMAX k 0;»
			ZREMRANGEBYRANK k 1 -2
			ZREMRANGEBYSCORE k -inf +inf
			ZREMRANGEBYLEX other (a1 +
			ZUNIONSTORE d 2 k other
			ZINTERSTORE d 2 k k
			ZDIFFSTORE d 2 k other
			ZRANGESTORE d k 0 -1
			GEOSEARCHSTORE d k FROMLONLAT 1 1 BYRADIUS 500 km ASC
			GEORADIUS k 1 1 500 km STORE d
			GEORADIUSBYMEMBER k § 500 km STOREDIST d`),
	}
}

func streamCases() [][]measuredCase {
	const entries, ids = "«XADD k #-0 f §;»XGROUP CREATE k g 0;", " IDS N° «#-0 »"
	return [][]measuredCase{
		on("stream", "", `
			XADD k * «f# § »
			«XADD k# * f §;»
			XGROUP CREATE k g 0 MKSTREAM;«XGROUP CREATECONSUMER k g §;»
			«XADD k IDMP p# § * f v;»`),
		// A group takes 200 bytes more than it counts, and a pending entry 80.
		despite(8<<20, on("stream", "", `
			«XGROUP CREATE k § 0 MKSTREAM;»
			«XGROUP CREATE k# g 0 MKSTREAM;»`)),
		despite(3<<20, typed("stream", entries, `
			XREADGROUP GROUP g c STREAMS k >
			«XREADGROUP GROUP g § COUNT 1 STREAMS k >;»
			XCLAIM k g c 0 «#-0 » FORCE
			XNACK k g FAIL`+ids+` FORCE
			XDEL k «#0-0 #1-0 #2-0 #3-0 #4-0 #5-0 #6-0 #7-0 #8-0 »
			XDELEX k`+ids+`
			XTRIM k MAXLEN 1
			XCFGSET k IDMP-MAXSIZE 10000;«XIDMPRECORD k p § #-0;»
			XSETID k 99999-0;XGROUP SETID k g 0`)),
		despite(6<<20, typed("stream", entries+"XREADGROUP GROUP g c STREAMS k >", `
			XAUTOCLAIM k g other 0 0 COUNT N°
			XACK k g «#-0 »
			XACKDEL k g`+ids+`
			XTRIM k MAXLEN 1 DELREF
			XGROUP DELCONSUMER k g c
			XGROUP DESTROY k g`)),
	}
}

const (
	wideObject = `{«"§":0,»"z":0}`
	// deepValue is a string that cannot be packed, within 120 arrays.
	deepValue = `«120×[»"«900×s»"«120×]»`
)

func moduleCases() [][]measuredCase {
	return [][]measuredCase{
		{{group: "ReJSON-RL", calls: `JSON.SET k $ {«100000×"#":0,»"z":0}`, only: "tiny", sample: "tiny"}},
		on("ReJSON-RL", "", `
			JSON.SET k $ `+wideObject+`
			JSON.SET k $ {«"#":"§","#":0,»"z":0}
			JSON.SET k $ [«"\n§",»0]
			JSON.MERGE k $ `+wideObject+`
			«JSON.SET k# $ {"a":"§"};»
			JSON.MSET «k# $ ["§"] »`),
		in("tiny", on("ReJSON-RL", "", `
			JSON.SET k $ [«500000×0.1,»0]
			JSON.SET k $ [«500×`+deepValue+`,»0]
			JSON.MSET «500×k $ `+deepValue+` »
			JSON.SET k $ [«500×{«200×"#":0,»"z":0},»0]`)),
		typed("ReJSON-RL", `JSON.SET k $ {«"#":{"s":"§","n":1,"b":true,"a":[1,2]},»"z":0}`, `
			JSON.SET k $.*.n "§"
			JSON.MERGE k $ {«"#":{"n":2},»"y":0}
			JSON.MERGE k $ {«"new#":0,»"y":0}
			JSON.DEL k $..n
			JSON.FORGET k $.*
			JSON.CLEAR k $.*.a
			JSON.NUMINCRBY k $..n 0.5
			JSON.NUMMULTBY k $.*.n 2;JSON.NUMPOWBY k $.*.n 2
			JSON.TOGGLE k $.*.b
			JSON.STRAPPEND k $.*.s "more"
			JSON.ARRAPPEND k $.*.a 1 2 3
			JSON.ARRINSERT k $.*.a 0 1
			JSON.ARRPOP k $.*.a
			JSON.ARRTRIM k $.*.a 0 0`),
		in("tiny", typed("ReJSON-RL", `JSON.SET k $ {«200000×"#":0,»"z":[]}`, `
			JSON.SET k $.1 1
			JSON.ARRAPPEND k $.z «100000×1 »`)),
		in("tiny", typed("ReJSON-RL", `JSON.SET k $ [«20000×"«200×s»",»0]`, `
			JSON.SET k $[::15] 1
			JSON.DEL k $[::17]`)),
		on("MBbloom--", "", `
			«BF.ADD k# §;»
			BF.MADD k «§ »
			BF.INSERT k CAPACITY 3000000 ITEMS «§ »
			«BF.RESERVE k# 0.01 2;»
			BF.INSERT k CAPACITY 200 EXPANSION 1 ITEMS «2000×# »`),
		in("tiny", typed("MBbloom--", "BF.INSERT k CAPACITY 3000000 ITEMS «§ »", `
			BF.LOADCHUNK d 1 HEADER:k;BF.LOADCHUNK d 2000001 «2000000×x»`)),
	}
}

func sketchCases() [][]measuredCase {
	return [][]measuredCase{
		on("MBbloomCF", "", `
			«CF.RESERVE k# 4;CF.ADD k# §;CF.ADDNX k# x;»
			CF.INSERT k CAPACITY 3000000 ITEMS «§ »
			CF.RESERVE k 1000 EXPANSION 2;CF.INSERTNX k ITEMS «§ »`),
		in("tiny", typed("MBbloomCF", "CF.RESERVE k 30000 EXPANSION 64;CF.INSERT k ITEMS «§ »", `
			«2000×CF.DEL k #;»CF.COMPACT k
			«300×CF.INSERT k# CAPACITY 8000 ITEMS «9×# »;»
			CF.LOADCHUNK d 1 CUCKOO:k;CF.LOADCHUNK d 2032769 «2000000×x»`)),
		on("CMSk-TYPE", "", `
			«CMS.INITBYDIM k# 3 2;CMS.INCRBY k# § 1;»
			CMS.INITBYPROB k 0.00001 0.01;CMS.INCRBY k «§ 1 »`),
		in("tiny", typed("CMSk-TYPE", "CMS.INITBYDIM k 200000 4;CMS.INITBYDIM d 200000 4;CMS.INCRBY k «§ 1 »", `
			CMS.MERGE d 2 k k
			CMS.MERGE k 1 k WEIGHTS 2
			«300×CMS.INITBYDIM k# 600 2;CMS.INCRBY k# «9×# 1 »;»
			CMS._LOADCHUNK d 2000001 «2000000×x»`)),
		on("TopK-TYPE", "", `
			«TOPK.RESERVE k# 2 2 2 0.9;TOPK.ADD k# §;»`),
		typed("TopK-TYPE", "TOPK.RESERVE k 3000 50000 4 0.9;TOPK.ADD k «§ »", `
			TOPK.INCRBY k «x§ 5 »`),
		in("tiny", on("TopK-TYPE", "TOPK.RESERVE k 100000 100000 4 0.9", `
			TOPK.ADD k a
			TOPK._LOADCHUNK k 2000001 «2000000×x»`)),
		in("tiny", on("TDIS-TYPE", "", `
			«TDIGEST.CREATE k#;TDIGEST.ADD k# #;»
			TDIGEST.CREATE k COMPRESSION 100000;«TDIGEST.ADD k #;»
			«300×TDIGEST.CREATE k#;TDIGEST.ADD k# «700×# »;»`)),
		in("tiny", typed("TDIS-TYPE", "TDIGEST.CREATE k COMPRESSION 30000;TDIGEST.ADD k «170000×# »", `
			TDIGEST.ADD k «20000×# »
			TDIGEST.MERGE d 3 k k k
			TDIGEST.RESET k`)),
	}
}

func seriesCases() [][]measuredCase {
	return [][]measuredCase{
		on("TSDB-TYPE", "", `
			«TS.CREATE k# LABELS a b name §;»
			«TS.ADD k# 1 1;TS.INCRBY k# 1;TS.DECRBY k# 1;TS.ALTER k# LABELS a §;»
			«TS.CREATE k#;TS.CREATE d§;TS.CREATERULE k# d§ AGGREGATION avg 1;»TS.CREATE a;TS.CREATERULE k1 a AGGREGATION avg 1;TS.DELETERULE k1 a`),
		in("tiny", typed("TSDB-TYPE", "TS.CREATE k CHUNK_SIZE 48;TS.MADD «k #0 0.# »", `
			TS.MADD «k #5 0.# »
			TS.ALTER k CHUNK_SIZE 4096;TS.MADD «200000×k #000000 0.# »
			TS.DEL k 15 300000;TS._LOADCHUNK k 0 repeated`)),
	}
}

// indexed returns a case that makes the index before the documents, and one that makes it afterwards.
func indexed(definition, documents string) []measuredCase {
	return []measuredCase{
		{group: "index", calls: definition + ";" + documents, only: "tiny"},
		{group: "index", setup: documents, calls: definition, only: "tiny"},
	}
}

func indexCases() [][]measuredCase {
	const (
		create = "FT.CREATE i ON HASH SCHEMA "
		json   = "FT.CREATE i ON JSON SCHEMA "
		vector = " 6 TYPE FLOAT32 DISTANCE_METRIC COSINE DIM "
		split  = "FT.CREATE i FILTER format(''«50×,split(@f)») SCHEMA g TAG"
	)
	return [][]measuredCase{
		{{
			group: "index", calls: "«50×FT.CREATE i# PREFIX 1 t#: SCHEMA «40×f# TAG »;HSET t#:1 «40×f# v »;»",
			only: "tiny", sample: "tiny",
		}},
		indexed(create+"f TAG", "«HSET k# f #;»"),
		indexed(create+"f TAG", "«200×HSET k# f «1000×#,»;»"),
		// While a document is indexed, its tags take memory that the node's room for indexes has to cover.
		despite(8<<20, indexed(create+"«20×f AS f# TAG »", "«20×HSET k# f «20000×a,»;»")),
		indexed(create+"«100×f# TAG INDEXMISSING »", "«10000×HSET k# g 1;»"),
		indexed(create+"«100×f# NUMERIC »", "«100×HSET k# «100×f# ¤ »;«60×HSET k¤.# g 1;»»"),
		indexed(create+"f TEXT", "«HSET k# f running#ing·the·dog;»"),
		indexed(create+"f TEXT", "«400×HSET k# f «1000×w#·»;»"),
		indexed("FT.CREATE i LANGUAGE_FIELD l SCHEMA f TEXT", "«400×HSET k# l german f «500×kind¤x#ern·»;»"),
		indexed("FT.CREATE i LANGUAGE chinese SCHEMA f TEXT", "«400×HSET k# f «200×我喜欢编程#»;»"),
		indexed(create+"f NUMERIC SORTABLE g GEO", "«HSET k# f # g 1.#,1;»"),
		// The restore tool does not see the deadlines of fields. The leader's own check does.
		despite(12<<20, indexed(create+"f NUMERIC", "«HSETEX k# EX 100 FIELDS 1 f #;»")),
		indexed(create+"f VECTOR FLAT"+vector+"260", "«3000×HSET k# f «260×aaaa»;»"),
		// Unlike those, these vectors are short enough for the index to share their elements with the hashes.
		indexed(create+"f VECTOR FLAT"+vector+"260", "«3000×HSET k# f «260×AAAA»;»"),
		indexed(json+"$.f AS f VECTOR HNSW"+vector+"2", `«5000×JSON.SET k# $ {"f":[#,1000]};»`),
		indexed(json+"$[*] AS f NUMERIC", "«200×JSON.SET k# $ [«1000×#,»0];»"),
		indexed("«200×FT.CREATE i# ON JSON SCHEMA «50×$.a.b[#] AS f# NUMERIC $.t# AS t# TEXT »;»", "SET k 1"),
		indexed("«100×FT.CREATE i# FILTER «1000×@a+»1 SCHEMA a TAG;»", "SET k 1"),
		indexed("«20×FT.CREATE i# ON JSON SCHEMA «10×$«1000×.a» AS f# TAG »;»", "SET k 1"),
		{
			{group: "index", setup: create + "f TEXT", calls: "HSET k f «100000×w#·»", only: "tiny"},
			{group: "index", setup: split + ";HSET k f «16000×a,»", calls: "FT.DROPINDEX i DD", only: "tiny"},
			{group: "index", setup: json + "$..* AS f TAG;JSON.SET k $ [«300000×null,»null]", calls: "FT.DROPINDEX i DD", only: "tiny"},
		},
		in("tiny", on("index", create+"f TAG;«HSET k# f #;»", `
			FT.ALTER i SCHEMA ADD «100×g# TAG »;FT._ALTERIFNX i SCHEMA ADD h TEXT
			FT._CREATEIFNX j SCHEMA f TEXT;FT._DROPINDEXIFX i
			«1000×FT.ALIASADD a# i;FT.ALIASUPDATE a# i;FT._ALIASADDIFNX b# i;»FT.ALIASDEL a1;FT._ALIASDELIFX b1
			FT.DROPINDEX i DD`)),
		in("tiny", on("index", create+"f TEXT", `
			FT.SYNUPDATE i g «20000×w# »;«2000×FT._SYNUPDATE i g# a# b#;»
			FT.DICTADD d «40000×w# »;«2000×FT._DICTADD e w#;»FT.DICTDEL d «20000×w# »;FT._DICTDEL e w1`)),
		// A suggestion has at most 255 characters.
		in("tiny", on("trietype0", "", `
			«FT.SUGADD k# # 1;»
			«10000×FT.SUGADD k #«250×x» 1;»`)),
		on("trietype0", "", `
			«FT.SUGADD k Word# 1 PAYLOAD §;»«100×FT.SUGDEL k Word#;»`),
	}
}

func feedCases() [][]measuredCase {
	// The writes change one key, so that nearly all the memory is that of the records.
	const writes = "«SET k §;»"
	return [][]measuredCase{
		on("feed", "", `
			FEED CREATE f OLD WHOLE 1mb MAXBYTES 16mb;`+writes+`
			FEED _APPLY f 0 WHOLE 1mb MAXBYTES 2mb;`+writes),
		on("feed", "FEED CREATE f WHOLE 1mb MAXBYTES 16mb;"+writes, `
			`+writes+`
			FEED ALTER f MAXBYTES 64kb
			FEED _INHERIT f g
			FEED DROP f`),
		// With a group, a scan does not wait for the clock.
		on("feed", "MSET «k# § »;FEED CREATE f WHOLE 1mb MAXBYTES 16mb;XGROUP CREATE __feed__:f g $", "FEED SCAN f"),
		{{group: "feed", calls: "FEED _OOM", only: "tiny", fails: command.ErrOOM}},
	}
}
