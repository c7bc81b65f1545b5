package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const chapterOfMath = "math in scripts"

// recordedCases are the chapters of a recording beside the behaviour scripts: the entries that no client sends, large
// values, and input whose meaning Go or a library could change.
var recordedCases = []struct {
	name  string
	write func(*logRecorder)
}{
	{"members", recordMembers},
	{"internal calls", recordInternalCalls},
	{"blocked calls", recordBlocked},
	{"removals", recordRemovals},
	{"import", recordImport},
	{"restore", recordRestore},
	{"upgrade", recordUpgrade},
	{"one configuration", recordOneConfiguration},
	{"source of a move", func(rec *logRecorder) { recordShard(rec, "source.log") }},
	{"target of a move", func(rec *logRecorder) { recordShard(rec, "target.log") }},
	{"charges", recordCharges},
	{"sketches", recordSketches},
	{"equal elements", recordEqualElements},
	{"numbers", recordNumbers},
	{chapterOfMath, recordMath},
	{"regular expressions", recordPatterns},
	{"filters of indexes", recordFilters},
	{"records of feeds", recordFeedValues},
	{"limits of feeds", recordFeedLimits},
	{"feeds and an import", withFeed(recordImport)},
	{"feeds and a restore", withFeed(recordRestore)},
	{"feeds and removals", withFeed(recordRemovals)},
	{"feeds and blocked calls", withFeed(recordBlocked)},
	{"feeds of a shard", recordFeedOfShard},
	{"messages between shards", recordMail},
	{"links", recordLinks},
	{"put-backs", recordPutBack},
	{"time series", recordSeries},
	{"records of restores", recordRestoreSteps},
	{"tentative scripts", recordTentativeScripts},
	{"scripts that move data", recordMovingScripts},
	{"a correction of log time", recordCorrection},
	{"watches of consumer groups", recordGroupWatches},
	{"a rule that bars shards", recordRuleAcrossSlots},
}

// oddRunes have unusual case mappings, or got a category, a script or a mapping in a version of Unicode after 15.0.
const oddRunes = "aAkKsSßıİ\u017f\u212aǅςΣᲐაẞ中٣\u00a0\u0085\u180e\u2028\ufffd\U0001f600" +
	"\u019b\u0264\u0295\u0390\u1fd3\ufb05\ufb06\u1c89\u1c8a\u2ffc\ua7cb\ua7cc\ua7cd\ua7ce\ua7d2\ua7d3\ua7dc" +
	"\U00010d50\U00010d70\U00010d40\U0001171e\U00016ea0\U00016ebb\U0001fae9\U0002ebf0\U000323b0"

// countedArgs returns n arguments, or groups of them, with a number in the place of each #.
func countedArgs(pattern string, n int) (args []string) {
	for i := range n {
		args = append(args, strings.Fields(strings.ReplaceAll(pattern, "#", fmt.Sprint(i)))...)
	}
	return args
}

func recordMembers(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.log(release.Level010, EntryTermStart, toJSON(rec.t, TermStart{Term: 2, NodeID: "a"}))
	// Digests cover the JSON of members, whose escapes are the choice of package encoding/json.
	for _, id := range []string{"a", "b", "c", "<&>\b\f\x00\x7f\xff" + oddRunes} {
		rec.log(release.Level010, EntryMember, toJSON(rec.t, Member{
			ID: id, RaftAddr: "r", RespAddr: "c", Instance: "of " + id, Version: "1", Drained: id == "b", Witness: id == "c",
			TLSPort: 1, MemoryLimit: 1 << 30, Zone: "east", LeaderZones: "east,west", AvoidsLead: true,
		}))
	}
	rec.compare()
	rec.log(release.Level010, EntryForget, []byte("b"))
	rec.log(release.Level010, EntryRecover, toJSON(rec.t, Recovery{ClusterID: "next", Voters: &[]string{"a"}}))
	rec.log(release.LevelGuards, EntryVoid, nil)
	set, _ := encodeCalls("INCR n")
	for term := range uint64(3) {
		rec.log(release.Level010, EntryForwarded, append(AppendForwarded(nil, term, false), set...))
	}
	rec.log(release.Level010, EntryCallsOOM, set)
}

