package fsm

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The replicas are restored from snapshots in between, so the choice must be in those.
func TestScriptsSeeTheLoggedVersion(t *testing.T) {
	r := newReplicas(t)
	r.run("FUNCTION", "LOAD", "#!lua name=l\nlocal v = server.REDIS_VERSION\n"+
		"server.register_function('f', function() return v .. ' ' .. server.REDIS_VERSION_NUM end)")
	for _, step := range []struct {
		chosen uint32
		want   string
	}{{0x07000f, "7.0.15 458767"}, {0, "8.4.0 525312"}, {0x080a01, "8.10.1 526849"}} {
		r.apply(EntryLevel, binary.LittleEndian.AppendUint32(AppendLevel(nil, release.LevelRedis8), step.chosen))
		r.apply(EntryLevel, AppendLevel(nil, release.LevelRedis8))
		for range restoreEvery {
			r.run("EVAL", "redis.call('set', 'v', redis.REDIS_VERSION .. ' ' .. redis.REDIS_VERSION_NUM)", "0")
			if eval, fcall := r.run("GET", "v").Str, r.run("FCALL", "f", "0").Str; eval != step.want || fcall != step.want {
				t.Fatalf("%q and %q, want %q", eval, fcall, step.want)
			}
		}
		r.agree()
	}
}

func TestScriptsOfNewerServers(t *testing.T) {
	r, old := newReplicas(t), newMachine()
	applyNext(t, old, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: release.LevelDocuments})))
	for _, tc := range []struct{ source, want, before string }{
		{"return redis.REDIS_VERSION", "8.4.0", "7.0.15"},
		{"return tostring(server == redis)", "true", "nonexistent global variable 'server'"},
		{"local a = os.clock() while os.clock() - a < 0.001 do end redis.call('set', 'c', os.clock()) return 'waited'",
			"waited", "nonexistent global variable 'os'"},
		{`cjson.decode_array_with_array_mt(true) return cjson.encode(cjson.decode('{"a":[],"b":{},"c":[[],1]}'))`,
			`{"a":[],"b":{},"c":[[],1]}`, "attempt to call"},
		{"return cjson.encode(cjson.decode('[]'))", "{}", "{}"},
		{"return cjson.new().encode(setmetatable({}, {__is_cjson_array = true}))", "[]", "{}"},
		{"cjson.decode_array_with_array_mt(true) return select(2, pcall(rawset, getmetatable(cjson.decode('[]')), 1, 1))",
			"readonly table", "attempt to call"},
	} {
		if got := r.run("EVAL", tc.source, "0").Str; !strings.Contains(got, tc.want) || strings.HasPrefix(got, "ERR") {
			t.Errorf("%s: %s", tc.source, got)
		}
		if got := call(t, old, "EVAL", tc.source, "0").Str; !strings.Contains(got, tc.before) {
			t.Errorf("%s, before the upgrade: %s", tc.source, got)
		}
	}
	r.agree()
}
