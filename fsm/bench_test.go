package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The benchmarks apply entries of benchCalls calls to a machine with benchKeys keys. One operation is one call.
const (
	benchKeys  = 200_000
	benchCalls = 100
)

// benchEntries makes entries of calls, one for each key; args names the command and its arguments.
func benchEntries(args func(key string) []string) [][]byte {
	var entries [][]byte
	for first := 0; first < benchKeys; first += benchCalls {
		calls := make([][]string, benchCalls)
		for i := range calls {
			calls[i] = args(fmt.Sprintf("key:%012d", (first+i)*7919%benchKeys))
		}
		entries = append(entries, entryOf(testTime, 0, calls...))
	}
	return entries
}

func benchValue(size int) string { return string(bytes.Repeat([]byte("v"), size)) }

// filled returns a machine on which the command from args has run for every key.
func filled(b *testing.B, args func(key string) []string) *machine {
	m := newMachine()
	m.setLevel(LevelNewest) // as a new cluster does
	for i, e := range benchEntries(args) {
		mustApply(b, m, uint64(i+1), e)
	}
	return m
}

// benchApply fills a machine and then measures the command from args.
func benchApply(b *testing.B, fill, args func(key string) []string) {
	benchEntriesOn(b, filled(b, fill), benchEntries(args))
}

func benchEntriesOn(b *testing.B, m *machine, entries [][]byte) {
	index := m.Index()
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += benchCalls {
		index++
		mustApply(b, m, index, entries[n/benchCalls%len(entries)])
	}
}

func setOf(size int) func(key string) []string {
	value := benchValue(size)
	return func(key string) []string { return []string{"SET", key, value} }
}

func BenchmarkSet(b *testing.B) {
	for _, size := range []int{3, 100, 256, 4096} {
		b.Run(fmt.Sprint(size), func(b *testing.B) { benchApply(b, setOf(size), setOf(size)) })
	}
}

// BenchmarkSetNew measures inserts. It starts over with an empty machine once all keys exist.
func BenchmarkSetNew(b *testing.B) {
	entries := benchEntries(setOf(100))
	b.ReportAllocs()
	m := newMachine()
	for n := 0; n < b.N; n += benchCalls {
		at := n / benchCalls % len(entries)
		if at == 0 {
			m = newMachine()
		}
		mustApply(b, m, uint64(at+1), entries[at])
	}
}

// BenchmarkSetWithDeadline moves the deadlines of half of the keys in each pass.
func BenchmarkSetWithDeadline(b *testing.B) {
	value, n := benchValue(100), 0
	set := func(key string) []string {
		n++
		return []string{"SET", key, value, "PX", fmt.Sprint(100_000 + n%benchKeys%3*n/benchKeys)}
	}
	benchApply(b, set, set)
}

func BenchmarkSetKeepTTL(b *testing.B) {
	value := benchValue(100)
	benchApply(b, func(key string) []string { return []string{"SET", key, value, "PX", "100000"} },
		func(key string) []string { return []string{"SET", key, value, "KEEPTTL"} })
}

func BenchmarkExpire(b *testing.B) {
	benchApply(b, setOf(100), func(key string) []string { return []string{"PEXPIRE", key, "100000"} })
}

func BenchmarkIncr(b *testing.B) {
	benchApply(b, func(key string) []string { return []string{"SET", key, "1000"} },
		func(key string) []string { return []string{"INCR", key} })
}

func BenchmarkAppend(b *testing.B) {
	m, entries := filled(b, setOf(100)), benchEntries(func(key string) []string { return []string{"APPEND", key, "0123456789"} })
	reset := benchEntries(setOf(100))
	index := m.Index()
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += benchCalls {
		at := n / benchCalls % len(entries)
		if at == 0 && n > 0 {
			b.StopTimer()
			for _, e := range reset {
				index++
				mustApply(b, m, index, e)
			}
			b.StartTimer()
		}
		index++
		mustApply(b, m, index, entries[at])
	}
}

// lengthReply adds up the lengths of bulk replies.
type lengthReply struct {
	command.Reply
	n int
}

func (r *lengthReply) Bulk(b []byte)       { r.n += len(b) }
func (r *lengthReply) BulkString(s string) { r.n += len(s) }

