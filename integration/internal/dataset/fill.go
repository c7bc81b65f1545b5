// Package dataset fills a Redis with values of every kind, keeps writing to it, and compares a copy with it.
package dataset

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// FillRedis creates a value of each encoding, a function library, expiry times and an expired key. Long values dominate
// a test's time, so the short run adds them only if alwaysLong is set.
func FillRedis(t *testing.T, c *respclient.Conn, alwaysLong bool) {
	t.Helper()
	FillEncodings(t, c)
	if alwaysLong || !testing.Short() {
		fillLong(t, c)
	}
	talk.SendAll(t, c, []string{"SELECT", "0"},
		[]string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"},
		[]string{"SET", "gone", "1", "PX", "1"})
}

// longValues are scripts that create values that an import has to split into several commands, including a string that
// is larger than a log entry.
var longValues = []string{
	`for i = 1, 12000 do redis.call('rpush', 'long:list', string.format('%07d', i) .. string.rep('l', 400)) end
	redis.call('pexpireat', 'long:list', '4102444800000')`,
	`for i = 1, 12000 do redis.call('sadd', 'long:set', string.format('%07d', i) .. string.rep('s', 400)) end`,
	`for i = 1, 12000 do redis.call('zadd', 'long:zset', i / 7, string.format('%07d', i) .. string.rep('z', 400)) end`,
	`for i = 1, 12000 do redis.call('hset', 'long:hash', i, string.rep('h', 400)) end`,
	`for i = 1, 12000 do redis.call('xadd', 'long:stream', i .. '-1', 'field', i .. string.rep('x', 400)) end
	redis.call('xgroup', 'create', 'long:stream', 'group', '100-1')
	redis.call('xreadgroup', 'group', 'group', 'alice', 'count', '10', 'streams', 'long:stream', '>')
	redis.call('xgroup', 'createconsumer', 'long:stream', 'group', 'idle')
	redis.call('xdel', 'long:stream', '5-1', '12000-1')`,
	`redis.call('setrange', 'long:string', 35000000, 'end') redis.call('setrange', 'long:string', 1000000, string.rep('middle', 100000))`,
}

// fillLong creates the long values in database 1. The short run creates only the list.
func fillLong(t *testing.T, c *respclient.Conn) {
	t.Helper()
	talk.SendAll(t, c, []string{"SELECT", "1"})
	for _, script := range testenv.Size(longValues[:1], longValues) {
		talk.SendAll(t, c, []string{"EVAL", script, "0"})
	}
}

