package fsm

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// importStep applies a step of an import to all replicas.
func importStep(t *testing.T, r *replicas, s ImportStep, calls ...[]string) *Import {
	t.Helper()
	body, err := AppendImport(nil, &s)
	testenv.Must(t, err)
	for _, words := range calls {
		body = command.AppendCall(body, 0, callOf(words...).Args)
	}
	r.apply(EntryImport, body)
	r.agree()
	return r.m[0].Import()
}

// During an import clients cannot write, each step is applied once, and expired keys stay until the source removes
// them.
func TestImport(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "own", "1")
	begin := ImportStep{Begin: &ImportSource{Host: "source", Port: 6379}, By: 7}
	if im := importStep(t, r, begin); im != nil {
		t.Fatalf("an import began over data: %+v", im)
	}
	begin.Replace = true
	im := importStep(t, r, begin)
	if im == nil || im.Host != "source" || im.Step != 1 {
		t.Fatalf("%+v", im)
	}
	if got := r.run("SET", "own", "2").Text(); !strings.HasPrefix(got, "READONLY") {
		t.Errorf("a client's write: %s", got)
	}
	passed := strconv.FormatInt(r.now-1000, 10)
	step := ImportStep{ID: im.ID, Step: im.Step, By: 7, Position: ImportPosition{ReplID: "a", Offset: 10, Synced: true}}
	calls := [][]string{{"SET", "n", "5", "PXAT", passed}, {"INCR", "n"}, {"PEXPIREAT", "n", passed}, {"RPUSH", "list", "a"}, {"LPUSH", "n", "x"}}
	im = importStep(t, r, step, calls...)
	if im.Step != 2 || im.Offset != 10 || im.Failed != 1 || !strings.HasPrefix(im.Failure, "WRONGTYPE") ||
		!strings.HasSuffix(im.Failure, ` (LPUSH of the key "n", database 0)`) {
		t.Errorf("%+v", im)
	}
	if again := importStep(t, r, step, calls...); *again != *im {
		t.Errorf("a repeated step: %+v", again)
	}
	for words, want := range map[string]string{
		"EXISTS n": "0", "LLEN list": "1", "EXISTS own": "0",
	} {
		if got := r.run(strings.Fields(words)...).Text(); got != want {
			t.Errorf("%s: %s, want %s", words, got, want)
		}
	}
	if got := r.run("EVAL", "redis.call('get', 'n') return redis.call('set', 'n', 1)", "0").Text(); !strings.Contains(got, "READONLY") {
		t.Errorf("a script's write: %s", got)
	}
	r.apply(EntryExpire, []byte{10, 0, 0, 0})
	if r.m[0].CountDue(r.now, 10) != 0 {
		t.Error("keys of the source are due here")
	}
	// The import switches to a promoted replica of the source.
	moved := step
	moved.Step, moved.Source = 2, &ImportSource{Host: "replica", Port: 6380}
	if im = importStep(t, r, moved); im.Host != "replica" || im.Port != 6380 || im.Offset != 10 || im.Failed != 1 {
		t.Errorf("the source has moved: %+v", im)
	}
	// A new leader resumes the import, and the source revives the expired key.
	r.apply(EntryTermStart, []byte(`{"term":9,"node_id":"n2"}`))
	step.Step, step.End = 3, true
	if im = importStep(t, r, step, []string{"PERSIST", "n"}, []string{"INCR", "n"}); im != nil {
		t.Errorf("it has not ended: %+v", im)
	}
	if got := r.run("INCR", "n").Text(); got != "8" {
		t.Errorf("n is %s, the source had 7", got)
	}
}

func TestImportNamesKeysThatMayDiffer(t *testing.T) {
	const named = `"c" (database 0)`
	for lines, want := range map[string]string{
		"TS.INCRBY c 100;TS.ADD c 5 0":                                                named,
		"TS.DECRBY c 100 TIMESTAMP *;TS.CREATE d;TS.MADD d 5 0 c 5 0":                 named,
		"TS.INCRBY b 100;RENAME b c;TS.DEL c 0 5":                                     named,
		"TS.INCRBY c 100;TS.ADD c 9000000000000 0;TS.DEL c 0 +":                       "",
		"TS.INCRBY b 1;TS.INCRBY c 100 TIMESTAMP 9;TS.ADD c 5 0":                      "",
		"XGROUP CREATE part g 0 MKSTREAM;XCLAIM part g bob 0 1-1 FORCE;RENAME part c": named,
		"RESTORE c 0 x;RESTORE c 0 x;RESTORE d 0 x":                                   named + `, "d" (database 0)`,
	} {
		var calls [][]string
		for line := range strings.SplitSeq(lines, ";") {
			calls = append(calls, strings.Fields(line))
		}
		begin := ImportStep{Begin: &ImportSource{}}
		if im := importStep(t, newReplicas(t), begin, calls...); im.FailedKeys != want || (im.Failed > 0) != (want != "") {
			t.Errorf("%s: %d failures, of the keys %s", lines, im.Failed, im.FailedKeys)
		}
		im := importStep(t, replicasAt(t, release.Level070-1), begin, calls...)
		if im.FailedKeys != "" || im.GuessedTimes != "" || im.Failed > 0 && calls[0][0] != "RESTORE" {
			t.Errorf("%s at the level before: %d failures, of the keys %s", lines, im.Failed, im.FailedKeys)
		}
	}
}

// Every exported key can be restored with the same value.
func TestWriteRDB(t *testing.T) {
	r := newReplicas(t)
	for _, words := range []string{"SET s text", "SET n 12 PXAT 4102444800000", "RPUSH l a b", "SADD i 1 2", "SADD m a b", "ZADD z 1.5 a", "HSET h f v", "XADD x 1-1 f v",
		"HSET hf f v g w", "HPEXPIREAT hf 4102444800000 FIELDS 1 f"} {
		r.run(strings.Fields(words)...)
	}
	var file bytes.Buffer
	testenv.Must(t, r.m[0].WriteRDB(&file))
	in, err := rdb.NewReader(&file)
	testenv.Must(t, err)
	keys := 0
	for {
		rec, err := in.Next()
		testenv.Must(t, err)
		if rec.Op == rdb.End {
			break
		}
		if rec.Op != rdb.Key {
			continue
		}
		keys++
		name := string(rec.Name)
		if (name == "n") != (rec.Deadline == 4102444800000) {
			t.Errorf("%s: deadline %d", name, rec.Deadline)
		}
		payload := in.RawPayload(1 << 20)
		r.run("RESTORE", "copy", "0", string(payload), "REPLACE")
		if a, b := r.run("DUMP", name).Text(), r.run("DUMP", "copy").Text(); a != b {
			t.Errorf("%s: %q became %q", name, a, b)
		}
	}
	if keys != 9 {
		t.Errorf("%d keys", keys)
	}
}

func TestImportObstacleNeedsItsLevel(t *testing.T) {
	step := ImportStep{Begin: &ImportSource{}, Position: ImportPosition{Obstacle: "too large"}}
	for level, want := range map[Level]string{release.Level100: "too large", release.Level070: ""} {
		if got := importStep(t, replicasAt(t, level), step).Obstacle; got != want {
			t.Errorf("level %d: the obstacle is %q, want %q", level, got, want)
		}
	}
}
