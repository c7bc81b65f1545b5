package capacity

import (
	"errors"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const mebibyte = 1 << 20

type host struct {
	*parttest.Node
	maxMemory int64
}

func (h *host) MaxMemory() int64 { return h.maxMemory }

// newLimits returns the limits of a node with 1000 MiB, whose peer has 100 MiB.
func newLimits(t *testing.T) (*Limits, *host) {
	h := &host{Node: parttest.New(t, release.LevelGuards)}
	h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MemoryLimit: 100 * mebibyte})
	return New(h, h.Machine, 1000*mebibyte, h.Log), h
}

func TestTheSmallestMemberDecides(t *testing.T) {
	l, _ := newLimits(t)
	room := fsm.Capacity(100 * mebibyte)
	testenv.Must(t, l.Check("it", room))
	if err := l.Check("it", room+1); !errors.Is(err, ErrNoMemory) {
		t.Errorf("a byte too many: %v", err)
	}
	testenv.Must(t, l.CheckMember(fsm.Member{MemoryLimit: 1000 * mebibyte}, 2000*mebibyte)) // This node holds them.
	if err := l.CheckMember(fsm.Member{MemoryLimit: 999 * mebibyte}, 2000*mebibyte); !errors.Is(err, ErrNoMemory) {
		t.Errorf("a smaller member: %v", err)
	}
}

func TestBudgetIsLoggedWhenItChanges(t *testing.T) {
	l, h := newLimits(t)
	testenv.Must(t, l.SyncBudget())
	first := h.Machine.Budget()
	h.maxMemory = 200 * mebibyte // It cannot have been meant for these members.
	testenv.Must(t, l.SyncBudget())
	if first.Data == 0 || h.Count(fsm.EntryBudget) != 1 {
		t.Errorf("%d entries, and the first budget is %+v", h.Count(fsm.EntryBudget), first)
	}
	h.maxMemory = 99 * mebibyte
	testenv.Must(t, l.SyncBudget())
	if got := h.Machine.Budget(); got != (fsm.Budget{Data: 75 * mebibyte, Peak: 85 * mebibyte}) {
		t.Errorf("with a high maxmemory: %+v", got)
	}
}

// fill adds a string that counts as so many MiB, and takes next to no memory.
func fill(t *testing.T, h *host, key string, mib int) {
	call := [][]byte{[]byte("SETRANGE"), []byte(key), strconv.AppendInt(nil, int64(mib)*mebibyte, 10), []byte("x")}
	testenv.Must(t, h.Append(fsm.EntryCalls, command.AppendCall(nil, 0, call)))
}

func TestATinyMemberCausesNoEviction(t *testing.T) {
	for _, budgetBefore := range []bool{false, true} {
		h := &host{Node: parttest.New(t, fsm.LevelNewest), maxMemory: 600 * mebibyte}
		lru, _ := fsm.PolicyByName("allkeys-lru")
		h.Machine.SetEviction(fsm.Eviction{Limit: h.maxMemory, Policy: lru, Samples: 5})
		l := New(h, h.Machine, 0, h.Log)
		if budgetBefore {
			l.SetOwn(1000 * mebibyte)
		}
		testenv.Must(t, l.SyncBudget())
		fill(t, h, "a", 200)
		fill(t, h, "b", 10)
		h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MemoryLimit: 50 * mebibyte})
		testenv.Must(t, l.SyncBudget())
		held := h.Machine.Budget()
		if over, _ := h.Machine.OverMaxmemory(); over || held.Data != h.Machine.Memory() {
			t.Fatalf("over %t, with %d bytes under %+v", over, h.Machine.Memory(), held)
		}
		remove := func(key string) {
			testenv.Must(t, h.Append(fsm.EntryCalls, command.AppendCall(nil, 0, [][]byte{[]byte("DEL"), []byte(key)})))
			testenv.Must(t, l.SyncBudget())
		}
		remove("b")
		if h.Machine.Budget() != held {
			t.Errorf("the bound follows an eviction down: %+v", h.Machine.Budget())
		}
		remove("a")
		if h.Machine.Budget() != budgetFor(50*mebibyte, 0) {
			t.Errorf("once the data fit: %+v", h.Machine.Budget())
		}
	}
}

func TestMachineMemoryBoundsOnlyCommands(t *testing.T) {
	const machine = 160 * mebibyte
	for level, want := range map[fsm.Level]fsm.Budget{
		release.LevelDocuments: {}, release.LevelMemory: {Machine: 150 * mebibyte, InUse: 20 * mebibyte},
	} {
		h := &host{Node: parttest.New(t, level)}
		h.Put(fsm.EntryMember, fsm.Member{ID: "n2", MachineMemory: machine})
		h.Put(fsm.EntryMember, fsm.Member{ID: "n3", MachineMemory: 10 * machine})
		l := New(h, h.Machine, 0, h.Log)
		l.liveHeap = func() int64 { return 20 * mebibyte }
		testenv.Must(t, l.SyncBudget())
		fill(t, h, "a", 500)
		testenv.Must(t, l.SyncBudget())
		if got := h.Machine.Budget(); got != want || h.Machine.Memory() < 500*mebibyte {
			t.Errorf("level %d: %+v, with %d bytes", level, got, h.Machine.Memory())
		}
		testenv.Must(t, errors.Join(
			l.CheckMember(fsm.Member{MachineMemory: machine}, 10*machine), l.CheckImport("it", 10*machine),
			l.CheckRestore(10*machine, false), l.Check("it", 10*machine)))
	}
}

func TestFeedsLeaveLessRoomForABackup(t *testing.T) {
	h := &host{Node: parttest.New(t, fsm.LevelNewest)}
	l, room := New(h, h.Machine, 200*mebibyte, h.Log), fsm.Capacity(200*mebibyte)
	create := [][]byte{[]byte("FEED"), []byte("CREATE"), []byte("f")}
	testenv.Must(t, h.Append(fsm.EntryCalls, command.AppendCall(nil, 0, create)))
	testenv.Must(t, l.CheckBackup(room-65*mebibyte))
	if err := l.CheckBackup(room - 63*mebibyte); !errors.Is(err, ErrNoMemory) {
		t.Errorf("a backup that fits only without the feed: %v", err)
	}
}
