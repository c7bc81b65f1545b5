package sysinfo

import (
	"bytes"
	"strconv"
	"sync"
	"syscall"
)

// procLineBytesMax is enough for the fields of a procFile that are used, which are all near the start of its line.
const procLineBytesMax = 512

// procFile is a file of one line in /proc. It stays open after the first read, because opening and closing it cost
// several times as much as reading it. The kernel writes the line anew for each read at offset 0.
type procFile struct {
	path string

	mu     sync.Mutex
	fd     int
	opened bool // An open that has failed, as when the process is out of descriptors, is tried again.
}

// read returns the start of the line in buf, or nothing if the file cannot be read.
func (f *procFile) read(buf []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.opened {
		fd, err := syscall.Open(f.path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return nil
		}
		f.fd, f.opened = fd, true
	}
	n, err := syscall.Pread(f.fd, buf, 0)
	if err != nil {
		return nil
	}
	return buf[:n]
}

// numberAt returns the field of line that has the given index, counted from 0, and whether that is a number.
func numberAt(line []byte, index int) (n int64, ok bool) {
	for field := range bytes.FieldsSeq(line) {
		if index == 0 {
			n, err := strconv.ParseInt(string(field), 10, 64)
			return n, err == nil
		}
		index--
	}
	return 0, false
}
