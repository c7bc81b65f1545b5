package powerfs

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
)

// Moment is the state of a disk and its cache between two steps of a process.
type Moment struct {
	trusted []string
	version int      // rises with each difference
	files   []file   // by fileID
	names   names    // as the process sees them; replaced, never modified
	changes []change // all that have led to those names, in order
	resumed int      // how many of them came before Resume
}

// fileID stands for a file or folder, whatever its name is.
type fileID int

const rootID fileID = 0

// file has three contents, which are replaced and never modified.
type file struct {
	isDir  bool
	cached []byte // what a process reads
	stored []byte // what the disk surely has
	clean  []byte // what the kernel believes it to have, which differs after a failed sync
}

// place is a name in a folder. The zero value is nowhere.
type place struct {
	folder fileID
	name   string
}

type names map[place]fileID

// change creates, renames or removes a file.
type change struct {
	id       fileID
	from, to place
	replaces fileID // the file that a rename has overwritten, or else rootID
	// These say whether the folders of the two places have yet to be synced.
	fromUnsynced, toUnsynced bool
}

func (c change) String() string {
	switch {
	case c.from.name == "":
		return "the creation of " + c.to.name
	case c.to.name == "":
		return "the removal of " + c.from.name
	}
	return fmt.Sprintf("the rename of %s to %s", c.from.name, c.to.name)
}

func (m Moment) clone() Moment {
	m.files, m.changes = slices.Clone(m.files), slices.Clone(m.changes)
	return m
}

// setNames records the changes that lead to the names that were found.
func (m *Moment) setNames(found names) {
	was, is := m.names.places(), found.places()
	for id := range fileID(len(m.files)) {
		from, to := was[id], is[id]
		_, taken := found[from]
		overwritten := taken && to.name == "" // That is a part of the other file's rename.
		if from != to && !overwritten {
			m.changes = append(m.changes, change{id, from, to, m.names[to], from.name != "", to.name != ""})
		}
	}
	m.names = found
	m.version++
}

func (m *Moment) sync(id fileID) {
	for i, c := range m.changes {
		c.fromUnsynced = c.fromUnsynced && c.from.folder != id
		c.toUnsynced = c.toUnsynced && c.to.folder != id
		if c != m.changes[i] {
			m.changes[i] = c
			m.version++
		}
	}
	if f := &m.files[id]; f.isDirty() {
		f.stored, f.clean = f.writtenBack(), f.cached
		m.version++
	}
}

func (f file) isDirty() bool { return !bytes.Equal(f.cached, f.clean) }

// writtenBack returns what the disk has after a sync.
func (f file) writtenBack() []byte {
	if bytes.Equal(f.clean, f.stored) {
		return f.cached
	}
	content := resized(f.stored, len(f.cached))
	for i, b := range f.cached {
		if i >= len(f.clean) || b != f.clean[i] {
			content[i] = b
		}
	}
	return content
}

// resized returns a copy that is cut short or padded with zeros.
func resized(content []byte, size int) []byte {
	out := make([]byte, size)
	copy(out, content)
	return out
}

func (n names) places() map[fileID]place {
	places := make(map[fileID]place, len(n))
	for p, id := range n {
		places[id] = p
	}
	return places
}

// paths returns the files that can be reached from the root.
func (n names) paths() map[string]fileID {
	paths := make(map[string]fileID, len(n))
	var walk func(dir string, folder fileID)
	walk = func(dir string, folder fileID) {
		for p, id := range n {
			if p.folder == folder {
				path := filepath.Join(dir, p.name)
				paths[path] = id
				walk(path, id)
			}
		}
	}
	walk("", rootID)
	return paths
}
