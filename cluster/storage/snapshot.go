package storage

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/readback"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
)

const (
	snapshotsName       = "snapshots"
	snapshotMetaName    = "meta"
	snapshotStateName   = "state"
	snapshotMetaKind    = "snapshot"
	snapshotMetaVersion = 1
)

// snapshotID matches the name of a snapshot: index, term and sequence number, padded so that names sort by age.
var snapshotID = regexp.MustCompile(`^[0-9]{20}-[0-9]{20}-[0-9]{6}$`)

// snapshotMeta is the content of a snapshot's "meta" file.
type snapshotMeta struct {
	Raft     raft.SnapshotMeta `json:"raft"`
	StateSum uint32            `json:"state_crc32c"`
}

// snapshotPoint is the last entry that a snapshot covers. The zero value means that there is no snapshot.
type snapshotPoint struct{ index, term uint64 }

// snapshotStore implements raft.SnapshotStore. A damaged snapshot is logged once and skipped in favor of the previous
// one. It is removed when the node has replaced it, or when enough newer snapshots are intact.
type snapshotStore struct {
	guard   *guard
	dir     dirfd.Path
	reserve uint64 // bytes that a snapshot must leave free
	logger  *slog.Logger

	mu             sync.Mutex // guards the fields below and serializes renames and removals
	current        string     // the newest snapshot that was loaded or written, or ""
	bad            map[string]error
	pendingRemoval map[dirfd.Path]struct{} // paths that could not be removed yet

	removeAll func(dirfd.Path) error // Path.RemoveAll; tests replace it
}

// openSnapshots removes incomplete snapshots and finds the newest intact one.
func openSnapshots(dir dirfd.Path, o Options, g *guard) (*snapshotStore, snapshotPoint, error) {
	s := &snapshotStore{
		guard: g, dir: dir, reserve: o.SnapshotReserveBytes, logger: o.Logger,
		bad: make(map[string]error), pendingRemoval: make(map[dirfd.Path]struct{}), removeAll: dirfd.Path.RemoveAll,
	}
	g.progress.step(s.dir)
	if err := s.dir.EnsureDir(); err != nil {
		return nil, snapshotPoint{}, err
	}
	if err := s.dir.Anchor(); err != nil {
		return nil, snapshotPoint{}, err
	}
	entries, err := s.dir.ReadDir()
	if err != nil {
		return nil, snapshotPoint{}, err
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), tmpSuffix) && isOwnInSnapshots(e.Name()) {
			s.logger.Info("snapshot: removing an incomplete snapshot left by a crash", "name", e.Name())
			s.discardLocked(s.dir.Join(e.Name()))
		}
	}
	if err := syncPath(s.dir); err != nil {
		return nil, snapshotPoint{}, err
	}
	p, err := s.newest()
	return s, p, err
}

// newest returns the newest snapshot whose state is intact. Raft will restore it and would panic if the log did not
// continue from it, so Open has to check that first.
func (s *snapshotStore) newest() (snapshotPoint, error) {
	metas, err := s.List()
	if err != nil {
		return snapshotPoint{}, err
	}
	for _, m := range metas {
		s.guard.progress.step(s.dir.Join(m.ID))
		_, f, err := s.openState(m.ID)
		if err == nil {
			s.current = m.ID
			return snapshotPoint{index: m.Index, term: m.Term}, f.Close()
		}
		if !errors.Is(err, ErrDamaged) {
			return snapshotPoint{}, err
		}
	}
	return snapshotPoint{}, nil
}

// snapshotIndexOf returns the index in the name of a snapshot, or 0 for "".
func snapshotIndexOf(name string) uint64 {
	digits, _, _ := strings.Cut(name, "-")
	index, _ := strconv.ParseUint(digits, 10, 64)
	return index
}

