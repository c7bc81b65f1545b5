package storage

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"unsafe"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// The "applying" file is mapped into memory, so that the node can note every entry that it applies without a system
// call, and the next process still finds the last note in the kernel's cache. What the disk has of it may be any older
// state. It is therefore ignored after a reboot, and if the log has entries that it does not know of, which shows that
// the cache was lost. Integers have the machine's byte order:
//
//	0     8                               16
//	word  last index of the last append   id of the boot, padded with zeros
const (
	applyMarkName   = "applying"
	applyMarkBytes  = 128
	applyMarkWord   = 0
	applyMarkLogEnd = 8
	applyMarkBoot   = 16
)

// ApplyMark is a word that survives the death of the process. Its methods may be called from any goroutine, until the
// directory is closed.
type ApplyMark struct {
	f    *os.File
	page []byte
	left uint64 // by the previous process
}

// ApplyMark returns the directory's word, or nil if its file system cannot provide one.
func (d *Dir) ApplyMark() *ApplyMark { return d.log.applyMark }

func openApplyMark(path dirfd.Path, logEnd uint64, boot string) (*ApplyMark, error) {
	if boot == "" {
		return nil, errors.New("the system does not identify its boots")
	}
	f, err := path.OpenFile(os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	id := make([]byte, applyMarkBytes-applyMarkBoot)
	copy(id, boot)
	old := make([]byte, applyMarkBytes)
	if _, err = f.ReadAt(old, 0); err != nil || string(old[applyMarkBoot:]) != string(id) {
		_, err = f.WriteAt(append(make([]byte, applyMarkBoot), id...), 0)
	}
	m := &ApplyMark{f: f}
	if err == nil {
		m.page, err = syscall.Mmap(int(f.Fd()), 0, applyMarkBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	}
	if err != nil {
		return nil, errors.Join(err, path.Remove(), f.Close()) // A word that is not kept up must not be found later.
	}
	if logEnd <= m.at(applyMarkLogEnd).Load() {
		m.left = m.at(applyMarkWord).Load()
	}
	if err := errors.Join(m.Store(m.left), m.store(applyMarkLogEnd, logEnd)); err != nil {
		return nil, errors.Join(err, path.Remove(), m.close())
	}
	return m, nil
}

func (m *ApplyMark) at(offset int) *atomic.Uint64 {
	return (*atomic.Uint64)(unsafe.Pointer(&m.page[offset]))
}

// Load returns the last word of the previous process, or 0 if that may have been lost.
func (m *ApplyMark) Load() uint64 { return m.left }

// Store replaces the word.
func (m *ApplyMark) Store(word uint64) error { return m.store(applyMarkWord, word) }

// Reset durably sets the word to 0.
func (m *ApplyMark) Reset() error { return errors.Join(m.Store(0), dirfd.Sync(m.f)) }

// store turns the signal by which a failed or full file system refuses the write into an error.
func (m *ApplyMark) store(offset int, v uint64) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("write %s: %v", m.f.Name(), fault)
		}
	}()
	m.at(offset).Store(v)
	return nil
}

// appending must be called before the log grows to index. If it fails, the next process merely ignores the word.
func (m *ApplyMark) appending(index uint64) {
	if m != nil {
		_ = m.store(applyMarkLogEnd, index)
	}
}

func (m *ApplyMark) close() error {
	if m == nil {
		return nil
	}
	return errors.Join(syscall.Munmap(m.page), m.f.Close())
}
