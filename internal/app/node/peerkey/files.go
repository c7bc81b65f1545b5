package peerkey

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// FileName is that of the key file in a data directory.
const FileName = "peer-key"

const (
	keyBytes = 32
	// knownMax limits the keys of other processes that are remembered.
	knownMax = 1024
	// A read on a hung disk cannot be interrupted. At most readsMax of them are waited for or left behind, each by a
	// handshake that has given up after readTimeout.
	readsMax    = 64
	readTimeout = 2 * time.Second
)

// files has a node's own key, and reads those of its peers.
type files struct {
	file *os.File // stays open, so that its present path can be found
	path string   // at the start
	key  []byte

	reads chan struct{} // has an element for each read in progress
	mu    sync.Mutex
	known map[owner][]byte
}

// owner identifies a key, which never changes while its process runs.
type owner struct{ path, process string }

func newFiles() *files { return &files{reads: make(chan struct{}, readsMax)} }

// renew gives the process a new key, so that no copy of the directory has it, unless peers hold the key kept. The file
// is overwritten in place, which a full disk allows. It is not synced, since each start writes it. After an error the
// node has no key, and no peer can prove itself.
func (f *files) renew(at dirfd.Path, kept []byte) error {
	path, err := dirfd.Abs(at.String())
	if err != nil {
		return err
	}
	file, err := at.OpenFile(os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // crypto/rand never fails
	copy(key, kept)
	if _, err = file.WriteAt(key, 0); err != nil { // Some file systems need space even for that. The old key will do.
		if _, readErr := file.ReadAt(key, 0); readErr != nil {
			return errors.Join(err, file.Close())
		}
	}
	f.file, f.path, f.key = file, path, key
	return nil
}

// Own implements transport.KeyFiles. A node goes on if its directory is moved (docs/adr/0060), and Linux tells where
// to.
func (f *files) Own() (path string, key []byte) {
	path = f.path
	if raw, err := f.file.SyscallConn(); err == nil { // It fails for a nil file.
		_ = raw.Control(func(fd uintptr) { // It fails only after Close.
			if now, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd)); err == nil && filepath.Base(now) == FileName {
				path = now
			}
		})
	}
	return path, f.key
}

// read returns the key in a peer's file, or nil. It remembers the keys, so that a peer whose disk hangs can still be
// called.
func (f *files) read(path, process string) []byte {
	of := owner{path, process}
	f.mu.Lock()
	key := f.known[of]
	f.mu.Unlock()
	if key != nil {
		return key
	}
	key = f.readInTime(path)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known == nil || len(f.known) >= knownMax {
		f.known = map[owner][]byte{}
	}
	f.known[of] = key
	return key
}

func (f *files) readInTime(path string) []byte {
	timeout := time.NewTimer(readTimeout)
	defer timeout.Stop()
	select {
	case f.reads <- struct{}{}:
	case <-timeout.C:
		return nil
	}
	result := make(chan []byte, 1)
	go func() { // Nobody waits for this goroutine, because a hung disk could block it for ever.
		result <- readKey(path)
		<-f.reads
	}()
	select {
	case key := <-result:
		return key
	case <-timeout.C:
		return nil
	}
}

// readKey returns nil unless the path is that of a key file. A stranger may have named it, and must learn nothing of
// another file from the proof.
func readKey(path string) []byte {
	if !filepath.IsAbs(path) || filepath.Base(path) != FileName {
		return nil
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	key := make([]byte, keyBytes)
	if _, err := io.ReadFull(file, key); err != nil {
		return nil
	}
	return key
}
