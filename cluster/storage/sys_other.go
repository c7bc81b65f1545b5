//go:build !linux

package storage

import (
	"os"
	"syscall"
)

func datasync(f *os.File) error { return f.Sync() }

func preallocate(f *os.File, size int64) error { return f.Truncate(size) }

func dropPages(*os.File, int64) {}

func startWriteback(*os.File) {}

// blockBytes is the unit of Blocks and Bavail.
func blockBytes(st *syscall.Statfs_t) uint64 { return uint64(st.Bsize) }
