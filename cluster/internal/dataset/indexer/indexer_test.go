package indexer

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// crampedMachine has an index that is always worth another attempt, which fails after a second.
type crampedMachine struct {
	Machine
	host     indexwork.Host
	attempts atomic.Int32
}

func (m *crampedMachine) SetIndexHost(h indexwork.Host) { m.host = h }

func (m *crampedMachine) BuildIndexes() bool {
	if !m.host.MayRebuild() {
		return false
	}
	m.attempts.Add(1)
	time.Sleep(time.Second)
	return true
}

func TestRebuildsArePacedAndNeedNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := parttest.New(t, release.LevelGuards)
		m := &crampedMachine{Machine: n.Machine}
		x := New(m, n.Group, parttest.Unpaced{}, nil)
		n.Group.Go(func() { x.Run(0) })
		time.Sleep(3*(1+restFactor)*time.Second - time.Millisecond)
		if got := m.attempts.Load(); got != 3 {
			t.Errorf("%d attempts", got)
		}
	})
}
