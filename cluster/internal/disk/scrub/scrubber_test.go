package scrub

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
)

// node is a node whose log has one damaged file, which ends at entry 20. Its fields are guarded by mu.
type node struct {
	raft.SnapshotStore
	mu sync.Mutex

	applied, snapshot, compacted uint64
	archived                     uint64 // 0 without an archive
	writeErr, openErr            error
	writes, handOvers            int
	kept                         int64
	low                          bool
	readBytes                    int
	found                        func(datafiles.Damage) bool
}

const fileEnd = 20

var badEntry = datafiles.Damage{Kind: datafiles.DamagedLog, Path: "log/1.wal", Entry: 10, Cause: "bad sum"}

func get[T any](n *node, field *T) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return *field
}

func (n *node) do(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *node) Applied() uint64       { return get(n, &n.applied) }
func (n *node) SnapshotIndex() uint64 { return get(n, &n.snapshot) }
func (n *node) HandOverToIntact()     { n.do(func() { n.handOvers++ }) }
func (n *node) Low() bool             { return get(n, &n.low) }
func (n *node) Tight() bool           { return false }
func (n *node) Spare() int64          { return 0 }
func (n *node) KeptBytes() int64      { return get(n, &n.kept) }

func (n *node) OnDamage(found func(datafiles.Damage) bool) { n.found = found }
func (n *node) CheckOthers() ([]datafiles.Damage, bool)    { return nil, true }
func (n *node) RemoveSnapshot(datafiles.Damage)            {}

func (n *node) Archived() (uint64, bool) {
	index := get(n, &n.archived)
	return index, index > 0
}

func (n *node) RewriteSnapshot() error {
	n.do(func() {
		n.writes++
		if n.writeErr == nil {
			n.snapshot = n.applied
		}
	})
	return get(n, &n.writeErr)
}

func (n *node) CompactLog(upTo uint64) error {
	n.do(func() { n.compacted = upTo })
	return nil
}

func (n *node) ReadBack(pause func(int) bool) {
	for pause(1 << 10) {
		n.do(func() { n.readBytes += 1 << 10 })
	}
}

func (n *node) LogEnd(datafiles.Damage) uint64 {
	if get(n, &n.compacted) >= fileEnd {
		return 0
	}
	return fileEnd
}

func (n *node) Keep(datafiles.Damage, int64) (string, error) {
	n.do(func() { n.kept = 100 })
	return "damaged/log", nil
}

func (n *node) DropKept() error {
	n.do(func() { n.kept = 0 })
	return nil
}

func (n *node) List() ([]*raft.SnapshotMeta, error) {
	return []*raft.SnapshotMeta{{Index: n.SnapshotIndex()}}, nil
}

func (n *node) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return nil, io.NopCloser(nil), get(n, &n.openErr)
}

func run(t *testing.T, n *node, test func(t *testing.T, s *Scrubber)) {
	synctest.Test(t, func(t *testing.T) {
		group := lifecycle.New()
		defer group.Wait()
		s := New(Config{Files: n, Snapshots: n, Host: n, Disk: n, Group: group, Log: slog.New(slog.DiscardHandler)})
		s.Start()
		test(t, s)
	})
}

// wantAfter lets time pass, and checks how far the log is compacted and what the status says.
func (n *node) wantAfter(t *testing.T, s *Scrubber, d time.Duration, compacted uint64, problem string) {
	t.Helper()
	time.Sleep(d)
	problems, _ := s.Status()
	text := strings.Join(problems, "\n")
	if got := get(n, &n.compacted); got != compacted {
		t.Fatalf("the log is compacted up to %d, want %d", got, compacted)
	}
	if !strings.Contains(text, problem) || (problem == "") != (text == "") {
		t.Fatalf("the status says %q, want %q", text, problem)
	}
}

func TestOnlyAppliedEntriesAreDispensable(t *testing.T) {
	n := &node{applied: 9}
	run(t, n, func(t *testing.T, s *Scrubber) {
		if n.found(badEntry) {
			t.Error("an entry that is not in memory counts as compacted")
		}
		n.wantAfter(t, s, time.Minute, 0, "has not applied")
		if listed, _ := s.Guard(n).List(); len(listed) > 0 {
			t.Error("Raft would send a snapshot that ends before the damage")
		}
		n.do(func() { n.applied = 10 })
		if !n.found(badEntry) {
			t.Error("an applied entry stops the node")
		}
		n.wantAfter(t, s, time.Minute, 0, "has not applied")
		if listed, _ := s.Guard(n).List(); len(listed) != 1 || listed[0].Index != 10 {
			t.Errorf("a follower cannot get past the damage by %v", listed)
		}
		n.do(func() { n.applied = fileEnd })
		n.wantAfter(t, s, 2*time.Second, fileEnd, "")
		if _, found := s.Status(); found != 1 || get(n, &n.writes) != 2 {
			t.Errorf("%d findings and %d snapshots", found, get(n, &n.writes))
		}
	})
}

func TestLogStaysUntilASnapshotHasBeenReadBack(t *testing.T) {
	n := &node{applied: 30, writeErr: errors.New("no space"), openErr: errors.New("bad again")}
	run(t, n, func(t *testing.T, s *Scrubber) {
		n.found(badEntry)
		n.wantAfter(t, s, 10*time.Minute, 0, "no space")
		if writes := get(n, &n.writes); writes > 20 || get(n, &n.handOvers) == 0 {
			t.Errorf("%d snapshots and %d attempts to hand over", writes, get(n, &n.handOvers))
		}
		s.AwaitRepairs(t.Context()) // A stop does not wait for a repair that is stuck.
		n.do(func() { n.writeErr = nil })
		n.wantAfter(t, s, 2*backoffMax, 0, "bad again")
		n.do(func() { n.openErr = nil })
		n.wantAfter(t, s, 2*time.Second, fileEnd, "")
	})
}

func TestEntriesWaitForTheArchive(t *testing.T) {
	for archived, handsOver := range map[uint64]bool{9: true, 10: false} {
		n := &node{applied: 30, archived: archived}
		run(t, n, func(t *testing.T, s *Scrubber) {
			n.found(badEntry)
			n.wantAfter(t, s, archivePatience-time.Second, 0, "the archive lacks")
			if got := get(n, &n.handOvers); (got > 0) != handsOver {
				t.Errorf("archived up to %d: %d attempts to hand over", archived, got)
			}
			n.wantAfter(t, s, 3*time.Second, fileEnd, "")
		})
	}
}

func TestStopWaitsForTheRepairAndKeptFilesYieldToTheDisk(t *testing.T) {
	n := &node{applied: 30}
	run(t, n, func(t *testing.T, s *Scrubber) {
		n.found(badEntry)
		s.AwaitRepairs(t.Context())
		n.wantAfter(t, s, 0, fileEnd, "")
		time.Sleep(time.Minute)
		if n.KeptBytes() == 0 {
			t.Error("the damaged file was not kept")
		}
		n.do(func() { n.low = true })
		time.Sleep(2 * time.Second)
		if n.KeptBytes() > 0 {
			t.Error("the damaged file is kept on a full disk")
		}
	})
}

func TestPace(t *testing.T) {
	n := new(node)
	run(t, n, func(t *testing.T, _ *Scrubber) {
		time.Sleep(passPause + 4500*time.Millisecond)
		if mib := (get(n, &n.readBytes) + 1<<10) >> 20; mib != 5 {
			t.Errorf("read %d MiB", mib)
		}
	})
}
