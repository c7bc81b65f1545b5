// Package dirfd reaches the files of a directory through its descriptor, so that a process stays in the directory that
// it opened when a volume is mounted over it or it is renamed. It also tells whether the directory is still in its
// place, and still has its files.
//
// os.Root works by descriptor too, but refuses symbolic links that lead out of the directory, and operators use those
// to put a folder on another disk.
//
// Everything here is safe for concurrent use.
package dirfd

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Path names a file or folder in a Root. It is no string, so that it cannot be given to package os by mistake.
type Path struct {
	root *Root  // nil for a path from ByName
	name string // relative to root
}

// ByName returns a Path that is looked up anew at each use, as package os does. It is for tools.
func ByName(path string) Path { return Path{name: resolveParents(path)} }

// String returns the name for messages. It may lead to another file by now.
func (p Path) String() string {
	if p.root == nil {
		return p.name
	}
	return filepath.Join(p.root.name, p.name)
}

// Join returns a path below p.
func (p Path) Join(names ...string) Path {
	return Path{p.root, filepath.Join(p.name, filepath.Join(names...))}
}

// Dir returns the folder that holds p. A Root is its own folder.
func (p Path) Dir() Path { return Path{p.root, filepath.Dir(p.name)} }

// Base returns the last element of p.
func (p Path) Base() string { return filepath.Base(p.name) }

// WithSuffix returns the path beside p whose name ends in suffix.
func (p Path) WithSuffix(suffix string) Path { return Path{p.root, p.name + suffix} }

// call runs a system call with the descriptor that p is relative to.
func (p Path) call(op string, systemCall func(dir int) error) error {
	var err error
	run := func(dir int) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = systemCall(dir)
		}
	}
	if p.root == nil {
		run(unix.AT_FDCWD)
	} else if p.root.conn.Control(func(dir uintptr) { run(int(dir)) }) != nil {
		err = fs.ErrClosed
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: p.String(), Err: err}
	}
	return nil
}

// change is call for a system call that changes something. After KeepOwner, asGuest takes its place.
func (p Path) change(op string, systemCall func(dir int) error, asGuest func(*guest) error) error {
	if err := p.root.CheckAnchors(); err != nil {
		return err
	}
	if g := p.guest(); g != nil {
		return asGuest(g)
	}
	if i := interceptor.Load(); i != nil {
		return (*i).Change(p.String(), func() error { return p.call(op, systemCall) })
	}
	return p.call(op, systemCall)
}

// Open is os.Open.
func (p Path) Open() (*os.File, error) { return p.OpenFile(os.O_RDONLY, 0) }

// OpenFile is os.OpenFile.
func (p Path) OpenFile(flag int, perm fs.FileMode) (f *os.File, err error) {
	open := func(dir int) error {
		fd, err := unix.Openat(dir, p.name, flag|unix.O_CLOEXEC, uint32(perm.Perm()))
		if err == nil {
			f = os.NewFile(uintptr(fd), p.String())
		}
		return err
	}
	openAsGuest := func(g *guest) (err error) {
		f, err = g.openFile(p.name, flag, perm.Perm())
		return err
	}
	switch g := p.guest(); {
	case flag != os.O_RDONLY:
		err = p.change("open", open, openAsGuest)
	case g != nil:
		err = openAsGuest(g)
	default:
		err = p.call("open", open)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ReadHead returns the first bytes of a file.
func (p Path) ReadHead(bytesMax int64) ([]byte, error) {
	f, err := p.Open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, bytesMax))
}

// Info describes a file or folder.
type Info struct {
	Size      int64
	DiskBytes int64 // allocated
	IsDir     bool
	IsRegular bool
	id        fileID
}

// fileID tells files apart. It is only sure to stay the same while the file is open.
type fileID struct{ device, inode uint64 }

// Stat describes what p leads to.
func (p Path) Stat() (Info, error) { return p.stat(0) }

// Lstat does not follow a symbolic link at the end of p.
func (p Path) Lstat() (Info, error) { return p.stat(unix.AT_SYMLINK_NOFOLLOW) }

