package dirfd

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

var (
	// ErrLost means that a file which the process relies on was deleted or replaced by someone else.
	ErrLost = errors.New("was deleted or replaced")
	// ErrElsewhere means that the name under which a Root was opened leads into another directory.
	ErrElsewhere = errors.New("now leads to another directory")
	// ErrMoved means that the name leads nowhere, because the directory or one above it was renamed.
	ErrMoved = errors.New("no longer exists")
)

// Root is an open directory.
type Root struct {
	name  string
	file  *os.File
	conn  syscall.RawConn // of file
	guest *guest          // see KeepOwner
	// absolute is where the next process would look for the directory, and above has the folders on the way there.
	absolute string
	above    map[string]fileID

	mu       sync.Mutex // guards the fields below; never held during a system call
	anchors  map[string]*os.File
	checks   []func() error // see AnchorBy
	required map[string]*requirement
}

// requirement is a file that must stay. If it is open, it must also stay the same.
type requirement struct {
	name string
	open bool
	id   fileID
}

// Open opens an existing directory.
func Open(name string) (*Root, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	r := &Root{
		name: resolveParents(name), file: f, absolute: name, above: make(map[string]fileID),
		anchors: make(map[string]*os.File), required: make(map[string]*requirement),
	}
	if r.conn, err = f.SyscallConn(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	// A process may be unable to search the folders above its working directory.
	if absolute, err := Abs(name); err == nil && ByName(absolute).Exists() {
		r.absolute = absolute
	}
	for _, folder := range foldersAbove(r.absolute) {
		if info, err := ByName(folder).Stat(); err == nil {
			r.above[folder] = info.id
		}
	}
	return r, nil
}

// foldersAbove lists the folders on the way to path, the nearest first.
func foldersAbove(path string) (folders []string) {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		folders = append(folders, path)
	}
	return folders
}

// Path returns the directory itself.
func (r *Root) Path() Path { return Path{r, "."} }

// Close makes all paths of the Root unusable. Files that were opened through them stay open.
func (r *Root) Close() error {
	err := r.file.Close()
	if r.guest != nil {
		err = errors.Join(err, r.guest.within.Close())
	}
	for _, f := range r.copyAnchors() {
		err = errors.Join(err, f.Close())
	}
	return err
}

// Anchor names a file or folder by which the directory's contents are recognized. Every change by name first checks
// the anchors and fails with ErrLost, so nothing is written into contents that were swapped, or into a volume that was
// mounted on a folder. The process must never remove an anchor.
func (p Path) Anchor() error {
	f, err := p.Open()
	if err != nil {
		return err
	}
	p.root.mu.Lock()
	defer p.root.mu.Unlock()
	p.root.anchors[p.name] = f
	return nil
}

// AnchorBy adds a check to the anchors, for contents that they cannot tell apart. A copy over the old files keeps their
// inodes, for example. Any goroutine may call check, which must change nothing.
func (r *Root) AnchorBy(check func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks = append(r.checks, check)
}

// Require has CheckFiles report it if p ceases to exist. That ends when the process itself removes or renames p, or a
// folder above it.
func (p Path) Require() { p.require(&requirement{name: p.name}) }

// RequireSame is Require for a file that the process keeps open, and which therefore must not be replaced either.
func (p Path) RequireSame() {
	info, err := p.Stat()
	p.require(&requirement{name: p.name, open: err == nil, id: info.id})
}

func (p Path) require(q *requirement) {
	if p.root == nil {
		return
	}
	p.root.mu.Lock()
	defer p.root.mu.Unlock()
	p.root.required[p.name] = q
}

// Release ends the requirements of p and of all below it.
func (p Path) Release() {
	if p.root == nil {
		return
	}
	below := p.name + string(filepath.Separator)
	p.root.mu.Lock()
	defer p.root.mu.Unlock()
	maps.DeleteFunc(p.root.required, func(name string, _ *requirement) bool {
		return name == p.name || strings.HasPrefix(name, below)
	})
}

// held returns the open file of the Root or of an anchor, or nil.
func (r *Root) held(name string) *os.File {
	if name == "." {
		return r.file
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.anchors[name]
}

func (r *Root) copyAnchors() map[string]*os.File {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.anchors)
}

// CheckAnchors returns the error with which a change by name would be refused now.
func (r *Root) CheckAnchors() error {
	if r == nil {
		return nil
	}
	for name, f := range r.copyAnchors() {
		id, err := idOf(f)
		if !r.holds(&requirement{name: name, open: err == nil, id: id}) {
			return r.lost(name)
		}
	}
	r.mu.Lock()
	checks := r.checks
	r.mu.Unlock()
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// CheckFiles is CheckAnchors, and also returns ErrLost if a required file is gone.
func (r *Root) CheckFiles() error {
	if err := r.CheckAnchors(); err != nil {
		return err
	}
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.required))
	r.mu.Unlock()
	for _, q := range all {
		if !r.holds(q) && r.stillRequires(q) {
			return r.lost(q.name)
		}
	}
	return nil
}

// stillRequires is false if the process has removed the file while it was being checked.
func (r *Root) stillRequires(q *requirement) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.required[q.name] == q
}

// holds is false only if the file was seen to be gone. An error of the disk shows nothing.
func (r *Root) holds(q *requirement) bool {
	info, err := Path{r, q.name}.Stat()
	if err != nil {
		return !isGone(err)
	}
	return !q.open || info.id == q.id
}

func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

func (r *Root) lost(name string) error {
	return fmt.Errorf("%s %w", filepath.Join(r.absolute, name), ErrLost)
}

// CheckName returns ErrElsewhere or ErrMoved if the next process would not find this directory under its name.
func (r *Root) CheckName() error {
	named, err := ByName(r.absolute).Stat()
	if isGone(err) {
		return r.whyNameless()
	}
	own, ownErr := idOf(r.file)
	if err != nil || ownErr != nil || named.id == own {
		return nil // An error of the disk or of permissions shows nothing.
	}
	return fmt.Errorf("%s %w", r.absolute, ErrElsewhere)
}

// whyNameless tells a renamed folder from a volume that was mounted or unmounted above the directory. In the second
// case the way to the directory ends in another folder than it used to pass.
func (r *Root) whyNameless() error {
	for _, folder := range foldersAbove(r.absolute) {
		info, err := ByName(folder).Stat()
		if err != nil {
			continue
		}
		if was, known := r.above[folder]; known && was != info.id {
			return fmt.Errorf("%s %w", folder, ErrElsewhere)
		}
		break
	}
	return fmt.Errorf("%s %w", r.absolute, ErrMoved)
}
