package compat

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

const (
	typeSeeds   = 20
	typeBatches = 10  // per seed
	typeBatch   = 200 // commands
)

var eachFlag = flag.Bool("each", false, "compare the state after each random command")

// TestRandomTypes compares random commands of all data types with Redis, in transactions and pipelines. Odd seeds use
// RESP3.
func TestRandomTypes(t *testing.T) {
	t.Parallel()
	oracle, subject := oracle.StartRedis(t), testnode.Start(t)
	calls := 0
	for seed := range randomSeedsOf(typeSeeds) {
		diff := runRandomTypes(t, oracle, subject, seed, &calls)
		if diff != "" {
			t.Errorf("seed %d: %s", seed, diff)
		}
	}
	t.Logf("%d calls", calls)
}

func runRandomTypes(t *testing.T, oracle, subject string, seed uint64, calls *int) string {
	t.Helper()
	a, b := talk.Dial(t, oracle), talk.Dial(t, subject)
	defer a.Close()
	defer b.Close()
	g := &typeGenerator{rng: rand.New(rand.NewPCG(seed, 4))}
	for _, c := range []*respclient.Conn{a, b} {
		talk.Pipeline(t, c, [][]string{{"FLUSHALL"}, {"HELLO", fmt.Sprint(2 + seed%2)}})
	}
	for n := range typeBatches {
		var batch [][]string
		*calls += typeBatch
		for range typeBatch {
			args := g.next()
			batch = append(batch, args)
			if !*eachFlag {
				continue
			}
			if diff := samePipeline(t, a, b, slices.Concat([][]string{args}, g.state())); diff != "" {
				return fmt.Sprintf("%q, then %s", args, diff)
			}
		}
		if *eachFlag {
			continue
		}
		batch = append(batch, g.state()...)
		same := samePipeline
		if n%2 == 0 {
			same = sameTxn
		}
		if diff := same(t, a, b, batch); diff != "" {
			return fmt.Sprintf("batch %d %s", n, diff)
		}
	}
	return ""
}

// samePipeline runs a pipeline on both servers and describes the first difference, or returns "".
func samePipeline(t *testing.T, a, b *respclient.Conn, batch [][]string) string {
	t.Helper()
	return firstDifference(batch, talk.Pipeline(t, a, batch), talk.Pipeline(t, b, batch))
}

