package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// atLevel returns an empty machine of a cluster at a level.
func atLevel(t testing.TB, l Level) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 16, Level: l})))
	return m
}

func setBudget(t testing.TB, m *machine, b Budget) {
	applyNext(t, m, rawEntry(EntryBudget, testTime, toJSON(t, b)))
}

//test:checkptr
func TestMachineRefusesOnlyWhatCannotFit(t *testing.T) {
	m := atLevel(t, release.LevelMemory)
	setBudget(t, m, Budget{Machine: 8 << 20})
	execute(t, m, "RPUSH orders"+numbered(1000, "1"))
	for _, c := range [][2]string{
		// These count as 300 MB, but take next to nothing.
		{"SETRANGE sparse 100000000 x", ""}, {"COPY sparse copy", ""}, {"BF.RESERVE filter 0.01 80000000", ""},
		{"SETRANGE doc:1 5000000 x", ""}, {"BITOP NOT a doc:1", ""}, {"BITOP NOT b doc:1", ""}, {"SET c 1", ""},
		{"BITOP NOT d sparse", command.ErrOOM},
		{"SORT orders BY nosort GET doc:* STORE d", command.ErrOOM},
		{"SORT_RO orders BY nosort GET doc:*", command.ErrOOM},
		{"EVAL redis.call('bitop','not','d','a');redis.call('bitop','not','e','a') 0", command.ErrOOM},
		{"EVAL return(#string.rep('x',2e7)) 0", ""}, // Scripts keep the limits that they have without a budget.
	} {
		var got respclient.Value
		allocated := allocatedBy(func() { got = call(t, m, strings.Fields(c[0])...) })
		if got.IsError() != (c[1] != "") || got.IsError() && (!strings.HasPrefix(got.Str, c[1]) || allocated > 8<<20) {
			t.Errorf("%s: %.80s, after allocating %d bytes", c[0], replytest.Render(got), allocated)
		}
	}
	if over, _ := m.OverMaxmemory(); over || call(t, m, "EXISTS", "d").Int != 0 {
		t.Errorf("over maxmemory: %t; or a refused command has left a key", over)
	}
	setBudget(t, m, Budget{Machine: 8 << 20, InUse: 6 << 20})
	if got := call(t, restored(t, snapshotOf(t, m)), "BITOP", "NOT", "d", "a"); !isOOM(got) {
		t.Errorf("beside what is in use: %s", replytest.Render(got))
	}
	execute(t, m, "FLUSHALL")
	execute(t, m, "SETRANGE a 5000000 x")
	setBudget(t, m, Budget{Machine: 12 << 20, InUse: 11 << 20})
	if got := call(t, m, "BITOP", "NOT", "d", "a"); got.IsError() {
		t.Errorf("while the leader's figure lags: %s", got.Str)
	}
}

func TestMachineDiscardsATransactionAsAWhole(t *testing.T) {
	r := newReplicas(t)
	r.apply(EntryBudget, toJSON(t, Budget{Machine: 1 << 20}))
	r.run("SETRANGE", "s", "2000000", "x")
	got := r.transact(nil, "BITOP NOT d s", "DEL s")
	r.agree()
	if got.Str != errTxnOOM || r.run("EXISTS", "s").Int != 1 {
		t.Error(replytest.Render(got))
	}
}

func TestMachineDataWaitsForItsLevel(t *testing.T) {
	for level, want := range map[Level]int64{release.Level120: 0, release.LevelMachineBudget: 1 << 20} {
		m := atLevel(t, level)
		setBudget(t, m, Budget{MachineData: 1 << 20})
		if got := restored(t, snapshotOf(t, m)).Budget(); got != (Budget{MachineData: want}) {
			t.Errorf("level %d: %+v", level, got)
		}
	}
}

func TestBudgetLeavesRoomForIndexes(t *testing.T) {
	for level, refuses := range map[Level]bool{release.LevelDocuments: false, release.LevelMemory: true} {
		m := atLevel(t, level)
		execute(t, m, "FT.CREATE i SCHEMA f TAG")
		setBudget(t, m, Budget{Data: 8 << 20, Peak: 10 << 20, Indexes: 6 << 20})
		if got := call(t, m, "SETRANGE", "a", "5000000", "x"); isOOM(got) != refuses {
			t.Errorf("level %d: %s", level, replytest.Render(got))
		}
		execute(t, m, "FLUSHALL")
		if got := call(t, m, "SETRANGE", "a", "5000000", "x"); got.IsError() {
			t.Errorf("level %d, without indexes: %s", level, got.Str)
		}
	}
}