// checkFallback fails if a damaged snapshot held more than the previous one and the log do, which end at an index. The
// node would start without entries that it has acknowledged.
func (s *snapshotStore) checkFallback(end uint64) error {
	for name, err := range s.bad {
		if snapshotIndexOf(name) > end {
			return fmt.Errorf("the log and the other snapshots end at entry %d: %w", end, err)
		}
	}
	return nil
}

// currentName returns the snapshot that the next start needs, or "" if there is none or it is known to be damaged.
func (s *snapshotStore) currentName() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bad[s.current] != nil {
		return ""
	}
	return s.current
}

// checkPresent reports it as damage if someone has deleted that snapshot.
func (s *snapshotStore) checkPresent() {
	name := s.currentName()
	for _, file := range []string{snapshotMetaName, snapshotStateName} {
		if _, err := s.dir.Join(name, file).Stat(); name != "" && errors.Is(err, fs.ErrNotExist) {
			s.markBad(name, damagedf(s.dir.Join(name), "its file %s is missing", file))
		}
	}
}

// checkReserve fails if writing the given number of bytes would use the space reserved for the log.
func (s *snapshotStore) checkReserve(bytes int) error {
	if s.reserve == 0 {
		return nil
	}
	free, total, err := diskSpace(s.dir)
	reserve := min(s.reserve, total/snapshotReserveShare)
	if err != nil || free >= reserve+uint64(bytes) {
		return nil // if the free space is unknown, let the write find out
	}
	return fmt.Errorf("%w: %d bytes, %d are kept for the log", ErrLowDiskSpace, free, reserve)
}

// List returns the snapshots whose metadata is intact and whose state is not known to be damaged, newest first.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	names, err := s.namesLocked()
	if err != nil {
		return nil, err
	}
	var out []*raft.SnapshotMeta
	for _, name := range names {
		if s.bad[name] != nil {
			continue
		}
		m, err := s.readMeta(name)
		if errors.Is(err, ErrDamaged) || errors.Is(err, ErrVersion) {
			s.reportLocked(name, err)
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, &m.Raft)
	}
	return out, nil
}

// namesLocked lists the snapshots on disk, newest first.
func (s *snapshotStore) namesLocked() ([]string, error) {
	entries, err := retryOpen(s.dir.ReadDir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && snapshotID.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Reverse(names) // ReadDir sorts by name
	return names, nil
}

func (s *snapshotStore) readMeta(name string) (snapshotMeta, error) {
	path := s.dir.Join(name, snapshotMetaName)
	var m snapshotMeta
	err := missingIsDamage(path, readChecksummed(path, snapshotMetaKind, snapshotMetaVersion, &m))
	if err == nil && (m.Raft.ID != name || m.Raft.Version < raft.SnapshotVersionMin || m.Raft.Version > raft.SnapshotVersionMax) {
		err = damagedf(path, "belongs to snapshot %q, version %d", m.Raft.ID, m.Raft.Version)
	}
	return m, err
}

// markBad reports a snapshot whose read has failed, unless that was because the store has removed it.
func (s *snapshotStore) markBad(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	removed := name != s.current && !s.dir.Join(name).Exists()
	if s.bad[name] == nil && !removed {
		s.reportLocked(name, err)
	}
}

func (s *snapshotStore) reportLocked(name string, err error) {
	s.bad[name] = err
	s.logger.Error("snapshot: skipping a damaged snapshot", "id", name, "path", s.dir.Join(name).String(), "err", causeOf(err))
	s.announceLocked(name)
}

// announceLocked tells the node of a bad snapshot, unless a newer build could read it.
func (s *snapshotStore) announceLocked(name string) {
	if err := causeOf(s.bad[name]); !errors.Is(err, ErrVersion) {
		s.guard.report(datafiles.Damage{Kind: datafiles.DamagedSnapshot, Path: s.dir.Join(name).String(), Cause: err.Error()})
	}
}

type stateReader struct {
	*bufio.Reader
	io.Closer
}

// Open verifies the entire state before returning it. It fails with ErrDamaged, or fs.ErrNotExist for an unknown id.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, f, err := s.openState(id)
	if err != nil {
		return nil, nil, err
	}
	return &m.Raft, &stateReader{bufio.NewReaderSize(f, snapshotBufferBytes), f}, nil
}

