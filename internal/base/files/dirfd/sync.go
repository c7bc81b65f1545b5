package dirfd

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// Interceptor lets a test follow what has reached the disk (internal/testkit/powerfs). Each method is given the system
// call that it stands in for.
type Interceptor interface {
	Sync(f *os.File, call func(*os.File) error) error
	// Change is for the calls that may create, rename or remove a path.
	Change(path string, call func() error) error
}

var interceptor atomic.Pointer[Interceptor]

// Intercept sends the syncs and changes of the whole process through i. It is for tests.
func Intercept(i Interceptor) { interceptor.Store(&i) }

// Sync makes the content of a file durable, or the names in a folder. Use it in place of f.Sync, which the tests of
// power cuts cannot see.
func Sync(f *os.File) error { return SyncWith(f, (*os.File).Sync) }

// SyncWith is Sync by another system call, such as fdatasync.
func SyncWith(f *os.File, call func(*os.File) error) error {
	if i := interceptor.Load(); i != nil {
		return (*i).Sync(f, call)
	}
	return call(f)
}

// Sync opens a file or folder and syncs it.
func (p Path) Sync() error {
	f, err := p.Open()
	if err != nil {
		return err
	}
	return errors.Join(Sync(f), f.Close())
}

// MakeDirs is os.MkdirAll for folders that only their owner may use, and that survive a power cut. It also syncs the
// name of the last folder that exists, because the process that made it may have been killed before it did.
func MakeDirs(path string) error {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && path != "." {
		parent, _ := filepath.Split(strings.TrimRight(path, "/")) // filepath.Dir would misread "link/..".
		if err := MakeDirs(cmp.Or(parent, ".")); err != nil {
			return err
		}
		err = os.Mkdir(path, 0o700)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncName(path)
}

// syncName makes the name of a folder durable.
func syncName(path string) error {
	own, err := Path{name: path}.Stat()
	if err != nil {
		return err
	}
	parent := Path{name: path + "/.."}
	if above, err := parent.Stat(); err != nil || above.id.device != own.id.device {
		return nil // The parent of a mount point may be on a file system that cannot sync.
	}
	if err := parent.Sync(); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil // An unreadable parent cannot be synced, but the kernel will write it back soon.
}