func recordInternalCalls(rec *logRecorder) {
	rec.begin(LevelNewest)
	log := func(from Level, args [][]byte) { rec.log(from, EntryCalls, command.AppendCall(nil, 0, args)) }
	log(release.Level010, acl.SetCall("app", acl.Defaults{}, []string{"on", ">secret", "%RW~app:*", "+@all", "-DEL", "(~b:* +get)"}))
	log(release.Level010, acl.SetCall("odd", acl.Defaults{}, []string{"+select|" + oddRunes}))
	log(release.Level010, acl.SetCall("gone", acl.Defaults{Channels: true}, nil))
	log(release.Level010, acl.DeleteCall("gone"))
	for _, key := range []string{"app:1", "other"} {
		log(release.Level010, acl.As("app", words("EVAL", "return redis.call('INCR', ARGV[1])", "0", key)))
	}
	log(release.LevelGuards, words(command.CallCacheScript, "return 1"))
	log(release.LevelKeyspaceEvents, words(command.CallKeyspaceEvents, "gxE"))
	recordKeptSettings(rec)

	large := command.AppendCall(nil, 0, words("SET", "large", strings.Repeat("0123456789", 30)))
	log(release.LevelGuards, StageCall("dropped", large, 0, 100))
	log(release.LevelGuards, StageCall("kept", large, 0, 100))
	rec.compare()
	log(release.LevelGuards, UnstageCall("dropped"))
	log(release.LevelGuards, StageCall("kept", large, 100, len(large)))
	log(release.LevelGuards, StagedCall("kept"))
	for part := range StageCalls(release.LevelReserves, "freeing", command.AppendCall(nil, 0, words("DEL", "large")), 8) {
		log(release.LevelReserves, part)
	}
	log(release.LevelReserves, StagedCall("freeing"))

	txn := []command.Call{callOf("INCR", "n"), callOf("LPUSH", "n", "x"), callOf("GET", "n")}
	watches := rec.m.Watch(0, words("n"), 0)
	for range 2 { // The first transaction changes the key that the second watches.
		rec.log(release.Level010, EntryCalls, command.AppendTxn(nil, watches, txn))
	}
}

func recordGroupWatches(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.must("XADD x 1 f v")
	rec.must("XGROUP CREATE x g 0")
	rec.must("XREADGROUP GROUP g c STREAMS x >")
	watches := rec.m.Watch(0, words("x"), 0)
	rec.m.WatchGroups(watches)
	for range 2 { // The first transaction changes the group that the second watches.
		rec.log(release.LevelGroupWatches, EntryCalls, command.AppendTxn(nil, watches, []command.Call{callOf("XACK", "x", "g", "1")}))
	}
}

func recordRuleAcrossSlots(rec *logRecorder) {
	rec.begin(LevelNewest)
	add, err := AppendSlots(nil, slots.Step{Op: slots.OpFound, Tentative: true})
	testenv.Must(rec.t, err)
	rec.must("TS.CREATE a")
	rec.must("TS.CREATE b")
	for _, line := range []string{"TS.CREATERULE a b AGGREGATION sum 10", "TS.DELETERULE a b"} {
		rec.must(line)
		rec.log(release.LevelRulesBarShards, EntrySlots, add)
		rec.compare()
	}
}

