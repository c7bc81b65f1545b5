package storage

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Raft cuts entries off the log that its leader lacks, and assumes that nobody was told of them. That is wrong if other
// nodes were put back, and this node has not saved that the entries were committed (docs/adr/0047). So the commands
// among them are first written to a file of the folder cutName. The files are numbered, and have a cutEntry on each
// line.

const (
	cutName     = "cut"
	cutFilesMax = 8
)

type cutEntry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Data  []byte `json:"data"`
	Sum   uint32 `json:"crc32c"` // of Data
}

// cutFiles returns the numbers of the files in the folder, in rising order.
func cutFiles(folder dirfd.Path) (numbers []int, _ error) {
	entries, err := folder.ReadDir()
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && e.Name() == strconv.Itoa(n) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, ignoreMissing(err)
}

// keepCut saves the commands from lo to hi, if there are any. A full disk does not stop the cut, which frees space.
func (s *logStore) keepCut(lo, hi uint64) error {
	next := func() *raft.Log {
		for ; lo <= hi; lo++ {
			if l, err := s.read(lo); err == nil && l.Type == raft.LogCommand { // A damaged entry has nothing to keep.
				lo++
				return &l
			}
		}
		return nil
	}
	first := next()
	if first == nil {
		return nil
	}
	folder := s.path.Dir().Join(cutName)
	tmp := folder.Join("next" + tmpSuffix)
	err := folder.Mkdir()
	if err == nil {
		err = syncPath(folder.Dir())
	}
	if err == nil || errors.Is(err, os.ErrExist) {
		err = writeCut(tmp, first, next)
	}
	if err == nil {
		err = addCutFile(folder, tmp)
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return ignoreMissing(tmp.Remove())
	}
	return err
}

func writeCut(path dirfd.Path, l *raft.Log, next func() *raft.Log) error {
	f, err := openFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for ; l != nil && err == nil; l = next() {
		err = json.NewEncoder(w).Encode(cutEntry{l.Index, l.Term, l.Data, crc32.Checksum(l.Data, castagnoli)})
	}
	if err = errors.Join(err, w.Flush()); err == nil {
		err = dirfd.Sync(f)
	}
	return errors.Join(err, f.Close())
}

func addCutFile(folder, tmp dirfd.Path) error {
	numbers, err := cutFiles(folder)
	if err != nil {
		return err
	}
	newest := slices.Max(append(numbers, 0)) + 1
	for ; len(numbers) >= cutFilesMax; numbers = numbers[1:] {
		if err := folder.Join(strconv.Itoa(numbers[0])).Remove(); err != nil {
			return err
		}
	}
	return renameDurably(tmp, folder.Join(strconv.Itoa(newest)))
}

// CutLog is like Log, for the commands that were last cut off the log. Those of the oldest cut come first.
func (v *View) CutLog(from uint64, each func(LogEntry) bool) error {
	folder := v.file(cutName)
	numbers, err := cutFiles(folder)
	for _, n := range numbers {
		if more, err := readCut(folder.Join(strconv.Itoa(n)), from, each); err != nil || !more {
			return err
		}
	}
	return err
}

func readCut(path dirfd.Path, from uint64, each func(LogEntry) bool) (more bool, _ error) {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer f.Close()
	for in := json.NewDecoder(f); ; {
		var e cutEntry
		offset := in.InputOffset()
		err := in.Decode(&e)
		if err == io.EOF {
			return true, nil
		}
		if err != nil || e.Sum != crc32.Checksum(e.Data, castagnoli) {
			return false, damagedf(path, "the entry at offset %d is damaged", offset)
		}
		l := raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogCommand, Data: e.Data}
		if e.Index >= from && !each(LogEntry{Log: l, File: fmt.Sprint(path), Offset: offset}) {
			return false, nil
		}
	}
}
