package poison

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// deathsMax is how often a node may die in one entry before it parks.
const deathsMax = 2

// Config connects a Guard to its node.
type Config struct {
	Stable raft.StableStore
	Log    raft.LogStore
	// Progress may be nil. The node then cannot tell where it died, and never parks.
	Progress Progress
	// Proves is set if no build without this package can have run on the directory. Such a build would have applied
	// entries without removing the proof, so otherwise the node proves nothing.
	Proves bool
	// Fail is called if the record cannot be saved. The calling goroutine then ends, because it must not act on a
	// record that the next process will not find. Show and Finish return the error instead, since their caller holds
	// the state machine's lock.
	Fail func(error)
}

// Guard follows one node as it applies its log. It stops the node before an entry that it must not try, and updates
// the record before anything happens that would make it false.
type Guard struct {
	cfg Config

	// applying is the index of the entry that the state machine is executing and its phase, encoded as a mark. It is 0
	// between entries. Watch adds provenBit to it.
	applying atomic.Uint64
	// firstNoted is the lowest index that the record has a proof, a death or a promise for, or 0. Entries before it,
	// which normally are all, are applied without taking mu.
	firstNoted atomic.Uint64
	withheld   atomic.Pointer[withheld] // the entries that followers must not get as they are, or nil
	parked     atomic.Pointer[Entry]    // the entry that the node is parked at, or nil

	// These two belong to whoever applies the log. A verdict on an entry that is neither in the snapshot nor among the
	// skipped ones shows that this process has applied a void entry.
	snapshotIndex uint64   // of the last snapshot that was loaded
	skippedVoid   []uint64 // the entries since then for which a stand-in was applied

	lastWatched uint64 // the value of applying at the previous call of Watch, which owns it

	mu  sync.Mutex // guards the fields below
	rec record     // as it is in the stable store
	// decided is the highest ballot whose result the committed entries have shown. No promise is given for it, or for a
	// lower one, because nothing would release that promise.
	decided Ballot
	// mayRetry is the entry that this process may try although the node has died in it twice, or 0.
	mayRetry uint64
}

// provenBit is set in Guard.applying once Watch has stored a proof for the entry. Show and Finish then know that they
// must remove it, even if they have read firstNoted too early.
const provenBit = 1 << 63

// Open adds to the record how the previous process ended. It must be called before anything is applied or appended.
func Open(cfg Config) (*Guard, error) {
	rec, err := loadRecord(cfg.Stable)
	if err != nil {
		return nil, err
	}
	last, err := cfg.Log.LastIndex()
	if err != nil {
		return nil, err
	}
	if cfg.Progress == nil {
		cfg.Progress = noProgress{}
	}
	g := &Guard{cfg: cfg, rec: rec}
	g.rec.addPreviousProcess(cfg.Progress.Load(), last, cfg.Proves)
	g.rec.Void = g.stillLogged(rec.Void)
	if !reflect.DeepEqual(g.rec, rec) {
		if err := g.rec.save(cfg.Stable); err != nil {
			return nil, err
		}
	}
	g.publishLocked()
	return g, cfg.Progress.Reset()
}

type noProgress struct{}

func (noProgress) Load() uint64       { return 0 }
func (noProgress) Store(uint64) error { return nil }
func (noProgress) Reset() error       { return nil }

// stillLogged returns the indexes that compaction has not removed from the log.
func (g *Guard) stillLogged(indexes []uint64) []uint64 {
	first, err := g.cfg.Log.FirstIndex()
	return slices.DeleteFunc(slices.Clone(indexes), func(i uint64) bool { return err == nil && i < first })
}

// tryUpdate durably changes the record.
func (g *Guard) tryUpdate(change func(*record)) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.tryUpdateLocked(change)
}

func (g *Guard) tryUpdateLocked(change func(*record)) error {
	change(&g.rec)
	if err := g.rec.save(g.cfg.Stable); err != nil {
		return fmt.Errorf("record which entries are applied: %w", err)
	}
	g.publishLocked()
	return nil
}

// updateLocked durably changes the record, or does not return; see Config.Fail.
func (g *Guard) updateLocked(change func(*record)) {
	if err := g.tryUpdateLocked(change); err != nil {
		g.cfg.Fail(err)
		runtime.Goexit()
	}
}

func (g *Guard) publishLocked() {
	g.firstNoted.Store(g.rec.firstNoted())
	if len(g.rec.Void) == 0 && g.rec.Promised == 0 {
		g.withheld.Store(nil)
		return
	}
	g.withheld.Store(&withheld{void: g.rec.Void, promised: g.rec.Promised})
}

// notesUpTo reports whether the record has a proof, a death or a promise for an entry up to index.
func (g *Guard) notesUpTo(index uint64) bool {
	first := g.firstNoted.Load()
	return first != 0 && first <= index
}

