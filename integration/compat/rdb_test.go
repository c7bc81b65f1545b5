package compat

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestPayloadsOfRedis checks that Redis's DUMP payloads decode and re-encode to the same bytes.
func TestPayloadsOfRedis(t *testing.T) {
	t.Parallel()
	c := talk.Dial(t, oracle.StartRedis(t))
	for name, calls := range dataset.ValuesOfAllEncodings() {
		talk.SendAll(t, c, append([][]string{{"FLUSHALL"}}, calls...)...)
		want := talk.MustDo(t, c, "DUMP", "k").Str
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

// TestFilesOfRedis decodes and re-encodes an RDB file of Redis, which must load the same data from the result.
func TestFilesOfRedis(t *testing.T) {
	t.Parallel()
	c := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	dataset.FillEncodings(t, c)
	talk.SendAll(t, c, []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"})
	before := contentOf(t, c)
	talk.SendAll(t, c, []string{"SAVE"})
	oracle.LoadRDB(t, c, rewritten(t, testenv.ReadFile(t, filepath.Join(oracle.DirOf(t, c), "dump.rdb"))))
	if after := contentOf(t, c); after != before {
		t.Errorf("it is loaded as %s, want %s", after, before)
	}
}

// contentOf summarizes the data, expiry times and function libraries of a redis-server.
func contentOf(t *testing.T, c *respclient.Conn) string {
	t.Helper()
	var b strings.Builder
	fmt.Fprint(&b, talk.MustDo(t, c, "DEBUG", "DIGEST").Str)
	for db := range 16 {
		talk.SendAll(t, c, []string{"SELECT", strconv.Itoa(db)})
		keys := talk.MustDo(t, c, "KEYS", "*").Elems
		slices.SortFunc(keys, func(a, b respclient.Value) int { return strings.Compare(a.Str, b.Str) })
		for _, key := range keys {
			if at := talk.MustDo(t, c, "PEXPIRETIME", key.Str).Int; at >= 0 {
				fmt.Fprintf(&b, " %s until %d", key.Str, at)
			}
		}
	}
	return b.String() + fmt.Sprint(talk.MustDo(t, c, "FUNCTION", "LIST", "WITHCODE"))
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
	redis, redoubt := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes")), talk.Dial(t, testnode.Start(t))
	for name, calls := range dataset.ValuesOfAllEncodings() {
		talk.SendAll(t, redis, append([][]string{{"FLUSHALL"}}, calls...)...)
		talk.SendAll(t, redoubt, append([][]string{{"FLUSHALL"}}, calls...)...)
		theirs := talk.MustDo(t, redis, "DUMP", "k").Str
		// Some payloads cannot be identical: hash tables have another order, Redoubt keeps only the position of deleted
		// stream entries, and consumer groups contain timestamps.
		loose := slices.Contains([]string{"bigHash", "bigSet", "deletedInStream"}, name)
		if got := talk.MustDo(t, redoubt, "DUMP", "k").Str; got != theirs && !loose && name != "stream" {
			t.Errorf("%s: DUMP gives\n%.300q, that of Redis\n%.300q", name, got, theirs)
		}
		back := roundTrip(t, name, theirs, redis, redoubt)
		if back != theirs && !loose {
			t.Errorf("%s: what was restored is dumped as\n%.300q, in Redis as\n%.300q", name, back, theirs)
		}
		if a, b := talk.MustDo(t, redis, "OBJECT", "ENCODING", "back").Str, talk.MustDo(t, redoubt, "OBJECT", "ENCODING", "k").Str; a != b {
			t.Errorf("%s: it is kept as %s, in Redis as %s", name, b, a)
		}
	}
	for _, old := range rdbtest.OldPayloads() {
		payload := old.Payload()
		talk.SendAll(t, redis, []string{"RESTORE", "k", "0", payload, "REPLACE"})
		roundTrip(t, old.Name, payload, redis, redoubt)
	}
	for _, newer := range rdbtest.NewPayloads() {
		talk.SendAll(t, redoubt, []string{"RESTORE", "k", "0", newer.Payload(), "REPLACE"})
	}
}

// roundTrip restores a payload on Redoubt and returns its dump. Restored on Redis, that dump must equal the key k.
func roundTrip(t *testing.T, name, payload string, redis, redoubt *respclient.Conn) (back string) {
	t.Helper()
	talk.SendAll(t, redoubt, []string{"RESTORE", "k", "0", payload, "REPLACE"})
	back = talk.MustDo(t, redoubt, "DUMP", "k").Str
	talk.SendAll(t, redis, []string{"RESTORE", "back", "0", back, "REPLACE"})
	if d := talk.MustDo(t, redis, "DEBUG", "DIGEST-VALUE", "k", "back").Elems; len(d) != 2 || d[0].Str != d[1].Str {
		t.Errorf("%s: it comes back to Redis as something else", name)
	}
	return back
}

// TestRedisLoadsSnapshots checks that redis-server loads the state file of a Raft snapshot, and gets the same data as
// from running the commands itself.
func TestRedisLoadsSnapshots(t *testing.T) {
	t.Parallel()
	redis := talk.Dial(t, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	node := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	redoubt := talk.Dial(t, node.RespAddr)
	for _, c := range []*respclient.Conn{redis, redoubt} {
		dataset.FillEncodings(t, c)
		talk.SendAll(t, c, []string{"HSET", "fields", "a", "1", "b", "2"}, []string{"SCRIPT", "LOAD", "return 1"},
			[]string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"})
	}
	talk.SendAll(t, redoubt, []string{"HPEXPIRE", "fields", "1000000", "FIELDS", "1", "a"}, []string{"SAVE"})
	want := contentOf(t, redis)
	states, err := filepath.Glob(filepath.Join(node.Dir, "snapshots", "*", "state"))
	if err != nil || len(states) == 0 {
		t.Fatal("there is no snapshot", err)
	}
	oracle.LoadRDB(t, redis, testenv.ReadFile(t, slices.Max(states)))
	if got := contentOf(t, redis); got != want {
		t.Errorf("Redis loads\n%s\nwant\n%s", got, want)
	}
}
