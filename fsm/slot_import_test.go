package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotdata"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// do runs commands at the source, which must succeed.
func (x *transfer) do(lines ...string) {
	x.t.Helper()
	for _, line := range lines {
		if v := call(x.t, x.source, strings.Fields(line)...); v.IsError() {
			x.t.Fatalf("%.100s: %s", line, v.Str)
		}
	}
}

// repeat runs a command n times at the source, with # replaced by the numbers from 1.
func (x *transfer) repeat(n int, line string) {
	for i := 1; i <= n; {
		var calls [][]string
		for ; i <= n && len(calls) < 1000; i++ {
			calls = append(calls, strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(i))))
		}
		applyNext(x.t, x.source, entryOf(testTime, 0, calls...))
	}
}

// fillAllTypes creates a value of each type, with n elements.
func (x *transfer) fillAllTypes(n int) {
	for _, line := range []string{
		"RPUSH list #", "SADD ints #", "SADD set m#", "ZADD zset #.5 m#", "HSET hash f# v", "HSETEX ttl PX #000 FIELDS 1 f# v",
		"XADD stream #-1 f #", "XADD idmp IDMP p# i# * f v",
	} {
		x.repeat(n, line)
	}
	x.do("SET int 5 PX 9000", "APPEND raw 1", "APPEND raw 2", "SET text abc", "XGROUP CREATE empty g 0 MKSTREAM",
		"XGROUP CREATE stream g 0", "XREADGROUP GROUP g a COUNT 2 STREAMS stream >", "XREADGROUP GROUP g b STREAMS stream >",
		"XNACK stream g FAIL IDS 2 3-1 1-1", "XDEL stream 2-1", "XGROUP CREATE stream h $")
}

func TestMoveValuesInParts(t *testing.T) {
	for _, n := range []int{4, 100, 600} {
		x := newTransfer(t)
		x.fillAllTypes(n)
		x.open()
		for !x.last.Synced {
			x.send(5 * n)
			if n == 600 && x.target.staged.Bytes() > 0 {
				t.Fatal("small elements were staged instead of being applied in parts")
			}
		}
		x.finish(100)
	}
}

func TestMoveLargeElementsAndCommands(t *testing.T) {
	x := newTransfer(t)
	if testing.Short() {
		x.follower = nil
	}
	large := strings.Repeat("0123456789", testenv.Size(110_000, 1_000_000))
	x.do("SET string "+large, "SETRANGE sparse 9000000 end", "RPUSH list a "+large+" b", "HSET "+large[:1<<20]+" a 1 b 2")
	x.open()
	x.do("HSET hash field " + large)
	x.catchUp(len(large) / 5)
	x.do("SETRANGE string 7 x", "RPUSH list c")
	if x.export.Backlog() > 1000 {
		t.Errorf("two small changes take %d bytes", x.export.Backlog())
	}
	x.finish(100)
}

func TestMoveKeepsScriptsWhole(t *testing.T) {
	defer func(steps int64) { script.Limits.Steps = steps }(script.Limits.Steps)
	script.Limits.Steps = 100_000
	x := newTransfer(t)
	x.open()
	x.do("SET a 1")
	x.catchUp(100)
	call(t, x.source, "EVAL", "redis.call('INCR', KEYS[1]) redis.call('FLUSHALL') while true do end", "1", "a")
	if x.export.Backlog() != 0 {
		t.Error("the writes of a script that was rolled back were recorded")
	}
	call(t, x.source, "EVAL", "for i = 1, 20 do redis.call('INCR', KEYS[1]) end", "1", "a")
	for x.export.Backlog() > 0 {
		if n := itemOf(x.target, "a").Value().Num; n != 1 {
			t.Fatalf("the target has %d before the script is complete", n)
		}
		x.send(30)
	}
	x.finish(100)
}

func TestMoveServedAndRandomCalls(t *testing.T) {
	x := newTransfer(t)
	x.do("XGROUP CREATE {k}s g $ MKSTREAM")
	x.repeat(200, "SADD set m#")
	x.repeat(1, "BLPOP {k}a {k}b 0")
	x.open()
	x.repeat(2, "BLMOVE {k}b {k}c LEFT RIGHT 0")
	x.repeat(2, "XREADGROUP GROUP g c# BLOCK 0 CLAIM 50 STREAMS {k}s >")
	x.do("SET {k}a another-type", "RPUSH {k}b 1 2 3 4", "XADD {k}s * f v")
	x.repeat(5, "SPOP set #")
	applyNext(t, x.source, rawEntry(EntryExpire, testTime+60, expireEverything))
	if n := x.source.BlockedCount(); n != 0 {
		t.Fatalf("%d calls were not served", n)
	}
	x.finish(500)
}

