package capacity

import (
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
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
	h := &host{Node: parttest.New(t, fsm.LevelGuards)}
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