// recordOneConfiguration takes an upgraded cluster through an agreement, edits, and changes of its password.
func recordOneConfiguration(rec *logRecorder) {
	const level = release.LevelOneConfiguration
	log := func(call [][]byte) { rec.log(level, EntryCalls, command.AppendCall(nil, 0, call)) }
	voters := []string{"a", "b", "c"}
	values := func(limit, password string) keptsettings.Values {
		all := keptsettings.Values{}
		for _, name := range keptsettings.All {
			all[name] = keptsettings.Value{Default: true}
		}
		all[keptsettings.MaxMemory] = keptsettings.Value{Text: limit, Default: limit == ""}
		all[keptsettings.Password] = keptsettings.Value{Text: acl.HashOrNone(password), Default: password == ""}
		return all
	}
	report := func(limit, password string, instances ...string) {
		for _, instance := range instances {
			v := values(limit, password)
			log(keptsettings.Change{Op: keptsettings.OpReport, Instance: instance, Values: v, Own: v, Replica: instance == "c"}.Call())
		}
		log(keptsettings.Change{Op: keptsettings.OpEdit, Voters: voters}.Call())
		rec.compare()
	}
	change := func(op keptsettings.Op, name, text string) {
		log(keptsettings.Change{Op: op, Values: keptsettings.Values{name: {Text: text}}}.Call())
	}
	for _, id := range voters {
		rec.log(level, EntryMember, []byte(`{"id":"`+id+`","instance":"`+id+`"}`))
	}
	report("1000", "first", "a", "b")
	report("1000", "own", "c")
	log(keptsettings.Change{Op: keptsettings.OpAgree, Values: values("1000", "first")}.Call())
	change(keptsettings.OpSet, keptsettings.Password, acl.Hash("second"))
	report("", "third", "a", "b")
	log(acl.SetCall(acl.DefaultName, acl.Defaults{}, []string{">fourth", "<first"}))
	report("2000", "first", "a")
	change(keptsettings.OpSet, keptsettings.MaxMemory, "3000")
	report("2000", "first", "b")
	change(keptsettings.OpPass, keptsettings.Password, acl.Hash("fifth"))
	change(keptsettings.OpCopy, keptsettings.Password, acl.Hash("sixth"))
	rec.compare()
}

// recordKeptSettings takes the settings through an edit that takes effect and one that is cancelled.
func recordKeptSettings(rec *logRecorder) {
	log := func(change string) {
		rec.log(release.LevelKeptSettings, EntryCalls, command.AppendCall(nil, 0, words(keptsettings.Call, change)))
	}
	report := func(instance, limit string) {
		log(`{"op":"report","instance":"` + instance + `","values":{"maxmemory":{"text":"` + limit + `"}}}`)
	}
	for _, id := range []string{"a", "b", "c"} {
		rec.log(release.LevelKeptSettings, EntryMember, []byte(`{"id":"`+id+`","instance":"`+id+`"}`))
	}
	log(`{"op":"keep","by":"admin","values":{"archive-retention":{"text":"7d","number":604800000},` +
		`"lfu-decay-time":{"text":"1","number":1},"lfu-log-factor":{"text":"10","number":10},"maxmemory":{"text":"0"},` +
		`"maxmemory-evict-keys":{"text":"db1"},"maxmemory-policy":{"text":"noeviction"},` +
		`"maxmemory-samples":{"text":"5","number":5},"notify-keyspace-events":{"text":""}}}`)
	for _, instance := range []string{"a", "b", "c"} {
		report(instance, "0")
	}
	report("a", "1000")
	report("b", "1000")
	log(`{"op":"edit","voters":["a","b","c"]}`)
	report("a", "2000")
	rec.compare()
	log(`{"op":"set","values":{"maxmemory-policy":{"text":"allkeys-lru"}}}`)
	log(`{"op":"set","by":"admin","values":{"maxmemory":{"text":"3000"}},"port_events":"KEA"}`)
	report("b", "2000")
	rec.compare()
	log(`{"op":"release"}`)
}

