// Package powerfs shows what a power cut could leave of a real directory.
//
// A Disk looks at the directory at each sync and each change of a name that goes through package dirfd, and records a
// Moment. It promises as little as a file system may:
//
//   - The content and length of a file are durable once the file is synced. Until then any of its sectors may be old.
//   - A new name, a rename or a removal is durable once the folders that it concerns are synced. Until then it may be
//     lost, although later changes of other names are kept. A rename is never half done.
//   - What a failed sync should have written can still be read, but no later sync writes it.
//
// Links are not supported.
package powerfs

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Disk follows one directory. It is safe for concurrent use.
type Disk struct {
	t   testing.TB
	dir string

	mu      sync.Mutex
	ids     map[uint64]fileID // by inode
	open    []*os.File        // keep their inodes from being used again
	now     Moment
	past    []Moment
	syncErr error
}

// New follows a directory until Close or the end of the test. What is in it counts as durable. So does, at all times,
// the content of the files whose base names match one of the trusted patterns.
func New(t testing.TB, dir string, trusted ...string) *Disk {
	d := follow(t, dir, Moment{trusted: trusted, files: []file{rootID: {isDir: true}}})
	d.scan()
	for id := range d.now.files {
		d.now.sync(fileID(id))
	}
	return d
}

// Resume fills an empty directory as a process that is killed at this moment leaves it. All can be read, but what was
// not synced can still be lost.
func (m Moment) Resume(t testing.TB, dir string) *Disk {
	m.image(loss{}).Write(t, dir)
	m.resumed = len(m.changes)
	d := follow(t, dir, m.clone())
	for path, id := range m.names.paths() {
		d.pin(filepath.Join(dir, path), id)
	}
	return d
}

func follow(t testing.TB, dir string, now Moment) *Disk {
	d := &Disk{t: t, dir: filepath.Clean(dir), ids: map[uint64]fileID{}, now: now}
	d.pin(dir, rootID)
	disks.Store(d.dir, d)
	dirfd.Intercept(interceptor{})
	t.Cleanup(d.Close)
	return d
}

// Close stops following the directory.
func (d *Disk) Close() {
	disks.CompareAndDelete(d.dir, d)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.open {
		_ = f.Close() // It was only read.
	}
	d.open, d.past, d.now = nil, nil, Moment{}
}

// FailSyncs makes all syncs fail with err, until it is called with nil.
func (d *Disk) FailSyncs(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncErr = err
}

// Now returns the present moment.
func (d *Disk) Now() Moment {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.scan()
	return d.now.clone()
}

// Moments returns the moments since its last call. The last one is the present.
func (d *Disk) Moments() []Moment {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record()
	past := d.past
	d.past = nil
	return past
}

func (d *Disk) record() {
	d.scan()
	if len(d.past) == 0 || d.past[len(d.past)-1].version != d.now.version {
		d.past = append(d.past, d.now.clone())
	}
}

func inode(info fs.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }

func (d *Disk) pin(path string, id fileID) {
	f, err := os.Open(path)
	testenv.Must(d.t, err)
	d.open = append(d.open, f)
	info, err := f.Stat()
	testenv.Must(d.t, err)
	d.ids[inode(info)] = id
}

// scan brings d.now up to date with the directory.
func (d *Disk) scan() {
	found := names{}
	d.scanFolder(d.dir, rootID, found)
	if !maps.Equal(found, d.now.names) {
		d.now.setNames(found)
	}
}

func (d *Disk) scanFolder(dir string, folder fileID, found names) {
	entries, err := os.ReadDir(dir)
	testenv.Must(d.t, err)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := e.Info()
		testenv.Must(d.t, err)
		id, known := d.ids[inode(info)]
		if !known {
			id = fileID(len(d.now.files))
			d.now.files = append(d.now.files, file{isDir: e.IsDir()})
			d.pin(path, id)
		}
		found[place{folder, e.Name()}] = id
		if e.IsDir() {
			d.scanFolder(path, id, found)
		} else {
			d.scanFile(path, &d.now.files[id])
		}
	}
}

func (d *Disk) scanFile(path string, f *file) {
	content := testenv.ReadFile(d.t, path)
	if bytes.Equal(content, f.cached) {
		return
	}
	f.cached = content
	d.now.version++
	matches := func(pattern string) bool {
		ok, _ := filepath.Match(pattern, filepath.Base(path))
		return ok
	}
	if slices.ContainsFunc(d.now.trusted, matches) {
		f.stored, f.clean = content, content
	}
}

// disks has each *Disk under its directory.
var disks sync.Map

func diskOf(path string) *Disk {
	for path = filepath.Clean(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		if d, ok := disks.Load(path); ok {
			return d.(*Disk)
		}
	}
	return nil
}

type interceptor struct{}

func (interceptor) Change(path string, call func() error) error {
	if d := diskOf(path); d != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.record()
	}
	return call()
}

func (interceptor) Sync(f *os.File, call func(*os.File) error) error {
	d := diskOf(f.Name())
	if d == nil {
		return call(f)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.record()
	switch id, known := d.ids[inode(info)]; {
	case !known: // It has never had a name.
	case d.syncErr != nil:
		d.now.files[id].clean = d.now.files[id].cached
	default:
		d.now.sync(id)
	}
	return d.syncErr
}