// typeForms are command templates. Lowercase words are placeholders that typeGenerator.word expands.
var typeForms = strings.Split(strings.TrimSpace(`
LPUSH list elem elem
RPUSH list elem elem elem
RPUSH list elem
LPUSHX list elem
RPUSHX list elem elem
LPOP list
RPOP list count
LPOP list count
LLEN list
LINDEX list index
LINSERT list BEFORE elem elem
LINSERT list AFTER elem elem
LSET list index elem
LREM list count elem
LTRIM list index index
LRANGE list index index
LMOVE list list LEFT RIGHT
LMOVE list list RIGHT side
RPOPLPUSH list list
LPOS list elem
LPOS list elem RANK count COUNT count MAXLEN count
LPOS list elem COUNT count
LMPOP 2 list list side COUNT count
LMPOP count list list side
BLPOP list list 0.01
BLMOVE list list side side 0.01
SORT row
SORT row DESC LIMIT index count
SORT row ALPHA
SORT row ALPHA DESC LIMIT index count STORE list
SORT row BY nosort GET # GET hash->field
SORT row BY hash->elem
SORT bag ALPHA
SORT bag
ZADD sorted int elem int elem
SORT sorted BY nosort DESC
SORT sorted BY nosort LIMIT index count
SORT sorted ALPHA
RPUSH row elem elem int int
RPUSH row int int int
LTRIM row 0 9
SADD bag int int
SADD bag elem int
SREM bag elem elem elem
HSET hash field elem field elem
HSET hash field elem
HMSET hash field elem field elem
HSETNX hash field elem
HGET hash field
HMGET hash field field field
HDEL hash field field
HEXISTS hash field
HLEN hash
HSTRLEN hash field
HGETALL hash
HKEYS hash
HVALS hash
HINCRBY hash field int
HINCRBYFLOAT hash field score
HRANDFIELD hash 1000000
HRANDFIELD hash 1000000 WITHVALUES
HRANDFIELD hash 0
HSCAN hash 0 COUNT 100000 MATCH pattern
SADD set elem elem
SADD set int int
SADD set elem elem elem elem
SREM set elem int
SCARD set
SISMEMBER set elem
SMISMEMBER set elem elem int
SMEMBERS set
SMOVE set set elem
SPOP set 1000000
SPOP set 0
SRANDMEMBER set 1000000
SRANDMEMBER set 0
SINTER set set
SUNION set set set
SDIFF set set set
SINTERCARD 2 set set
SINTERCARD 2 set set LIMIT count
SINTERSTORE set set set
SUNIONSTORE set set set
SDIFFSTORE set set set
SSCAN set 0 COUNT 100000 MATCH pattern
ZADD zset score elem
ZADD zset score elem score elem
ZADD zset score elem score elem score elem
ZADD zset zopt score elem
ZADD zset zopt zopt score elem
ZADD zset zopt CH score elem score elem
ZINCRBY zset score elem
ZADD zset INCR score elem
ZREM zset elem elem
ZCARD zset
ZSCORE zset elem
ZMSCORE zset elem elem
ZRANK zset elem
ZREVRANK zset elem
ZCOUNT zset edge edge
ZLEXCOUNT flat lex lex
ZRANGE zset index index
ZRANGE zset index index REV WITHSCORES
ZRANGE zset edge edge BYSCORE
ZRANGE zset edge edge BYSCORE REV LIMIT index count WITHSCORES
ZRANGE flat lex lex BYLEX LIMIT index count
ZRANGE flat lex lex BYLEX REV
ZRANGESTORE zset zset index index
ZRANGESTORE zset zset edge edge BYSCORE LIMIT index count
ZREVRANGE zset index index WITHSCORES
ZRANGEBYSCORE zset edge edge WITHSCORES LIMIT index count
ZREVRANGEBYSCORE zset edge edge
ZRANGEBYLEX flat lex lex
ZREVRANGEBYLEX flat lex lex LIMIT index count
ZREMRANGEBYRANK zset index index
ZREMRANGEBYSCORE zset edge edge
ZREMRANGEBYLEX flat lex lex
ZADD flat 0 elem 0 elem 0 elem
ZPOPMIN zset
ZPOPMAX zset count
ZMPOP 2 zset zset MIN COUNT count
ZMPOP 1 zset MAX
BZPOPMIN zset zset 0.01
ZRANDMEMBER zset 1000000 WITHSCORES
ZRANDMEMBER zset 0
ZUNION 2 zset zset WITHSCORES
ZUNION 2 zset set WEIGHTS score score AGGREGATE aggregate WITHSCORES
ZINTER 2 zset zset AGGREGATE aggregate
ZINTER 3 zset zset set WITHSCORES
ZDIFF 2 zset zset WITHSCORES
ZDIFF 3 zset zset set
ZINTERCARD 2 zset zset LIMIT count
ZUNIONSTORE zset 2 zset zset
ZUNIONSTORE zset 2 zset set WEIGHTS score score
ZINTERSTORE zset 2 zset zset AGGREGATE aggregate
ZDIFFSTORE zset 2 zset zset
ZSCAN zset 0 COUNT 100000 MATCH pattern
SETBIT bits offset bit
SETBIT bits offset 1
GETBIT bits offset
BITCOUNT bits
BITCOUNT bits index index
BITCOUNT bits index index BIT
BITPOS bits bit
BITPOS bits bit index
BITPOS bits bit index index
BITPOS bits bit index index BIT
BITOP AND bits bits bits
BITOP OR bits bits bits
BITOP XOR bits bits bits
BITOP NOT bits bits
BITFIELD bits GET width offset SET width offset int
BITFIELD bits OVERFLOW overflow INCRBY width offset int INCRBY width #1 int
BITFIELD_RO bits GET width offset GET width #2
SETRANGE bits offset elem
APPEND bits elem
GETRANGE bits index index
SET bits elem
PFADD hll elem elem elem
PFADD hll int int
PFADD hll
PFCOUNT hll
PFCOUNT hll hll
PFMERGE hll hll
PFMERGE hll hll hll
GET hll
GEOADD geo place elem
GEOADD geo place elem place int
GEOADD geo NX place elem
GEOADD geo XX CH place elem
GEOPOS geo elem int
GEODIST geo elem int unit
GEOHASH geo elem int
GEOSEARCH geo FROMLONLAT place BYRADIUS distance unit WITHCOORD WITHDIST WITHHASH
GEOSEARCH geo FROMLONLAT place BYRADIUS distance KM ASC COUNT 3
GEOSEARCH geo FROMMEMBER elem BYBOX distance distance KM DESC WITHDIST
GEOSEARCHSTORE geo geo FROMLONLAT place BYBOX distance distance unit
GEOSEARCHSTORE distances geo FROMLONLAT place BYRADIUS distance KM STOREDIST
ZCARD distances
GEORADIUS geo place distance KM WITHDIST ASC
GEORADIUSBYMEMBER geo elem distance KM
EVAL script 1 any elem
EVAL script 1 any elem
EVAL script 1 any int
EVAL_RO script 1 any int
EVAL callers 1 other elem index
DEL any
UNLINK any any
TYPE any
EXISTS any any
OBJECT ENCODING any
RENAME same
COPY same REPLACE
EXPIRE any 100000
EXPIRE any -1
PERSIST any
`), "\n")