func TestMoveSpreadsSlowCommands(t *testing.T) {
	x := newTransfer(t)
	x.repeat(1000, "SADD {k}a m#")
	x.open()
	x.catchUp(1 << 20)
	x.do("SUNIONSTORE {k}b {k}a", "SUNIONSTORE {k}c {k}a")
	x.send(1000)
	if itemOf(x.target, "{k}c") != nil || x.export.Backlog() < 1000 {
		t.Errorf("slow commands count only for their bytes: the backlog is %d", x.export.Backlog())
	}
	x.finish(1000)
}

func TestMoveFollowsRemovals(t *testing.T) {
	x := newTransfer(t)
	x.repeat(3, "HSETEX hash PX # FIELDS 1 f# v")
	x.do("HSETEX gone PX 1 FIELDS 1 f v", "SET active v PX 1", "SET lazy v PX 1", "SET evicted v")
	x.open()
	for _, entry := range [][]byte{
		entryOf(testTime+2, 0, []string{"GET", "lazy"}),
		rawEntry(EntryExpire, testTime+2, expireEverything),
		rawEntry(EntryEvict, testTime+2,
			evict.Append(nil, 0, x.source.core.VersionOf(itemOf(x.source, "evicted")), "evicted")),
		entryOf(testTime+2, 0, []string{"FLUSHALL"}),
	} {
		applyNext(t, x.source, entry)
		if x.export.Backlog() == 0 {
			t.Errorf("nothing was recorded for %q", entry)
		}
		x.catchUp(100)
	}
}

func TestMoveExpiresWhatIsDueAtTheRelease(t *testing.T) {
	x := newTransfer(t)
	x.repeat(300, "SET k# v PX #")
	x.repeat(300, "HSETEX hash PX # FIELDS 1 f# v")
	x.repeat(300, "HSETEX hash PX 7 FIELDS 1 g# v")
	x.do("HSETEX gone PX 5 FIELDS 1 f v", "HSETEX both PX 5 FIELDS 1 f v", "PEXPIRE both 9", "SET "+stayTag+" v PX 1")
	x.open()
	x.catchUp(5000)
	before := x.last.Seq
	applyNext(t, x.source, rawEntry(EntryTick, testTime+200, ""))
	x.finish(2000)
	if keys, batches := x.target.core.DBs[0].Keys, x.last.Seq-before; keys != 101 || batches < 5 {
		t.Errorf("%d keys are left after %d batches", keys, batches)
	}
}

func TestSlotExportFails(t *testing.T) {
	for _, c := range []struct {
		want  string
		cause func(x *transfer)
	}{
		{"has ended", func(x *transfer) { x.export.Close() }},
		{"has ended", func(x *transfer) {
			x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
			x.send(1 << 20)
			x.send(1 << 20)
		}},
		{"were replaced", func(x *transfer) { testenv.Must(x.t, x.source.Restore(bytes.NewReader(snapshotOf(x.t, x.source)))) }},
		{"were replaced", func(x *transfer) {
			var backup bytes.Buffer
			testenv.Must(x.t, x.source.Snapshot().WriteBackup(&backup, BackupMeta{}))
			for _, op := range []RestoreOp{RestoreBegin, RestorePart, RestoreEnd} {
				body, _ := AppendRestore(nil, RestoreStep{Op: op, Bytes: int64(backup.Len())})
				applyNext(x.t, x.source, rawEntry(EntryRestore, testTime, append(body, backup.Bytes()...)))
			}
		}},
		{"was recovered", func(x *transfer) { x.atSource(slots.Step{Op: slots.OpFence}) }},
		{"was flushed", func(x *transfer) { x.repeat(10_001, "SET k# v"); x.do("FLUSHALL") }},
		{"change faster", func(x *transfer) { x.limitBacklog(100); x.repeat(10, "INCR a") }},
		{"change faster", func(x *transfer) { x.limitBacklog(40); x.do("INCR a", "INCR a", "INCR a") }},
		{"level of the source", func(x *transfer) {
			x.source.SetMaxLevel(LevelNewest + 1)
			applyNext(x.t, x.source, rawEntry(EntryLevel, testTime, AppendLevel(nil, LevelNewest+1)))
		}},
		{"does not own", func(x *transfer) {
			other := x.move
			other.Slots = slots.Range(0, 0)
			x.atSource(slots.Step{Op: slots.OpRelease, Move: &other})
		}},
		{"no longer in effect", func(x *transfer) {
			x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
			x.atTarget(slots.Step{Op: slots.OpAbandon, Move: &x.move}, nil)
			x.atSource(slots.Step{Op: slots.OpObserve, Report: &x.target.Slots().Report})
		}},
	} {
		synctest.Test(t, func(t *testing.T) { // The bubble also proves that Close ends the coroutine.
			x := newTransfer(t)
			x.repeat(10, "RPUSH list #")
			x.open()
			x.send(1)
			c.cause(x)
			if _, _, err := x.export.Next(100); err == nil || !strings.Contains(err.Error(), c.want) || len(x.source.core.Journals) > 0 {
				t.Errorf("got %v with %d journals, want %q", err, len(x.source.core.Journals), c.want)
			}
		})
	}
}