// openState verifies the state file and returns it rewound.
func (s *snapshotStore) openState(id string) (snapshotMeta, *os.File, error) {
	if !snapshotID.MatchString(id) {
		return snapshotMeta{}, nil, fmt.Errorf("snapshot %q: %w", id, fs.ErrNotExist)
	}
	if _, err := s.dir.Join(id).Stat(); err != nil {
		return snapshotMeta{}, nil, err
	}
	m, err := s.readMeta(id)
	var f *os.File
	if err == nil {
		f, err = openVerified(s.dir.Join(id, snapshotStateName), m)
	}
	if readback.IsDamage(err) {
		s.markBad(id, err)
	}
	return m, f, err
}

func openVerified(path dirfd.Path, m snapshotMeta) (*os.File, error) {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return nil, classify(path, err)
	}
	sparethread.Borrow() // A leader does this while it serves, before it sends the snapshot.
	defer sparethread.Return()
	sum := crc32.New(castagnoli)
	n, err := io.CopyBuffer(sum, struct{ io.Reader }{f}, make([]byte, snapshotBufferBytes))
	switch {
	case err != nil:
	case n != m.Raft.Size:
		err = damagedf(path, "has %d bytes, not %d", n, m.Raft.Size)
	case sum.Sum32() != m.StateSum:
		err = damagedf(path, "checksum does not match")
	default:
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// DropOldSnapshots frees disk space by removing all snapshots older than the newest good one.
func (d *Dir) DropOldSnapshots() {
	d.snaps.mu.Lock()
	defer d.snaps.mu.Unlock()
	d.snaps.reapLocked(1)
}

// reapLocked keeps the newest retain good snapshots and removes all older ones, damaged or not. A state that has not
// been read since it was written counts as good.
func (s *snapshotStore) reapLocked(retain int) {
	for path := range s.pendingRemoval {
		s.discardLocked(path)
	}
	names, err := s.namesLocked()
	if err != nil {
		s.logger.Warn("snapshot: cannot list old snapshots; will retry after the next snapshot", "err", err)
		return
	}
	good := 0
	for _, name := range names {
		if good >= retain {
			s.removeLocked(name)
			continue
		}
		if s.bad[name] != nil {
			continue
		}
		if _, err := s.readMeta(name); err == nil {
			good++
		}
	}
}

// removeLocked renames a snapshot before deleting it, so that a partly deleted one is never listed.
func (s *snapshotStore) removeLocked(name string) {
	path := s.dir.Join(name)
	if err := path.Rename(path.WithSuffix(tmpSuffix)); err != nil {
		s.logger.Warn("snapshot: cannot remove an old snapshot; will retry after the next snapshot", "id", name, "err", err)
		return
	}
	delete(s.bad, name)
	s.discardLocked(path.WithSuffix(tmpSuffix))
}

// discardLocked deletes a temporary snapshot directory. An error does not fail the storage, because nothing depends on
// the removal, and NFS and FUSE refuse it while a file inside is open. The next snapshot or Open retries it.
func (s *snapshotStore) discardLocked(path dirfd.Path) {
	err := s.guard.reaper.Around(path.Join(snapshotStateName), func() error {
		// The temporary name must be durable first, or a power cut could bring back a snapshot without its files.
		return cmp.Or(syncPath(s.dir), s.removeAll(path))
	})
	if err == nil {
		delete(s.pendingRemoval, path)
		return
	}
	s.pendingRemoval[path] = struct{}{}
	s.logger.Warn("snapshot: cannot remove unused files; will retry after the next snapshot", "path", path.String(), "err", err)
}

func (s *snapshotStore) discard(path dirfd.Path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discardLocked(path)
}
