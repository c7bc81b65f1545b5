package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Changing a bit of a long string that a snapshot shares copies only a few chunks.
func TestSetBitCopiesFewChunks(t *testing.T) {
	m := newMachine()
	call(t, m, "SETBIT", "k", strconv.Itoa(64<<20), "1")
	call(t, m, "BITOP", "NOT", "k", "k")
	const changes = 50
	for _, line := range []string{"SETBIT k %d 0", "BITFIELD k SET u16 %d 0 INCRBY i64 %[1]d 5"} {
		var held *machineSnapshot
		var used uint64
		for i := range changes {
			held = m.Snapshot()
			var before, after runtime.MemStats
			args := strings.Fields(fmt.Sprintf(line, 1000*(i+1)))
			runtime.ReadMemStats(&before)
			call(t, m, args...)
			runtime.ReadMemStats(&after)
			used += after.TotalAlloc - before.TotalAlloc
		}
		if most := uint64(6 * store.ChunkBytes); used/changes > most {
			t.Errorf("%s: %d bytes are copied, want at most %d", line, used/changes, most)
		}
		runtime.KeepAlive(held)
	}
}

// Bit commands work at the very end of a string of maximum length, and reject offsets beyond it.
func TestBitCommandsAtMaxLength(t *testing.T) {
	m := newMachine()
	for _, tc := range []struct{ line, want string }{
		{"SETBIT k 4294967295 1", "(integer) 0"},
		{"STRLEN k", "(integer) 536870912"},
		{"GETBIT k 4294967295", "(integer) 1"},
		{"BITCOUNT k", "(integer) 1"},
		{"BITCOUNT k 4294967295 4294967295 BIT", "(integer) 1"},
		{"BITPOS k 1", "(integer) 4294967295"},
		{"BITPOS k 0 -1", "(integer) 4294967288"},
		{"BITFIELD k GET u8 4294967295 SET u1 4294967295 0 SET i64 4294967232 -1", "[128, 1, 0]"},
		{"BITFIELD k SET i64 4294967233 1", "(error) ERR bit offset is not an integer or out of range"},
		{"BITFIELD k INCRBY i64 #67108864 1", "(error) ERR bit offset is not an integer or out of range"},
		{"BITFIELD k GET i64 #288230376151711744", "(error) ERR bit offset is not an integer or out of range"},
		{"BITFIELD k GET i64 #67108863", "[-1]"},
		{"BITOP OR to k k", "(integer) 536870912"},
		{"BITOP AND to k none", "(integer) 536870912"},
		{"BITCOUNT to", "(integer) 0"},
		{"STRLEN k", "(integer) 536870912"},
	} {
		if got := execute(t, m, tc.line); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.line, got, tc.want)
		}
	}
}

func TestEventsOfBitsAndHLLs(t *testing.T) {
	for _, tc := range []struct{ before, line, want string }{
		{"SET x v", "SETBIT k 7 1", "setbit k"},
		{"SETBIT k 7 1", "SETBIT k 7 1", ""},
		{"SET k v", "SETBIT k 0 0", ""},
		{"SETBIT k 7 1", "SETBIT k 100 0", "setbit k"},
		{"SET k v", "BITFIELD k SET u8 0 118", "setbit k"},
		{"SET k v", "BITFIELD k GET u8 0", ""},
		{"SET k v", "BITFIELD k OVERFLOW FAIL INCRBY u8 80 300", ""},
		{"SET k v", "BITOP OR d k", "set d"},
		{"SET d v", "BITOP OR d k", "del d"},
		{"SET x v", "BITOP OR d k", ""},
		{"SET x v", "PFADD k", "pfadd k"},
		{"PFADD k x", "PFADD k x", ""},
		{"PFADD k x", "PFADD k y z", "pfadd k"},
		{"PFADD k x", "PFMERGE k", "pfadd k"},
		{"PFADD k x", "PFMERGE to k", "pfadd to"},
		{"PFADD k x", "PFDEBUG TODENSE k", ""},
		{"PFADD k x", "PFCOUNT k", ""},
	} {
		m := newMachine()
		execute(t, m, tc.before)
		emitted := recordEvents(m, command.EventString|command.EventGeneric)
		execute(t, m, tc.line)
		if got := strings.Join(*emitted, ", "); got != tc.want {
			t.Errorf("%s, %s: %q, want %q", tc.before, tc.line, got, tc.want)
		}
	}
}