// typeWords lists the expansions of each placeholder. No script depends on the order of an unordered reply.
//
// Some keys are kept apart. SORT has "sorted", "row" and "bag", because Redis re-encodes a sorted set when it sorts it.
// All members of "flat" have the same score, for the lexicographic commands. The last digits in "distances" depend on
// the C library. HyperLogLogs are not used as bitmaps, because Redis's PFCOUNT modifies them.
var typeWords = map[string][]string{
	"list": {"l1", "l2", "l3"}, "hash": {"h1", "h2"}, "set": {"s1", "s2", "s3"}, "zset": {"z1", "z2", "z3"},
	"bits": {"b1", "b2", "b3"}, "hll": {"p1", "p2", "p3"}, "geo": {"g1", "g2"},
	"any":   {"list", "hash", "set", "zset", "bits", "hll", "geo", "nokey"},
	"other": {"list", "hash", "set", "zset", "bits", "geo", "nokey"},
	"elem": {"", "a", "b", "c", "d", "e", "ab", "hello world", "1", "2", "3", "-7", "10", "3.5", "007", "\xff\x00", "12345678901234567890",
		strings.Repeat("x", 64), strings.Repeat("y", 65), "int"},
	"field":     {"a", "b", "c", "d", "1", "", "f", "g", "\xff", strings.Repeat("f", 65)},
	"int":       {"0", "1", "2", "3", "-1", "7", "100", "-32769", "32768", "2147483648", "9223372036854775807", "-9223372036854775808"},
	"index":     {"0", "1", "-1", "2", "-2", "3", "5", "-5", "100", "-100", "0", "-1", "9223372036854775807", "-9223372036854775808", "x", ""},
	"count":     {"0", "1", "2", "3", "5", "100", "1", "2", "-1", "-2", "x", "9223372036854775807"},
	"score":     {"0", "-0", "1", "-1", "2", "1.5", "0.1", "0.2", "0.7", "3", "1e10", "1e300", "-1e300", "1e-9", "inf", "-inf", "17", "100", "nan", "x", "123456789012345678"},
	"edge":      {"-inf", "+inf", "0", "(0", "1", "(1", "2", "(1.5", "-1", "100", "(-inf", "x", "inf", "nan", "(", ""},
	"lex":       {"-", "+", "[a", "(a", "[c", "(b", "[", "(", "[x", "a", "[hello", ""},
	"side":      {"LEFT", "RIGHT"},
	"zopt":      {"NX", "XX", "GT", "LT", "CH"},
	"aggregate": {"SUM", "MIN", "MAX"},
	"pattern":   {"*", "a*", "[a-c]", "?", "x*", "*1*"},
	"bit":       {"0", "1", "0", "1", "2", "x"},
	"offset":    {"0", "1", "7", "8", "9", "31", "100", "1000", "65", "4000", "-1", "x"},
	"width":     {"u8", "i8", "u1", "i16", "u63", "i64", "i5", "u13", "u64", "i65", "u0"},
	"overflow":  {"WRAP", "SAT", "FAIL"},
	"unit":      {"m", "km", "ft", "mi", "KM", "x"},
	"distance":  {"0", "1", "100", "1000", "5000", "20000", "-1"},
	"script": {
		"return redis.call('TYPE', KEYS[1])",
		"return ARGV[1]",
		"return {1, 'two', {3.7, false, true}, nil, 5}",
		"return {KEYS[1], ARGV[1], #ARGV[1]}",
		"return redis.pcall('LRANGE', KEYS[1], 0, -1)",
		"return redis.call('LPUSH', KEYS[1], ARGV[1], 'z')",
		"return redis.pcall('INCR', KEYS[1])",
		"return tostring(tonumber(ARGV[1]))",
		"local r = redis.pcall('SMEMBERS', KEYS[1]) if r.err then return r end table.sort(r) return r",
		"redis.setresp(3) return redis.pcall('ZSCORE', KEYS[1], ARGV[1])",
		"redis.setresp(3) local r = redis.pcall('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES') return r.err and 'none' or cjson.encode(r)",
		"return redis.call('ZADD', KEYS[1], 1, ARGV[1])",
		"return redis.sha1hex(ARGV[1])",
		"return redis.status_reply(ARGV[1])",
		"return redis.error_reply('MY ' .. #ARGV[1])",
		"return cjson.encode({ARGV[1], 1, 2.5, cjson.null})",
		"return cmsgpack.pack({ARGV[1], 1, 2.5, true})",
		"return string.format('%q %5s %-5s| %d', ARGV[1], ARGV[1], ARGV[1], #KEYS[1])",
		"return {string.find(ARGV[1], '%d+')}",
		"return (string.gsub(ARGV[1], '%w', '%0%0'))",
		"return ARGV[1] < 'b' and 1 or 0",
		"local n = 0 for i = 1, 100 do n = n + i % 7 end return n",
		"return struct.pack('>I2s', 7, ARGV[1])",
		"return {bit.band(255, 15), bit.tohex(#ARGV[1]), bit.bxor(5, 1)}",
	},
	"callers": {
		"return redis.pcall('LINDEX', KEYS[1], ARGV[2])",
		"return redis.pcall('SET', KEYS[1], ARGV[1], 'KEEPTTL')",
		"return redis.pcall('GETRANGE', KEYS[1], ARGV[2], -1)",
		"return redis.pcall('HSET', KEYS[1], ARGV[1], ARGV[2])",
		"return {redis.pcall('SADD', KEYS[1], ARGV[1], ARGV[2]), redis.pcall('SREM', KEYS[1], ARGV[1])}",
		"return redis.call('ZINCRBY', KEYS[1], ARGV[2], ARGV[1])",
	},
}

