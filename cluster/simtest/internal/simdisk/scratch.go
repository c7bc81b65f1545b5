package simdisk

import (
	"bytes"
	"sync"

	"github.com/redoubtdb/redoubt/fsm"
)

// Scratch implements cluster.Storage.
func (d *Disk) Scratch() (fsm.ScratchFile, error) { return &scratchFile{d: d}, nil }

// scratchFile cannot grow beyond the disk's free space. It takes none from the log, because a real one is freed by the
// garbage collector, whose timing no seed controls.
type scratchFile struct {
	d    *Disk
	mu   sync.Mutex
	data []byte
}

func (f *scratchFile) WriteAt(b []byte, at int64) (int, error) {
	end := int(at) + len(b)
	if free, _, _ := f.d.DiskSpace(); uint64(end) > free {
		return 0, errNoSpace
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.data = append(f.data, make([]byte, max(0, end-len(f.data)))...)
	return copy(f.data[at:], b), nil
}

func (f *scratchFile) ReadAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bytes.NewReader(f.data).ReadAt(b, at)
}
