package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These tests follow the rows on scripts in docs/reference/LIMITS.md. Those that need a node are in package resp.

// betweenWrites runs Lua between two writes, and returns the reply and how many of the writes have stayed.
func betweenWrites(t *testing.T, level Level, body string) (reply respclient.Value, writes int64) {
	m := machineOfLevel(t, level)
	reply = call(t, m, "EVAL", "redis.call('incr', 'a') local result "+body+" redis.call('incr', 'b') return result", "0")
	return reply, viewCall(m, "EXISTS", "a", "b").Int
}

func TestScriptAtALimitChangesNothing(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	if want := (lua.Limits{Steps: 100_000_000, Bytes: 256 << 20, StringBytes: 64 << 20}); script.Limits != want {
		t.Errorf("the limits are %+v", script.Limits)
	}
	script.Limits = lua.Limits{Steps: 100_000, Bytes: 256 << 10, StringBytes: 64 << 10}
	const longest, tooLong = "local s = ('x'):rep(65536) ", "string is too long"
	for body, limit := range map[string]string{
		"for i = 1, 280000 do end":                                         "",
		"for i = 1, 300000 do end":                                         "steps",
		"for i = 1, 3 do s:upper() end":                                    "",
		"for i = 1, 4 do s:upper() end":                                    "320 MiB",
		"for i = 1, 4 do redis.call('get', s) end":                         "",
		"for i = 1, 5 do redis.call('get', s) end":                         "320 MiB",
		"result = {s, s, s, s}":                                            "",
		"result = {s, s, s, s, s}":                                         "320 MiB",
		"result = s .. 'x'":                                                tooLong,
		"pcall(string.rep, s, 2)":                                          tooLong,
		"coroutine.resume(coroutine.create(function() return s .. s end))": tooLong,
		"table.concat({s, 'x'})":                                           tooLong,
		"string.format('%sx', s)":                                          tooLong,
		"s:gsub('^x', 'yy')":                                               tooLong,
		"cjson.encode({s})":                                                tooLong,
		"cmsgpack.pack(s)":                                                 tooLong,
		"struct.pack('s', s)":                                              tooLong,
		"redis.call('info')":                                               "did not foresee",
		"redis.pcall('pubsub', 'numsub', 'c')":                             "did not foresee",
	} {
		reply, writes := betweenWrites(t, LevelNewest, longest+body)
		completed := writes == 2 && reply.Kind != respclient.Error
		undone := writes == 0 && strings.Contains(reply.Str, limit) && strings.Contains(reply.Str, errUndone)
		if (limit == "" && !completed) || (limit != "" && !undone) {
			t.Errorf("%s: %d writes stay after %.200q", body, writes, reply.Str)
		}
	}
}

func TestScriptLimitsOfReleasedLevel(t *testing.T) {
	for body, want := range map[string]string{
		"string.rep('x', 2^26 + 1)": "ERR user_script:1: string is too long", "redis.call('info')": "It does from now on",
	} {
		if reply, writes := betweenWrites(t, release.Level050, body); writes != 1 || !strings.Contains(reply.Str, want) {
			t.Errorf("%s: %d writes stay after %q", body, writes, reply.Str)
		}
	}
}

func TestScriptWithDeepReplyRunsToItsEnd(t *testing.T) {
	for depth, want := range map[int]string{1000: "core", 1001: "ERR reached lua stack limit"} {
		v, writes := betweenWrites(t, LevelNewest, fmt.Sprintf("result = 'core' for i = 1, %d do result = {result} end", depth))
		for len(v.Elems) > 0 {
			v = v.Elems[0]
		}
		if writes != 2 || v.Str != want {
			t.Errorf("depth %d: %d writes stay after %q", depth, writes, v.Str)
		}
	}
}

// TestScriptCacheFull and TestScriptsAreEvictedAlike have the cache's other limits.
func TestScriptCacheKeepsLoadedScripts(t *testing.T) {
	m := machineOfLevel(t, LevelNewest)
	for i := range 10_000 {
		source := fmt.Sprint("return ", i)
		if got := call(t, m, "SCRIPT", "LOAD", source).Str; got != script.SHA(source) {
			t.Fatalf("script %d: %s", i, got)
		}
	}
	if got := call(t, m, "SCRIPT", "LOAD", "return -1").Str; got != errScriptCacheIsFull {
		t.Errorf("one more: %s", got)
	}
	if call(t, m, "EVAL", "return -1", "0").Int != -1 || call(t, m, "EVALSHA", script.SHA("return 1"), "0").Int != 1 {
		t.Error("a full cache keeps a script from running")
	}
}

func TestScriptLibraryLimits(t *testing.T) {
	m := machineOfLevel(t, LevelNewest)
	load := func(name string, functions int, more, want string) {
		t.Helper()
		source := fmt.Sprintf("#!lua name=%s\nfor i = 1, %d do redis.register_function('%[1]s' .. i, function() end) end ",
			name, functions)
		before := m.ScriptStats().Functions
		got := call(t, m, "FUNCTION", "LOAD", source+more)
		if !strings.Contains(got.Str, want) || (got.Kind == respclient.Error && m.ScriptStats().Functions != before) {
			t.Errorf("%s: %.200s", name, got.Str)
		}
	}
	load("patient", 1, "for i = 1, 9.9e6 do end", "patient")
	load("slow", 1, "for i = 1, 1e7 do end", "too many steps")
	load("many", 9999, "", "many")
	load("more", 1, "", "10000 functions")
	call(t, m, "FUNCTION", "FLUSH")
	comment := strings.Repeat("-", 16<<20)
	load("long", 1, comment, "source of more than")
	for _, name := range []string{"first", "second", "third", "fourth"} {
		load(name, 1, comment[200:], name)
	}
	load("fifth", 1, comment[:1000], "64 MiB")
}
