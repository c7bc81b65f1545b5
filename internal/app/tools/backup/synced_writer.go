package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// syncIntervalBytes is how much is written between two syncs.
const syncIntervalBytes = 8 << 20

// syncedWriter syncs a large file incrementally. A single sync at the end could keep the disk busy for so long that a
// node with its log on the same disk misses heartbeats and the leader steps down.
type syncedWriter struct {
	file  *os.File
	dirty int
}

// Write implements io.Writer.
func (f *syncedWriter) Write(p []byte) (int, error) {
	n, err := f.file.Write(p)
	f.dirty += n
	if err == nil && f.dirty >= syncIntervalBytes {
		f.dirty = 0
		err = f.file.Sync()
	}
	return n, err
}

// WriteFile copies src to a file that appears under its name only once it is complete and on disk.
func WriteFile(ctx context.Context, path string, src io.Reader) error {
	return writeAtomically(ctx, path, func(ctx context.Context, w *syncedWriter) error {
		for ctx.Err() == nil {
			if _, err := io.CopyN(w, src, syncIntervalBytes); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// writeAtomically has write fill a temporary file next to path, and renames that file once it is complete and synced. A
// failure or Ctrl-C removes it.
func writeAtomically(ctx context.Context, path string, write func(context.Context, *syncedWriter) error) error {
	if st, err := os.Stat(path); err == nil && !st.Mode().IsRegular() { // The rename would replace a pipe or a device.
		return fmt.Errorf("%s is not a regular file; use -o - to write to standard output", path)
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	if err := atomicfile.Write(path, func(f *os.File) error { return write(ctx, &syncedWriter{file: f}) }); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
