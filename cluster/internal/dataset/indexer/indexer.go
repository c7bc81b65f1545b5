// Package indexer runs the jobs that build a node's search indexes, because the state machine starts no goroutine
// (docs/adr/0053). Every node builds its own, whatever its role. The Gate keeps writes from outrunning those jobs, and
// the GraphSaver spares a restart most of their work.
package indexer

import (
	"context"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
)

// Machine is the state machine. fsm.Machine describes the methods.
type Machine interface {
	OnIndexWork(wake func())
	SetIndexHost(h indexwork.Host)
	BuildIndexes() bool
	Index() uint64
	IndexStats(clock int64) command.IndexStats
}

// Cache keeps files that only save time. One may be lost or damaged at any moment, and no error fails the directory.
type Cache interface {
	// WriteCache replaces a file with what write produces. It keeps the old one if that fails.
	WriteCache(name string, write func(io.Writer) error) error
	OpenCache(name string) (io.ReadCloser, error)
	// PruneCache removes all files but those named.
	PruneCache(keep []string)
}

// Indexer builds indexes on one goroutine.
type Indexer struct {
	machine Machine
	group   *lifecycle.Group
	wake    chan struct{}
	node    pacer.Host
	cache   Cache
	pacer   *pacer.Pacer // of the jobs since the indexer last woke up
	// rebuildBegan is when those jobs began to include an index that did not fit before, or zero.
	rebuildBegan time.Time
	// rested is nil unless the pause after such jobs is running.
	rested <-chan time.Time
}

// New must be called before the machine applies entries, which leave all indexing to Run until that has begun.
func New(m Machine, g *lifecycle.Group, node pacer.Host, cache Cache) *Indexer {
	x := &Indexer{machine: m, group: g, wake: make(chan struct{}, 1), node: node, cache: cache}
	m.SetIndexHost(x)
	m.OnIndexWork(func() {
		select {
		case x.wake <- struct{}{}:
		default:
		}
	})
	return x
}

// Run builds indexes until the group closes. inherited is the last index of the log that the node has started with.
func (x *Indexer) Run(inherited uint64) {
	x.awaitReplay(inherited)
	sweep := time.NewTicker(cursorSweep)
	defer sweep.Stop()
	for {
		x.pacer = pacer.New(x.node, pace())
		for x.machine.BuildIndexes() {
			select {
			case <-x.group.Closing():
				return
			default:
			}
		}
		x.restAfterRebuild()
		select {
		case <-x.group.Closing():
			return
		case <-x.rested:
			x.rested = nil
		case now := <-sweep.C:
			x.machine.IndexStats(now.UnixMilli()) // It frees the cursors that clients have left open.
		case <-x.wake:
		}
	}
}

// pace leaves pauses on a node that has one thread, because Go does not look at the network while all threads are busy.
func pace() pacer.Pace {
	if sparethread.Regular() == 1 {
		return pacer.Steady.Computing()
	}
	return pacer.Eager
}

// Yield implements indexwork.Host.
func (x *Indexer) Yield() { x.pacer.Yield() }

// An attempt to build an index that did not fit may fail again. The pause after it is restFactor times as long as the
// attempt, within these bounds.
const (
	restFactor = 4
	restMin    = time.Second
	restMax    = time.Minute
)

// MayRebuild implements indexwork.Host.
func (x *Indexer) MayRebuild() bool {
	if x.rested != nil || !x.rebuildBegan.IsZero() {
		return false
	}
	x.rebuildBegan = time.Now()
	return true
}

func (x *Indexer) restAfterRebuild() {
	if !x.rebuildBegan.IsZero() {
		x.rested = time.After(min(max(restFactor*time.Since(x.rebuildBegan), restMin), restMax))
		x.rebuildBegan = time.Time{}
	}
}

// OpenGraph implements indexwork.Host.
func (x *Indexer) OpenGraph(name string) io.ReadCloser {
	r, err := x.cache.OpenCache(name)
	if err != nil {
		return nil
	}
	return r
}

const (
	cursorSweep = time.Minute
	replayPoll  = 20 * time.Millisecond
	// replayStallMax ends the wait if nothing is applied, because the end of the log may never be committed.
	replayStallMax = 2 * time.Second
)

// awaitReplay lets the node replay its log first, so that it serves keys as soon as it would without indexes.
func (x *Indexer) awaitReplay(inherited uint64) {
	for applied, stalled := x.machine.Index(), time.Duration(0); applied < inherited && stalled < replayStallMax; {
		if !x.group.Sleep(context.Background(), replayPoll) {
			return
		}
		if now := x.machine.Index(); now != applied {
			applied, stalled = now, 0
		} else {
			stalled += replayPoll
		}
	}
}