// recordBlocked has each blocking command wait for an element, find one, and time out.
func recordBlocked(rec *logRecorder) {
	rec.begin(LevelNewest)
	for line := range strings.Lines(`BLPOP none k 0
		BRPOP k 0
		BLMOVE k to LEFT RIGHT 0
		BRPOPLPUSH k to 0
		BLMPOP 0 2 none k RIGHT COUNT 2
		BZPOPMIN k 0
		BZPOPMAX none k 0
		BZMPOP 0 1 k MAX COUNT 2`) {
		rec.log(release.Level010, EntryCalls, command.AppendCall(nil, 0, splitWords(line)))
		rec.compare()
		if strings.Contains(line, "BZ") {
			rec.must("ZADD k 1 a 2 b 3 c")
		} else {
			rec.must("RPUSH k a b c")
		}
		rec.must(line)
		rec.must("DEL k")
		rec.must(line)
	}
	back := command.AppendTxn(nil, nil, []command.Call{callOf("LPUSH", "k", "a")})
	rec.log(release.LevelGuards, EntryPutBack, appendPutBackEntry(nil, rec.m.Index(), back))
}

func recordRemovals(rec *logRecorder) {
	rec.begin(LevelNewest)
	for _, key := range countedArgs("key#", 20) {
		rec.must("SET", key, "v", "PXAT", fmt.Sprint(testTime+1000))
	}
	rec.must("HSETEX hash PX 500 FIELDS 2 a 1 b 2")
	rec.must("SET victim v")
	rec.log(release.Level010, EntryEvict, evict.Append(nil, 0, itemOf(rec.m, "victim").Version, "victim"))
	rec.now += 2000
	rec.log(release.Level010, EntryTick, nil)
	for range 3 {
		rec.log(release.Level010, EntryExpire, binary.LittleEndian.AppendUint32(nil, 7))
		rec.compare()
	}
}

func recordImport(rec *logRecorder) {
	rec.begin(LevelNewest)
	log := func(s ImportStep, args ...string) {
		body, err := AppendImport(nil, &s)
		testenv.Must(rec.t, err)
		rec.log(release.Level010, EntryImport, command.AppendCall(body, 0, words(args...)))
		rec.compare()
	}
	key := "\xff\"" + oddRunes + strings.Repeat("é", 100)
	log(ImportStep{Begin: &ImportSource{Host: "source", Port: 6379}}, "SET", key, "v")
	id := rec.m.Import().ID
	log(ImportStep{ID: id, Step: 1}, "LPUSH", key, "v") // The failure quotes the key in the state.
	rec.do("SET client v")
	log(ImportStep{ID: id, Step: 2, End: true}, "SET", "last", "v")
}

// recordValues creates a small and a large value of each type.
func recordValues(rec *logRecorder) {
	for _, n := range []int{3, 600} {
		key := func(name string) string { return fmt.Sprint(name, n) }
		rec.must("SET", key("string"), strings.Repeat("compressible ", n))
		rec.must("RPUSH "+key("list"), countedArgs("e#", n)...)
		rec.must("SADD "+key("set"), countedArgs("e#", n)...)
		rec.must("SADD "+key("integers"), countedArgs("#", n)...)
		rec.must("HSET "+key("hash"), countedArgs("f# #", n)...)
		rec.must("ZADD "+key("zset"), countedArgs("#.5 e#", n)...)
		rec.must("XADD "+key("stream")+" *", countedArgs("f# #", n)...)
		rec.must("PFADD "+key("hll"), countedArgs("e#", n)...)
		rec.do("BF.MADD "+key("bloom"), countedArgs("e#", n)...)
		rec.do("JSON.SET "+key("json")+" $", "{"+strings.Join(countedArgs(`"m#":[#,"s",{}]`, n), ",")+"}")
	}
}

func recordRestore(rec *logRecorder) {
	source := &logRecorder{logPlayer: logPlayer{rec.t, newMachine(), LevelNewest}, t: rec.t, now: testTime, probed: map[string]bool{}}
	source.begin(LevelNewest)
	for _, line := range []string{"SET s v", "RPUSH l a b", "SADD t a", "HSET h f v", "ZADD z 1 a", "XADD x * f v"} {
		source.must(line)
	}
	var backup bytes.Buffer
	source.m.setLevel(release.Level010) // Every level must be able to restore it.
	testenv.Must(rec.t, source.m.Snapshot().WriteBackup(&backup, BackupMeta{}))

	rec.begin(LevelNewest)
	rec.must("SET replaced v")
	log := func(s RestoreStep, part []byte) {
		body, err := AppendRestore(nil, s)
		testenv.Must(rec.t, err)
		rec.log(release.Level010, EntryRestore, append(body, part...))
		rec.compare()
	}
	log(RestoreStep{Op: RestoreBegin, ID: 1, Bytes: int64(backup.Len())}, nil)
	log(RestoreStep{Op: RestorePart, ID: 1}, backup.Bytes())
	log(RestoreStep{Op: RestoreEnd, ID: 1}, nil)
	rec.must("RENAME l renamed")
}

