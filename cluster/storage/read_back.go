package storage

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/readback"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// damagedName is the folder of the files that are saved for inspection.
const damagedName = "damaged"

// CheckedFiles returns the means by which a node finds damage in the directory and gets rid of it (docs/adr/0061).
func (d *Dir) CheckedFiles() datafiles.Files {
	return readback.Files{Stores: stores{d}, Snapshots: d.snaps.dir, Kept: d.File(damagedName)}
}

// report tells the node of damage, and returns whether that can do without the entry.
func (g *guard) report(d datafiles.Damage) (dispensable bool) {
	found := g.onDamage.Load()
	return found != nil && g.err() == nil && (*found)(d)
}

// stores implements readback.Stores.
type stores struct{ d *Dir }

func (s stores) Usable() bool                          { return s.d.guard.err() == nil }
func (s stores) Report(d datafiles.Damage)             { s.d.guard.report(d) }
func (s stores) MarkSnapshot(name string, cause error) { s.d.snaps.markBad(name, cause) }
func (s stores) Log() readback.Log                     { return s.d.log.describe() }
func (s stores) DropPages(f *os.File)                  { dropPages(f, 0) }
func (s stores) SealTail()                             { s.d.log.wal.sealNext.Store(true) }

func (s stores) OnDamage(found func(datafiles.Damage) bool) {
	snaps := s.d.snaps
	snaps.mu.Lock()
	defer snaps.mu.Unlock()
	s.d.guard.onDamage.Store(&found)
	for name := range snaps.bad { // Open has found these.
		snaps.announceLocked(name)
	}
}

func (s stores) NewestSnapshot() (readback.Snapshot, bool) {
	name := s.d.snaps.currentName()
	if name == "" {
		return readback.Snapshot{}, false
	}
	m, err := s.d.snaps.readMeta(name)
	if readback.IsDamage(err) {
		s.d.snaps.markBad(name, err)
	}
	return readback.Snapshot{State: s.d.snaps.dir.Join(name, snapshotStateName), Size: m.Raft.Size, Sum: m.StateSum}, err == nil
}

func (s stores) RemoveSnapshot(name string) {
	snaps := s.d.snaps
	snaps.mu.Lock()
	defer snaps.mu.Unlock()
	if snaps.bad[name] != nil && snaps.dir.Join(name).Exists() {
		snaps.removeLocked(name)
	}
}

func (s stores) CheckEntry(index uint64) (bytes int, err error) {
	log := s.d.log
	l, err := log.read(index)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return len(l.Data), err
	}
	// The log may have been cut at either end during the read, and may have grown again since. So an entry only counts
	// as missing if a second read and the log's bounds say so while no write can come between them.
	log.mu.Lock()
	defer log.mu.Unlock()
	if index <= snapshotIndexOf(s.d.snaps.currentName()) || index > log.last.Load() {
		return 0, nil
	}
	l, err = log.read(index)
	return len(l.Data), err
}

func (s stores) CheckOthers() map[dirfd.Path]error {
	identity, mark := s.d.File(identityName), s.d.File(markName)
	_, markErr := readMark(mark)
	all := map[dirfd.Path]error{
		identity:        causeOf(readChecksummed(identity, identityKind, identityVersion, new(Identity))),
		mark:            causeOf(markErr),
		s.d.stable.path: causeOf(s.d.stable.check()),
	}
	if s.d.log.wal != nil {
		table := s.d.log.path.Join(walMetaName)
		all[table] = causeOf(readChecksummed(table, walMetaKind, walMetaVersion, new(struct{})))
	}
	return all
}

// describe returns the log's bounds and files without waiting for a write. The last index belongs to the table, because
// a truncation lowers it before the table changes, and an append raises it afterwards.
func (s *logStore) describe() readback.Log {
	first, _ := s.FirstIndex() // An error has failed the directory.
	for s.wal != nil {
		table := s.wal.files.table.Load()
		if last := s.last.Load(); table == s.wal.files.table.Load() {
			return readback.Log{Path: s.path, First: first, Last: last, Segments: table.Segments}
		}
	}
	return readback.Log{Path: s.path, First: first, Last: s.last.Load()}
}
