package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type modelField struct {
	val string
	at  int64
}

// hashModel models a few hashes as plain maps.
type hashModel struct {
	rng    *rand.Rand
	r      *replicas
	fields map[string]map[string]modelField
}

// TestRandomFieldDeadlines compares random hash operations with the model while time passes and some expired fields are
// removed.
func TestRandomFieldDeadlines(t *testing.T) {
	for seed := range uint64(testenv.Size(2, 8)) {
		m := hashModel{rand.New(rand.NewPCG(seed, 7)), newReplicas(t), map[string]map[string]modelField{}}
		m.r.fewSnapshots = seed%2 == 0
		for step := range 250 {
			m.step()
			if err := m.compare(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
		m.r.agree()
		for i, machine := range m.r.m {
			if what := inconsistency(machine.core.DBs[0]); what != "" {
				t.Fatalf("seed %d, replica %d: %s", seed, i, what)
			}
		}
	}
}

// passTime advances the clock and drops the model's expired fields.
func (m *hashModel) passTime(ms int64) {
	m.r.now += ms
	for _, h := range m.fields {
		maps.DeleteFunc(h, func(_ string, f modelField) bool { return f.at != 0 && f.at <= m.r.now })
	}
}

func (m *hashModel) step() {
	m.passTime(1) // running the command advances the clock by 1 ms
	m.r.now--
	key := string('a' + rune(m.rng.IntN(3)))
	field := fmt.Sprint(m.rng.IntN(6 + 200*m.rng.IntN(2)))
	h := m.fields[key]
	if h == nil {
		h = map[string]modelField{}
		m.fields[key] = h
	}
	old, exists := h[field]
	var args []string
	switch op := m.rng.IntN(12); op {
	case 0, 1, 2:
		h[field] = modelField{val: "7"}
		args = []string{"HSET", key, field, "7"}
	case 3:
		n, _ := command.ParseInt(old.val)
		h[field] = modelField{strconv.FormatInt(n+1, 10), old.at}
		args = []string{"HINCRBY", key, field, "1"}
	case 4:
		delete(h, field)
		args = []string{"HDEL", key, field}
	case 5, 6, 7:
		at := m.r.now + 1 + int64(m.rng.IntN(40))
		if exists && at > m.r.now+1 {
			h[field] = modelField{old.val, at}
		} else {
			delete(h, field)
		}
		args = []string{"HPEXPIREAT", key, strconv.FormatInt(at, 10), "FIELDS", "1", field}
	case 8:
		if exists {
			h[field] = modelField{val: old.val}
		}
		args = []string{"HPERSIST", key, "FIELDS", "1", field}
	case 9:
		m.passTime(1 + int64(m.rng.IntN(20)))
		m.r.apply(EntryTick, nil)
		return
	case 10:
		m.r.now++
		m.r.apply(EntryExpire, binary.LittleEndian.AppendUint32(nil, uint32(m.rng.IntN(4))))
		return
	case 11:
		m.fields["c"] = maps.Clone(h)
		if key != "c" && len(h) > 0 {
			args = []string{"COPY", key, "c", "REPLACE"}
			break
		}
		m.fields["c"] = nil
		args = []string{"DEL", "c"}
	}
	m.r.run(args...)
}

// compare checks all hashes against the model without advancing the clock.
func (m *hashModel) compare() error {
	some := 0
	for key, h := range m.fields {
		var want []string
		for name, f := range h {
			want = append(want, fmt.Sprint(name, "=", f.val, "@", f.at))
		}
		slices.Sort(want)
		if len(h) > 0 {
			some++
		}
		for i, machine := range m.r.m {
			if got := presentFields(machine, key); !slices.Equal(got, want) {
				return fmt.Errorf("replica %d has %s: %q, want %q", i, key, got, want)
			}
		}
	}
	if n := m.r.view(callOf("DBSIZE"), 2).Int; n != int64(some) {
		return fmt.Errorf("DBSIZE is %d, want %d", n, some)
	}
	return nil
}

// presentFields lists the fields of a hash with values and deadlines, as a reader finds them.
func presentFields(m *machine, key string) (out []string) {
	tx := m.readTx(command.ReadOptions{})
	tx.SelectDB(0)
	it := tx.Peek([]byte(key))
	if it == nil {
		return nil
	}
	h := it.Value().Obj.(*store.Hash)
	for field, val := range h.Present(&tx) {
		out = append(out, fmt.Sprint(field, "=", val, "@", h.Deadline(field)))
	}
	slices.Sort(out)
	n, at := h.ByRank(&tx)
	if n != len(out) || n != h.Length(&tx) || n == 0 {
		return append(out, "of another length")
	}
	first, _ := at(0)
	if _, exists := h.Get(&tx, []byte(first)); !exists {
		out = append(out, "not found")
	}
	return out
}

// A command that finds only an expired field changes nothing, whether or not a snapshot shares the hash.
func TestExpiredFieldIsLeftAlone(t *testing.T) {
	for _, line := range []string{
		"HGETDEL h FIELDS 1 f", "HDEL h f", "HGETEX h PX 5 FIELDS 1 f", "HGETEX h PXAT 1 FIELDS 1 f", "HGETEX h PERSIST FIELDS 1 f",
		"HPERSIST h FIELDS 1 f", "HPEXPIREAT h 1 FIELDS 1 f", "HSETEX h FXX FIELDS 1 f v",
	} {
		plain, shared := newMachine(), newMachine()
		for _, m := range []*machine{plain, shared} {
			applyNext(t, m, entryOf(testTime, 0, strings.Fields("HSET h f v g w"), strings.Fields("HPEXPIRE h 10 FIELDS 1 f")))
			if m == shared {
				m.Snapshot()
			}
			applyNext(t, m, entryOf(testTime+10, 0, strings.Fields(line)))
		}
		if !bytes.Equal(snapshotOf(t, plain), snapshotOf(t, shared)) {
			t.Errorf("%s: the replicas differ", line)
		}
	}
}

// Due counts expired fields, and an EntryExpire removes no more than its limit.
func TestDueFields(t *testing.T) {
	r := newReplicas(t)
	args := []string{"HSET", "h"}
	limit := []string{"HPEXPIREAT", "h", strconv.FormatInt(testTime+1000, 10), "FIELDS", "300"}
	for i := range 301 {
		args = append(args, fmt.Sprint(i), "v")
		if i < 300 {
			limit = append(limit, fmt.Sprint(i))
		}
	}
	r.run(args...)
	r.run(limit...)
	m := r.m[0]
	if a, b, c := m.CountDue(testTime+999, 10), m.CountDue(testTime+1000, 10), m.CountDue(testTime+1000, 1000); a != 0 || b != 10 || c != 300 {
		t.Errorf("due are %d, %d and %d", a, b, c)
	}
	r.now = testTime + 1000
	for _, want := range []int{201, 101, 1, 1} {
		r.apply(EntryExpire, binary.LittleEndian.AppendUint32(nil, 100))
		it := itemOf(m, "h")
		if n := it.Value().Obj.(*store.Hash).Size(); n != want {
			t.Errorf("%d fields are left, want %d", n, want)
		}
		if got := len(presentFields(m, "h")); got != 1 {
			t.Errorf("%d fields are there", got)
		}
	}
	r.agree()
}

// A read on the leader is abandoned if it depends on a field that has expired by the clock but not in log time. Reads
// of other fields succeed.
func TestReadsWaitForFields(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"HSET", "h", "f", "v", "g", "w"}, []string{"HPEXPIRE", "h", "10", "FIELDS", "1", "f"},
		[]string{"HSET", "whole", "f", "v"}, []string{"HPEXPIRE", "whole", "10", "FIELDS", "1", "f"}))
	late := func(words string, strict bool, clock int64) bool {
		c := callOf(strings.Fields(words)...)
		return !m.View([]command.Call{c}, command.ReadOptions{Clock: clock, LeaderClock: strict}, &replytest.Recorder{})
	}
	for _, words := range []string{
		"HGET h f", "HMGET h g f", "HEXISTS h f", "HSTRLEN h f", "HLEN h", "HGETALL h", "HKEYS h", "HVALS h", "HSCAN h 0",
		"HRANDFIELD h", "HTTL h FIELDS 1 f", "EXISTS whole", "TYPE whole", "KEYS *", "DBSIZE", "HLEN whole",
	} {
		if !late(words, true, testTime+10) || late(words, true, testTime+9) || late(words, false, testTime+10) {
			t.Errorf("%s does not wait when it should, or waits when it should not", words)
		}
	}
	for _, words := range []string{"HGET h g", "HEXISTS h g", "EXISTS h", "HTTL h FIELDS 1 g"} {
		if late(words, true, testTime+10) {
			t.Errorf("%s waits for a field that it does not look at", words)
		}
	}
	ws := m.Watch(0, words("h"), 0)
	if m.ViewTxn(ws, []command.Call{callOf("HGET", "h", "g")}, command.ReadOptions{Clock: testTime + 10, LeaderClock: true}, &replytest.Recorder{}) {
		t.Error("a watch of a hash does not wait for its fields")
	}
}

