package pipelines

// A template has the commands of one caller, separated by semicolons. A command that begins with "!" gets no reply.
// These words are replaced, and all keys of a template but $far are in one slot:
//
//	$k, $k2, $far                       keys of numbers
//	$list, $hash, $stream               keys of those types
//	$cached                             a key that only cachedReads and cachedWrites use
//	$page, $ranking                     a large string and a large sorted set
//	$secret                             a key that the restricted user may not touch
//	$full                               a key whose feed refuses writes
//	$n, $large                          a number that no other step has, and a large value
//	$bit                                0 or 1
//	lua:NAME, sha:NAME                  the source and the SHA-1 of one of the scripts
//	READ, WRITE, LOCAL, SCRIPTED, BAD   a command of that class

var classes = map[string][]string{
	"READ": {
		"GET $k", "GET $k", "GET $k", "MGET $k $k2", "EXISTS $k", "EXPIRETIME $k", "HGETALL $hash", "LRANGE $list 0 -1",
		"GET $list", "XREAD COUNT 2 STREAMS $stream 0", "GET $secret", "GET $page", "ZINTERCARD 2 $ranking $ranking",
	},
	"WRITE": {
		"INCR $k", "INCR $k", "INCR $k", "SET $k $n", "SET $k $n GET", "DEL $k", "RENAME $k $k2", "MSET $k $n $k2 0",
		"EXPIREAT $k 9000000000", "HSET $hash f$bit $n", "RPUSH $list $n", "LPOP $list", "INCR $hash", "INCR $secret",
		"XADD $stream 1-* f $n", "SETRANGE $page 0 $n", "ZADD $ranking -$n new$n",
	},
	"LOCAL": {"PING", "PING $n", "ECHO $n", "TIME", "SELECT $bit", "SELECT 99", "CLIENT SETNAME c$n", "CLIENT GETNAME", "ACL WHOAMI"},
	"SCRIPTED": {
		"EVAL lua:read 1 $k", "EVALSHA sha:read 1 $k", "EVAL_RO lua:read 1 $k", "EVALSHA sha:declared 1 $k",
		"EVAL lua:write 1 $k", "EVALSHA sha:write 1 $k", "EVAL_RO lua:write 1 $k", "EVALSHA sha:mayWrite 1 $k $bit",
		"EVALSHA sha:fail 1 $k", "EVALSHA sha:missing 1 $k", "EVALSHA sha:read 1 $secret",
		"FCALL peek 1 $k", "FCALL_RO declared 1 $k", "FCALL bump 1 $k", "FCALL_RO bump 1 $k", "FCALL missing 1 $k",
	},
	"BAD": {"NO-SUCH $k", "GET", "INCR $k $k", "ECHO", "SELECT", "TIME x", "CLIENT NO-SUCH"},
}

// usedBeforeLoading is not for a proxy. If that repeats the first call, the second may have loaded the script by then.
const usedBeforeLoading = "EVALSHA sha:fresh 1 $k; EVAL lua:fresh 1 $k; EVALSHA sha:fresh 1 $k"

