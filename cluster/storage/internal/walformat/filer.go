package walformat

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// entryReadBytes is how much is read for an entry before its size is known. A larger entry takes a second read.
const entryReadBytes = 8 << 10

// NewFiler is segment.NewFiler with cheaper reads. raft-wal v0.4.2 fills a pooled buffer of 64 KiB for each entry that
// it reads, however small, and a restart reads every entry three times. It has no option for the size of that buffer,
// but works with any.
func NewFiler(dir string, files types.VFS) *segment.Filer {
	filer := segment.NewFiler(dir, files)
	buffers := (*sync.Pool)(reflect.ValueOf(filer).Elem().FieldByName("bufPool").Addr().UnsafePointer())
	buffers.New = func() any { return make([]byte, entryReadBytes) }
	return filer
}
