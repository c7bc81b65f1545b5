package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// fillCollections makes a hash, a sorted set, a list and two sets. ARGV has the number of elements, the length of the
// first one, and the prefix of the others.
const fillCollections = `for i = 1, ARGV[1] do
	local name = i == 1 and ('1'):rep(ARGV[2]) or ARGV[3] .. i
	redis.call('hset', 'h', name, i) redis.call('zadd', 'z', i, name) redis.call('rpush', 'l', name)
	redis.call('sadd', 's', name) redis.call('sadd', 's2', name) end`

// encodings has the arguments of fillCollections for the fullest value of each encoding.
var encodings = []struct{ name, elements, firstBytes, prefix string }{
	{"flat", "32", "70", "member"}, {"listpack", "128", "1", "member"}, {"integers", "512", "1", ""},
	{"tree", "600", "70", "member"},
}

// BenchmarkRunawayScripts shows the commands whose work in some encoding exceeds their charge. A step should take
// about 10 ns.
func BenchmarkRunawayScripts(b *testing.B) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	const steps = 1_000_000
	script.Limits.Steps = steps
	for _, e := range encodings {
		for _, body := range []string{
			`c('srandmember','s')`, `c('srandmember','s',-1000)`, `c('srandmember','s',30)`, `c('srandmember','s',1000)`,
			`c('hrandfield','h',-3)`, `c('hrandfield','h',-1000)`, `c('hrandfield','h',1000)`, `c('zrandmember','z',-1000)`,
			`c('sadd','s',unpack(c('spop','s',30)))`, `c('smembers','s')`, `c('hgetall','h')`,
			`c('sscan','s',0,'match','x')`, `c('hscan','h',0,'match','x')`, `c('zscan','z',0,'match','x')`,
			`c('sintercard',2,'s','s2')`, `c('sdiff','s','s2')`, `c('sunionstore','t','s')`, `c('zintercard',2,'s','z')`,
			`c('zunionstore','t',1,'s')`, `c('sort_ro','s','alpha','limit',0,1)`, `c('hmget','h',unpack(all))`,
			`c('smismember','s',unpack(all))`, `c('hincrby','h',all[2],1)`, `c('zincrby','z',1,all[2])`,
			`c('copy','h','t') c('hdel','t',unpack(all))`, `c('copy','s','t') c('srem','t',unpack(all))`,
			`c('copy','z','t') c('zrem','t',unpack(all))`, `c('copy','s','t','replace') c('sadd','t','x')`,
			`c('copy','h','t','replace') c('hset','t','x',1)`, `c('hexpire','h',99,'fields',#all,unpack(all))`,
			`c('restore','t',0,c('dump','h'),'replace')`, `c('memory','usage','h')`, `c('lmove','l','l','left','right')`,
		} {
			b.Run(fmt.Sprint(e.name, "/", body), func(b *testing.B) {
				m := newMachine()
				applyNext(b, m, rawEntry(EntryInit, testTime, genesis(b, 1)))
				call(b, m, "EVAL", fillCollections, "0", e.elements, e.firstBytes, e.prefix)
				source := "local c = redis.call local all = c('hkeys','h') c('incr','n') while true do " + body + " end"
				for b.Loop() {
					if got := call(b, m, "EVAL", source, "0").Str; !strings.HasPrefix(got, "ERR Script stopped: it took more than") {
						b.Fatal(got)
					}
				}
				const writerSteps = 3 * steps
				b.ReportMetric(float64(b.Elapsed())/float64(b.N)/writerSteps, "ns/step")
			})
		}
	}
}