// recordUpgrade takes a cluster with data through all levels.
func recordUpgrade(rec *logRecorder) {
	rec.begin(release.Level010)
	for level := Level(release.Level010); level <= LevelNewest; level++ {
		first := len(rec.from)
		rec.log(level, EntryLevel, AppendLevel(nil, level))
		rec.must(fmt.Sprint("HSET hash", level), countedArgs("f# #", 130)...)
		rec.must("HSET hash1 level", fmt.Sprint(level))
		if level >= release.LevelDocuments {
			rec.must(fmt.Sprint("JSON.SET json", level, " $"), `{"a":[1,"two",{}]}`)
			rec.must(fmt.Sprint("JSON.ARRAPPEND json", release.LevelDocuments, " $.a 3"))
			rec.must("BF.ADD bloom", fmt.Sprint(level))
			rec.must(fmt.Sprint("FT.CREATE index", level, " SCHEMA level NUMERIC"))
		}
		rec.compare()
		for i := range rec.from[first:] {
			rec.from[first+i] = max(rec.from[first+i], level)
		}
	}
}

func recordShard(rec *logRecorder, file string) {
	dir := filepath.Join(rec.t.TempDir(), "move")
	recordMove(rec.t, dir)
	rec.addLog(release.LevelShards, testenv.ReadFile(rec.t, filepath.Join(dir, file)))
}

// recordCharges has the commands that take much more memory than their arguments.
func recordCharges(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.probeAll = true
	recordValues(rec)
	for name := range strings.FieldsSeq("string list set integers hash zset stream hll bloom json") {
		rec.must("MEMORY USAGE " + name + "600")
		rec.must("COPY " + name + "600 copy REPLACE")
		rec.must("RESTORE restored 0", rec.do("DUMP "+name+"3").Str, "REPLACE")
	}
	for line := range strings.Lines(`SETRANGE string3 50000 x
		APPEND string600 x
		SETBIT bits 400000 1
		BITOP NOT out bits
		BITFIELD field SET u8 400000 1
		LCS string600 hll3 IDX
		SORT list600 ALPHA STORE out
		SORT set600 BY nosort GET # GET hash600->f1 STORE out
		SUNIONSTORE out set600 integers600
		SINTERSTORE out set600 set600
		SDIFFSTORE out set600 set3
		SRANDMEMBER set600 -1000
		ZUNIONSTORE out 2 zset600 set600
		ZINTERSTORE out 2 zset600 set600
		ZDIFFSTORE out 2 zset600 set3
		ZRANGESTORE out zset600 0 -1
		GEOSEARCHSTORE out zset600 FROMLONLAT -180 -85 BYRADIUS 100 km ASC
		PFMERGE merged hll3 hll600
		BF.RESERVE reserved 0.001 10000
		BF.INSERT inserted CAPACITY 2 EXPANSION 50 ITEMS a b c d
		JSON.SET json600 $..[1] {"a":[1,2,3]}
		JSON.MERGE json600 $.* {"b":null,"c":"text"}
		JSON.MSET json3 $.x [[[[[[1]]]]]] json600 $.* [1,"a",true]
		JSON.ARRAPPEND json600 $.* 1 2 3
		JSON.ARRINSERT json600 $.* 0 "first"
		JSON.STRAPPEND json600 $..* "more"
		JSON.NUMINCRBY json600 $..* 0.5
		JSON.TOGGLE json600 $..*
		JSON.ARRPOP json600 $.*
		JSON.ARRTRIM json600 $.* 0 2
		JSON.GET json600 $..*
		JSON.DEBUG MEMORY json600
		JSON.DEL json600 $.*[0]
		JSON.CLEAR json600 $.*
		FT.CREATE index SCHEMA f1 TEXT f2 TAG f3 NUMERIC
		FT.ALTER index SCHEMA ADD f4 TEXT
		FT._ALTERIFNX index SCHEMA ADD f5 TEXT
		FT._CREATEIFNX other SCHEMA f1 TEXT
		FT.ALIASADD first index
		FT._ALIASADDIFNX second index
		FT.ALIASUPDATE first other
		FT.ALIASDEL first
		FT._ALIASDELIFX second
		HSET hash3 f1 text
		FT.CREATE german LANGUAGE german LANGUAGE_FIELD language SCHEMA f1 TEXT
		FT.SYNUPDATE german group Auto Wagen ÄÖÜ
		FT._SYNUPDATE german group SKIPINITIALSCAN PKW
		FT.SYNDUMP german
		FT.DICTADD words one Two three
		FT._DICTADD words four
		FT.DICTDEL words one
		FT._DICTDEL words none
		FT.SUGADD suggestions Ärger 0.1 PAYLOAD x
		FT.SUGADD suggestions ärgerlich 1e39
		FT.SUGADD suggestions arg 3 INCR
		FT.SUGGET suggestions ärg FUZZY WITHSCORES WITHPAYLOADS
		FT.SUGDEL suggestions arg
		FT._DROPINDEXIFX other
		FT.DROPINDEX index DD`) {
		rec.must(line)
	}
	rec.must("EVAL", "local t = {} for i = 1, 2000 do t[i] = {i .. 'x'} end return #cjson.encode(t) + #cmsgpack.pack(t)", "0")
}

