package script

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/lualib"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// edition is what the globals of a script depend on.
type edition struct {
	version redisversion.Version
	// redis8 adds what Redis 8 and Valkey have beyond Redis 7.0: os, server, and the arrays of cjson.
	redis8 bool
}

// environments are the globals of one edition. They are immutable, and shared by all runs.
type environments struct {
	edition
	eval, function *lua.Library
	// loading is for a library's top level. As in Redis, that can only register functions and log.
	loading *lua.Library
}

// lastEnvironments saves building them for every run. A cluster's edition rarely changes.
var lastEnvironments atomic.Pointer[environments]

func environmentsOf(tx *engine.Tx) *environments {
	e := edition{version: tx.State.RedisVersion.At(tx.State.Level), redis8: tx.HasLevel(release.LevelRedis8)}
	if last := lastEnvironments.Load(); last != nil && last.edition == e {
		return last
	}
	built := &environments{
		edition: e, eval: e.library(evalTable(e.version), "KEYS", "ARGV"), function: e.library(redisTable(e.version)),
		loading: e.loadingLibrary(),
	}
	lastEnvironments.Store(built)
	return built
}

func (e edition) library(redis *lua.Table, globals ...string) *lua.Library {
	l := lua.NewLibrary()
	lualib.Open(l)
	if e.redis8 {
		lualib.OpenRedis8(l)
	}
	e.setAPI(l, redis)
	l.Set("pcall", lua.FunctionValue(lua.NewBuiltin("_G.pcall", scriptPcall)))
	for _, g := range globals {
		l.Set(g, lua.Bool(false)) // a placeholder that each run overwrites
	}
	l.SetMeta(globalsMeta())
	return l
}

func (e edition) loadingLibrary() *lua.Library {
	t := lua.Funcs("redis", map[string]func(c *lua.Call){"register_function": registerFunction, "log": redisLog})
	setConstants(t, e.version)
	meta := globalsMeta()
	t.SetMeta(meta)
	l := lua.NewEmptyLibrary()
	l.SetMeta(meta)
	e.setAPI(l, t)
	return l
}

// setAPI installs the redis table, also under the name that Valkey gives it.
func (e edition) setAPI(l *lua.Library, redis *lua.Table) {
	l.Set("redis", lua.TableValue(redis))
	if e.redis8 {
		l.Set("server", lua.TableValue(redis))
	}
}