// A command that only changes a string's encoding to raw keeps its version.
func TestWatchIgnoresEncodingChange(t *testing.T) {
	for before, line := range map[string]string{
		"SET k abc":                    "SETBIT k 0 0",
		"SET k 12 EX 100":              "BITFIELD k OVERFLOW FAIL INCRBY u8 0 300",
		"SETBIT k 7 1":                 "SETBIT k 7 1",
		"PFADD k x":                    "PFADD k x",
		"SET k HYLL\x01" + emptySparse: "PFADD k",
	} {
		m := newMachine()
		execute(t, m, before)
		m.Snapshot()
		w := m.Watch(0, words("k"), 0)
		execute(t, m, line)
		if !m.WatchesHold(w) {
			t.Errorf("%s, WATCH k, %s: the watch does not hold", before, line)
		}
		if got := execute(t, m, "OBJECT ENCODING k"); got != `"raw"` {
			t.Errorf("%s, %s: the encoding is %s", before, line, got)
		}
	}
}

const emptySparse = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x7f\xff"

// BITOP writes into the chunks of its destination. That must not show in the result, nor in a source, a copy, a
// snapshot or after a rollback. The plain machine computes each result under a new key instead.
func TestBitopOverwritesOnlyWhatIsDiscarded(t *testing.T) {
	defer func(steps int64) { script.Limits.Steps = steps }(script.Limits.Steps)
	script.Limits.Steps = 100_000
	const stopped = `redis.call("BITOP", "NOT", KEYS[1], KEYS[2]) while true do end`
	random := rand.New(rand.NewPCG(1, 2))
	keys := []string{"k0", "k1", "k2", "k3"}
	key := func() string { return keys[random.IntN(len(keys))] }
	m, plain := newMachine(), newMachine()
	m.setLevel(LevelNewest) // The first levels roll nothing back.
	for range 20 {
		want := snapshotOf(t, m)
		snapshot := m.Snapshot()
		for range 30 {
			to := key()
			args := []string{"BITOP", []string{"AND", "OR", "XOR", "DIFF", "ONE"}[random.IntN(5)], to, key(), key()}
			switch random.IntN(12) {
			case 0:
				args = []string{"COPY", key(), to, "REPLACE"}
			case 1:
				args = []string{"DEL", to}
			case 2:
				args = []string{"BITOP", "NOT", to, key()}
			case 3:
				args = []string{"EVAL", stopped, "2", to, key()}
			case 4, 5:
				args = []string{"SETRANGE", to, strconv.Itoa(random.IntN(5 * store.ChunkBytes)), "text"}
			}
			reply := call(t, m, args...)
			switch args[0] {
			case "EVAL":
				if !reply.IsError() {
					t.Fatalf("the script was not stopped: %v", reply)
				}
			case "BITOP":
				call(t, plain, append([]string{"BITOP", args[1], "new"}, args[3:]...)...)
				call(t, plain, "DEL", to)
				call(t, plain, "RENAME", "new", to)
			default:
				call(t, plain, args...)
			}
			for _, k := range keys {
				if !equalValues(call(t, m, "GET", k), call(t, plain, "GET", k)) {
					t.Fatalf("%s differs after %q", k, args)
				}
			}
		}
		if !bytes.Equal(snapshotBytes(t, snapshot), want) {
			t.Fatal("a snapshot has changed")
		}
	}
}
