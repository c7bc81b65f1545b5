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
)

// deathsMax is how often a node may die in one entry before it parks.
const deathsMax = 2

// Config connects a Guard to its node.
type Config struct {
	Stable raft.StableStore
	Log    raft.LogStore
	// Progress may be nil. The node then cannot tell where it died, and never parks.
	Progress Progress
	// Proves is set if only builds that keep the record can have run on the directory.
	Proves bool
	// Fail is called if the record cannot be saved. The calling goroutine then ends, because it must not go on to show
	// an entry that the record denies.
	Fail func(error)
}

// Guard watches one node apply its log.
type Guard struct {
	cfg Config

	// running is the word of the entry being applied, or 0. Watch adds the bit watched to it.
	running  atomic.Uint64
	next     atomic.Uint64          // record.next; entries before it take no lock
	hidden   atomic.Pointer[hidden] // nil unless an entry is void or promised
	parked   atomic.Pointer[Entry]  // nil unless the node is parked
	base     uint64                 // the index of the last snapshot that was loaded
	skipped  []uint64               // the void entries that this process has passed
	lastWord uint64                 // owned by Watch

	mu       sync.Mutex
	rec      record
	answered Ballot // the committed entries seen so far have answered all ballots up to this one
	allowed  uint64 // the entry that this process may try in spite of its deaths
}

const watched = 1 << 63

// Open accounts for the previous process. It must be called before anything is applied or appended.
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
	g.rec.addRun(cfg.Progress.Load(), last, cfg.Proves)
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

// update durably changes the record.
func (g *Guard) update(change func(*record)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.updateLocked(change)
}

func (g *Guard) updateLocked(change func(*record)) {
	change(&g.rec)
	if err := g.rec.save(g.cfg.Stable); err != nil {
		g.cfg.Fail(fmt.Errorf("record which entries are applied: %w", err))
		runtime.Goexit()
	}
	g.publishLocked()
}

func (g *Guard) publishLocked() {
	g.next.Store(g.rec.next())
	if len(g.rec.Void) == 0 && g.rec.Promised == 0 {
		g.hidden.Store(nil)
		return
	}
	g.hidden.Store(&hidden{void: g.rec.Void, promised: g.rec.Promised})
}

// reaches reports whether the record says something about an entry up to index.
func (g *Guard) reaches(index uint64) bool {
	next := g.next.Load()
	return next != 0 && next <= index
}

// Admit returns how many of the next committed entries may be applied. If none may, the caller passes them to Park.
func (g *Guard) Admit(logs []*raft.Log) int {
	if g.parked.Load() != nil {
		return 0
	}
	if !g.reaches(logs[len(logs)-1].Index) {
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
	return index == r.Promised || index == r.Suspect && r.Deaths >= deathsMax && index != g.allowed
}

// ErrDiverged means that this node has applied an entry that the others have made void.
var ErrDiverged = errors.New("this node has applied an entry that the cluster has made void; " +
	"remove it from the cluster, empty its data directory and let it join again")

// AsApplied returns the entry itself, or its stand-in if it is void.
func (g *Guard) AsApplied(l *raft.Log) *raft.Log {
	if h := g.hidden.Load(); h != nil && slices.Contains(h.void, l.Index) {
		return standIn(l)
	}
	return l
}

// Begin announces that an entry is about to be applied, and returns what is to be applied in its place: the entry
// itself, unless it is void.
func (g *Guard) Begin(l *raft.Log) (*raft.Log, error) {
	if l = g.AsApplied(l); IsStandIn(l) {
		g.skipped = append(g.skipped, l.Index)
	} else if v, ok := verdictOf(l); ok && v.Void && v.Index > g.base && !slices.Contains(g.skipped, v.Index) {
		return nil, fmt.Errorf("entry %d: %w", v.Index, ErrDiverged)
	}
	word := l.Index*phases + phaseRunning
	g.running.Store(word)
	_ = g.cfg.Progress.Store(word) // The word stays in phaseFinished, which proves nothing.
	return l, nil
}

// Show must be called before a client can see anything of an entry that is not finished.
func (g *Guard) Show() {
	if index, ok := Running(g.running.Load() &^ watched); ok {
		if word := index*phases + phaseShown; g.advance(word, word) {
			g.update(func(r *record) { r.lowerFence(index) })
		}
	}
}

// Finish must be called after an entry is applied, before a client can see it.
func (g *Guard) Finish(index uint64) {
	if g.advance(index*phases+phaseFinished, 0) {
		g.update(func(r *record) { r.pass(index); r.Finished = max(r.Finished, index) })
	}
}

// advance stores a word, and reports whether the record must be updated too.
func (g *Guard) advance(word, running uint64) bool {
	err := g.cfg.Progress.Store(word)
	return g.running.Swap(running)&watched != 0 || g.reaches(word/phases) || err != nil
}

// Busy reports whether an entry is being applied.
func (g *Guard) Busy() bool { return g.running.Load() != 0 }

// Watch raises the fence before an entry that was already running at the previous call, so that the proof survives a
// power cut or a reset of a thrashing machine. One goroutine calls it periodically.
func (g *Guard) Watch() {
	word, before := g.running.Load(), g.lastWord
	g.lastWord = word
	index, ok := Running(word)
	if !ok || word != before || word&watched != 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rec.Fence == 0 && index > g.rec.Doubtful && g.running.CompareAndSwap(word, word|watched) {
		g.updateLocked(func(r *record) { r.Fence = index })
	}
}

// Restored must be called when a snapshot has replaced the state. It ends parking.
func (g *Guard) Restored(index uint64) error {
	g.base, g.skipped = index, nil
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
	if g.reaches(index) {
		g.updateLocked(func(r *record) { r.pass(index) })
	}
	return nil
}
