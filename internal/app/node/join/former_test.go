package join

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func payloadOf(index uint64) []byte { return fmt.Appendf(nil, "the write of entry %d;", index) }

// writeFormer returns a folder whose log has the entries from first to last.
func writeFormer(t *testing.T, first, last uint64) storage.Former {
	t.Helper()
	path := t.TempDir()
	dir := openDir(t, path)
	testenv.Must(t, dir.Stable().SetUint64([]byte("CurrentTerm"), 2))
	for i := first; i <= last; i++ {
		testenv.Must(t, dir.Log().StoreLog(&raft.Log{Index: i, Term: 2, Type: raft.LogCommand, Data: payloadOf(i)}))
	}
	testenv.Must(t, dir.Close())
	testenv.Must(t, storage.Quarantine(path))
	return storage.Former{Path: storage.QuarantinePath(path)}
}

func damageEntry(t *testing.T, folder storage.Former, index uint64) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder.Path, "log", "*"))
	testenv.Must(t, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		testenv.Must(t, err)
		if at := bytes.Index(data, payloadOf(index)); at >= 0 {
			data[at] ^= 1
			testenv.WriteFile(t, file, data)
			return
		}
	}
	t.Fatalf("no file has entry %d", index)
}

func readEntries(folder storage.Former) (count int, err error) {
	d, closeView := readFormer(folder)
	defer closeView()
	err = d.Entries(func(*raft.Log) { count++ })
	return count, err
}

// The proof takes the end of the entries for the end of the log. So whatever may hide a write must be an error.
func TestReadFormerReportsWhatMayHideAWrite(t *testing.T) {
	t.Parallel()
	folder := writeFormer(t, 1, 5)
	if count, err := readEntries(folder); count != 5 || err != nil {
		t.Errorf("intact: %d entries, %v", count, err)
	}
	damageEntry(t, folder, 3)
	if count, err := readEntries(folder); count >= 5 || !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("damaged: %d entries, %v", count, err)
	}
	_, err := readEntries(writeFormer(t, 2, 3))
	wantError(t, err, "no snapshot has the entries before 2")
	if _, err := readEntries(storage.Former{Path: filepath.Join(t.TempDir(), "missing")}); err == nil {
		t.Error("a folder that cannot be opened passes for an empty one")
	}
}

func TestFormerDataStayUntilDiscarded(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	folder := storage.Former{Path: filepath.Join(m.cfg.Dir, "before-rejoin")}
	testenv.Must(t, os.Rename(writeFormer(t, 1, 1).Path, folder.Path))
	if unchecked := m.former.list(); len(unchecked) != 1 || len(m.Kept()) != 0 {
		t.Fatalf("unchecked %v, kept %v", unchecked, m.Kept())
	}
	wantError(t, m.Discard([]string{folder.Path}), "keeps no data")

	testenv.Must(t, m.former.dispose(folder, "abc", errors.New("a doubt")))
	kept := m.Kept()
	if len(kept) != 1 || kept[0].Why != "a doubt" {
		t.Fatalf("kept %v", kept)
	}
	if count, err := readEntries(storage.Former{Path: kept[0].Path}); count != 1 || err != nil {
		t.Errorf("%d entries, %v", count, err)
	}
	wantError(t, m.Discard(nil), "takes the paths")
	wantError(t, m.Discard([]string{m.cfg.Dir}), "keeps no data")
	testenv.Must(t, m.Discard([]string{kept[0].Path}))
	if _, err := os.Stat(kept[0].Path); err == nil || len(m.Kept()) != 0 {
		t.Errorf("after the discard: %v, kept %v", err, m.Kept())
	}
}

func TestDiscardIsRefusedOnlyIfItHasDeletedNothing(t *testing.T) {
	for name, deletes := range map[string]bool{"the first path is wrong": false, "the second one is": true} {
		play(t, name, given(memberOf(3), startedOver), func(s *scene) {
			testenv.Must(s.t, s.former.dispose(s.former.list()[0], "", io.EOF))
			paths := []string{"typo", s.Kept()[0].Path}
			if deletes {
				slices.Reverse(paths)
			}
			var notes callnotes.Notes
			notes.Failed(s.Discard(paths))
			if inDoubt := notes.Of(0).InDoubt; inDoubt != deletes || (len(s.Kept()) == 0) != deletes {
				s.t.Errorf("it keeps %v, and the outcome is in doubt: %t", s.Kept(), inDoubt)
			}
		})
	}
}

func TestNodeNoticesThatAnOperatorHasMovedAFolder(t *testing.T) {
	play(t, "before its proof", given(memberOf(3), startedOver), func(s *scene) {
		s.voters, s.leader = 3, "n2"
		testenv.Must(s.t, os.RemoveAll(s.formerPath()))
		s.run(time.Second)
		s.wantActs("")
	})
	play(t, "that it keeps", given(memberOf(3), startedOver), func(s *scene) {
		s.voters, s.leader, s.doubt = 3, "n2", io.EOF
		s.start()
		s.pass(time.Second)
		testenv.Must(s.t, os.RemoveAll(s.Kept()[0].Path))
		s.pass(2 * keptPeriod)
		if len(s.Kept()) > 0 {
			s.t.Errorf("it keeps %v", s.Kept())
		}
	})
}
