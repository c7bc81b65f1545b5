package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Disk is the kind of file system under a data directory.
type Disk int

// Tmpfs and XFS are small per-node volumes that can be filled. XFS is on a loop device and also supports power cuts.
const (
	Plain Disk = iota
	Tmpfs
	XFS
)

const (
	imageBytes = 400 << 20 // The XFS image is a sparse file. mkfs.xfs needs at least 300 MiB.
	tmpfsBytes = 300 << 20 // a realistic small volume
	unmountMax = 10 * time.Second
	// fillStepMin is the smallest allocation that Fill tries. Less space is of no use to the log.
	fillStepMin = 4 << 10
	// fillBytesMax stops Fill if the volume is not as small as expected.
	fillBytesMax = 4 << 30
	ballastName  = "ballast"
)

// ImageSuffix is the file extension of XFS images.
const ImageSuffix = ".img"

// Volume is one node's private file system. A nil Volume is a plain directory.
type Volume struct {
	kind         Disk
	mount, image string
}

func newVolume(kind Disk, mount string) (*Volume, error) {
	if err := os.MkdirAll(mount, 0o700); err != nil || kind == Plain {
		return nil, err
	}
	if kind == Tmpfs {
		return &Volume{kind: kind, mount: mount}, tool("mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", tmpfsBytes), "tmpfs", mount)
	}
	return NewXFS(mount, imageBytes)
}

// NewXFS mounts a new file system of up to 4 GiB on an existing directory, and keeps its image beside that.
func NewXFS(mount string, bytes int64) (*Volume, error) {
	v := &Volume{kind: XFS, mount: mount, image: mount + ImageSuffix}
	f, err := os.Create(v.image)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(bytes), f.Close()); err != nil {
		return nil, err
	}
	if err := tool("mkfs.xfs", "-q", v.image); err != nil {
		return nil, err
	}
	return v, v.attach()
}

func (v *Volume) attach() error { return tool("mount", "-o", "loop", v.image, v.mount) }

// detach unmounts. It retries because a file system stays busy for a moment after its last process exits.
func (v *Volume) detach() error {
	return retry(context.Background(), unmountMax, "unmounted", func() error { return tool("umount", v.mount) })
}

// Close unmounts the volume and keeps its image for inspection.
func (v *Volume) Close() error {
	if v == nil {
		return nil
	}
	return v.detach()
}

// cut shuts the file system down and loses unsynced data. Kill the process that uses it before calling restore.
func (v *Volume) cut() error {
	if v == nil || v.kind != XFS {
		return errors.New("only an XFS volume can lose its power")
	}
	return tool("xfs_io", "-x", "-c", "shutdown", v.mount)
}

func (v *Volume) restore() error { return errors.Join(v.detach(), v.attach()) }

// Fill allocates all free space, until Free is called. Another call takes what has become free since.
func (v *Volume) Fill() error {
	if v == nil {
		return errors.New("only a volume can be filled")
	}
	f, err := os.OpenFile(filepath.Join(v.mount, ballastName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	at, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	for step := int64(64 << 20); step >= fillStepMin; {
		err := allocate(f, at, step)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return fmt.Errorf("fill %s: %w", v.mount, err)
		default:
			at += step
		}
		if at > fillBytesMax {
			return fmt.Errorf("fill %s: it takes more than %d bytes", v.mount, int64(fillBytesMax))
		}
	}
	return nil
}

// Free undoes Fill.
func (v *Volume) Free() error {
	if v == nil {
		return nil
	}
	err := os.Remove(filepath.Join(v.mount, ballastName))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	dir, err := os.Open(v.mount)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close()) // Else a power cut would bring the ballast back.
}
