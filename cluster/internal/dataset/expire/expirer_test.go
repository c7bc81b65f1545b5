package expire

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// withExpiredKeys returns an Expirer whose node has more expired keys than one entry removes.
func withExpiredKeys(t *testing.T) (*Expirer, *parttest.Node) {
	n := parttest.New(t, release.LevelGuards)
	for i := range batchKeys + 1 {
		n.Write("SET", strconv.Itoa(i), "v", "PX", "10")
	}
	time.Sleep(time.Second)
	return New(n, n.Machine, n.Group), n
}

func TestCycleRemovesAllThatIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, n := withExpiredKeys(t)
		e.SetActive(false)
		e.Cycle()
		if n.Keys() != batchKeys+1 || !e.DueSoon() {
			t.Errorf("%d keys while it is off", n.Keys())
		}
		e.SetActive(true)
		e.Cycle()
		if n.Keys() != 0 || n.Count(fsm.EntryExpire) != 2 || e.DueSoon() {
			t.Errorf("%d keys after %d entries", n.Keys(), n.Count(fsm.EntryExpire))
		}
	})
}

func TestHoldOnlyAdvancesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, n := withExpiredKeys(t)
		e.Hold(time.Now().Add(time.Minute))
		e.Cycle()
		if n.Count(fsm.EntryExpire) != 0 || n.Machine.Now() != n.LogTime() {
			t.Errorf("%d entries; the log is at %d of %d", n.Count(fsm.EntryExpire), n.Machine.Now(), n.LogTime())
		}
		time.Sleep(time.Minute)
		e.Cycle()
		if n.Keys() != 0 {
			t.Errorf("%d keys after the hold", n.Keys())
		}
		n.StepDown()
		if err := e.AdvanceTime(); !errors.Is(err, command.ErrNotLeader) {
			t.Errorf("on a follower: %v", err)
		}
	})
}
