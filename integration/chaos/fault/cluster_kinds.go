package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// clusterKinds are administrative operations.
var clusterKinds = []*Kind{
	{Name: "transfer", inject: transfer},
	{Name: "membership", inject: membership},
	{Name: "snapshot-storm", inject: snapshotStorm},
	{Name: "newcomer", LosesDisk: true, inject: newcomer},
	{Name: "old-copy", LosesDisk: true, inject: oldCopy},
	{Name: "swap-addresses", inject: swap},
	{Name: "rotate-secret", Alone: true, inject: rotateSecret},
}

const (
	transfers   = 5 // in one fault
	transferGap = 500 * time.Millisecond
	stormTime   = 5 * time.Second
)

// transfer moves leadership several times, with FAILOVER or REDOUBT ADMIN. The cluster may refuse an attempt, for
// example if no follower is caught up, and that does not fail the fault.
func transfer(ctx context.Context, f *Fault) (string, error) {
	done := 0
	for range transfers {
		leader, err := f.c.leaderOrAny(ctx, f.r)
		if err != nil {
			return "", err
		}
		if err := transferOnce(leader, others(f.c.Nodes(), leader), f.r); err != nil {
			f.c.o.Log("transfer: %v", err)
		} else {
			done++
		}
		if !tick.Sleep(ctx, transferGap) {
			break
		}
	}
	return fmt.Sprintf("%d of %d", done, transfers), nil
}

func transferOnce(leader *Node, rest []*Node, r *rand.Rand) error {
	var err error
	switch r.IntN(3) {
	case 0:
		_, err = leader.do(adminTimeout, "FAILOVER")
	case 1:
		host, port, _ := net.SplitHostPort(rest[r.IntN(len(rest))].RespAddr) // always well-formed
		_, err = leader.do(adminTimeout, "FAILOVER", "TO", host, port, "TIMEOUT", "2000")
	default:
		_, err = leader.do(adminTimeout, "REDOUBT", "ADMIN", "transfer-leader", rest[r.IntN(len(rest))].ID)
	}
	return err
}

// snapshotStorm makes all nodes take snapshots continuously.
func snapshotStorm(ctx context.Context, f *Fault) (string, error) {
	taken, refused := 0, 0
	for end := time.Now().Add(stormTime); time.Now().Before(end) && ctx.Err() == nil; {
		for _, n := range f.c.Up() {
			if _, err := n.Do("SAVE"); err != nil {
				refused++ // Nothing has changed, or a snapshot is in progress.
			} else {
				taken++
			}
		}
		tick.Sleep(ctx, pollInterval)
	}
	return fmt.Sprintf("%d snapshots (%d refused)", taken, refused), nil
}

// membership adds, replaces or demotes a node. Restore undoes it.
func membership(ctx context.Context, f *Fault) (string, error) {
	nodes := f.c.shuffled(f.r)
	switch f.r.IntN(3) {
	case 0:
		n, err := f.c.grow(ctx)
		if err != nil {
			return "grow", err
		}
		return n.ID + " joins", nil
	case 1:
		return f.c.replace(ctx, nodes[0])
	}
	return nodes[0].ID + " demoted", f.c.admin(ctx, "demote", nodes[0].ID)
}

// awayFor is how long a node is kept down so that it misses writes.
const awayFor = time.Second

// newcomer models a replaced machine: a node loses its disk, and a new node starts at its addresses. Half of the time,
// the only other running node is one that missed the latest writes. These two must not form a quorum.
func newcomer(ctx context.Context, f *Fault) (string, error) {
	alone := f.r.IntN(2) == 0
	nodes := f.c.shuffled(f.r)
	lost, behind := nodes[0], nodes[1]
	what := lost.ID + " lost its disk"
	if alone {
		what += ", " + behind.ID + " is behind and the others are down"
		behind.Kill9()
		if !tick.Sleep(ctx, awayFor) {
			return what, ctx.Err()
		}
		for _, n := range others(nodes, behind) {
			n.Kill9()
		}
		if err := behind.Launch(); err != nil {
			return what, err
		}
	}
	n, err := f.c.substitute(lost)
	if err != nil {
		return what, err
	}
	return what + "; " + n.ID + " takes its place", nil
}

// swap restarts two nodes at each other's addresses.
func swap(_ context.Context, f *Fault) (string, error) {
	nodes := f.c.shuffled(f.r)
	a, b := nodes[0], nodes[1]
	a.Kill9()
	b.Kill9()
	return a.ID + " and " + b.ID, errors.Join(f.c.moveTo(a, b).Launch(), f.c.moveTo(b, a).Launch())
}
