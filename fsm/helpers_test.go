package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func toJSON(t testing.TB, v any) []byte {
	b, err := json.Marshal(v)
	testenv.Must(t, err)
	return b
}

// genesis returns the body of an EntryInit at the newest level.
func genesis(t testing.TB, databases int) []byte {
	return toJSON(t, Genesis{ClusterID: "test", HashKey0: 1, HashKey1: 2, Databases: databases, Level: LevelNewest})
}

func rawEntry[B string | []byte](k EntryKind, now int64, body B) []byte {
	return append(AppendEntryHeader(nil, EntryHeader{Kind: k, Time: now, Seed: 1}), body...)
}

func applyNext(t testing.TB, m *machine, data []byte) {
	t.Helper()
	mustApply(t, m, m.Index()+1, data)
}

// itemOf returns an item of database 0, expired or not.
func itemOf(m *machine, key string) *store.Item { return m.core.At(engine.DBKey{Key: key}) }

func snapshotBytes(t testing.TB, s *machineSnapshot) []byte {
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	testenv.Must(t, err)
	return b.Bytes()
}

// restored returns a new machine that has loaded the snapshot.
func restored(t testing.TB, snapshot []byte) *machine {
	t.Helper()
	m := newMachine()
	testenv.Must(t, m.Restore(bytes.NewReader(snapshot)))
	return m
}

const testTime = 1_700_000_000_000 // log time at which tests begin, milliseconds

// testTable is the table as a server has it.
var testTable = sync.OnceValue(func() *command.Table {
	t := command.NewTable()
	Commands(t)
	return t
})

func words(args ...string) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = []byte(a)
	}
	return out
}

func splitWords(s string) [][]byte { return words(strings.Fields(s)...) }

func encodeCalls(lines ...string) (body []byte, units int) {
	for _, line := range lines {
		body = command.AppendCall(body, 0, splitWords(line))
	}
	return body, len(lines)
}

func callOf(args ...string) command.Call {
	argv := words(args...)
	return command.Call{Spec: testTable().Lookup(argv), Args: argv}
}

func rendered(vs []respclient.Value) []string {
	out := make([]string, len(vs))
	for i, v := range vs {
		out[i] = replytest.Render(v)
	}
	return out
}

func equalValues(a, b respclient.Value) bool {
	return a.Kind == b.Kind && a.Str == b.Str && a.Int == b.Int && a.Format == b.Format &&
		slices.EqualFunc(a.Elems, b.Elems, equalValues)
}

// entryOf encodes calls, all in one database, as an entry.
func entryOf(now int64, db int, calls ...[]string) []byte {
	data := rawEntry(EntryCalls, now, "")
	for _, c := range calls {
		data = command.AppendCall(data, db, words(c...))
	}
	return data
}

func mustApply(t testing.TB, m *machine, index uint64, data []byte) {
	if err := m.Apply(index, data, nil); err != nil {
		t.Helper() // only here, because benchmarks would measure it
		t.Fatal(err)
	}
}

func snapshotOf(t testing.TB, m *machine) []byte { return snapshotBytes(t, m.Snapshot()) }

// execute applies one command line in database 0 and returns the rendered reply.
func execute(t *testing.T, m *machine, line string) string {
	t.Helper()
	return replytest.Render(call(t, m, strings.Fields(line)...))
}

// call applies one command in database 0 and returns its reply.
func call(t testing.TB, m *machine, args ...string) respclient.Value {
	t.Helper()
	return applyUnit(t, m, command.AppendCall(nil, 0, words(args...)))
}

// applyUnit applies an entry of one unit, with a seed that depends on the index, and returns its reply.
func applyUnit(t testing.TB, m *machine, unit []byte) respclient.Value {
	t.Helper()
	data := AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls, Time: testTime, Seed: m.Index() * 7919})
	rec := &replytest.Recorder{}
	testenv.Must(t, m.Apply(m.Index()+1, append(data, unit...), []Target{{Units: 1, Reply: rec}}))
	got, ok := rec.Take()
	if !ok || len(got) != 1 {
		t.Fatalf("%.100q: %d replies", unit, len(got))
	}
	return got[0]
}

// viewCall runs a call in a View.
func viewCall(m *machine, args ...string) respclient.Value {
	rec := &replytest.Recorder{}
	m.View([]command.Call{callOf(args...)}, command.ReadOptions{Clock: testTime}, rec)
	vs, _ := rec.Take()
	return vs[0]
}

// encodeRDB returns the RDB type and encoding of a collection, without the payload's footer.
func encodeRDB(c store.Collection) []byte {
	w := rdb.NewPayload()
	w.Type(c.RDBType())
	c.WriteRDB(w)
	b := w.Payload()
	return b[:len(b)-10]
}

// decodeRDB decodes the output of encodeRDB, which may have been corrupted.
func decodeRDB(body []byte, as store.SizeRule) (store.Value, error) {
	r, ok := rdb.OpenPayload([]byte(rdbtest.Seal(body, rdb.VersionWritten)))
	if !ok {
		return store.Value{}, errors.New("the payload is refused")
	}
	if _, err := r.Value(); err != nil {
		return store.Value{}, err
	}
	v := store.ReadRDB(r, 0, as)
	return v, r.Err()
}
