package nodesim

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/redoubtdb/redoubt/cluster/storage"
)

// volume is the disk of a node, or a copy of it.
type volume struct {
	path string
	// rewound is set while the volume lacks something that its node had promised to keep.
	rewound bool
	// flagged has the operator pass --old-copy for as long as the volume is rewound.
	flagged bool
	// beforeOthers is set on a copy from before the first node had a second member, until the copy is put back.
	beforeOthers bool
	// damaged is set if a byte was changed. The node may have replaced that file since.
	damaged bool
	// hasNotes is set if the operator keeps a file at notesPath.
	hasNotes bool
	// calls counts the moments at which a cluster was calling the node while it was empty.
	calls int
	// reminders counts the moments in a row at which the node led alone while a member that it has forgotten called it.
	reminders int
	// withdrawnFrom is the cluster in which the node has found out that it is an old copy.
	withdrawnFrom string
}

func (v *volume) notesPath() string { return filepath.Join(v.path, "notes.tmp") }

func (w *world) newPath() string { return filepath.Join(w.root, fmt.Sprint(w.volumesMade.Add(1))) }

func (w *world) newVolume() *volume {
	path := w.newPath()
	w.must(os.Mkdir(path, 0o700))
	return &volume{path: path}
}

// copyOf copies a volume. If a process uses it, the caller must have stopped the world.
func (w *world) copyOf(v *volume) *volume {
	c := *v
	c.path = w.newVolume().path
	w.must(os.CopyFS(c.path, os.DirFS(v.path)))
	return &c
}

// moveVolume renames a volume, which stands in for a mount. Open files stay with it.
func (w *world) moveVolume(v *volume, path string) {
	w.must(os.Rename(v.path, path))
	v.path = path
}

func (w *world) deleteVolume(v *volume, onlyContents bool) {
	doomed := []string{v.path}
	if onlyContents {
		doomed, _ = filepath.Glob(filepath.Join(v.path, "*")) // The pattern is valid.
	}
	for _, path := range doomed {
		w.must(os.RemoveAll(path))
	}
}

// digest changes with the name or the contents of any file.
func (v *volume) digest() string {
	sum := sha256.New()
	_ = fs.WalkDir(os.DirFS(v.path), ".", func(name string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(filepath.Join(v.path, name)) // A folder has only its name.
		fmt.Fprintf(sum, "%q %d ", name, len(data))
		sum.Write(data)
		return nil
	})
	return string(sum.Sum(nil))
}

// isDamaged reports whether the log or the newest snapshot is. If a process uses the volume, the world must be stopped.
func (v *volume) isDamaged() bool {
	if !v.damaged {
		return false
	}
	view, err := storage.OpenLiveView(v.path)
	if err != nil {
		return false
	}
	if snapshots, _ := view.Snapshots(); len(snapshots) > 0 && snapshots[0].Err != nil {
		return true
	}
	return view.Log(0, func(storage.LogEntry) bool { return true }) != nil
}

// identity is the zero value if the volume is empty or damaged.
func (v *volume) identity() (id storage.Identity) {
	if view, err := storage.OpenLiveView(v.path); err == nil {
		id, _ = view.Identity()
	}
	return id
}

// committed is 0 if the volume's node has not saved a commit index.
func (v *volume) committed() uint64 {
	view, err := storage.OpenLiveView(v.path)
	if err != nil {
		return 0
	}
	return view.Committed()
}

// differsFrom reports whether v is another node's volume, or has come less far or further than other.
func (v *volume) differsFrom(other *volume) bool {
	instance, committed := v.identity().Instance, v.committed()
	if instance != other.identity().Instance {
		return instance != ""
	}
	return committed != 0 && other.committed() != 0 && committed != other.committed()
}

// keyPattern matches the keys of the clients, which snapshots and log entries hold uncompressed.
var keyPattern = regexp.MustCompile(`w:\d{5}`)

// keySet is a set of the clients' keys.
type keySet map[string]bool

func (s keySet) addFrom(data []byte) {
	for _, key := range keyPattern.FindAll(data, -1) {
		s[string(key)] = true
	}
}

// and returns the keys that are in both sets.
func (s keySet) and(other keySet) keySet {
	both := make(keySet)
	for key := range s {
		if other[key] {
			both[key] = true
		}
	}
	return both
}

// keys returns those with which a node would start on the volume.
func (v *volume) keys() keySet {
	keys := make(keySet)
	addKeysOfDirectory(v.path, keys)
	return keys
}

// addKeys adds the keys that the tools can read from the volume, including the data that its node has set aside.
func (v *volume) addKeys(keys keySet) {
	_ = fs.WalkDir(os.DirFS(v.path), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			addKeysOfDirectory(filepath.Join(v.path, name), keys)
		}
		return nil
	})
}

func addKeysOfDirectory(path string, keys keySet) {
	view, err := storage.OpenLiveView(path)
	if err != nil {
		return
	}
	// What is damaged holds nothing, so errors do not matter.
	_ = view.Log(0, func(e storage.LogEntry) bool { keys.addFrom(e.Data); return true })
	snapshots, _ := view.Snapshots()
	for _, s := range snapshots {
		data, _ := os.ReadFile(s.Path)
		keys.addFrom(data)
	}
}

// unpack returns the volumes in a gzipped tar file by the names of their folders.
func (w *world) unpack(archive []byte) map[string]*volume {
	z, err := gzip.NewReader(bytes.NewReader(archive))
	w.must(err)
	volumes, root := make(map[string]*volume), w.newVolume().path
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if err == io.EOF {
			return volumes
		}
		w.must(err)
		path := filepath.Join(root, h.Name)
		if h.Typeflag == tar.TypeDir {
			w.must(os.MkdirAll(path, 0o700))
			if filepath.Dir(path) == root {
				volumes[filepath.Base(path)] = &volume{path: path}
			}
			continue
		}
		data, err := io.ReadAll(files)
		w.must(err)
		w.must(os.WriteFile(path, data, 0o600))
	}
}
