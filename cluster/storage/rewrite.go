package storage

import (
	"errors"
	"io"
	"os"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/boltcheck"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// After a failed sync, Linux marks the pages clean but keeps them cached. The next process reads them as if they were
// on disk, its own sync succeeds without writing them, and a power loss discards them (Rebello et al., "Can
// Applications Recover from fsync Failures?", USENIX ATC 2020). The unsynced writes of a killed process are equally
// uncertain. Open therefore rewrites all data that is not known to have been synced before relying on it:
//
//   - the newest log segment, if it extends beyond the mark (repairTail);
//   - the two meta pages of a bbolt file (the pages they refer to were synced before them);
//   - the mark itself (mark.reset).
//
// Checksummed files and snapshots are renamed into place only after a successful sync, so only the rename can be
// missing. A failed directory write makes the file system read-only, so syncing the directory again is enough.

// rewriteFile replaces a file with one of the same size that holds its first n bytes followed by zeros. Rewriting in
// place is not enough. If the first write to a preallocated extent failed, ext4 keeps the extent marked unwritten, and
// it reads as zeros after a power loss even though a second write and sync succeeded.
func rewriteFile(path dirfd.Path, n int64) error {
	old, err := path.Open()
	if err != nil {
		return err
	}
	defer old.Close()
	st, err := old.Stat()
	if err != nil {
		return err
	}
	tmp := path.WithSuffix(tmpSuffix)
	f, err := tmp.OpenFile(os.O_CREATE|os.O_TRUNC|os.O_WRONLY, st.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, old, n)
	if err = errors.Join(err, f.Truncate(st.Size()), dirfd.Sync(f), f.Close()); err != nil {
		return err
	}
	return renameDurably(tmp, path)
}

// rewriteBoltMetas rewrites the meta pages of a bbolt file. Doing so in place is safe because they were first written
// when the file was created. It evicts the other pages from the cache, so that bbolt does not reuse cached pages whose
// first write failed.
func rewriteBoltMetas(path dirfd.Path, allowTornMeta bool) error {
	f, err := path.OpenFile(os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := boltcheck.MetaBytes(f, allowTornMeta)
	if err != nil {
		return err
	}
	metas := make([]byte, size)
	if _, err := f.ReadAt(metas, 0); err != nil {
		return err
	}
	if _, err := f.WriteAt(metas, 0); err != nil {
		return err
	}
	// No simulated power cut can show this sync, because the tests trust the content of bbolt's files.
	if err := dirfd.Sync(f); err != nil {
		return err
	}
	dropPages(f, 0)
	return nil
}
