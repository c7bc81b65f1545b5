package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// worker is a client that keeps its receipts.
type worker struct {
	replytest.Recorder
	pops []receipt.Receipt
}

func (w *worker) NextReceipt() *receipt.Receipt {
	w.pops = append(w.pops, receipt.Receipt{})
	return &w.pops[len(w.pops)-1]
}

// receiptsOf applies units for a client of this node.
func receiptsOf(t *testing.T, m *machine, body []byte) []receipt.Receipt {
	t.Helper()
	w := new(worker)
	testenv.Must(t, m.Apply(m.Index()+1, rawEntry(EntryCalls, testTime, body), []Target{{Units: math.MaxInt, Reply: w}}))
	return w.pops
}

func popLines(t *testing.T, m *machine, lines ...string) []receipt.Receipt {
	t.Helper()
	body, _ := encodeCalls(lines...)
	return receiptsOf(t, m, body)
}

// goesBack logs a put-back, and reports whether it had an effect.
func goesBack(t *testing.T, m *machine, pop receipt.Receipt) bool {
	t.Helper()
	return applyUnit(t, m, command.AppendCall(nil, pop.DB, pop.Call())).Int == 1
}

// passTime logs an entry every few seconds, as a cluster with a leader does.
func passTime(t *testing.T, m *machine, millis int64) {
	for end := m.Now() + millis; m.Now() < end; {
		applyNext(t, m, rawEntry(EntryTick, min(m.Now()+link.AgeStepMillisMax, end), ""))
	}
}

// appendPutBackEntry encodes the body of an EntryPutBack, as release 1.2.0 logs it.
func appendPutBackEntry(body []byte, after uint64, units []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(body, after), units...)
}

func TestWhatMakesAPopFinal(t *testing.T) {
	for then, want := range map[string]string{
		"LLEN q":                               "x",
		"BLPOP other-queue q 0":                "", // The waiting worker gets the element.
		"RPUSH q y":                            "x y",
		"RPUSH q y, LPOP q":                    "x",
		"RPUSH q y, LMOVE q busy LEFT LEFT":    "x",
		"RPUSH q y, LTRIM q 1 -1":              "x",
		"DEL other":                            "x",
		"DEL q":                                "final",
		"UNLINK q":                             "final",
		"RPUSH q y, DEL q":                     "final",
		"DEL q, RPUSH q y z, LPOP q":           "final",
		"RPUSH q y, RENAME q r":                "final",
		"RPUSH r y, RENAME r q":                "final",
		"RPUSH q y, EXPIRE q 0":                "final",
		"RPUSH q y, MOVE q 1":                  "final",
		"SET q v":                              "final",
		"SADD q v":                             "final",
		"FLUSHDB":                              "final",
		"DEL other, FLUSHALL":                  "final",
		"SWAPDB 0 1":                           "final",
		"EVAL return(redis.call('del','q')) 0": "final",
	} {
		m := newMachine()
		applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 2)))
		pop := popLines(t, m, "SET other v", "RPUSH q x", "LPOP q")[0]
		popLines(t, m, strings.Split(then, ", ")...)
		m = restored(t, snapshotOf(t, m))
		got := "final"
		if goesBack(t, m, pop) {
			got = flatText(call(t, m, "LRANGE", "q", "0", "-1"))
		}
		if got != want || goesBack(t, m, pop) {
			t.Errorf("after %s the list has %q, want %q; or the element went back twice", then, got, want)
		}
	}
}

func TestOnlyLonePopsGetReceipts(t *testing.T) {
	for line, want := range map[string]int{
		"LPOP q": 1, "RPOP q 2": 1, "LMPOP 2 none q RIGHT COUNT 9": 1, "BLPOP q 0": 1, "BRPOP q 0": 1, "BLMPOP 0 1 q LEFT": 1,
		"ZPOPMIN z": 1, "ZPOPMAX z 2": 1, "ZMPOP 1 z MIN COUNT 2": 1, "BZPOPMIN z 0": 1, "BZPOPMAX z 0": 1, "BZMPOP 0 1 z MAX": 1,
		"LPOP none": 0, "LMOVE q r LEFT LEFT": 0, "BLMOVE q r LEFT LEFT 0": 0, "LPOP q; LLEN q": 0,
		"EVAL return(redis.call('lpop','q')) 0": 0,
	} {
		l := openLink(t, newLinkMachine(t), "u")
		popLines(t, l.m, "RPUSH q a b c", "ZADD z -inf a 0.1 b +inf c")
		own := receiptsOf(t, l.m, l.units(1, line))
		l.settle(1)
		settled, ran, lost := l.m.SettledPops(link.Step{Link: l.id, Batch: 1, User: []byte(l.user)})
		if len(own) != want || len(settled) != want || ran != 1 || lost != 0 {
			t.Fatalf("%s: %d receipts for its client and %d for its link, of %d units", line, len(own), len(settled), ran)
		}
		if want == 1 && (!bytes.Equal(own[0].Elements, settled[0].Elements) || !goesBack(t, l.m, settled[0])) {
			t.Errorf("%s: its client has %+v, and its link %+v", line, own[0], settled[0])
		}
		if want == 1 {
			expectText(t, l.m, "LRANGE q 0 -1", "a b c")
			expectText(t, l.m, "ZRANGE z 0 -1", "a b c")
			expectText(t, l.m, "ZCOUNT z 0.1 0.1", "1")
		}
	}
}