func benchGet(b *testing.B, value string) {
	m := filled(b, func(key string) []string { return []string{"SET", key, value} })
	var views [][]command.Call
	for first := 0; first < benchKeys; first += benchCalls {
		calls := make([]command.Call, benchCalls)
		for i := range calls {
			calls[i] = callOf("GET", fmt.Sprintf("key:%012d", (first+i)*7919%benchKeys))
		}
		views = append(views, calls)
	}
	r := &lengthReply{Reply: command.Discard}
	b.ReportAllocs()
	b.ResetTimer()
	done := 0
	for ; done < b.N; done += benchCalls {
		m.View(views[done/benchCalls%len(views)], command.ReadOptions{}, r)
	}
	if r.n != done*len(value) {
		b.Fatalf("%d bytes were replied, want %d", r.n, done*len(value))
	}
}

func BenchmarkGet(b *testing.B) {
	b.Run("100", func(b *testing.B) { benchGet(b, benchValue(100)) })
	b.Run("4096", func(b *testing.B) { benchGet(b, benchValue(4096)) })
	b.Run("integer", func(b *testing.B) { benchGet(b, "123456") })
}

// BenchmarkRestore measures the load time per key.
func BenchmarkRestore(b *testing.B) {
	data := snapshotOf(b, filled(b, setOf(100)))
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += benchKeys {
		testenv.Must(b, newMachine().Restore(bytes.NewReader(data)))
	}
}

// BenchmarkSmall reads and writes one element of small collections. The "all" case sets every field.
func BenchmarkSmall(b *testing.B) {
	for _, size := range []int{5, 100} {
		hash, zset := []string{"HSET", ""}, []string{"ZADD", ""}
		for i := range size {
			hash = append(hash, fmt.Sprint("field", i), "value")
			zset = append(zset, fmt.Sprint(i), fmt.Sprint("member", i))
		}
		of := func(call []string) func(string) []string {
			return func(key string) []string {
				call := slices.Clone(call)
				call[1] = key[:len(key)-2] // a hundred keys map to one collection
				return call
			}
		}
		name := fmt.Sprint(size)
		b.Run("HSET all/"+name, func(b *testing.B) { benchApply(b, of([]string{"HSET", "", "field0", "value"}), of(hash)) })
		b.Run("HSET/"+name, func(b *testing.B) { benchApply(b, of(hash), of([]string{"HSET", "", "field3", "other"})) })
		b.Run("HINCRBY/"+name, func(b *testing.B) { benchApply(b, of(hash), of([]string{"HINCRBY", "", "count", "1"})) })
		b.Run("HGET/"+name, func(b *testing.B) { benchApply(b, of(hash), of([]string{"HGET", "", "field4"})) })
		b.Run("ZINCRBY/"+name, func(b *testing.B) { benchApply(b, of(zset), of([]string{"ZINCRBY", "", "1", "member3"})) })
		b.Run("ZREVRANGE/"+name, func(b *testing.B) { benchApply(b, of(zset), of([]string{"ZREVRANGE", "", "0", "9"})) })
	}
}

// BenchmarkScript runs short scripts on a counter with a deadline, a small hash, and a large sorted set and list.
func BenchmarkScript(b *testing.B) {
	fill := func(key string) []string {
		return []string{"HSET", key, "a", "1", "b", "2", "c", "3", "d", benchValue(50)}
	}
	for name, source := range map[string]string{
		"Counter": `if redis.call("incr", KEYS[1] .. "n") == 1 then redis.call("expire", KEYS[1] .. "n", 60) end`,
		"Hash":    `redis.call("hset", KEYS[1], "a", 7)`,
		"Long":    `redis.call("zadd", "z", 1, KEYS[1]) redis.call("rpush", "l", KEYS[1]) redis.call("lpop", "l")`,
		"JSON": `local t = {} for i = 1, 200 do t[i] = {id = i, name = "n" .. i} end
			redis.call("hset", KEYS[1], "a", #cjson.decode(cjson.encode(t)))`,
		"Reads": `return redis.call("hget", KEYS[1], "a")`,
	} {
		b.Run(name, func(b *testing.B) {
			benchApply(b, fill, func(key string) []string { return []string{"EVAL", source, "1", key} })
		})
	}
}