// A field that expires after WATCH aborts EXEC. One that had already expired does not.
func TestWatchesOfFields(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, entryOf(testTime, 0, []string{"HSET", "h", "f", "v", "g", "w"}, []string{"HPEXPIRE", "h", "10", "FIELDS", "1", "f"}))
	before, ahead := m.Watch(0, words("h"), 0), m.Watch(0, words("h"), testTime+10)
	if !m.WatchesHold(before) || m.WatchesHold(ahead) {
		t.Errorf("before the deadline: %t, %t", m.WatchesHold(before), m.WatchesHold(ahead))
	}
	mustApply(t, m, 2, entryOf(testTime+10, 0))
	if m.WatchesHold(before) || !m.WatchesHold(ahead) {
		t.Errorf("after it: %t, %t", m.WatchesHold(before), m.WatchesHold(ahead))
	}
}

func TestEventsNameExpiredFields(t *testing.T) {
	r, emitted := listening(t, command.EventHash|command.EventFields)
	for _, line := range []string{"HSET part a 1 b 2", "HSET all a 1 b 2", "HPEXPIRE part 5 FIELDS 1 b", "HPEXPIRE all 9 FIELDS 2 a b"} {
		b, units := encodeCalls(line)
		r.apply(EntryCalls, b, units)
	}
	*emitted = nil
	r.now += 10
	r.apply(EntryExpire, binary.LittleEndian.AppendUint32(nil, 10), 0)
	slices.Sort(*emitted)
	if want := []string{"0 hexpired all 1:a,1:b", "0 hexpired part 1:b"}; !slices.Equal(*emitted, want) {
		t.Errorf("got %q, want %q", *emitted, want)
	}
}