// recordSketches has what the scripts cannot compare with RedisBloom: chance, equal means, and the charges.
func recordSketches(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.probeAll = true
	rec.do("CF.INSERT cf CAPACITY 64 ITEMS", countedArgs("e#", 200)...)
	rec.do("CF.COMPACT cf")
	for i, chance := range []string{"0.5", "0.25", "0.1", "0.0009765625", "1e-40"} {
		rec.do(fmt.Sprint("CMS.INITBYPROB cms", i, " 0.01"), chance)
	}
	rec.do("CMS.INCRBY cms0", countedArgs("e# #", 200)...)
	rec.do("CMS.MERGE cms0 2 cms0 cms0")
	rec.do("TOPK.RESERVE topk 5 8 3 0.95")
	rec.do("TOPK.INCRBY topk", countedArgs("e# # frequent 1", 200)...)
	rec.do("TOPK.LIST topk WITHCOUNT")
	rec.do("TDIGEST.CREATE td COMPRESSION 20")
	rec.do("TDIGEST.ADD td", countedArgs("#.1e-1 7 -0 0", 200)...)
	rec.do("TDIGEST.MERGE merged 2 td td")
	rec.do("TDIGEST.QUANTILE merged", countedArgs("0.#7", 100)...)
	rec.do("TDIGEST.CDF td", countedArgs("#.3e-1", 100)...)
	rec.do("TDIGEST.TRIMMED_MEAN td 0.13 0.87")
	for key := range strings.FieldsSeq("cf cms0 topk td") {
		rec.do("MEMORY USAGE " + key)
		rec.do("DUMP " + key)
	}
}

