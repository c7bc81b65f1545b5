package powerfs

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Image is what one power cut leaves.
type Image struct {
	lost    []string
	folders []string // sorted
	files   map[string][]byte
}

// String says what the cut has taken.
func (im Image) String() string { return fmt.Sprintf("a power cut that loses %q", im.lost) }

var seed = maphash.MakeSeed()

// Hash is the same for images with the same files, of which a test needs to try only one.
func (im Image) Hash() uint64 {
	sum := maphash.String(seed, fmt.Sprintf("%q", im.folders))
	for path, content := range im.files {
		sum += maphash.Comparable(seed, [2]uint64{maphash.String(seed, path), maphash.Bytes(seed, content)})
	}
	return sum
}

// Write fills an empty directory with the image.
func (im Image) Write(t testing.TB, dir string) {
	for _, path := range im.folders {
		testenv.Must(t, os.Mkdir(filepath.Join(dir, path), 0o700))
	}
	for path, content := range im.files {
		testenv.Must(t, os.WriteFile(filepath.Join(dir, path), content, 0o600))
	}
}

// unsynced is one thing that a cut may take: the content of a file, or else a change.
type unsynced struct {
	file    fileID // rootID for a change
	content []byte // what is left of the file
	change  int    // an index of Moment.changes
	what    string
}

// loss is all that one cut takes.
type loss []unsynced

// Synced returns the image that has nothing but what was synced.
func (m Moment) Synced() Image { return m.image(m.unsynced()) }

// Undermined is Synced, except that it keeps all changes of names since Resume. It shows whether a process has built on
// something that the killed one had not synced.
func (m Moment) Undermined() Image {
	return m.image(slices.DeleteFunc(m.unsynced(), func(u unsynced) bool { return u.file == rootID && u.change >= m.resumed }))
}

// Cuts returns the images that lose all that was not synced, nothing, each thing alone, all but each thing, and some
// sectors of each file. Some may be equal.
func (m Moment) Cuts() []Image {
	all := m.unsynced()
	images := []Image{m.image(all)}
	if len(all) > 0 {
		images = append(images, m.image(loss{}))
	}
	for i, u := range all {
		if len(all) > 1 {
			images = append(images, m.image(loss{u}), m.image(slices.Concat(all[:i], all[i+1:])))
		}
		for _, torn := range m.tears(u) {
			images = append(images, m.image(loss{torn}))
		}
	}
	return images
}

func (m Moment) unsynced() (all loss) {
	reachable := m.names.places()
	reachable[rootID] = place{}
	for i, c := range m.changes {
		if c.fromUnsynced || c.toUnsynced {
			all = append(all, unsynced{change: i, what: c.String()})
		}
	}
	for _, u := range all { // A change that is lost may bring a file back.
		c := m.changes[u.change]
		reachable[c.id] = cmp.Or(reachable[c.id], c.from)
		reachable[c.replaces] = cmp.Or(reachable[c.replaces], c.to)
	}
	// A folder that is durably gone is never synced again, and what became of its names does not matter.
	all = slices.DeleteFunc(all, func(u unsynced) bool {
		_, from := reachable[m.changes[u.change].from.folder]
		_, to := reachable[m.changes[u.change].to.folder]
		return !from || !to
	})
	for _, id := range slices.Sorted(maps.Keys(reachable)) {
		if f := m.files[id]; !bytes.Equal(f.cached, f.stored) {
			all = append(all, unsynced{file: id, content: f.stored, what: "the writes to " + reachable[id].name})
		}
	}
	return all
}

const sectorBytes = 512

// tears returns a file at its new length, without the first, the middle or the last of the sectors that have changed.
func (m Moment) tears(u unsynced) (torn []unsynced) {
	f := m.files[u.file]
	old := slices.Collect(slices.Chunk(resized(f.stored, len(f.cached)), sectorBytes))
	var changed []int
	for i, sector := range old {
		if !bytes.HasPrefix(f.cached[i*sectorBytes:], sector) {
			changed = append(changed, i)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	for _, i := range slices.Compact([]int{changed[0], changed[len(changed)/2], changed[len(changed)-1]}) {
		content := bytes.Clone(f.cached)
		copy(content[i*sectorBytes:], old[i])
		torn = append(torn, unsynced{file: u.file, content: content, what: fmt.Sprintf("sector %d of %s", i, u.what)})
	}
	return torn
}

func (m Moment) image(lost loss) Image {
	im := Image{files: map[string][]byte{}}
	contents, undone := map[fileID][]byte{}, map[int]bool{}
	for _, u := range lost {
		im.lost = append(im.lost, u.what)
		if u.file == rootID {
			undone[u.change] = true
		} else {
			contents[u.file] = u.content
		}
	}
	for path, id := range m.namesWithout(undone).paths() {
		switch content, harmed := contents[id]; {
		case m.files[id].isDir:
			im.folders = append(im.folders, path)
		case harmed:
			im.files[path] = content
		default:
			im.files[path] = m.files[id].cached
		}
	}
	slices.Sort(im.folders)
	return im
}

// namesWithout returns the names if some changes are undone. The changes of one name reach the disk in order, so one
// that is kept also keeps those before it.
func (m Moment) namesWithout(undone map[int]bool) names {
	left, settled := names{}, map[place]bool{}
	for i, c := range slices.Backward(m.changes) {
		if undone[i] && !settled[c.from] && !settled[c.to] {
			continue
		}
		if c.to.name != "" && !settled[c.to] {
			left[c.to] = c.id
		}
		settled[c.from], settled[c.to] = c.from.name != "", c.to.name != ""
	}
	return left
}
