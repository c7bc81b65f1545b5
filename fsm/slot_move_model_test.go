package fsm

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// moveModel writes a few keys at the source of a move, with deadlines that are a few milliseconds away. So each kind
// of deadline is often the only one in its database that has passed, or passes just at the release.
type moveModel struct {
	*transfer
	rng *rand.Rand
	now int64
}

func newMoveModel(t *testing.T, seed uint64) *moveModel {
	m := &moveModel{transfer: newTransfer(t), rng: rand.New(rand.NewPCG(seed, 0)), now: testTime}
	m.follower = nil
	m.fatal = func(format string, a ...any) { t.Fatalf("seed %d: %s", seed, fmt.Sprintf(format, a...)) }
	return m
}

// log applies an entry with up to n calls of the patterns, in which @ stands for a key's tag and # for a small number.
func (m *moveModel) log(n int, patterns []string) {
	entry := rawEntry(EntryCalls, m.now, "")
	for range 1 + m.rng.IntN(n) {
		args := strings.Fields(patterns[m.rng.IntN(len(patterns))])
		tag := []string{"{a}", "{a}", "{b}", stayTag}[m.rng.IntN(4)]
		for i, arg := range args {
			args[i] = strings.NewReplacer("@", tag, "#", strconv.Itoa(1+m.rng.IntN(4))).Replace(arg)
		}
		entry = command.AppendCall(entry, m.rng.IntN(2), words(args...))
	}
	applyNext(m.t, m.source, entry)
}

// pass lets some time pass at the source, which removes nothing.
func (m *moveModel) pass(millisecondsMax int64) {
	m.now += m.rng.Int64N(millisecondsMax + 1)
	applyNext(m.t, m.source, rawEntry(EntryTick, m.now, ""))
}

var expiringWrites = []string{
	"SET @s v PX #", "HSETEX @h PX # FIELDS 1 f# v", "HSETEX @h PX # FIELDS 1 f# v", "HSET @h f# v", "PEXPIRE @h #",
}

// The target's clock is behind, so it finds nothing expired unless the move says so.
func TestMoveRevivesNothing(t *testing.T) {
	for seed := range uint64(100) {
		m := newMoveModel(t, seed)
		m.log(8, expiringWrites)
		m.open()
		m.log(4, expiringWrites)
		m.pass(4)
		m.finish(1 + m.rng.IntN(200))
	}
}

// An entry has the calls of many clients. One that is rolled back must leave those before and after it in the move.
func TestMoveCarriesEveryWriteOfAnEntry(t *testing.T) {
	defer func(steps int64) { script.Limits.Steps = steps }(script.Limits.Steps)
	script.Limits.Steps = 2000
	const increment = "EVAL redis.call('INCR',KEYS[1])"
	calls := append([]string{
		"INCR @n", "RPUSH @l #", "LPOP @l", "DEL @n", "GET @s", "HGETALL @h", "SADD @set # # #", "SPOP @set",
		"RENAME @n @m", "LMOVE @l @k LEFT LEFT", "SUNIONSTORE @set @set", "GETSET @n #",
		increment + " 1 @n", increment + "while(1)do(tostring)(1)end 1 @n",
	}, expiringWrites...)
	for seed := range uint64(20) {
		m := newMoveModel(t, seed)
		m.log(8, calls)
		m.open()
		for range 8 {
			m.log(8, calls)
			m.pass(2)
			if m.rng.IntN(3) == 0 {
				applyNext(t, m.source, rawEntry(EntryExpire, m.now, expireEverything))
			}
			if m.rng.IntN(2) == 0 {
				m.catchUp(100)
			}
		}
		m.finish(100)
	}
}

// The target has no budget, and would run the call.
func TestMoveLeavesOutARefusedCall(t *testing.T) {
	x := newTransfer(t)
	x.follower = nil
	x.do("SETRANGE {k}large 2000000 x", "SET {k}old v PX 1")
	setBudget(t, x.source, Budget{Machine: 1 << 20})
	x.open()
	applyNext(t, x.source, rawEntry(EntryTick, testTime+5, ""))
	if got := call(t, x.source, "BITOP", "OR", "{k}result", "{k}old", "{k}large"); !isOOM(got) {
		t.Fatalf("the call is not refused: %+v", got)
	}
	x.catchUp(1000)
}