// recordEqualElements sorts more elements than Go sorts by insertion, which is stable.
func recordEqualElements(rec *logRecorder) {
	const n = 60
	rec.begin(LevelNewest)
	rec.must("RPUSH list", countedArgs("e# 1 1.0 01", n)...)
	rec.must("RPUSH ones", slices.Repeat([]string{"1", "1.0", "01", "0", "-0"}, n)...)
	rec.must("SADD set", countedArgs("e#", n)...)
	rec.must("GEOADD places", countedArgs("13 38 a# 14 38 b# 12 38 c#", n)...)
	for _, line := range []string{
		"SORT ones", "SORT ones DESC LIMIT 5 100", "SORT list BY none*", "SORT list BY none* ALPHA", "SORT set BY none* ALPHA DESC",
		"SORT set BY nosort STORE out", "GEOSEARCH places FROMLONLAT 13 38 BYRADIUS 200 km ASC",
		"GEOSEARCH places FROMLONLAT 13 38 BYBOX 400 400 km DESC COUNT 70 WITHDIST", "ZUNION 2 set set WITHSCORES", "SPOP set 20",
	} {
		rec.must(line)
	}
	for i := range 20 { // The sum of floats depends on the order of the sets, which are sorted by their equal sizes.
		rec.must("ZADD", fmt.Sprint("z", i), fmt.Sprintf("%d.1e%d", i%3-1, i), "member")
	}
	rec.must("ZUNIONSTORE out 20", countedArgs("z#", 20)...)
	rec.must("ZINTER 20", append(countedArgs("z#", 20), "WITHSCORES")...)
	rec.must("EVAL", `local t = {} for i = 1, 60 do t[i] = i end
		table.sort(t, function(a, b) return a % 3 < b % 3 end) return t`, "0")
}

var oddNumbers = strings.Fields(`0.1 -0 -0.0 1e21 1e20 1e-7 5e-324 2.5e-324 1e-400 1.7976931348623157e308 1e309 0.30000000000000004
	2.2250738585072011e-308 9007199254740993 9223372036854775807 9223372036854775808 -9223372036854775809 18446744073709551616
	4294967296.5 1e23 8.41e21 0.5 2.5 0x10 0x1p-2 0x.8 0b1 0o7 1_0 1e +1 .5 5. inf -Infinity İnf nan ٣`)

func recordNumbers(rec *logRecorder) {
	rec.begin(LevelNewest)
	for _, x := range oddNumbers {
		rec.must("DEL float hash list")
		rec.do("INCRBYFLOAT float", x)
		rec.do("HINCRBYFLOAT hash f", x)
		rec.do("ZADD zset INCR", x, x)
		rec.must("RPUSH list 1", x)
		rec.do("SORT list")
		rec.do("JSON.SET json $", "["+x+"]")
		rec.do("JSON.NUMMULTBY json $[0] 0.1")
		rec.do("JSON.NUMPOWBY json $[0] 0.3")
		rec.do("BF.RESERVE", "bloom"+x, x, "100")
		// Go leaves the conversion of a float that no integer can hold to the compiler and the processor.
		rec.do("EVAL", `local x, out = tonumber(ARGV[1]), {}
			for _, f in ipairs{tostring, cjson.encode, cmsgpack.pack, bit.tobit, bit.tohex, string.char, math.floor,
				function(x) return string.format('%d %x %5.0f %.17g %e %G', x, x, x, x, x, x) end,
				function(x) return struct.pack('>i8I4fd', x, x, x, x) end,
				function(x) return string.sub('abc', x) end,
				function(x) return math.ldexp(1, x) end,
				function() return cjson.decode(ARGV[1]) end,
			} do out[#out + 1] = {pcall(f, x)} end
			return {out, x}`, "0", x)
	}
}

func recordMath(rec *logRecorder) {
	rec.begin(LevelNewest)
	for f := range strings.FieldsSeq("acos asin atan atan2 cos cosh exp fmod log log10 pow sin sinh sqrt tan tanh") {
		rec.must("EVAL", `local out = {}
			for i = -20, 40 do out[#out + 1] = string.format('%.17g', math[ARGV[1]](i * i * i / 977, 0.37)) end
			return out`, "0", f)
	}
}

