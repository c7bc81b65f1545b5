package feedtail

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// lineStart begins every line.
const lineStart = `{"id":"`

// endTornLine makes a file end with a whole line. A full disk, a kill or a power cut may have left half of one, to
// which the next would be appended. The position was not saved then, so that record is printed again, and the half can
// go. What another program has written is kept, and only ended.
func endTornLine(out io.Writer) error {
	f, size := regularFile(out)
	if f == nil || size == 0 {
		return nil
	}
	// The shell has opened the file for writing only.
	content, err := os.Open(fmt.Sprint("/dev/fd/", f.Fd()))
	if err != nil {
		return nil // A file that cannot be read can still be appended to.
	}
	defer content.Close()
	whole, err := endOfLastLine(content, size)
	if err != nil || whole == size {
		return nil
	}
	head := make([]byte, min(size-whole, int64(len(lineStart))))
	if _, err := content.ReadAt(head, whole); err != nil {
		return err
	}
	// After a power cut a file may end with zeros in place of its last bytes.
	if bytes.HasPrefix([]byte(lineStart), bytes.TrimRight(head, "\x00")) {
		if err := f.Truncate(whole); err != nil {
			return err
		}
		_, err = f.Seek(whole, io.SeekStart)
		return err
	}
	_, err = f.WriteString("\n")
	return err
}

// endOfLastLine returns the offset after the last newline, or 0.
func endOfLastLine(f io.ReaderAt, size int64) (int64, error) {
	buffer := make([]byte, 64<<10)
	for end := size; end > 0; {
		start := max(end-int64(len(buffer)), 0)
		if _, err := f.ReadAt(buffer[:end-start], start); err != nil {
			return 0, err
		}
		if i := bytes.LastIndexByte(buffer[:end-start], '\n'); i >= 0 {
			return start + int64(i) + 1, nil
		}
		end = start
	}
	return 0, nil
}

// regularFile returns nil for a pipe, a terminal or anything else.
func regularFile(out io.Writer) (_ *os.File, size int64) {
	if f, ok := out.(*os.File); ok {
		if stat, err := f.Stat(); err == nil && stat.Mode().IsRegular() {
			return f, stat.Size()
		}
	}
	return nil, 0
}
