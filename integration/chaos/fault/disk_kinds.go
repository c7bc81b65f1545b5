package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// diskKinds are the disk faults. By design, a node stops if its disk fails but not if it is full.
var diskKinds = []*Kind{
	{Name: "disk-full", needs: needsSmallDisk, inject: fillDisks(oneOf(theLeader, theLeader, anyOne, aMajority, all))},
	{Name: "fsync-error", MayStopNodes: true, needs: needsStrace, inject: syncFault(anyOne, syncError)},
	{Name: "fsync-delay", needs: needsStrace, inject: syncFault(oneOf(theLeader, anyOne, all), syncDelay)},
	{Name: "slow-leader-disk", needs: needsStrace, inject: slowLeaderDisk},
	{Name: "fsync-hang", MayStopNodes: true, Duration: hangLasts, needs: needsStrace, inject: syncFault(leaderMostly, syncHang)},
	{Name: "late-volume", Alone: true, inject: lateVolume(oneOf(anyOne, theLeader, aMajority, all))},
	{Name: "power-cut", MayStopNodes: true, needs: needsPowerCut, inject: powerCut(oneOf(anyOne, theLeader, aMajority, all))},
	{Name: "power-cut-all", MayStopNodes: true, needs: needsPowerCut, inject: powerCut(all)},
}

// syncError fails either one sync or all from that one on. A single failure catches code that retries a failed sync.
func syncError(r *rand.Rand) string {
	when := fmt.Sprintf("error=EIO:when=%d", 1+r.IntN(20))
	if r.IntN(2) == 0 {
		when += "+"
	}
	return when
}

// The delays model an overloaded disk. A normal sync takes a millisecond or less.
const (
	syncDelayMin = 20 * time.Millisecond
	syncDelayMax = 500 * time.Millisecond
	syncHangTime = 10 * time.Minute // longer than any fault lasts
	hangLasts    = 16 * time.Second // longer than a node waits for its disk before it stops
)

func syncDelay(r *rand.Rand) string {
	d := syncDelayMin + time.Duration(r.Int64N(int64(syncDelayMax-syncDelayMin)))
	return fmt.Sprintf("delay_enter=%d", d.Microseconds())
}

func syncHang(*rand.Rand) string { return fmt.Sprintf("delay_enter=%d", syncHangTime.Microseconds()) }

// syncFault returns a fault that uses strace to fail or delay the victims' syncs.
func syncFault(pick target, how func(*rand.Rand) string) injection {
	return func(ctx context.Context, f *Fault) (string, error) {
		option := how(f.r)
		victims, err := pick(ctx, f.c, f.r)
		if err != nil {
			return "", err
		}
		for _, n := range victims {
			i, err := f.c.inject(ctx, n, option)
			if err != nil {
				return ids(victims), err
			}
			f.onEnd(func() error { i.detach(); return nil })
		}
		return ids(victims) + " " + option, nil
	}
}

// powerCut cuts the victims' power simultaneously, and remounts their disks with only the synced data.
func powerCut(pick target) injection {
	return func(ctx context.Context, f *Fault) (string, error) {
		victims, err := pick(ctx, f.c, f.r)
		if err != nil {
			return "", err
		}
		err = inParallel(victims, func(n *Node) error { return n.disk.cut() })
		return ids(victims), errors.Join(err, inParallel(victims, func(n *Node) error {
			n.Kill9()
			return n.disk.restore()
		}))
	}
}

// fillDisks fills the disks of some nodes, and then writes until their logs need more space.
func fillDisks(pick target) injection {
	fill := nodeFault(pick, func(n *Node) error { return n.disk.Fill() }, func(n *Node) error { return n.disk.Free() })
	return func(ctx context.Context, f *Fault) (string, error) {
		what, err := fill(ctx, f)
		if what != "" { // There are victims.
			f.onEnd(f.c.startFiller())
		}
		return what, err
	}
}

const (
	fillerPrefix = "chaos:filler"
	fillerBytes  = 1 << 20
	fillerWrites = 80 // more than one 64 MiB log segment
)

// startFiller writes large values until stop is called. The log allocates a segment at a time, so it would not notice a
// full disk otherwise.
func (c *Cluster) startFiller() (stop func() error) {
	ctx, cancel := context.WithCancel(c.ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		value := strings.Repeat("x", fillerBytes)
		for i := 0; i < fillerWrites && ctx.Err() == nil; i++ {
			if c.doAnywhere(ctx, pollTimeout, "SET", c.fillerKey, value) != nil {
				tick.Sleep(ctx, transferGap)
			}
		}
	})
	return func() error { cancel(); wg.Wait(); return nil }
}