// Workers pop at both ends, and some of their pops go back, in any order and between further pops.
func TestElementsReturnInTheirOldOrder(t *testing.T) {
	for seed := range uint64(200) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newLinkMachine(t)
		for i := range 60 {
			call(t, m, "RPUSH", "q", fmt.Sprintf("%02d", i))
		}
		var undelivered []receipt.Receipt
		returns := 0
		for range 8 {
			line := fmt.Sprintf("%s q %d", []string{"LPOP", "RPOP"}[random.IntN(2)], 1+random.IntN(3))
			if pop := popLines(t, m, line); random.IntN(4) > 0 {
				undelivered = append(undelivered, pop...)
			}
		}
		random.Shuffle(len(undelivered), func(i, j int) { undelivered[i], undelivered[j] = undelivered[j], undelivered[i] })
		for _, pop := range undelivered {
			if goesBack(t, m, pop) {
				returns++
			}
			if random.IntN(4) == 0 {
				call(t, m, "LPOP", "q")
			}
		}
		if list := strings.Fields(flatText(call(t, m, "LRANGE", "q", "0", "-1"))); returns != len(undelivered) || !slices.IsSorted(list) {
			t.Fatalf("seed %d: %d of %d pops went back, and the list is %v", seed, returns, len(undelivered), list)
		}
	}
}

func TestPutBackOverwritesNoMember(t *testing.T) {
	m := newLinkMachine(t)
	goesBack(t, m, popLines(t, m, "ZADD z 1 a 2 b", "ZPOPMIN z 2", "ZADD z 9 a")[0])
	expectText(t, m, "ZRANGE z 0 -1 WITHSCORES", "b 2 a 9")
}

func TestPutBackKeepsTheDeadline(t *testing.T) {
	m := newLinkMachine(t)
	pops := popLines(t, m, "RPUSH q a b c", "PEXPIRE q 9000", "LPOP q", "LPOP q", "LPOP q")
	goesBack(t, m, pops[0])
	goesBack(t, m, pops[1])
	expectText(t, m, "PTTL q", "9000")
	call(t, m, "LPOP", "q", "2")
	passTime(t, m, 9000)
	if goesBack(t, m, pops[2]) {
		t.Error("an element has outlived the deadline of its empty key")
	}
}

func TestOnlyTimeWithALeaderAgesAPop(t *testing.T) {
	m := newLinkMachine(t)
	pops := popLines(t, m, "RPUSH q a b", "LPOP q", "LPOP q")
	applyNext(t, m, rawEntry(EntryTermStart, testTime+3_600_000, `{"term":2,"node_id":"n"}`))
	afterOutage := goesBack(t, m, pops[0])
	passTime(t, m, link.IdleMillis+1)
	if !afterOutage || goesBack(t, m, pops[1]) || m.core.Pops.Any() {
		t.Errorf("it goes back after an outage: %v; or its record never ends", afterOutage)
	}
}

func TestPutBackPassesFullMemory(t *testing.T) {
	m := newLinkMachine(t)
	pop := popLines(t, m, "RPUSH q x", "LPOP q")[0]
	applyNext(t, m, budgetEntry(t, 1))
	applyNext(t, m, rawEntry(EntryCallsOOM, testTime, command.AppendCall(nil, 0, pop.Call())))
	expectText(t, m, "LRANGE q 0 -1", "x")
}

func TestPopWithoutAClientIsReportedToItsProcess(t *testing.T) {
	m := newLinkMachine(t)
	var orphans []receipt.Receipt
	m.OnOrphanedPops(7, func(pop receipt.Receipt) { orphans = append(orphans, pop) })
	popLines(t, m, "RPUSH q a b")
	for _, origin := range []uint64{8, 7} {
		header := AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls, Time: testTime, Origin: origin, Serial: 1})
		applyNext(t, m, appendLine(header, "LPOP q"))
	}
	if len(orphans) != 1 || !goesBack(t, m, orphans[0]) {
		t.Fatalf("%+v", orphans)
	}
	expectText(t, m, "LRANGE q 0 -1", "b")
}

func TestNothingIsRecordedBeforeTheUpgradeIsFinal(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: release.LevelPutBack - 1})))
	if pops := popLines(t, m, "RPUSH q a", "LPOP q"); len(pops) > 0 || m.core.Pops.Any() {
		t.Errorf("the pop has a record, or the receipts %+v", pops)
	}
}

func TestPutBackEntryOfRelease120(t *testing.T) {
	m := newLinkMachine(t)
	after, back := m.Index(), appendLine(nil, "LPUSH q x")
	applyNext(t, m, rawEntry(EntryPutBack, testTime, appendPutBackEntry(nil, after, back)))
	applyNext(t, m, rawEntry(EntryPutBack, testTime, appendPutBackEntry(nil, after, back))) // It does not follow after.
	expectText(t, m, "LRANGE q 0 -1", "x")
}

// recordPutBack pops elements, and returns each of them twice. A DEL has made the last pop final.
func recordPutBack(rec *logRecorder) {
	rec.begin(LevelNewest)
	rec.log(release.LevelPutBack, EntryCalls, appendLine(appendLine(nil, "RPUSH back a b c"), "ZADD ranks 1 a 2 b"))
	var pops []receipt.Receipt
	for _, line := range []string{"LPOP back", "RPOP back 2", "ZPOPMIN ranks"} {
		data, w := rec.entry(EntryCalls, appendLine(nil, line)), new(worker)
		probe := restored(rec.t, snapshotOf(rec.t, rec.m))
		testenv.Must(rec.t, probe.Apply(probe.Index()+1, data, []Target{{Units: 1, Reply: w}}))
		pops = append(pops, w.pops...)
		rec.add(release.LevelPutBack, data)
	}
	rec.log(release.LevelPutBack, EntryCalls, appendLine(nil, "DEL ranks"))
	for _, pop := range slices.Concat(pops, pops) {
		rec.log(release.LevelPutBack, EntryCalls, command.AppendCall(nil, pop.DB, pop.Call()))
		rec.compare()
	}
}
