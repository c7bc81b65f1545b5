package storage

import (
	"errors"
	"io/fs"
	"os"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/boltcheck"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// openBolt opens a raft-boltdb file after prepareBolt.
func openBolt(path dirfd.Path, opts bbolt.Options, allowTornMeta bool) (*raftboltdb.BoltStore, error) {
	if err := prepareBolt(path, opts, allowTornMeta); err != nil {
		return nil, err
	}
	return newBoltStore(path, opts)
}

// prepareBolt verifies the pages of a raft-boltdb file. A missing file is created under a temporary name and renamed,
// because bbolt cannot open a partly created one. Set allowTornMeta only if the caller can detect a lost last
// transaction by other means.
func prepareBolt(path dirfd.Path, opts bbolt.Options, allowTornMeta bool) error {
	if _, err := path.Stat(); errors.Is(err, fs.ErrNotExist) {
		if err := createBolt(path, opts); err != nil {
			return err
		}
	}
	if err := checkBolt(path, allowTornMeta); err != nil {
		return classify(path, err)
	}
	if err := rewriteBoltMetas(path, allowTornMeta); err != nil {
		return err
	}
	path.RequireSame()
	return nil
}

func openBoltReadOnly(path dirfd.Path, allowTornMeta bool) (*raftboltdb.BoltStore, error) {
	if err := checkBolt(path, allowTornMeta); err != nil {
		return nil, classify(path, err)
	}
	return newBoltStore(path, bbolt.Options{ReadOnly: true, FreelistType: bbolt.FreelistMapType})
}

func newBoltStore(path dirfd.Path, opts bbolt.Options) (store *raftboltdb.BoltStore, err error) {
	opts.Timeout = boltLockTimeout
	err = recoverPanic(func() error {
		store, err = raftboltdb.New(boltOptions(path, opts))
		return err
	})
	return store, classify(path, err)
}

// boltOptions keeps bbolt from opening its file by name.
func boltOptions(path dirfd.Path, opts bbolt.Options) raftboltdb.Options {
	opts.OpenFile = func(_ string, flag int, perm fs.FileMode) (*os.File, error) { return path.OpenFile(flag, perm) }
	return raftboltdb.Options{Path: path.String(), BoltOptions: &opts}
}

// checkBolt verifies the page structure of a bbolt file, which must not be open for writing.
func checkBolt(path dirfd.Path, allowTornMeta bool) error {
	f, err := path.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	return boltcheck.Pages(f, st.Size(), allowTornMeta)
}

func createBolt(path dirfd.Path, opts bbolt.Options) error {
	tmp := path.WithSuffix(tmpSuffix)
	if err := tmp.RemoveAll(); err != nil {
		return err
	}
	store, err := raftboltdb.New(boltOptions(tmp, opts))
	if err != nil {
		return err
	}
	if err := store.Close(); err != nil {
		return err
	}
	return renameDurably(tmp, path)
}