// families groups the templates. A mix takes only some families, so that their templates meet often.
var families = [][]string{
	{"LOCAL"},
	{"PING", "TIME", "ECHO $n"},
	{"SELECT $bit", "SELECT 1; WRITE; SELECT 0", "SELECT 1; READ; SELECT 0"},
	{"BAD", "BAD", "EXEC", "DISCARD", "PING a b", "SET $k 1 NO-SUCH", "MGET $k $far", "MSET $k $n $far $n"},
	{"SCAN 0", "SCAN 0 COUNT 3", "SCAN 0 MATCH *k* COUNT 10000", "SCAN x", "KEYS *k*", "DBSIZE", "SORT $list"},
	{ // Streams and blocking commands.
		"XADD $stream 1-* f $n", "XREAD STREAMS $stream 0", "XREAD BLOCK 1 STREAMS $stream $", "BLPOP $list 0.001",
		"XREADGROUP GROUP g c COUNT 1 STREAMS $stream >", "RPUSH $list $n; BLPOP $list 1", "WAIT 0 0",
	},
	{"GET $page", "GET $page; SETRANGE $page 0 $n; GET $page", "SET $page $large GET", "MGET $page $page $page $page", "ECHO $large"},
	{ // Long reads.
		"ZUNION 2 $ranking $ranking", "ZINTERCARD 2 $ranking $ranking; ZADD $ranking 0 new$n", "ZPOPMAX $ranking",
		"MULTI; READ; ZINTERCARD 2 $ranking $ranking; GET $k; EXEC; INCR $k", "MULTI; WRITE; ZINTERCARD 2 $ranking $ranking; EXEC",
	},
	{"MULTI; WRITE; EXEC", "MULTI; WRITE; WRITE; EXEC", "MULTI; READ; WRITE; READ; EXEC"},
	{"MULTI; READ; EXEC", "MULTI; READ; READ; EXEC", "MULTI; EXEC", "MULTI; WRITE; READ; EXEC"},
	{ // Transactions that go wrong.
		"MULTI; WRITE; BAD; WRITE; EXEC", "MULTI; BAD; READ; EXEC", "MULTI; WRITE; DISCARD", "MULTI; SELECT 1; BAD; DISCARD",
		"MULTI; WRITE; MULTI; READ; EXEC", "MULTI; WATCH $k; WRITE; EXEC", "MULTI; INCR $k; INCR $far; EXEC", "MULTI; WRITE; EXEC x",
	},
	{ // Transactions with more than plain commands.
		"MULTI; LOCAL; EXEC", "MULTI; WRITE; LOCAL; READ; EXEC", "MULTI; READ; LOCAL; READ; EXEC", "MULTI; BLPOP $list 1; EXEC",
		"MULTI; WRITE; SELECT $bit; WRITE; EXEC", "MULTI; SCRIPTED; READ; EXEC", "MULTI; WRITE; SCRIPTED; EXEC", "MULTI; DBSIZE; EXEC",
	},
	{
		"WATCH $k; GET $k; MULTI; INCR $k; EXEC", "INCR $k; WATCH $k; MULTI; WRITE; EXEC", "WATCH $k; INCR $k; MULTI; WRITE; WRITE; EXEC",
		"WATCH $k; WRITE; MULTI; READ; EXEC", "WATCH $k; MULTI; GET $k; EXEC; INCR $k", "WATCH $k", "UNWATCH", "MULTI; WRITE; EXEC",
	},
	{
		"PUBLISH news $n", "PUBLISH news $n; LOCAL; PUBLISH news again", "MULTI; PUBLISH news $n; EXEC",
		"MULTI; WRITE; PUBLISH news $n; EXEC", "MULTI; READ; EXEC; PUBLISH news $n",
	},
	{"SCRIPTED"},
	{ // Scripts whose last run says little about the next.
		"EVALSHA sha:read 1 $k", "EVALSHA sha:mayWrite 1 $k 0", "EVALSHA sha:mayWrite 1 $k $bit", "EVALSHA sha:mayBeLong 1 $k 0 0",
		"EVALSHA sha:mayBeLong 1 $k 0 0; WRITE; EVALSHA sha:mayBeLong 1 $k 1 0; WRITE", "EVALSHA sha:mayBeLong 1 $k $bit $bit",
	},
	{ // Scripts that ask the node, and may be stopped and proposed again.
		"EVALSHA sha:info 1 $k 0", "EVALSHA sha:info 1 $k $bit", "EVALSHA sha:publish 1 $k $n", "EVALSHA sha:unforeseen 1 $k $n",
		"MULTI; WRITE; WRITE; EXEC; EVALSHA sha:unforeseen 1 $k $n; LOCAL; MULTI; WRITE; READ; EXEC; MULTI; READ; EXEC",
	},
	{ // The cache of scripts.
		usedBeforeLoading, "SCRIPT LOAD lua:fresh; EVALSHA sha:fresh 1 $k",
		"EVAL lua:fresh 1 $k; MULTI; WRITE; EVALSHA sha:fresh 1 $k; EXEC", "EVAL lua:fresh 1 $k; SCRIPT EXISTS sha:fresh",
	},
	{ // Audited commands.
		"SELECT 2; WRITE; FLUSHDB; SELECT $bit", "SELECT 3; MULTI; WRITE; FLUSHDB; EXEC; SELECT 0", "MULTI; FLUSHALL; BAD; EXEC",
		"MULTI; SELECT 2; FLUSHDB; SELECT 0; EXEC", "SELECT 3; EVALSHA sha:flush 1 $k; SELECT 0", "SWAPDB 2 99",
		"SELECT 2; WATCH $k; INCR $k; MULTI; WRITE; FLUSHDB; EXEC; MULTI; READ; EXEC; FLUSHDB; SELECT 0",
	},
	{"AUTH restricted pass", "AUTH app pass", "AUTH app pass; INCR $secret; AUTH restricted pass; INCR $secret"},
	{"AUTH app pass; INCR $k; ACL SETUSER app -incr; INCR $k; ACL SETUSER app +incr", "READ", "WRITE"},
}

