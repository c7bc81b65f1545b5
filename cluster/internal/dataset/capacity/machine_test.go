package capacity

import (
	"cmp"
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// onSmallMachine returns a cluster with a machine of 400 MiB. Its usual bound is 220 MiB, and commands get 40 MiB.
func onSmallMachine(t *testing.T, level fsm.Level, ownLimit int64) (*Limits, *host) {
	h := &host{Node: parttest.New(t, level)}
	h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MachineMemory: 400 * mebibyte})
	return New(h, h.Machine, ownLimit, h.Log), h
}

// setMaxMemory also sets a policy that may evict any key.
func (h *host) setMaxMemory(mib int) {
	h.maxMemory = int64(mib) * mebibyte
	lru, _ := fsm.PolicyByName("allkeys-lru")
	h.Machine.SetEviction(fsm.Eviction{Limit: h.maxMemory, Policy: lru, Samples: 5})
}

func (h *host) run(t *testing.T, words ...string) {
	var call [][]byte
	for _, word := range words {
		call = append(call, []byte(word))
	}
	testenv.Must(t, h.Append(fsm.EntryCalls, command.AppendCall(nil, 0, call)))
}

// expectFull also checks that no key would be evicted.
func (h *host) expectFull(t *testing.T, full bool) {
	t.Helper()
	over, evictable := h.Machine.OverMaxmemory()
	if over != full || evictable || len(h.Machine.EvictionCandidates(1, 1)) > 0 {
		t.Fatalf("over %t, evictable %t, with %d bytes under %+v", over, evictable, h.Machine.Memory(), h.Machine.Budget())
	}
}

func TestMachineMemoryTakesNothingAwayAtAnUpgrade(t *testing.T) {
	// The figures are in MiB. Without want and maxmemory, the bound is to be 40 MiB above the data.
	for _, c := range []struct{ data, maxmemory, otherLimit, want int }{
		{data: 10, want: 220}, {data: 200}, {data: 450}, {data: 450, maxmemory: 900}, {data: 275, maxmemory: 300},
		{data: 10, otherLimit: 2000, want: 220}, {data: 450, otherLimit: 2000},
	} {
		l, h := onSmallMachine(t, release.Level120, int64(c.otherLimit)*mebibyte)
		h.setMaxMemory(c.maxmemory)
		fill(t, h, "a", c.data)
		testenv.Must(t, l.SyncBudget())
		entries := h.Count(fsm.EntryBudget)
		testenv.Must(t, l.SyncBudget())
		if l.DataMax() != budgetFor(l.Lowest(), 0).Data || h.Count(fsm.EntryBudget) != entries {
			t.Errorf("%+v: beside 1.2.0 the budget is %+v, or is logged again", c, h.Machine.Budget())
		}

		testenv.Must(t, h.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelMachineBudget)))
		testenv.Must(t, l.SyncBudget())
		want := cmp.Or(int64(c.want)*mebibyte, h.Machine.Memory()+40*mebibyte)
		if c.maxmemory != 0 {
			want = 0
		}
		fill(t, h, "b", 2)
		testenv.Must(t, l.SyncBudget())
		h.expectFull(t, false)
		if l.DataMax() != want || lowered(h.Machine.Budget()) {
			t.Errorf("%+v: the budget is %+v", c, h.Machine.Budget())
		}
		if err := l.CheckImport("it", want+1); errors.Is(err, ErrNoMemory) != (want != 0) {
			t.Errorf("%+v: an import beyond the budget: %v", c, err)
		}
		const huge = 1200 * mebibyte
		testenv.Must(t, errors.Join(l.CheckMember(fsm.Member{MachineMemory: 400 * mebibyte}, huge), l.CheckRestore(huge, true)))
	}
}

func TestMachineMemoryStopsGrowingData(t *testing.T) {
	l, h := onSmallMachine(t, fsm.LevelNewest, 0)
	h.setMaxMemory(0)
	expect := func(full bool) {
		t.Helper()
		testenv.Must(t, l.SyncBudget())
		h.expectFull(t, full)
	}
	fill(t, h, "a", 300)
	expect(false)
	fill(t, h, "b", 50)
	expect(true)
	h.run(t, "DEL", "a")
	expect(false)
	fill(t, h, "a", 180)
	expect(true)

	h.setMaxMemory(300)
	h.expectFull(t, false) // The evictor may look before the leader has logged the next budget.
	expect(false)
	h.setMaxMemory(0)
	expect(false)
}

// A leader that has just restarted does not yet know what its indexes take.
func TestMachineBoundWaitsForIndexes(t *testing.T) {
	l, h := onSmallMachine(t, fsm.LevelNewest, 0)
	h.Machine.OnIndexWork(func() {})
	h.run(t, "HSET", "doc", "f", "v")
	h.run(t, "FT.CREATE", "i", "SCHEMA", "f", "TAG")
	testenv.Must(t, l.SyncBudget())
	if l.DataMax() != 0 {
		t.Errorf("before the index is built: %+v", h.Machine.Budget())
	}
	for h.Machine.BuildIndexes() {
	}
	testenv.Must(t, l.SyncBudget())
	if l.DataMax() != 220*mebibyte {
		t.Errorf("afterwards: %+v", h.Machine.Budget())
	}
}