// typeGenerator generates commands of all types over a few keys. A key usually has the type that its name suggests.
type typeGenerator struct{ rng *rand.Rand }

func (g *typeGenerator) next() []string {
	form := typeForms[g.rng.IntN(len(typeForms))]
	var out []string
	for w := range strings.FieldsSeq(form) {
		out = append(out, g.word(w)...)
	}
	return out
}

func (g *typeGenerator) word(w string) []string {
	const strange = 60 // one in this many keys has the wrong type
	switch {
	case w == "place": // distinct coordinates avoid ties in distance
		return []string{fmt.Sprintf("%.4f", g.rng.Float64()*362-181), fmt.Sprintf("%.4f", g.rng.Float64()*171-85.5)}
	case w == "same": // two keys of the same type
		kind := typeWords["any"][g.rng.IntN(len(typeWords["any"])-1)]
		return append(g.word(kind), g.word(kind)...)
	case strings.HasPrefix(w, "hash->"):
		if w == "hash->elem" {
			return []string{"h1->*"}
		}
		return []string{"h*->a"}
	case slices.Contains(typeWords["any"], w) && w != "nokey" && g.rng.IntN(strange) == 0:
		w = "other"
	}
	from := typeWords[w]
	if from == nil {
		return []string{w}
	}
	return g.word(from[g.rng.IntN(len(from))])
}

