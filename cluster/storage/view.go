package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// View gives read-only access to the data directory of a stopped node, and keeps a node from starting there. It does
// not repair the effects of a crash. A damaged part yields ErrDamaged, and the other parts remain readable. A View
// belongs to one goroutine.
type View struct {
	path dirfd.Path
	lock *os.File // nil for a copy without a lock file
	live bool     // see OpenLiveView
}

// OpenLiveView returns a View that takes no lock, so a node may run on path. That node may remove a file at any time,
// so a read that fails is worth repeating. Only the entries up to Committed are sure to stay.
func OpenLiveView(path string) (*View, error) { return openLiveView(dirfd.ByName(path)) }

func openLiveView(path dirfd.Path) (*View, error) {
	entries, err := path.ReadDir()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(entries, func(e dirfd.Entry) bool { return e.Name() == identityName || e.Name() == stableName }) {
		return nil, fmt.Errorf("%w: %s holds neither %s nor %s", ErrForeign, path, identityName, stableName)
	}
	return &View{path: path, live: true}, nil
}

// OpenView returns ErrLocked if a node is running on path, and ErrForeign if path is not a data directory.
func OpenView(path string) (*View, error) { return openView(dirfd.ByName(path)) }

func openView(path dirfd.Path) (*View, error) {
	v, err := openLiveView(path)
	if err != nil {
		return nil, err
	}
	v.live = false
	v.lock, err = v.file(lockName).Open()
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(v.lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
		defer v.lock.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s (pid %s); stop that node first", ErrLocked, path, lockOwner(v.lock))
		}
		return nil, fmt.Errorf("lock %s: %w", v.lock.Name(), err)
	}
	return v, nil
}

// Close releases the directory's lock.
func (v *View) Close() error {
	if v.lock == nil {
		return nil
	}
	return v.lock.Close()
}

func (v *View) file(name ...string) dirfd.Path { return v.path.Join(name...) }

// Identity reads the directory's identity.
func (v *View) Identity() (id Identity, err error) {
	path := v.file(identityName)
	err = readChecksummed(path, identityKind, identityVersion, &id)
	return id, missingIsDamage(path, err)
}

// DurableIndex returns the highest log index known to be durable, and whether appends were synced asynchronously.
func (v *View) DurableIndex() (index uint64, async bool, err error) {
	path := v.file(markName)
	slot, err := readMark(path)
	return slot.index, slot.async, missingIsDamage(path, err)
}

// Book decodes the address book into book. It leaves book unchanged if none was saved.
func (v *View) Book(book any) error {
	return readHint(v.path, bookName, book)
}

// Progress decodes what the node remembered of the members' progress. It leaves v unchanged if none was saved.
func (v *View) Progress(progress any) error { return readHint(v.path, progressName, progress) }

// HasShards reports whether the node has saved a book of shards.
func (v *View) HasShards() bool { return v.file(shardsName).Exists() }

// Shards decodes the book of shards into book. It leaves book unchanged if none was saved.
func (v *View) Shards(book any) error { return readHint(v.path, shardsName, book) }

// Vote is the content of the stable store.
type Vote struct {
	Term      uint64 `json:"term"`
	VotedTerm uint64 `json:"voted_term"`
	VotedFor  string `json:"voted_for"` // a raft address
}

// Vote reads term and vote.
func (v *View) Vote() (Vote, error) {
	s, err := v.readStable()
	if err != nil {
		return Vote{}, err
	}
	voted, err := s.GetUint64([]byte(keyLastVoteTerm))
	return Vote{Term: s.term(), VotedTerm: voted, VotedFor: string(s.values[keyLastVoteCand])}, err
}

// StableValue returns a value of the stable store. A missing key has an empty value.
func (v *View) StableValue(key []byte) ([]byte, error) {
	s, err := v.readStable()
	if err != nil {
		return nil, err
	}
	return s.values[string(key)], nil
}

func (v *View) readStable() (*stableStore, error) {
	path := v.file(stableName)
	db, err := openBoltReadOnly(path, false)
	if err != nil {
		return nil, err
	}
	s := &stableStore{path: path, db: db, values: make(map[string][]byte)}
	err = s.load()
	if err = errors.Join(err, recoverPanic(db.Close)); err != nil {
		return nil, classify(path, err)
	}
	return s, nil
}

// Snapshots verifies and lists all snapshots, newest first. Damaged ones have Err set.
func (v *View) Snapshots() ([]SnapshotFile, error) {
	s := &snapshotStore{dir: v.file(snapshotsName)}
	names, err := s.namesLocked()
	if err != nil {
		return nil, ignoreMissing(err)
	}
	var out []SnapshotFile
	for _, name := range names {
		path := s.dir.Join(name, snapshotStateName)
		f := SnapshotFile{Path: path.String()}
		m, err := s.readMeta(name)
		f.Err = err
		if err == nil {
			f.Meta = m.Raft
			state, err := openVerified(path, m)
			f.Err = err
			if err == nil {
				_ = state.Close()
			}
		}
		f.Meta.ID = name
		out = append(out, f)
	}
	return out, nil
}

// WithView calls read with a View of dir and closes it afterwards.
func WithView(dir string, read func(*View) error) error {
	v, err := OpenView(dir)
	if err != nil {
		return err
	}
	return errors.Join(read(v), v.Close())
}

// DecodeConfiguration decodes a configuration entry. Unlike raft's function it returns an empty configuration for
// malformed data instead of panicking, so that a tool can show the rest of the log.
func DecodeConfiguration(data []byte) (c raft.Configuration) {
	defer func() { _ = recover() }()
	return raft.DecodeConfiguration(data)
}

// SnapshotFile describes a snapshot found by a View. Path is the path of its state file.
type SnapshotFile struct {
	Meta raft.SnapshotMeta
	Path string
	Err  error // nil if the snapshot is intact
}
