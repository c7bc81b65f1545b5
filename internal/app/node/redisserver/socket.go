package redisserver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// socketFolder names the data directory of a server without a port. Tools give their sockets one name in many
// directories, so the whole path counts. A socket inside redisDir keeps its data when that directory is moved.
func socketFolder(redisDir, socket string) string {
	path := filepath.Join(realPath(filepath.Dir(socket)), filepath.Base(socket))
	if inside, err := filepath.Rel(realPath(redisDir), path); err == nil && filepath.IsLocal(inside) {
		path = inside
	}
	hash := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%s-%x", filepath.Base(socket), hash[:6])
}

// realPath returns an absolute path without symbolic links, as far as that can be found.
func realPath(path string) string {
	if absolute, err := dirfd.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// checkSocketPath returns an error unless the path is free, or has a leftover that may be deleted: a socket at which
// nobody listens, or an empty file, with which tools reserve a name.
func checkSocketPath(path string) (leftover bool, err error) {
	info, err := os.Lstat(path)
	found := "a special file"
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("unixsocket: %w", err)
	case info.Mode().Type() == fs.ModeSocket:
		err := checkDead(path)
		return err == nil, err
	case info.Mode().IsRegular() && info.Size() == 0:
		return true, nil
	case info.Mode().IsRegular():
		found = "a file with content"
	case info.IsDir():
		found = "a folder"
	case info.Mode().Type() == fs.ModeSymlink:
		found = "a symbolic link"
	}
	return false, fmt.Errorf("unixsocket: %s is %s: remove it, or choose another path", path, found)
}

// checkDead returns an error unless it is certain that nobody listens at a socket.
func checkDead(path string) error {
	conn, err := net.Dial("unix", path)
	switch {
	case err == nil:
		_ = conn.Close()
		return fmt.Errorf("unixsocket: another process listens at %s: %w", path, syscall.EADDRINUSE)
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil
	}
	return fmt.Errorf("unixsocket: another process may be listening at %s: %w", path, err)
}

// listenUnix opens unixsocket, if that is set.
func (s *Server) listenUnix() ([]net.Listener, error) {
	path := s.cfg.String("unixsocket")
	if path == "" {
		return nil, nil
	}
	leftover, err := checkSocketPath(path)
	if err != nil {
		return nil, err
	}
	if leftover {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("unixsocket: %w", err)
		}
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("unixsocket: %w", err)
	}
	if mode := s.cfg.Int("unixsocketperm"); mode != 0 {
		if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
			return nil, errors.Join(fmt.Errorf("unixsocketperm: %w", err), l.Close())
		}
	}
	return []net.Listener{l}, nil
}
