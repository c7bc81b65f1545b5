package fsm

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var makeShardFormat = flag.String("make-format", "", "write testdata/shards-`N` with this build")

// recordedKeys are the keys of a recorded move: how each is created, how it changes during the move, and how it reads
// afterwards.
var recordedKeys = []struct{ create, change, read, want string }{
	{"SET number 12", "INCR number", "GET number", `"13"`},
	{"SET long " + strings.Repeat("0123456789", 100), "APPEND long x", "GETRANGE long 998 -1", `"89x"`},
	{"SET late v PXAT 33177117420000", "APPEND late w", "PEXPIRETIME late", "(integer) 33177117420000"},
	{"SET gone v", "DEL gone", "EXISTS gone", "(integer) 0"},
	{"RPUSH list" + strings.Repeat(" element", 200), "RPUSH list b", "LRANGE list 199 -1", `["element", "b"]`},
	{"SADD set 1 2", "SADD set 3", "SMEMBERS set", `["1", "2", "3"]`},
	{"HSET hash a 1", "HPEXPIREAT hash 33177117420000 FIELDS 1 a", "HPEXPIRETIME hash FIELDS 1 a", "[33177117420000]"},
	{"ZADD zset 1.5 a 2 b", "ZINCRBY zset 1 a", "ZRANGE zset 0 -1", `["b", "a"]`},
	{"XADD stream 5-1 a 1", "XADD stream 5-2 b 2", "XRANGE stream - +", `[["5-1", ["a", "1"]], ["5-2", ["b", "2"]]]`},
}

// TestShardFormats replays a move as an earlier build recorded it. For each of the two shards, NAME.log has the whole
// log, one quoted entry per line, and NAME.rdb is a snapshot from the middle of the move.
//
// Released files never change. For a new format, run go test ./fsm -run TestShardFormats -make-format N.
func TestShardFormats(t *testing.T) {
	if *makeShardFormat != "" {
		recordMove(t, "testdata/shards-"+*makeShardFormat)
	}
	dirs, err := filepath.Glob("testdata/shards-*")
	if len(dirs) == 0 {
		t.Fatalf("no recorded moves: %v", err)
	}
	for _, dir := range dirs {
		source, _ := replayShard(t, dir+"/source")
		target, events := replayShard(t, dir+"/target")
		stay := slotsOfKeys(stayTag)
		if source.Slots().Owned != stay || target.Slots().Owned != slots.All().Minus(stay) || len(exactValues(source, slots.All())) != 1 {
			t.Errorf("%s: the source ends as %+v and the target as %+v", dir, source.Slots(), target.Slots())
		}
		for _, k := range recordedKeys {
			if got := execute(t, target, k.read); got != k.want {
				t.Errorf("%s: %s: got %s, want %s", dir, k.read, got, k.want)
			}
		}
		if !strings.Contains(events, "news=hello ") {
			t.Errorf("%s: the message from another shard is not among the events %s", dir, events)
		}
	}
}

// replayShard applies a recorded log, and checks that starting from the snapshot leads to the same state.
func replayShard(t *testing.T, name string) (m *machine, events string) {
	log := testenv.ReadFile(t, name+".log")
	snapshot := testenv.ReadFile(t, name+".rdb")
	m, resumed := newMachine(), restored(t, snapshot)
	m.OnEvents(^command.EventClass(0), func(_ uint64, all []command.Event) {
		for _, e := range all {
			events += e.Key + "=" + e.Message + " "
		}
	})
	for line := range strings.Lines(string(log)) {
		entry, err := strconv.Unquote(strings.TrimSpace(line))
		testenv.Must(t, err)
		applyNext(t, m, []byte(entry))
		if m.Index() > resumed.Index() {
			applyNext(t, resumed, []byte(entry))
		}
	}
	if m.Digest() != resumed.Digest() {
		t.Errorf("%s: the snapshot and the log lead to different states", name)
	}
	return m, events
}

func recordMove(t *testing.T, dir string) {
	files := map[string][]byte{}
	x := &transfer{t: t, source: newMachine(), fatal: t.Fatalf}
	atSource := func(entry []byte) {
		files["source.log"] = fmt.Appendf(files["source.log"], "%+q\n", entry)
		applyNext(t, x.source, entry)
	}
	x.logSource = func(body []byte) { atSource(rawEntry(EntrySlots, testTime, body)) }
	x.onTarget = func(entry []byte) { files["target.log"] = fmt.Appendf(files["target.log"], "%+q\n", entry) }
	atSource(rawEntry(EntryInit, testTime, genesis(t, fuzzDBs)))
	x.connect()
	x.follower = nil
	atSource(entryOf(testTime, 0, []string{"SET", stayTag, "v"}))
	for _, k := range recordedKeys {
		atSource(entryOf(testTime, 0, strings.Fields(k.create)))
	}
	const batchBytes = 300 // The long string and the list span batches.
	x.open()
	x.sendUntil(batchBytes, func() bool { return x.last.Seq == 3 })
	files["target.rdb"] = snapshotOf(t, x.target)
	x.catchUp(batchBytes)
	for _, k := range recordedKeys {
		atSource(entryOf(testTime, 0, strings.Fields(k.change)))
	}
	x.finish(batchBytes)
	files["source.rdb"] = snapshotOf(t, x.source)
	x.atSource(slots.Step{Op: slots.OpObserve, Report: &x.target.Slots().Report})
	x.atTarget(slots.Step{Op: slots.OpObserve, Report: &x.source.Slots().Report}, nil)
	for x.source.NeedsSweep() {
		x.atSource(slots.Step{Op: slots.OpSweep})
	}
	x.logTarget(EntryMessages, []byte("\x04news\x05hello"))
	testenv.Must(t, os.Mkdir(dir, 0o755))
	for name, data := range files {
		testenv.Must(t, os.WriteFile(filepath.Join(dir, name), data, 0o644))
	}
}
