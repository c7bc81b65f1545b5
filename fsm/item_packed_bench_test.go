package fsm

import (
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// shape is a typical small collection. In a command line, K stands for the key and *N for a value of N bytes.
type shape struct {
	name   string
	create []string
	// uses holds commands to measure. Those that a semicolon joins leave the size as it was.
	uses []string
}

// jobOf returns the commands by which BullMQ adds, starts and completes a job.
func jobOf(dataBytes int) []string {
	return []string{
		"HMSET K name email data *" + strconv.Itoa(dataBytes) + " opts *90 timestamp *13 delay 0 priority 0",
		"HSET K processedOn *13", "HINCRBY K ats 1", "HINCRBY K atm 1", "HSET K returnvalue *80 finishedOn *13",
	}
}

var shapes = []shape{
	{"job", jobOf(300), []string{"HGET K opts", "HGETALL K", "HINCRBY K ats 1", "DEL K;" + strings.Join(jobOf(300), ";")}},
	{"long job", jobOf(1200), []string{"HINCRBY K ats 1"}},
	{"set", []string{"SADD K *8 *9 *10", "SADD K *11 *12"}, []string{"SISMEMBER K *10", "SADD K x;SREM K x"}},
	{"long set", []string{"SADD K *56 *57 *58 *59 *60 *61 *62 *63"}, []string{"SADD K x;SREM K x"}},
	{"intset", []string{"SADD K 1 3 5 7", "SADD K 9 11 13 15"}, []string{"SISMEMBER K 5", "SADD K 4;SREM K 4"}},
	{"list", []string{"RPUSH K *8 *9 *10", "LPUSH K *11 *12"}, []string{"LRANGE K 0 -1", "LPUSH K *10;RPOP K"}},
	{"long list", []string{"RPUSH K *50 *50 *50 *50 *50 *50 *50 *50"}, []string{"LPUSH K *50;RPOP K"}},
	{"zset", []string{"ZADD K 1 *8 2 *9 3 *10"}, []string{"ZINCRBY K 1 *9"}},
}

// expand returns the arguments of a shape's command line.
func expand(line, key string) []string {
	args := strings.Fields(line)
	for i, arg := range args {
		if arg == "K" {
			args[i] = key
		} else if n, err := strconv.Atoi(strings.TrimPrefix(arg, "*")); err == nil && arg[0] == '*' {
			args[i] = benchValue(n)
		}
	}
	return args
}

// entriesFor returns entries that run the lines on each of some keys, which are a multiple of benchCalls.
func entriesFor(keys int, lines []string) (entries [][]byte) {
	for first := 0; first < keys; first += benchCalls {
		var calls [][]string
		for i := first; i < first+benchCalls; i++ {
			for _, line := range lines {
				calls = append(calls, expand(line, "bull:mail:"+strconv.Itoa(i*7919%keys)))
			}
		}
		entries = append(entries, entryOf(testTime, 0, calls...))
	}
	return entries
}

func machineWith(t testing.TB, keys int, lines []string) *machine {
	m := newMachine()
	m.setLevel(LevelNewest)
	for _, e := range entriesFor(keys, lines) {
		applyNext(t, m, e)
	}
	return m
}

// heapOf returns the live objects and bytes that the result of build adds to the heap.
func heapOf[T any](build func() T) (result T, objects, bytes float64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // The second one empties the pools.
	runtime.ReadMemStats(&before)
	result = build()
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&after)
	objects = float64(after.HeapObjects) - float64(before.HeapObjects)
	return result, objects, float64(after.HeapAlloc) - float64(before.HeapAlloc)
}

// measureCPU repeats f, which does n operations, and reports the processor time and the garbage of one. Unlike the
// elapsed time, that includes the garbage collector and means something on a busy machine.
func measureCPU(b *testing.B, n int, f func()) {
	used := func() (nanos, bytes, objects float64) {
		var u syscall.Rusage
		testenv.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return float64(u.Utime.Nano() + u.Stime.Nano()), float64(s.TotalAlloc), float64(s.Mallocs)
	}
	nanosBefore, bytesBefore, objectsBefore := used()
	for b.Loop() {
		f()
	}
	nanos, bytes, objects := used()
	operations := float64(n * b.N)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((nanos-nanosBefore)/operations, "cpu-ns/key")
	b.ReportMetric((bytes-bytesBefore)/operations, "allocated-B/key")
	b.ReportMetric((objects-objectsBefore)/operations, "allocs/key")
}

// BenchmarkShapes measures what the keys of each shape cost the garbage collector, and what it takes to load and to use
// one of them. The collector runs about as often as in a server.
func BenchmarkShapes(b *testing.B) {
	const keys = 20_000
	defer debug.SetGCPercent(debug.SetGCPercent(40))
	for _, s := range shapes {
		b.Run(s.name, func(b *testing.B) {
			m, objects, size := heapOf(func() *machine { return machineWith(b, keys, s.create) })
			b.Run("collect", func(b *testing.B) {
				measureCPU(b, keys, runtime.GC)
				b.ReportMetric(objects/keys, "objects/key")
				b.ReportMetric(size/keys, "B/key")
			})
			b.Run("load", func(b *testing.B) {
				snapshot := snapshotOf(b, m)
				measureCPU(b, keys, func() { restored(b, snapshot) })
			})
			for _, use := range s.uses {
				entries := entriesFor(keys, strings.Split(use, ";"))
				b.Run(use[:min(len(use), 20)], func(b *testing.B) {
					measureCPU(b, keys, func() {
						for _, e := range entries {
							applyNext(b, m, e)
						}
					})
				})
			}
		})
	}
}