func TestSlotExportIsRefused(t *testing.T) {
	x := newTransfer(t)
	if _, err := newMachine().ExportSlots(x.move); err == nil {
		t.Error("a cluster without other shards exports slots")
	}
	for range slotmove.ExportsMax {
		x.open()
	}
	if _, err := x.source.ExportSlots(x.move); err == nil {
		t.Error("the exports are not limited")
	}
	x.export.Close()
	x.open()
	x.finish(100)
	if _, err := x.source.ExportSlots(x.move); !errors.Is(err, slots.ErrNotOwner) {
		t.Errorf("after the release: %v", err)
	}
}

//test:race
func TestSlotExportRunsBesideWrites(t *testing.T) {
	x := newTransfer(t)
	x.follower = nil
	x.fillAllTypes(600)
	x.open()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 100 {
			for _, line := range []string{"LPOP list", "SPOP set", "ZPOPMIN zset", "HINCRBY ttl n 1", "XADD idmp * f v", "XAUTOCLAIM stream g c 0 0"} {
				x.repeat(1, line)
			}
			runtime.Gosched()
		}
	}()
	for !x.last.Synced {
		x.send(2000)
	}
	<-done
	x.finish(2000)
}

// offer logs data as the next batch, and returns why the target abandoned the move, or "".
func (x *transfer) offer(data string) string {
	x.last.Seq++
	x.atTarget(slots.Step{Op: slots.OpBatch, Move: &x.move, Batch: x.last}, []byte(data))
	return x.target.Slots().Migrations[0].Error
}

// The bytes are spelled out, because they are stored in logs.
func TestImportBatchFormat(t *testing.T) {
	const head = "\x01\x07\x00"
	x := newTransfer(t)
	x.do("RPUSH k a b c", "HSET h g 2")
	for _, data := range []string{
		head + "\x01\x00\x01k\x00\x00\x04\x01\x01a\x00", "\x01\x07\x01\x01\x00\x01k\x00", head + "\x00\x04\x01\x01b\x00",
		head + "\x02\x00\x00\x09\x03\x05rpush\x01k\x01c", head + "\x01\x00\x01n\x00\x00\x01\x05\x00\x03\x00\x01n",
		head + "\x01\x00\x01h\x00\x00\x07\x00\x00\x01\x01f\x011\x00\x01\x01g\x012\x00\x00\x04\x00\x01h\x01\x01f\x05\x00\x02",
	} {
		if reason := x.offer(data); reason != "" {
			t.Fatalf("%q: %s", data, reason)
		}
	}
	x.compare(x.source)

	for data, want := range map[string]string{
		"\x02\x07\x00":                                       "unknown version 2",
		"\x01\x63\x00":                                       "level 99",
		head + "\x09\x00":                                    "malformed",
		head + "\x03\x04\x01k":                               "database 4",
		head + "\x05\x00\x01":                                "the source has 1",
		head + "\x03\x00\x06{stay}":                          "outside the slots",
		head + "\x01\x00\x01k\x00\x00\x04\x00":               "malformed",
		head + "\x01\x00\x06{stay}\x00\x00\x01\x05\x00":      "outside the slots",
		head + "\x02\x00\x00\x09\x02\x04incr\x06{stay}":      "outside the slots",
		head + "\x02\x00\x00\x09\x01\x08flushall":            "cannot apply",
		head + "\x02\x00\x00\x09\x03\x04eval\x06return\x010": "cannot apply",
	} {
		x := newTransfer(t)
		x.offer("\x01\x07\x01")
		if got := x.offer(data); !strings.Contains(got, want) || x.target.core.DBs[0].Keys > 0 || x.target.staged.Bytes() > 0 {
			t.Errorf("%q: got %q, want %q and nothing left", data, got, want)
		}
	}
}