// state returns the commands that read all keys.
func (g *typeGenerator) state() [][]string {
	readers := map[string][]string{
		"list": {"LRANGE", "", "0", "-1"}, "hash": {"HGETALL", ""}, "set": {"SMEMBERS", ""},
		"zset": {"ZRANGE", "", "0", "-1", "WITHSCORES"}, "bits": {"GET", ""}, "hll": {"GET", ""}, "geo": {"ZRANGE", "", "0", "-1", "WITHSCORES"},
	}
	var out [][]string
	for _, kind := range typeWords["any"] {
		for _, key := range typeWords[kind] {
			args := slices.Clone(readers[kind])
			args[1] = key
			out = append(out, []string{"TYPE", key}, []string{"OBJECT", "ENCODING", key}, args)
		}
	}
	return out
}

// unordered maps the commands with unordered replies to the number of elements that belong together.
var unordered = map[string]int{
	"SMEMBERS": 1, "SINTER": 1, "SUNION": 1, "SDIFF": 1, "SPOP": 1, "SRANDMEMBER": 1, "HKEYS": 1, "HVALS": 1, "HGETALL": 2,
	"HRANDFIELD": 1, "ZRANDMEMBER": 1, "GEOSEARCH": 1, "GEORADIUS": 1, "GEORADIUSBYMEMBER": 1, "SSCAN": 1, "HSCAN": 2, "ZSCAN": 2,
}

// A HyperLogLog caches its cardinality between these offsets.
const (
	hllCountAt     = 8
	hllHeaderBytes = 16
)

// typeReply formats a reply so that equal contents compare equal.
func typeReply(args []string, v respclient.Value) string {
	width := unordered[args[0]]
	elems := &v
	switch {
	case strings.HasPrefix(v.Str, "HYLL") && len(v.Str) > hllHeaderBytes: // drop the cached cardinality
		v.Str = v.Str[:hllCountAt] + v.Str[hllHeaderBytes:]
		return replytest.Render(v)
	case width == 0 || slices.Contains(args, "ASC") || slices.Contains(args, "DESC"):
		return replytest.Render(v)
	case strings.HasSuffix(args[0], "SCAN") && len(v.Elems) == 2:
		elems = &v.Elems[1]
	case slices.Contains(args, "WITHVALUES"), slices.Contains(args, "WITHSCORES"):
		width = 2
	}
	if len(elems.Elems) > 0 && elems.Elems[0].Kind == respclient.Array { // RESP3 nests the pairs
		width = 1
	}
	var groups []string
	for chunk := range slices.Chunk(elems.Elems, width) {
		groups = append(groups, replytest.Render(respclient.Value{Kind: respclient.Array, Elems: chunk}))
	}
	slices.Sort(groups)
	elems.Elems = nil
	return replytest.Render(v) + strings.Join(groups, " ")
}