func TestFieldEvents(t *testing.T) {
	r, emitted := listening(t, command.EventHash|command.EventGeneric)
	step := func(after int64, kind EntryKind, b []byte, units int, want ...string) {
		t.Helper()
		r.now += after
		r.apply(kind, b, units)
		if !slices.Equal(*emitted, want) {
			t.Errorf("got %q, want %q", *emitted, want)
		}
		*emitted = nil
	}
	calls := func(after int64, call string, want ...string) {
		t.Helper()
		b, units := encodeCalls(call)
		step(after, EntryCalls, b, units, want...)
	}
	ten := binary.LittleEndian.AppendUint32(nil, 10)
	calls(0, "HSET h a 1 b 2 c 3 d 4", "0 hset h")
	calls(0, "HPEXPIRE h 10 FIELDS 2 a nofield", "0 hexpire h")
	calls(0, "HPEXPIRE h 10 NX FIELDS 1 a")
	calls(0, "HPERSIST h FIELDS 2 b a", "0 hpersist h")
	calls(0, "HPERSIST h FIELDS 2 b a")
	calls(0, "HPEXPIRE h 0 FIELDS 1 a", "0 hdel h")
	calls(0, "HPEXPIRE h 10 FIELDS 2 b c", "0 hexpire h")
	step(10, EntryExpire, ten, 0, "0 hexpired h")
	calls(0, "HEXPIREAT h 1 FIELDS 1 d", "0 hdel h", "0 del h")
	calls(0, "HSET h a 1", "0 hset h")
	calls(0, "HPEXPIRE h 10 FIELDS 1 a", "0 hexpire h")
	step(10, EntryExpire, ten, 0, "0 hexpired h", "0 del h")
	calls(0, "HSET h a 1", "0 hset h")
	calls(0, "HPEXPIRE h 10 FIELDS 1 a", "0 hexpire h")
	calls(10, "HSET h b 1", "0 hexpired h", "0 del h", "0 hset h")
	calls(0, "HSETEX h EX 10 FIELDS 1 c 1", "0 hset h", "0 hexpire h")
	calls(0, "HGETEX h FIELDS 1 c")
	calls(0, "HGETEX h PERSIST FIELDS 2 b c", "0 hpersist h")
	calls(0, "HGETEX h EX 10 FIELDS 1 b", "0 hexpire h")
	calls(0, "HSETEX h EX 0 FIELDS 1 b 1", "0 hset h", "0 hdel h")
	calls(0, "HGETDEL h FIELDS 1 none")
	calls(0, "HGETDEL h FIELDS 1 c", "0 hdel h", "0 del h")
}

// Most hashes have no field deadlines, so the struct must stay in its size class.
func TestHashesWithoutDeadlinesDoNotGrow(t *testing.T) {
	if n := unsafe.Sizeof(store.Hash{}); n > 64 {
		t.Errorf("a hash takes %d bytes, which the runtime rounds up", n)
	}
}
