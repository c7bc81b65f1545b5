//go:build linux

package main

import (
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOptions(t *testing.T) {
	o, err := parseOptions([]string{"-quick", "-conns", "1, 50", "-rounds", "5", "-server-args", "--a b"}, io.Discard)
	if err != nil || !slices.Equal(o.conns, []int{1, 50}) || !slices.Equal(o.sizes, []int{3}) || o.rounds != 5 ||
		o.cell != 400*time.Millisecond || !slices.Equal(o.extra.server, []string{"--a", "b"}) {
		t.Errorf("%+v, %v", o, err)
	}
	for name, m := range modes {
		if o, err := parseOptions([]string{"-mode", name}, io.Discard); err != nil || !slices.Equal(o.keys, m.keys) || o.cell != m.cell {
			t.Errorf("%s: %+v, %v", name, o, err)
		}
	}
	for _, bad := range []string{
		"-conns 0", "-conns 100000001", "-pipelines 1,,2", "-sizes x", "-rounds 0", "-keys -1", "-cell -1s", "surplus", "-unknown", "-mode x", "-run (",
		"-shards 1", "-slots 8192", "-fields -1", "-data x", "-round-trip -1ms",
	} {
		if _, err := parseOptions(strings.Fields(bad), io.Discard); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func TestTemplates(t *testing.T) {
	commands := parse("SET key:{id} {value};ZADD z:{keys} {n} x;DEL {any}", shape{size: 4, keys: 9})
	var got []string
	for _, c := range commands {
		got = append(got, strings.Join(c.words(nil, 7, rand.New(rand.NewPCG(1, 1))), " "))
	}
	if want := []string{"SET key:100000000007 " + filler(4), "ZADD z:9 7 x"}; !slices.Equal(got[:2], want) || len(got[2]) < len("DEL 200000000000") {
		t.Errorf("%q", got)
	}
}

func TestLatencies(t *testing.T) {
	var l latencies
	if !math.IsNaN(l.quantile(0.5)) {
		t.Error("nothing has a median")
	}
	for i := range 1000 {
		l.add(time.Duration(i+1) * time.Millisecond)
	}
	for q, want := range map[float64]float64{0: 1, 0.5: 500, 0.99: 990, 1: 1000} {
		if got := l.quantile(q); got < want || got > 1.03*want {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
}

func TestTable(t *testing.T) {
	table := table{ratios: 1, columns: []string{"/s", "ms"}}
	for _, f := range []float64{3000, 1000, 2000} {
		table.add("SET", redoubt, f, 0.5)
		table.add("GET", redoubt, f, math.NaN())
		table.add("SET", oneRedis, 2*f, 12.34)
	}
	table.add("GET", oneRedis) // it has failed
	want := `| what | system | ratio, /s | /s | ms |
| --- | --- | ---: | ---: | ---: |
| SET | redoubt |  | 2,000 | 0.50 |
| SET | one Redis | 0.50 | 4,000 | 12.3 |
| GET | redoubt |  | 2,000 |  |
| GET | one Redis |  |  |  |
`
	if got := table.String(); got != want {
		t.Errorf("%s", got)
	}
}

// serve starts a fake server that replies to each command with what answer returns.
func serve(t *testing.T, answer func(words []string) string) string {
	return testenv.Serve(t, func(nc net.Conn) {
		c := respclient.NewConn(nc) // a command looks like a reply
		for {
			v, err := c.Receive()
			if err != nil || c.SendRaw([]byte(answer(v.Strings()))) != nil {
				return
			}
		}
	})
}

func TestLoad(t *testing.T) {
	var mu sync.Mutex
	seen := map[string]int{}
	addr := serve(t, func(words []string) string {
		mu.Lock()
		defer mu.Unlock()
		seen[strings.Join(words, " ")]++
		if words[0] == "LRANGE" {
			return "*2\r\n$1\r\nx\r\n:7\r\n"
		}
		return map[string]string{"SET": "+OK\r\n", "WAIT": ":1\r\n", "GET": "$3\r\nxxx\r\n"}[words[0]]
	})
	l := load{addr: addr, commands: parse("SET {n} x", shape{}), shape: shape{3, 4, 1, 1001}, once: true}
	got, err := l.run(t.Context())
	if err != nil || len(seen) != 1001 || seen["SET 1000 x"] != 1 || got.ops.Load() != 1001 {
		t.Errorf("each key once: %d commands, %v", len(seen), err)
	}
	clear(seen)
	l = load{addr: addr, commands: parse("SET a x;GET a;LRANGE a", shape{}), shape: shape{1, 3, 1, 30}, wait: true, once: true}
	got, err = l.run(t.Context())
	if n := seen["SET a x"]; err != nil || n == 0 || n != seen["GET a"] || n != seen["LRANGE a"] || n != seen["WAIT 1 "+waitLimit] || int(got.ops.Load()) != 3*n {
		t.Errorf("%v, %v", seen, err)
	}
	over := make(chan struct{})
	time.AfterFunc(10*time.Millisecond, func() { close(over) })
	l = load{addr: addr, commands: parse("GET a", shape{}), shape: shape{2, 1, 1, 1}, pace: 1000, until: over}
	if got, err = l.run(t.Context()); err != nil || got.rate() > 2000 {
		t.Errorf("at a pace of 1000: %v, %v", got.rate(), err)
	}
}

func TestLoadCountsCommittedTransactions(t *testing.T) {
	addr := serve(t, func(words []string) string {
		return map[string]string{"MULTI": "+OK\r\n", "EXEC": "*0\r\n", "EXEC abort": "*-1\r\n"}[strings.Join(words, " ")]
	})
	l := load{addr: addr, commands: parse("MULTI;EXEC abort;MULTI;EXEC", shape{}), shape: shape{1, 1, 1, 12}, once: true}
	if got, err := l.run(t.Context()); err != nil || got.ops.Load() != 3 {
		t.Errorf("%d transactions, %v", got.ops.Load(), err)
	}
}

func TestLoadFails(t *testing.T) {
	for _, answer := range []string{"-READONLY no\r\n", "$-1\r\n", "\n", "x\r\n", "*2\r\n:1\r\n-ERR\r\n", ":0\r\n"} {
		addr := serve(t, func(words []string) string {
			if answer == ":0\r\n" && words[0] != "WAIT" {
				return "+OK\r\n"
			}
			return answer
		})
		l := load{addr: addr, commands: parse("SET a x", shape{}), shape: shape{2, 1, 1, 1}, wait: true}
		if _, err := l.run(t.Context()); !errors.Is(err, errReply) {
			t.Errorf("%q: %v", answer, err)
		}
	}
}

// TestEtcdClient checks the exact bytes of a Put and a Range request.
func TestEtcdClient(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		want := map[string]string{
			"/etcdserverpb.KV/Put":   "\x00\x00\x00\x00\x06\x0a\x01a\x12\x01b",
			"/etcdserverpb.KV/Range": "\x00\x00\x00\x00\x03\x0a\x01a",
		}[r.URL.Path]
		status := "0"
		if err != nil || string(body) != want || r.ProtoMajor != 2 { // The request that dialEtcd sends ends here too.
			status = "13"
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
		_, _ = w.Write([]byte("\x00\x00\x00\x00\x08\x12\x06\x0a\x01a\x12\x01b"))
	}))
	srv.Config.Protocols = new(http.Protocols)
	srv.Config.Protocols.SetUnencryptedHTTP2(true)
	srv.Start()
	defer srv.Close()
	c, err := dialEtcd(srv.Listener.Addr().String())
	testenv.Must(t, err)
	defer c.close()
	c.add([]string{"SET", "a", "b"})
	c.add([]string{"GET", "a"})
	if err := c.flush(); err != nil {
		t.Error(err)
	}
	c.add([]string{"GET", "other"})
	if !errors.Is(c.flush(), errReply) {
		t.Error("a key that is not there")
	}
}

func testBench(t *testing.T, args ...string) *bench {
	o, err := parseOptions(append(args, "-rounds", "1", "-rest", "10ms", "-cell", "10ms", "-dir", t.TempDir()), io.Discard)
	testenv.Must(t, err)
	return &bench{options: o, T: t, ctx: t.Context(), progress: t.Output()}
}

// checkComplete fails the test unless every row has a result.
func (b *bench) checkComplete(systems int) {
	b.Helper()
	for _, r := range b.table.rows {
		if len(r.rounds[0]) == 0 || math.IsNaN(r.rounds[0][0]) {
			b.Errorf("%s: %s was not measured", r.system, r.what)
		}
	}
	if len(b.table.rows) == 0 || len(b.table.rows)%systems != 0 {
		b.Errorf("%d rows of %d systems", len(b.table.rows), systems)
	}
}

// TestWorkloads sends every workload to Redoubt and to Redis.
func TestWorkloads(t *testing.T) {
	testenv.FullOnly(t, "TestLoad")
	b := testBench(t)
	b.table.columns = make([]string, 5)
	for _, s := range []*system{b.startRedoubt(1), b.startRedis(oneRedis, 1)} {
		for mode, list := range workloads {
			for _, w := range list {
				w.name = mode + ": " + w.name
				s.measure(w, shape{2, 3, max(3, w.at.size), 700})
			}
			if _, err := testcluster.Ask(s.members()[0].addr, "FLUSHALL"); err != nil { // each mode has its own data
				t.Fatal(err)
			}
			clear(s.filled)
		}
	}
	b.checkComplete(2)
}

// The servers are killed twice, and each event happens, with every data set.
func TestDataSets(t *testing.T) {
	testenv.FullOnly(t, "TestLoad")
	b := testBench(t, "-mode", "data-sets", "-nodes", "1", "-keys", "200", "-conns", "2", "-alone", "-starts", "2",
		"-run", "crash|snapshots|backup|KEYS|index|feed", "-server-args", "--snapshot-interval 1 --snapshot-threshold 100")
	b.measureDataSets()
	if want := len(dataSets) * 7; len(b.table.rows) != want {
		t.Errorf("%d rows, want %d", len(b.table.rows), want)
	}
}

func TestModesOfNodePrograms(t *testing.T) {
	testenv.FullOnly(t, "TestLoad")
	t.Chdir("../..")
	if _, err := os.Stat(filepath.Join(nodeProject, "node_modules", "bullmq")); err != nil {
		testenv.Skipf(t, "BullMQ is missing: make bench-deps installs it")
	}
	for name, loads := range map[string]int{"one-connection": 18, "work-over-a-network": 15} {
		t.Run(name, func(t *testing.T) {
			b := testBench(t, "-mode", name, "-nodes", "1", "-round-trip", "1ms", "-alone")
			modes[name].measure(b)
			b.checkComplete(1)
			if got := len(b.table.rows); got != 2*loads {
				t.Errorf("%d rows, want two for each of %d loads", got, loads)
			}
		})
	}
}

func TestModes(t *testing.T) {
	testenv.FullOnly(t, "TestLoad")
	for _, m := range []struct {
		name, nodes string
		systems     int
	}{
		{"idle", "1", 2}, {"memory", "1", 2}, {"failover", "3", 1}, {"big", "2", 1},
		{"pauses", "3", 1},
		{"distance", "3", 1}, {"restore", "1", 1}, {"feed", "1", 1}, {"routing", "1", 2},
		{"series", "1", 1}, {"undo", "1", 1}, {"network", "3", 1}, {"regions", "3", 1}, {"zones", "3", 1},
	} {
		t.Run(m.name, func(t *testing.T) {
			b := testBench(t, "-mode", m.name, "-nodes", m.nodes, "-keys", "200", "-conns", "2", "-failures", "1", "-alone")
			modes[m.name].measure(b)
			b.checkComplete(m.systems)
		})
	}
}
