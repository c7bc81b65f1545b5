package simdisk

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"slices"
)

// WriteCache implements cluster.Storage.
func (d *Disk) WriteCache(name string, write func(io.Writer) error) error {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hints.cache == nil {
		d.hints.cache = map[string][]byte{}
	}
	d.hints.cache[name] = content.Bytes()
	return nil
}

// OpenCache implements cluster.Storage.
func (d *Disk) OpenCache(name string) (io.ReadCloser, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	content, found := d.hints.cache[name]
	if !found {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

// PruneCache implements cluster.Storage.
func (d *Disk) PruneCache(keep []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.hints.cache, func(name string, _ []byte) bool { return !slices.Contains(keep, name) })
}

// cacheAfterCrashLocked returns the files of the cache, of which a third have lost their end. None was ever synced.
func (d *Disk) cacheAfterCrashLocked() map[string][]byte {
	left := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(d.hints.cache)) {
		left[name] = d.hints.cache[name]
		if d.rng.IntN(3) == 0 {
			left[name] = left[name][:d.rng.IntN(len(left[name])+1)]
		}
	}
	return left
}