// ValuesOfAllEncodings returns named command sequences that create the key k in each encoding of Redis 7.0, including
// the boundary cases of the RDB format.
func ValuesOfAllEncodings() map[string][][]string {
	all := map[string][][]string{
		"compressible":   {{"SET", "k", strings.Repeat("abcdefghijklmnopqrstuvwxyz0123456789", 10)}},
		"repetitive":     {{"SET", "k", strings.Repeat("a", 100000)}},
		"incompressible": {{"SET", "k", "qT7x!Lp2#Zr9@Wm4$Vk8%Yn3^Bj6&Hd1*Gf5"}},
		"raw":            {{"SET", "k", ""}, {"APPEND", "k", "12"}, {"APPEND", "k", "34"}},
		"zeros":          {{"SETRANGE", "k", "300000", "x"}},
		"intset":         {{"SADD", "k", "3", "-1", "2"}},
		"intset32":       {{"SADD", "k", "3", "70000", "2"}},
		"intset64":       {{"SADD", "k", "3", "-70000000000", "2"}},
		"set":            {{"SADD", "k", "a"}},
		"zset":           {{"ZADD", "k", "1", "a", "1.5", "b", "-inf", "c", "inf", "d", "1e17", "e", "4503599627370497", "f", "0.1", "12"}},
		"hash":           {{"HSET", "k", "f", "v", "12", "4096", "x", "-4097", "y", "70000", "z", "8388608", "zz", "2147483648", "", ""}},
		"listEnds":       {{"RPUSH", "k", "", strings.Repeat("x", 63), strings.Repeat("x", 64), strings.Repeat("x", 4095), strings.Repeat("x", 4096), strings.Repeat("x", 20000), "-9223372036854775808"}},
		"stream": {{"XADD", "k", "5-1", "a", "1", "b", "2"}, {"XADD", "k", "5-2", "a", "3", "b", "4"}, {"XADD", "k", "6-0", "c", "x"},
			{"XGROUP", "CREATE", "k", "g", "0"}, {"XGROUP", "CREATE", "k", "h", "5-2"}, {"XREADGROUP", "GROUP", "g", "bob", "COUNT", "1", "STREAMS", "k", ">"},
			{"XREADGROUP", "GROUP", "g", "alice", "COUNT", "5", "STREAMS", "k", ">"}, {"XGROUP", "CREATECONSUMER", "k", "g", "idle"}},
		"emptyStream": {{"XGROUP", "CREATE", "k", "g", "$", "MKSTREAM"}},
	}
	for _, s := range []string{"", "0", "-1", "127", "128", "-129", "32767", "32768", "2147483647", "2147483648", "-2147483649", "9223372036854775807", "007", "text"} {
		all["string "+s] = [][]string{{"SET", "k", s}}
	}
	for _, n := range []int{20, 21, 22, 60, 300} {
		all[fmt.Sprint("run of ", n)] = [][]string{{"SET", "k", strings.Repeat("z", n)}}
	}
	var list, zset, stream, hash []string
	for i := range 3000 {
		n := strconv.Itoa(i)
		list = append(list, n, strings.Repeat(n, i%30))
		zset = append(zset, strconv.FormatFloat(float64(i%100)/7, 'g', -1, 64), "member "+n)
		hash = append(hash, "field "+n, "value "+n)
		stream = append(stream, n)
	}
	all["bigList"] = [][]string{append([]string{"RPUSH", "k"}, list...)}
	all["bigZset"] = [][]string{append([]string{"ZADD", "k"}, zset...)}
	all["bigHash"] = [][]string{append([]string{"HSET", "k"}, hash...)}
	all["bigSet"] = [][]string{append([]string{"SADD", "k"}, hash...)}
	all["packedHash"] = [][]string{append([]string{"HSET", "k"}, hash[:256]...)}
	all["packedZset"] = [][]string{append([]string{"ZADD", "k"}, zset[:256]...)}
	for _, n := range stream[1:1000] {
		all["bigStream"] = append(all["bigStream"], []string{"XADD", "k", n + "-7", "temperature", n, "place", "here " + n})
	}
	all["deletedInStream"] = append(slices.Clone(all["bigStream"][:300]), []string{"XDEL", "k", "1-7", "50-7", "100-7", "200-7"},
		[]string{"XTRIM", "k", "MAXLEN", "150"})
	return all
}

// FillEncodings creates ValuesOfAllEncodings under their names, in five databases. Every third key has an expiry time.
func FillEncodings(t *testing.T, c *respclient.Conn) {
	t.Helper()
	all := ValuesOfAllEncodings()
	for i, name := range slices.Sorted(maps.Keys(all)) {
		talk.SendAll(t, c, []string{"SELECT", strconv.Itoa(i % 5)})
		talk.SendAll(t, c, WithKey(name, all[name])...)
		if i%3 == 0 {
			talk.SendAll(t, c, []string{"PEXPIREAT", name, strconv.Itoa(1<<42 + i)})
		}
	}
}

// WithKey returns a copy of calls with the key k renamed. It copies because the sequences share calls.
func WithKey(name string, calls [][]string) [][]string {
	out := make([][]string, len(calls))
	for i, call := range calls {
		out[i] = slices.Clone(call)
		for j, arg := range call {
			if arg == "k" {
				out[i][j] = name
			}
		}
	}
	return out
}