func TestImportBatchIsCheckedBeforeItRuns(t *testing.T) {
	const (
		head     = "\x01\x07\x00"
		minusOne = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
		incr     = "\x02\x04incr\x01k"
	)
	newer := newTransfer(t)
	newer.do("JSON.SET k $ 1")
	newer.open()
	for _, c := range []struct{ name, data, want string }{
		{"the last database", head + "\x03\x03\x01k", ""},
		{"all flags", head + "\x02\x00\x03\x09\x05\x01k" + incr, ""},
		{"half a header", "\x01\x07", "malformed"},
		{"a byte too many", head + "\x03\x00\x01k\x03", "malformed"},
		{"a negative deadline", head + "\x01\x00\x01k" + minusOne + "\x00\x01\x05\x00", "malformed"},
		{"a type of a later level", head + string(newer.send(1000)[len(head):]), "malformed"},
		{"fields of no hash", head + "\x04\x00\x01k\x01\x01f", "malformed"},
		{"a call without a name", head + "\x02\x00\x00\x09\x00", "malformed"},
		{"a negative time", head + "\x02\x00\x00" + minusOne + incr, "malformed"},
		{"an unknown flag", head + "\x02\x00\x04\x09" + incr, "malformed"},
		{"an unknown command", head + "\x02\x00\x00\x09\x01\x01x", "cannot apply"},
		{"a later command", head + "\x02\x00\x00\x09\x04\x08json.set\x01k\x01$\x011", "cannot apply"},
	} {
		x := newTransfer(t)
		got := x.offer(c.data)
		if p := x.target.TakePanic(); p != "" || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q and the panic %q, want %q", c.name, got, p, c.want)
		}
	}
}

// FuzzImportBatch checks that any two batches leave replicas equal, their snapshots loadable and other slots untouched.
func FuzzImportBatch(f *testing.F) {
	x := newTransfer(f)
	empty := snapshotOf(f, x.target)
	x.fillAllTypes(4)
	x.do("SETRANGE sparse 32768 x")
	x.open()
	x.do("SPOP set", "RPUSH list x", "XADD stream * f v", "HDEL hash f1")
	applyNext(f, x.source, rawEntry(EntryExpire, testTime+1000, expireEverything))
	for sent := (slotdata.Header{Level: uint32(LevelNewest)}).Append(nil); x.export.Backlog() > 0; {
		data := x.send(250)
		f.Add(string(sent), string(data))
		sent = append(sent, data[3:]...)
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		y := &transfer{t: t, fatal: t.Fatalf, source: x.source, move: x.move, target: restored(t, empty), follower: restored(t, empty)}
		for _, data := range []string{first, second} {
			y.offer(data)
			y.compareReplicas()
			y.follower = restored(t, snapshotOf(t, y.follower))
		}
		if outside := exactValues(y.target, slots.All().Minus(x.move.Slots)); len(outside) > 0 {
			t.Errorf("keys of other slots were written: %v", outside)
		}
	})
}

// BenchmarkMove measures both sides of a move, for each key, element or change.
func BenchmarkMove(b *testing.B) {
	for _, line := range []string{"SET key:# value-of-16-bytes", "HSET k field:# #", "ZADD k # m#", "XADD k * f #", "INCR k"} {
		b.Run(strings.Fields(line)[0], func(b *testing.B) {
			x := newTransfer(b)
			x.follower = nil
			if line == "INCR k" {
				x.open()
			}
			x.repeat(b.N, line)
			b.ResetTimer()
			if x.export == nil {
				x.open()
			}
			x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
			var took []float64
			for !x.last.Final() {
				start := time.Now()
				x.send(256 << 10)
				took = append(took, time.Since(start).Seconds()*1000)
			}
			slices.Sort(took)
			for _, p := range []int{50, 100} {
				b.ReportMetric(took[(len(took)-1)*p/100], fmt.Sprintf("ms/batch-p%d", p))
			}
		})
	}
}

func (x *transfer) limitBacklog(bytes int) {
	x.source.core.Journals[0].(*slotdata.Journal).BytesMax = bytes
}
