package compat

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/scripted"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// notCompared lists, by reason, the commands that no script sends to a real server.
var notCompared = map[string]string{
	"TestMigrate, TestMonitor, TestRedisCLI and TestRedisReplicas run them with Redis": "migrate monitor sync psync",

	"they need Redis 8.10, so TestRandomEmulated compares them with their definitions in older commands": `lmovem
		blmovem sdiffcard sunioncard`,

	"no other server has records of restores": "rename-once restore-once restore-record",

	"no other server has feeds": `feed feed|_apply feed|_inherit feed|_oom feed|alter feed|create feed|drop
		feed|get feed|help feed|info feed|list feed|read feed|scan`,

	"no server that the tests can install has RedisJSON": `
		json.arrappend json.arrindex json.arrinsert json.arrlen json.arrpop json.arrtrim json.clear json.debug
		json.debug|help json.debug|memory json.del json.forget json.get json.merge json.mget json.mset json.numincrby
		json.nummultby json.numpowby json.objkeys json.objlen json.resp json.set json.strappend json.strlen json.toggle
		json.type`,

	"no server that the tests can install has RediSearch": `
		ft._aliasaddifnx ft._aliasdelifx ft._alterifnx ft._createifnx ft._dropindexifx ft._dump ft._list ft.aggregate
		ft.aliasadd ft.aliasdel ft.aliaslist ft.aliasupdate ft.alter ft.create ft.cursor ft.cursor|del ft.cursor|read
		ft.dropindex ft.hybrid ft.info ft.search
		ft._dictadd ft._dictdel ft._synupdate ft.dictadd ft.dictdel ft.dictdump ft.explain ft.explaincli ft.spellcheck
		ft.sugadd ft.sugdel ft.sugget ft.suglen ft.syndump ft.synupdate ft.tagvals`,

	"no server that the tests can install has RedisBloom": `
		bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists bf.reserve bf.scandump
		cf.add cf.addnx cf.compact cf.count cf.debug cf.del cf.exists cf.info cf.insert cf.insertnx cf.loadchunk cf.mexists
		cf.reserve cf.scandump cms._loadchunk cms.incrby cms.info cms.initbydim cms.initbyprob cms.merge cms.query
		topk._loadchunk topk.add topk.count topk.incrby topk.info topk.list topk.query topk.reserve tdigest.add
		tdigest.byrank tdigest.byrevrank tdigest.cdf tdigest.create tdigest.info tdigest.max tdigest.merge tdigest.min
		tdigest.quantile tdigest.rank tdigest.reset tdigest.revrank tdigest.trimmed_mean`,

	"no server that the tests can install has RedisTimeSeries": `
		ts._loadchunk ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby ts.info
		ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex ts.range ts.revrange`,

	"Redoubt refuses them": `cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|delslots
		cluster|delslotsrange cluster|flushslots cluster|forget cluster|meet cluster|replicate cluster|reset
		cluster|saveconfig cluster|set-config-epoch cluster|setslot
		sentinel|debug sentinel|monitor sentinel|remove sentinel|set sentinel|simulate-failure`,
}

// pinnedVersion returns the version of a server that make test-full installs.
func pinnedVersion(t *testing.T, server string) string {
	match := regexp.MustCompile(server + `=([\d.]+)`).FindSubmatch(testenv.ReadFile(t, "../../scripts/newer-servers.sh"))
	if match == nil {
		t.Fatalf("newer-servers.sh does not install %s", server)
	}
	return string(match[1])
}

func TestEveryCommandRunsOnARealServer(t *testing.T) {
	redis, valkey := pinnedVersion(t, "redis-server"), pinnedVersion(t, "valkey-server")
	called, excused := map[string]bool{}, map[string]bool{}
	for _, s := range scripted.Load(t, func(s *replytest.Script) bool {
		if isValkeys(s) {
			return !replytest.Newer(s.Since, valkey)
		}
		return !isModules(s) && !replytest.Newer(s.Since, redis)
	}) {
		for _, name := range s.ForOracle().Commands() {
			called[name] = true
		}
	}
	for _, names := range notCompared {
		for name := range strings.FieldsSeq(names) {
			excused[name] = true
			if called[name] || allCommands().Get(name) == nil {
				t.Errorf("remove %s from notCompared", name)
			}
		}
	}
	for spec := range allCommands().Each {
		if !called[spec.Name] && !excused[spec.Name] && !strings.HasPrefix(spec.Name, "redoubt") {
			t.Errorf("no script in %s sends %s to a real server", scripted.Dir, spec.Name)
		}
	}
}