var (
	plain     = []string{"READ", "WRITE", "WRITE"}
	protocols = []string{"HELLO 2", "HELLO 3", "HGETALL $hash", "RESET; AUTH app pass"}
	refusable = []string{
		"INCR $full", "GET $full", "MULTI; WRITE; INCR $full; EXEC; DEL $k", "MULTI; DEL $k; EXEC", "MULTI; READ; EXEC", "LOCAL",
		"EVALSHA sha:write 1 $full", "EVALSHA sha:read 1 $full",
	}
	silenced = []string{
		"!CLIENT REPLY SKIP; !WRITE", "!CLIENT REPLY SKIP; !READ", "!CLIENT REPLY SKIP; !LOCAL", "!CLIENT REPLY SKIP; !MULTI; WRITE; EXEC",
		"!CLIENT REPLY OFF; !WRITE; !READ; !MULTI; !WRITE; !EXEC; !SCRIPTED; CLIENT REPLY ON",
	}
	// The last reply to one of cachedReads is cached. With OPTIN, the first two are what rueidis sends.
	cachedReads = []string{
		"MULTI; PTTL $cached; GET $cached; EXEC", "GET $cached", "MGET $page $cached", "EVALSHA sha:read 1 $cached",
		"MULTI; ZINTERCARD 2 $ranking $ranking; GET $cached; EXEC", "MULTI; INCR $k; GET $cached; EXEC",
	}
	cachedWrites  = []string{"SET $cached $n", "SET $cached $n", "MULTI; SET $cached $n; READ; EXEC", "EVALSHA sha:write 1 $cached"}
	trackingModes = []string{"ON", "ON OPTIN", "ON OPTOUT", "ON NOLOOP", "ON OPTIN", "ON OPTIN NOLOOP", "ON BCAST"}
)

// neighbours follow a write to a cached key. Most of them end the write's batch.
var neighbours = []string{"GET $page", "EVAL_RO lua:read 1 $page", "CLIENT GETNAME", "KEYS *k*", "BLPOP $list 0.001", "NO-SUCH $k"}

// delicate has sequences that the few seeds of a short run could miss. They put audited commands, databases and stopped
// scripts behind transactions, whose calls, units and replies all differ in number.
var delicate = []string{
	"INCR $k; GET $k; SELECT 1; SET $k $n; GET $k; MULTI; GET $k; EXEC; SELECT 0; GET $k; INCR $k",
	"SELECT 2; GET $k; MULTI; INCR $k; INCR $k2; EXEC; PING; MULTI; EXEC; INCR $k; FLUSHDB; INCR $k; SELECT 0; INCR $k",
	"SELECT 3; INCR $k; MULTI; INCR $k; GET; EXEC; MULTI; GET $k; EXEC; MULTI; INCR $k; FLUSHDB; EXEC; SELECT 0",
	"SELECT 2; WATCH $k; INCR $k; MULTI; INCR $k; INCR $k2; EXEC; INCR $k; EVALSHA sha:flush 1 $k; SELECT 0",
	"MULTI; INCR $k; INCR $k2; EXEC; GET $k; EVALSHA sha:unforeseen 1 $k $n; GET $k; MULTI; INCR $k; GET $k; EXEC; " +
		"SELECT 1; INCR $k; ECHO $n; MULTI; GET $k; EXEC; SELECT 0; INCR $k",
	"EVALSHA sha:mayBeLong 1 $k 0 0; WAIT 0 0; SELECT 0; INCR $k; EVALSHA sha:mayBeLong 1 $k 1 0; INCR $k; SELECT 1; INCR $k; SELECT 0",
	"INCR $k; ZINTERCARD 2 $ranking $ranking; ZPOPMAX $ranking; SELECT 1; INCR $k; SELECT 0; INCR $k",
	"PUBLISH news $n; MULTI; INCR $k; EXEC; PUBLISH news again; GET $k",
}

// Scripts use commands that no template has, because the calls of an attempt that is rolled back are counted too.
const (
	luaRead  = "redis.call('getrange', KEYS[1], 0, -1)"
	luaWrite = "redis.call('incrby', KEYS[1], 1000)"

	library = "#!lua name=mix\n" +
		"local function peek(KEYS) return " + luaRead + " end\n" +
		"redis.register_function('peek', peek)\n" +
		"redis.register_function{function_name = 'declared', callback = peek, flags = {'no-writes'}}\n" +
		"redis.register_function('bump', function(KEYS) return " + luaWrite + " end)"
)

// scripts are loaded before each run. Any other name stands for a reading script that is new in each step.
var scripts = map[string]string{
	"read":       "return " + luaRead,
	"declared":   "#!lua flags=no-writes\nreturn " + luaRead,
	"write":      "return " + luaWrite,
	"fail":       luaWrite + " return redis.call('llen', KEYS[1])",
	"flush":      "return redis.call('flushdb')",
	"mayWrite":   "if ARGV[1] == '1' then " + luaWrite + " end return " + luaRead,
	"mayBeLong":  "for i = 1, ARGV[1] * 300000 do end if ARGV[2] == '1' then " + luaWrite + " end return " + luaRead,
	"info":       "if ARGV[1] == '1' then " + luaWrite + " end return {redis.call('info', 'cluster'), " + luaRead + "}",
	"publish":    "return redis.call('incrby', KEYS[1], 1 + redis.call('publish', 'news', ARGV[1]))",
	"unforeseen": "return {" + luaWrite + ", redis.call('com' .. 'mand', 'getkeys', 'get', ARGV[1])}",
}
