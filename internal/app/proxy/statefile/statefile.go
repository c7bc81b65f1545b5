// Package statefile keeps the members that a proxy has learnt across its restarts (docs/adr/0092). The format is in
// docs/internals/FORMATS.md.
//
// A file belongs to one list of nodes, and is named after that list. So proxies of different clusters can share a
// folder, and a proxy whose list has changed finds no file. The file is only a hint: a proxy works without it, and
// verifies each address in it. One goroutine at a time may use a File.
package statefile

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

const (
	version = 1
	// fileBytesMax has room for thousands of members.
	fileBytesMax = 256 << 10
	prefix       = "members-"
	suffix       = ".json"
)

// Owner has the flags that tell one proxy from another.
type Owner struct {
	// Nodes and TLS decide which file is the proxy's. With TLS, the members have other ports.
	Nodes []string `json:"nodes"`
	TLS   bool     `json:"tls"`
	// Listen shows which files the same proxy has written with other Nodes.
	Listen []string `json:"listen"`
}

func (o Owner) fileName() string {
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %t", slices.Sorted(slices.Values(o.Nodes)), o.TLS))
	return fmt.Sprintf("%s%x%s", prefix, digest[:8], suffix)
}

type content struct {
	Version int `json:"version"`
	Owner
	Shards []members.Roster `json:"shards"`
}

// File is the memory of one proxy.
type File struct {
	path  string
	owner Owner
	saved []byte // is what the last successful Save has written
}

// Open fails unless files can be created in dir. A file that cannot be replaced would go on naming a cluster that the
// proxy has left long ago, so it must not be read either.
func Open(dir string, owner Owner) (*File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	probe, err := os.CreateTemp(dir, ".probe-")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return nil, err
	}
	return &File{path: filepath.Join(dir, owner.fileName()), owner: owner}, nil
}

// Load returns nothing, and no error, if there is no file yet.
func (f *File) Load() ([]members.Roster, error) {
	c, err := read(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return c.Shards, err
}

func read(path string) (content, error) {
	file, err := os.Open(path)
	if err != nil {
		return content{}, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, fileBytesMax))
	if err != nil {
		return content{}, err
	}
	var c content
	switch err := json.Unmarshal(textfile.Decode(data), &c); {
	case err != nil:
		return content{}, fmt.Errorf("%s is damaged: %w", path, err)
	case c.Version != version:
		return content{}, fmt.Errorf("%s has version %d, and this release reads version %d", path, c.Version, version)
	case c.fileName() != filepath.Base(path):
		return content{}, fmt.Errorf("%s was written for other --nodes", path)
	}
	return c, nil
}

// Save replaces the file atomically, unless nothing has changed.
func (f *File) Save(shards []members.Roster) error {
	data, err := json.MarshalIndent(content{Version: version, Owner: f.owner, Shards: shards}, "", "  ")
	if err != nil || bytes.Equal(data, f.saved) {
		return err
	}
	err = atomicfile.Write(f.path, func(file *os.File) error {
		_, err := file.Write(data)
		return err
	})
	if err == nil {
		f.saved = data
	}
	return err
}

// Remove deletes the file, which works even on a full disk.
func (f *File) Remove() error {
	f.saved = nil
	if err := os.Remove(f.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// RemoveFormer deletes the files that a proxy with the same listeners has written for other nodes.
func (f *File) RemoveFormer() error {
	entries, err := os.ReadDir(filepath.Dir(f.path))
	for _, entry := range entries {
		path := filepath.Join(filepath.Dir(f.path), entry.Name())
		if path == f.path || !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), prefix) {
			continue
		}
		if c, unreadable := read(path); unreadable == nil && slices.Equal(c.Listen, f.owner.Listen) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
