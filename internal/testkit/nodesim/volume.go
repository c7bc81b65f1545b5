package nodesim

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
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
}

func (w *world) newVolume() *volume {
	path := filepath.Join(w.root, fmt.Sprint(w.volumesMade.Add(1)))
	w.must(os.Mkdir(path, 0o700))
	return &volume{path: path}
}

// copyOf copies a volume. If a process uses it, the caller must have stopped the world.
func (w *world) copyOf(v *volume) *volume {
	c := w.newVolume()
	c.rewound, c.flagged = v.rewound, v.flagged
	w.must(os.CopyFS(c.path, os.DirFS(v.path)))
	return c
}

// identity is the zero value if the volume is empty or damaged.
func (v *volume) identity() (id storage.Identity) {
	if view, err := storage.OpenLiveView(v.path); err == nil {
		id, _ = view.Identity()
	}
	return id
}

// keyPattern matches the keys of the clients, which snapshots and log entries hold uncompressed.
var keyPattern = regexp.MustCompile(`w:\d{5}`)

// addKeys adds the keys that the tools can read from the volume, including the data that its node has set aside.
func (v *volume) addKeys(keys map[string]bool) {
	_ = fs.WalkDir(os.DirFS(v.path), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			addKeysOfDirectory(filepath.Join(v.path, name), keys)
		}
		return nil
	})
}

func addKeysOfDirectory(path string, keys map[string]bool) {
	view, err := storage.OpenLiveView(path)
	if err != nil {
		return
	}
	add := func(data []byte) {
		for _, key := range keyPattern.FindAll(data, -1) {
			keys[string(key)] = true
		}
	}
	// What is damaged holds nothing, so errors do not matter.
	_ = view.Log(0, func(e storage.LogEntry) bool { add(e.Data); return true })
	snapshots, _ := view.Snapshots()
	for _, s := range snapshots {
		data, _ := os.ReadFile(s.Path)
		add(data)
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