// Admit returns how many of the next committed entries may be applied. If none may, the caller passes them to Park.
func (g *Guard) Admit(logs []*raft.Log) int {
	if g.parked.Load() != nil {
		return 0
	}
	if !g.notesUpTo(logs[len(logs)-1].Index) {
		return len(logs)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.IndexFunc(logs, func(l *raft.Log) bool { return g.stopsAtLocked(l.Index) }); i >= 0 {
		return i
	}
	return len(logs)
}

func (g *Guard) stopsAtLocked(index uint64) bool {
	r := &g.rec
	return index == r.Promised || index == r.DiedIn && r.Deaths >= deathsMax && index != g.mayRetry
}

// ErrDiverged means that this node has applied an entry that the others have made void.
var ErrDiverged = errors.New("this node has applied an entry that the cluster has made void; " +
	"remove it from the cluster, empty its data directory and let it join again; " + finding.NoBootstrap)

// AsApplied returns the entry itself, or its stand-in if it is void.
func (g *Guard) AsApplied(l *raft.Log) *raft.Log {
	if h := g.withheld.Load(); h != nil && slices.Contains(h.void, l.Index) {
		return standIn(l)
	}
	return l
}

// Begin announces that an entry is about to be applied, and returns what is to be applied in its place: the entry
// itself, unless it is void.
func (g *Guard) Begin(l *raft.Log) (*raft.Log, error) {
	if l = g.AsApplied(l); IsStandIn(l) {
		g.skippedVoid = append(g.skippedVoid, l.Index)
	} else if v, ok := verdictOf(l); ok && v.Void && v.Index > g.snapshotIndex && !slices.Contains(g.skippedVoid, v.Index) {
		return nil, fmt.Errorf("entry %d: %w", v.Index, ErrDiverged)
	}
	mark := l.Index*phases + phaseApplying
	g.applying.Store(mark)
	_ = g.cfg.Progress.Store(mark) // After a failure the old mark stays, from which no proof follows.
	return l, nil
}

// Show must be called before a client can see anything of an entry that is not finished. After an error the stable
// store may still have the proof that the entry is unseen, so this process must never let a client see the entry.
func (g *Guard) Show() error {
	if index, ok := Running(g.applying.Load() &^ provenBit); ok {
		if mark := index*phases + phaseShown; g.advance(mark, mark) {
			return g.tryUpdate(func(r *record) { r.noteSeen(index) })
		}
	}
	return nil
}

// Finish must be called after an entry is applied, before a client can see it. An error means the same as for Show.
func (g *Guard) Finish(index uint64) error {
	if g.advance(index*phases+phaseFinished, 0) {
		return g.tryUpdate(func(r *record) { r.movePast(index); r.Finished = max(r.Finished, index) })
	}
	return nil
}

// advance stores a mark in Progress and a new value in g.applying. It reports whether the record must be synced too:
// because it has a note that the entry overtakes, or because the mark could not be stored.
func (g *Guard) advance(mark, applying uint64) bool {
	err := g.cfg.Progress.Store(mark)
	return g.applying.Swap(applying)&provenBit != 0 || g.notesUpTo(mark/phases) || err != nil
}

// Busy reports whether an entry is being applied.
func (g *Guard) Busy() bool { return g.applying.Load() != 0 }

// Watch stores the proof for an entry that was already being applied at the previous call. A slow entry may make the
// machine thrash until it is reset, and Progress would not survive that. One goroutine calls it periodically.
func (g *Guard) Watch() {
	mark, before := g.applying.Load(), g.lastWatched
	g.lastWatched = mark
	index, ok := Running(mark)
	if !ok || mark != before || mark&provenBit != 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rec.UnseenFrom == 0 && index > g.rec.MaybeSeen && g.applying.CompareAndSwap(mark, mark|provenBit) {
		g.updateLocked(func(r *record) { r.UnseenFrom = index })
	}
}

// Restored must be called when a snapshot has replaced the state. It ends parking.
func (g *Guard) Restored(index uint64) error {
	g.snapshotIndex, g.skippedVoid = index, nil
	g.parked.Store(nil)
	g.mu.Lock()
	defer g.mu.Unlock()
	if promised := g.rec.Promised; promised != 0 && promised <= index {
		// The snapshot may have skipped the verdict, so this node must never pass the entry on.
		first, err := g.cfg.Log.FirstIndex()
		if err == nil && first != 0 && first <= promised {
			err = g.cfg.Log.DeleteRange(first, promised)
		}
		if err != nil {
			return err
		}
	}
	if g.notesUpTo(index) {
		g.updateLocked(func(r *record) { r.movePast(index) })
	}
	return nil
}
