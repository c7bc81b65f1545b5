package integration

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// valuesOfAllEncodings returns named command sequences that create the key k in each encoding of Redis 7.0, including
// the boundary cases of the RDB format.
func valuesOfAllEncodings() map[string][][]string {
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

// fillEncodings creates valuesOfAllEncodings under their names, in five databases. Every third key has an expiry time.
func fillEncodings(t *testing.T, c *respclient.Conn) {
	t.Helper()
	all := valuesOfAllEncodings()
	for i, name := range slices.Sorted(maps.Keys(all)) {
		sendAll(t, c, []string{"SELECT", strconv.Itoa(i % 5)})
		sendAll(t, c, withKey(name, all[name])...)
		if i%3 == 0 {
			sendAll(t, c, []string{"PEXPIREAT", name, strconv.Itoa(1<<42 + i)})
		}
	}
}

// TestPayloadsOfRedis checks that Redis's DUMP payloads decode and re-encode to the same bytes.
func TestPayloadsOfRedis(t *testing.T) {
	t.Parallel()
	c := dial(t, startRedis(t))
	for name, calls := range valuesOfAllEncodings() {
		sendAll(t, c, append([][]string{{"FLUSHALL"}}, calls...)...)
		want := mustDo(t, c, "DUMP", "k").Str
		r, ok := rdb.OpenPayload([]byte(want))
		if !ok {
			t.Fatalf("%s: the payload is refused", name)
		}
		if _, err := r.Value(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		v := rdbtest.Read(r)
		if r.Err() != nil || !r.AtEnd() {
			t.Errorf("%s: %v, or the end was not reached", name, r.Err())
			continue
		}
		if v.Type == rdb.SetInts {
			continue // rdbtest cannot write intsets
		}
		w := rdb.NewPayload()
		w.Type(v.Written())
		v.Write(w)
		if got := w.Payload(); string(got) != want {
			t.Errorf("%s: it is written as\n%.300q, Redis writes\n%.300q", name, got, want)
		}
	}
}

// withKey returns a copy of calls with the key k renamed. It copies because the sequences share calls.
func withKey(name string, calls [][]string) [][]string {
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

// TestFilesOfRedis decodes and re-encodes an RDB file of Redis, which must load the same data from the result.
func TestFilesOfRedis(t *testing.T) {
	t.Parallel()
	c := dial(t, startRedis(t, "--enable-debug-command", "yes"))
	fillEncodings(t, c)
	sendAll(t, c, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"})
	before := contentOf(t, c)
	sendAll(t, c, []string{"SAVE"})
	loadRDB(t, c, rewritten(t, testenv.ReadFile(t, filepath.Join(dirOf(t, c), "dump.rdb"))))
	if after := contentOf(t, c); after != before {
		t.Errorf("it is loaded as %s, want %s", after, before)
	}
}

// contentOf summarizes the data, expiry times and function libraries of a redis-server.
func contentOf(t *testing.T, c *respclient.Conn) string {
	t.Helper()
	var b strings.Builder
	fmt.Fprint(&b, mustDo(t, c, "DEBUG", "DIGEST").Str)
	for db := range 16 {
		sendAll(t, c, []string{"SELECT", strconv.Itoa(db)})
		keys := mustDo(t, c, "KEYS", "*").Elems
		slices.SortFunc(keys, func(a, b respclient.Value) int { return strings.Compare(a.Str, b.Str) })
		for _, key := range keys {
			if at := mustDo(t, c, "PEXPIRETIME", key.Str).Int; at >= 0 {
				fmt.Fprintf(&b, " %s until %d", key.Str, at)
			}
		}
	}
	return b.String() + fmt.Sprint(mustDo(t, c, "FUNCTION", "LIST", "WITHCODE"))
}

// rewritten decodes an RDB file and encodes it again.
func rewritten(t *testing.T, saved []byte) []byte {
	t.Helper()
	r, err := rdb.NewReader(bytes.NewReader(saved))
	testenv.Must(t, err)
	var out bytes.Buffer
	w := rdb.NewWriter(&out)
	db := 0
	for {
		rec, err := r.Next()
		testenv.Must(t, err)
		switch rec.Op {
		case rdb.Aux:
			w.Aux(string(rec.Name), string(rec.Value))
		case rdb.Database:
			db = int(rec.DB)
		case rdb.Size:
			w.Database(db, int(rec.Keys), int(rec.Expires))
		case rdb.Function:
			w.Function(string(rec.Value))
		case rdb.Key:
			name, at := string(rec.Name), rec.Deadline
			v := rdbtest.Read(r)
			w.Key(name, v.Written(), at)
			v.Write(w)
		case rdb.End:
			if n, err := w.Close(); err != nil || n != int64(out.Len()) || !rec.HasChecksum || !r.AtEnd() {
				t.Errorf("%d bytes of %d were written, with a sum: %t, %v", n, out.Len(), rec.HasChecksum, err)
			}
			return out.Bytes()
		}
	}
}

// TestDumpAndRestore copies values of all encodings from Redis to Redoubt and back.
func TestDumpAndRestore(t *testing.T) {
	t.Parallel()
	redis, redoubt := dial(t, startRedis(t, "--enable-debug-command", "yes")), dial(t, startRedoubt(t))
	for name, calls := range valuesOfAllEncodings() {
		sendAll(t, redis, append([][]string{{"FLUSHALL"}}, calls...)...)
		sendAll(t, redoubt, append([][]string{{"FLUSHALL"}}, calls...)...)
		theirs := mustDo(t, redis, "DUMP", "k").Str
		// Some payloads cannot be identical: hash tables have another order, Redoubt keeps only the position of deleted
		// stream entries, and consumer groups contain timestamps.
		loose := slices.Contains([]string{"bigHash", "bigSet", "deletedInStream"}, name)
		if got := mustDo(t, redoubt, "DUMP", "k").Str; got != theirs && !loose && name != "stream" {
			t.Errorf("%s: DUMP gives\n%.300q, that of Redis\n%.300q", name, got, theirs)
		}
		back := roundTrip(t, name, theirs, redis, redoubt)
		if back != theirs && !loose {
			t.Errorf("%s: what was restored is dumped as\n%.300q, in Redis as\n%.300q", name, back, theirs)
		}
		if a, b := mustDo(t, redis, "OBJECT", "ENCODING", "back").Str, mustDo(t, redoubt, "OBJECT", "ENCODING", "k").Str; a != b {
			t.Errorf("%s: it is kept as %s, in Redis as %s", name, b, a)
		}
	}
	for _, old := range rdbtest.OldPayloads() {
		payload := old.Payload()
		sendAll(t, redis, []string{"RESTORE", "k", "0", payload, "REPLACE"})
		roundTrip(t, old.Name, payload, redis, redoubt)
	}
	for _, newer := range rdbtest.NewPayloads() {
		sendAll(t, redoubt, []string{"RESTORE", "k", "0", newer.Payload(), "REPLACE"})
	}
}

// roundTrip restores a payload on Redoubt and returns its dump. Restored on Redis, that dump must equal the key k.
func roundTrip(t *testing.T, name, payload string, redis, redoubt *respclient.Conn) (back string) {
	t.Helper()
	sendAll(t, redoubt, []string{"RESTORE", "k", "0", payload, "REPLACE"})
	back = mustDo(t, redoubt, "DUMP", "k").Str
	sendAll(t, redis, []string{"RESTORE", "back", "0", back, "REPLACE"})
	if d := mustDo(t, redis, "DEBUG", "DIGEST-VALUE", "k", "back").Elems; len(d) != 2 || d[0].Str != d[1].Str {
		t.Errorf("%s: it comes back to Redis as something else", name)
	}
	return back
}

// TestRedisLoadsSnapshots checks that redis-server loads the state file of a Raft snapshot, and gets the same data as
// from running the commands itself.
func TestRedisLoadsSnapshots(t *testing.T) {
	t.Parallel()
	redis := dial(t, startRedis(t, "--enable-debug-command", "yes"))
	node := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	redoubt := dial(t, node.RespAddr)
	for _, c := range []*respclient.Conn{redis, redoubt} {
		fillEncodings(t, c)
		sendAll(t, c, []string{"HSET", "fields", "a", "1", "b", "2"}, []string{"SCRIPT", "LOAD", "return 1"},
			[]string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"})
	}
	sendAll(t, redoubt, []string{"HPEXPIRE", "fields", "1000000", "FIELDS", "1", "a"}, []string{"SAVE"})
	want := contentOf(t, redis)
	states, err := filepath.Glob(filepath.Join(node.Dir, "snapshots", "*", "state"))
	if err != nil || len(states) == 0 {
		t.Fatal("there is no snapshot", err)
	}
	loadRDB(t, redis, testenv.ReadFile(t, slices.Max(states)))
	if got := contentOf(t, redis); got != want {
		t.Errorf("Redis loads\n%s\nwant\n%s", got, want)
	}
}
