// Package scrub finds damage in a node's snapshot and log while its memory is good, and repairs it from that memory
// (docs/adr/0061).
//
// One goroutine reads the files back, over and over, at a slow pace. Raft and the archiver may come upon damage first.
// Either way a second goroutine (repair.go) saves the file for inspection, writes a snapshot that makes it unnecessary,
// and removes it. Meanwhile a damaged entry that has been applied counts as compacted, which every reader of the log
// can handle. One that has not been applied stops the node when it is needed, because memory cannot stand in for it.
//
// A node calls Start once, after Raft has started. The other methods are safe for concurrent use at any time.
package scrub

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
)

// Damage is noticed within passPause, plus one second for each readBytesPerSecond of the snapshot and the log.
const (
	passPause          = 10 * time.Second
	readBytesPerSecond = 1 << 20
)

// Host is the node whose files are checked.
type Host interface {
	// Applied returns the last entry that the state machine has applied. It does not block.
	Applied() uint64
	// SnapshotIndex returns the index of the newest snapshot that the node has loaded or written.
	SnapshotIndex() uint64
	// RewriteSnapshot writes a snapshot of the applied state, even if nothing is new.
	RewriteSnapshot() error
	// CompactLog deletes the entries up to an index.
	CompactLog(upTo uint64) error
	// Archived returns the last entry that the archive holds. ok is false if the node has no archive.
	Archived() (index uint64, ok bool)
	// HandOverToIntact transfers leadership, if the node has it, to a voter that reports no damage.
	HandOverToIntact()
}

// Disk knows the free space. *diskspace.Monitor implements it.
type Disk interface {
	Low() bool
	Tight() bool
	Spare() int64
}

// Config configures a Scrubber. All fields but Files are required.
type Config struct {
	Files     datafiles.Files // nil if the storage has none; the Scrubber then does nothing
	Snapshots raft.SnapshotStore
	Host      Host
	Disk      Disk
	Group     *lifecycle.Group
	Log       *slog.Logger
}

// Scrubber checks and repairs one node's files.
type Scrubber struct {
	cfg  Config
	wake chan struct{} // signals a new finding

	mu       sync.Mutex
	findings map[string]*finding // by path, until the node no longer depends on the file
	found    uint64              // counts the findings so far
}

// finding is a damaged file and the state of its repair.
type finding struct {
	// These are guarded by Scrubber.mu.
	damage   datafiles.Damage // with the highest Entry that was reported
	obstacle error            // why the last attempt has not repaired it

	began time.Time // when the repair began; only the goroutine that repairs uses it
}

// New returns a Scrubber.
func New(cfg Config) *Scrubber {
	return &Scrubber{cfg: cfg, wake: make(chan struct{}, 1), findings: make(map[string]*finding)}
}

// Start starts the goroutines, which end with the group.
func (s *Scrubber) Start() {
	if s.cfg.Files == nil {
		return
	}
	s.cfg.Files.OnDamage(s.note)
	s.cfg.Group.Go(s.readBack)
	s.cfg.Group.Go((&repairer{Scrubber: s}).run)
}

func (s *Scrubber) readBack() {
	unpaid := 0 // bytes that were read since the last sleep
	pause := func(bytes int) bool {
		unpaid += bytes
		seconds := unpaid / readBytesPerSecond
		unpaid %= readBytesPerSecond
		return seconds == 0 || s.sleep(time.Duration(seconds)*time.Second)
	}
	for s.sleep(passPause) {
		damage, present := s.cfg.Files.CheckOthers()
		if !present {
			continue
		}
		for _, d := range damage {
			s.note(d)
		}
		unpaid = 0
		s.cfg.Files.ReadBack(pause)
	}
}

func (s *Scrubber) sleep(d time.Duration) bool { return s.cfg.Group.Sleep(context.Background(), d) }

// note records damage, and reports whether the node can do without the entry.
func (s *Scrubber) note(d datafiles.Damage) (dispensable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f, known := s.findings[d.Path]; known {
		f.damage.Entry = max(f.damage.Entry, d.Entry)
	} else {
		s.cfg.Log.Error("a file of this node is damaged; check its disk", "path", d.Path, "cause", d.Cause)
		s.findings[d.Path] = &finding{damage: d}
		s.found++
		lifecycle.TrySignal(s.wake)
	}
	return d.Entry <= s.cfg.Host.Applied()
}

// pending returns the findings, sorted by path.
func (s *Scrubber) pending() (all []*finding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range slices.Sorted(maps.Keys(s.findings)) {
		all = append(all, s.findings[path])
	}
	return all
}

// problemsMax limits the files that the status names. A failing disk may have damaged all of them.
const problemsMax = 4

// Status describes, for an operator, the damaged files that the node still depends on. It also counts those that this
// process has found. It does not touch the disk.
func (s *Scrubber) Status() (problems []string, found uint64) {
	all := s.pending()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range all[:min(len(all), problemsMax)] {
		remedy := "a new snapshot is replacing it"
		if f.damage.Kind == datafiles.DamagedOther {
			remedy = "restart it with --rejoin while the others are healthy"
		} else if f.obstacle != nil {
			remedy = fmt.Sprintf("no new snapshot has replaced it yet: %v", f.obstacle)
		}
		problems = append(problems, fmt.Sprintf("%s is damaged (%s), so the node may not start again; %s",
			f.damage.Path, f.damage.Cause, remedy))
	}
	return problems, s.found
}

// Hides reports whether damage that is not yet repaired may be why the log does not return an entry.
func (s *Scrubber) Hides(index uint64) bool { return index <= s.lastHidden() }

// lastHidden returns the highest entry that is known to be unreadable, or 0.
func (s *Scrubber) lastHidden() (index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.findings {
		index = max(index, f.damage.Entry)
	}
	return index
}

// repairing reports whether a repair is under way that has met no obstacle.
func (s *Scrubber) repairing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.findings {
		if f.damage.Kind != datafiles.DamagedOther && f.obstacle == nil {
			return true
		}
	}
	return false
}

// AwaitRepairs waits for the repairs that are under way, or until ctx ends. A node that is told to stop calls it,
// because its memory is what they need.
func (s *Scrubber) AwaitRepairs(ctx context.Context) {
	for s.repairing() && s.cfg.Group.Sleep(ctx, stepPeriod) {
	}
}

// Guard returns the store to give to Raft in place of another.
func (s *Scrubber) Guard(store raft.SnapshotStore) raft.SnapshotStore {
	return guardedSnapshots{store, s}
}

type guardedSnapshots struct {
	raft.SnapshotStore
	s *Scrubber
}

// List implements raft.SnapshotStore. During a repair it lists nothing until there is a snapshot from which the log
// goes on. Raft would send an older one to its follower again and again, without a pause.
func (g guardedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := g.SnapshotStore.List()
	if err != nil || len(g.s.pending()) == 0 {
		return all, err
	}
	need := max(g.s.lastHidden(), g.s.cfg.Host.SnapshotIndex())
	if len(all) > 0 && all[0].Index >= need {
		return all, nil
	}
	g.s.sleep(stepPeriod) // Raft asks again at once.
	return nil, nil
}