func recordPatterns(rec *logRecorder) {
	rec.begin(LevelNewest)
	texts := toJSON(rec.t, append(strings.Split(oddRunes, ""), "", "ab", "a\nb", "a{2}", "a b", "_", "1"))
	for pattern := range strings.FieldsSeq(`\p{L} \PL \p{Lu} \p{Ll} (?i)\p{Lu} (?i)\P{Ll} \p{Mn} \p{Nd} \p{So} \p{Cn} \pC \pZ
		\p{Han} \p{^Latin} \p{greek} \p{Garay} \p{Old_Italic} \p{Letter} \p{Assigned} \p{Any} (?i)\p{ASCII} \p{LC} [\pN\pS] [^\pL\d]
		(?i)k (?i)s (?i)ß (?i)i (?i)σ (?i)\x{264} (?i)\x{19b} (?i)\x{390} (?i)\x{fb05} (?i)\x{a7d3} (?i)[\x{250}-\x{2af}]
		(?i)[^\x{10d50}] (?i)\w (?i)\W (?i)[[:upper:]] (?i:A)b (?i)\QA\E \s \bb (?m)^b (?s)a.b ^$ a{2} a{,2} a{1001} a** a++
		(?P<n>a) (?<n>a) (?<n>a)(?<n>b) (?=a) (?<=a)b (?<!a)b (?x)a (?#c)a \1 \h \R \X \C \e \Z \z \_ \141 [a&&b] [[:foo:]] [b-a]`) {
		rec.must("JSON.SET doc $", string(texts))
		rec.must("JSON.DEL doc", `$[?(@=~"`+strings.ReplaceAll(pattern, `\`, `\\`)+`")]`)
		rec.must("JSON.GET doc")
	}
}

// recordFilters lets FT.DROPINDEX DD show which documents an index takes.
func recordFilters(rec *logRecorder) {
	rec.begin(LevelNewest)
	drop := func(filter, fieldType string, values []string) {
		var calls []command.Call
		for i, v := range values {
			calls = append(calls, callOf("HSET", fmt.Sprint(i), "v", v))
		}
		rec.must("FLUSHALL")
		rec.log(release.LevelDocuments, EntryCalls, command.AppendTxn(nil, nil, calls))
		rec.must("FT.CREATE index FILTER", filter, "SCHEMA", "v", fieldType)
		rec.must("FT.DROPINDEX index DD")
		rec.must("KEYS *")
	}
	runes := append(strings.Split(oddRunes, ""), "a\xff", "A\xff")
	drop("upper(@v) == @v", "TAG", runes)
	drop("lower(@v) == @v", "TAG", runes)
	drop("lower(upper(@v)) == @v", "TEXT", runes)
	var points []string
	for _, r := range runes {
		points = append(points, "13,"+r+"38")
	}
	drop("exists(@v)", "GEO", points)
	drop("exists(@v)", "NUMERIC", oddNumbers)
	drop("to_str(@v + 0) == format('%s', @v)", "TAG", oddNumbers)
	drop("strlen(to_str(@v % 7)) > 3", "NUMERIC", oddNumbers)
	drop("dayofyear(@v) + year(@v) > 1970", "NUMERIC", oddNumbers)
	drop("parsetime(@v, '%F %T %z') > 0", "TAG", []string{
		"2024-02-29 01:02:03 +0100", "2023-02-29 01:02:03 +0100", "2024-2-9 01:02:03 +0100", "2024-02-29 1:02:03 +0100",
		"2024-02-29 24:00:00 +0000", "2024-02-29 23:59:60 +0000", "2024-02-29 01:02:03.5 +0100", "2024-02-29 01:02:03,5 +0100",
		"2024-02-29 01:02:03 +2400", "2024-02-29 01:02:03 +2500", "2024-02-29 01:02:03 +0161", "2024-02-29  01:02:03 -0000",
		"2024-02-29 01:02:03 Z", "+024-02-29 01:02:03 +0100",
	})
	drop("parsetime(@v, '%b %e %y %Z') % 86400 == 0", "TAG", []string{
		"Jan 2 24 UTC", "JAN  2 68 CET", "jan 02 69 GMT+3", "Jan 2 24 +03", "Jan 2 24 ChST", "Jan 2 24 utc", "January 2 24 UTC",
	})
}