func (p Path) stat(flags int) (Info, error) {
	var st unix.Stat_t
	err := p.call("stat", func(dir int) error { return unix.Fstatat(dir, p.name, &st, flags) })
	kind := st.Mode & unix.S_IFMT
	return Info{
		Size: st.Size, DiskBytes: st.Blocks * 512, IsDir: kind == unix.S_IFDIR, IsRegular: kind == unix.S_IFREG,
		id: fileID{uint64(st.Dev), st.Ino},
	}, err
}

// Exists reports whether Stat succeeds.
func (p Path) Exists() bool {
	_, err := p.Stat()
	return err == nil
}

// Is reports whether p leads to an open file.
func (p Path) Is(f *os.File) bool {
	named, err := p.Stat()
	if err != nil {
		return false
	}
	id, err := idOf(f)
	return err == nil && id == named.id
}

func idOf(f *os.File) (fileID, error) {
	info, err := f.Stat()
	if err != nil {
		return fileID{}, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return fileID{uint64(st.Dev), st.Ino}, nil
}

// Statfs describes the file system that holds p. It needs no free descriptor for a Root or an anchor.
func (p Path) Statfs(st *syscall.Statfs_t) error {
	if p.root == nil {
		return syscall.Statfs(p.name, st)
	}
	f := p.root.held(p.name)
	if f == nil {
		var err error
		if f, err = p.Open(); err != nil {
			return err
		}
		defer f.Close()
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) { err = syscall.Fstatfs(int(fd), st) })
	return errors.Join(closed, err)
}

// Entry is fs.DirEntry without Info, which would look the file up by its name.
type Entry interface {
	Name() string
	IsDir() bool
	Type() fs.FileMode
}

// ReadDir lists a folder, sorted by name.
func (p Path) ReadDir() ([]Entry, error) {
	f, err := p.Open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	found, err := f.ReadDir(-1)
	entries := make([]Entry, len(found))
	for i, e := range found {
		entries[i] = e
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, err
}

// Mkdir creates a folder that only its owner may use.
func (p Path) Mkdir() error {
	return p.change("mkdir",
		func(dir int) error { return unix.Mkdirat(dir, p.name, 0o700) },
		func(g *guest) error { return g.mkdir(p.name) })
}

// EnsureDir is Mkdir for a folder that may exist.
func (p Path) EnsureDir() error {
	if info, err := p.Stat(); err == nil && info.IsDir {
		return nil
	}
	return p.Mkdir()
}

// Rename is os.Rename. Both paths must be of one Root.
func (p Path) Rename(to Path) error {
	if p.root != to.root {
		return &os.LinkError{Op: "rename", Old: p.String(), New: to.String(), Err: unix.EXDEV}
	}
	p.Release()
	return p.change("rename",
		func(dir int) error { return unix.Renameat(dir, p.name, dir, to.name) },
		func(g *guest) error { return g.explain(g.within.Rename(p.name, to.name)) })
}

// Link is os.Link. Both paths must be of one Root.
func (p Path) Link(to Path) error {
	if p.root != to.root {
		return &os.LinkError{Op: "link", Old: p.String(), New: to.String(), Err: unix.EXDEV}
	}
	return p.change("link",
		func(dir int) error { return unix.Linkat(dir, p.name, dir, to.name, 0) },
		func(g *guest) error { return g.explain(g.within.Link(p.name, to.name)) })
}

// Remove deletes a file.
func (p Path) Remove() error { return p.unlink(0) }

func (p Path) unlink(flags int) error {
	p.Release()
	return p.change("remove",
		func(dir int) error { return unix.Unlinkat(dir, p.name, flags) },
		func(g *guest) error { return g.explain(g.within.Remove(p.name)) })
}

// RemoveAll is os.RemoveAll.
func (p Path) RemoveAll() error {
	info, err := p.Lstat()
	switch {
	case err != nil:
	case info.IsDir:
		err = p.removeFolder()
	default:
		err = p.Remove()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (p Path) removeFolder() error {
	entries, err := p.ReadDir()
	for _, e := range entries {
		err = errors.Join(err, p.Join(e.Name()).RemoveAll())
	}
	if err != nil {
		return err
	}
	return p.unlink(unix.AT_REMOVEDIR)
}
