package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

func TestApplyMarkSurvivesOnlyWithTheCache(t *testing.T) {
	for name, tc := range map[string]struct {
		logEnd uint64
		boot   string
		want   uint64
	}{
		"the process died":      {7, "boot", 42},
		"it died in an append":  {6, "boot", 42},
		"the machine restarted": {7, "next", 0},
		"the page is older":     {8, "boot", 0},
	} {
		path := filepath.Join(t.TempDir(), applyMarkName)
		m, err := openApplyMark(dirfd.ByName(path), 3, "boot")
		if err != nil {
			t.Fatal(err)
		}
		m.appending(7)
		_ = m.Store(42)
		for range 2 { // A tool may open the directory before the node does.
			_ = m.close()
			if m, err = openApplyMark(dirfd.ByName(path), tc.logEnd, tc.boot); err != nil || m.Load() != tc.want {
				t.Fatalf("%s: %d, %v", name, m.Load(), err)
			}
		}
		_ = m.close()
	}
}

func TestApplyMarkReportsAFault(t *testing.T) {
	path := filepath.Join(t.TempDir(), applyMarkName)
	m, err := openApplyMark(dirfd.ByName(path), 0, "boot")
	if err != nil {
		t.Fatal(err)
	}
	defer m.close()
	if err := os.Truncate(path, 0); err != nil || m.Store(1) == nil {
		t.Errorf("a store into a page without a file succeeded (%v)", err)
	}
}

func BenchmarkApplyMark(b *testing.B) {
	m, err := openApplyMark(dirfd.ByName(b.TempDir()).Join(applyMarkName), 0, "boot")
	if err != nil {
		b.Fatal(err)
	}
	defer m.close()
	for b.Loop() {
		_ = m.Store(1)
	}
}
