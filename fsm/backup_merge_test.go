package fsm

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func openBackups(t *testing.T, files ...[]byte) (parts []*BackupReader) {
	t.Helper()
	for _, file := range files {
		r, err := OpenBackup(bytes.NewReader(file))
		testenv.Must(t, err)
		parts = append(parts, r)
	}
	return parts
}

func loadBackup(t *testing.T, file []byte) *machine {
	t.Helper()
	testenv.Must(t, backup.Check(bytes.NewReader(file), int64(len(file)), nil))
	m := newMachine()
	testenv.Must(t, m.Restore(bytes.NewReader(file)))
	return m
}

// withoutVersions is backedUpState except for the versions of keys, which a merge assigns anew.
func withoutVersions(t *testing.T, file []byte) string {
	t.Helper()
	m := loadBackup(t, file)
	m.core.Seq = 0
	for _, ks := range m.core.DBs {
		for it := range ks.Each {
			it.Version = 0
		}
	}
	return backedUpState(t, m)
}

func TestSplitAndMergeBackups(t *testing.T) {
	source := otherCluster(t)
	mustApply(t, source, 2000, entryOf(testTime, 0, []string{"SET", "large", strings.Repeat("x", 2*mergeTurnBytes)}))
	source.setLevel(LevelNewest)
	mustApply(t, source, 2001, entryOf(testTime, 0, []string{"JSON.SET", "doc", "$", largeDocument(100)}))
	whole := backupOf(t, source)
	var low, high, merged bytes.Buffer
	shares := []BackupShare{{Slots: slots.Range(0, 7999), To: &low}, {Slots: slots.Range(8000, slots.Count-1), To: &high}}
	testenv.Must(t, openBackups(t, whole)[0].Split(shares))
	backupAs := func(m *machine, owned *slots.Set) []byte {
		var b bytes.Buffer
		testenv.Must(t, m.Snapshot().WriteBackup(&b, BackupMeta{Cluster: "c", Slots: owned}))
		return b.Bytes()
	}
	const other = "#!lua name=lib\nredis.register_function('f', function() return 2 end)"
	second := loadBackup(t, high.Bytes())
	mustApply(t, second, 3000, entryOf(testTime, 0, []string{"FUNCTION", "LOAD", "REPLACE", other}))
	a, b := backupAs(loadBackup(t, low.Bytes()), &shares[0].Slots), backupAs(second, &shares[1].Slots)

	for _, files := range [][][]byte{{a}, {a, b, b}, {}} {
		if _, err := MergeBackups(&merged, openBackups(t, files...)); !errors.Is(err, backup.ErrCoverage) || merged.Len() > 0 {
			t.Errorf("%d parts: %d bytes written, %v", len(files), merged.Len(), err)
		}
	}
	if _, err := MergeBackups(io.Discard, openBackups(t, a, b[:len(b)-1])); err == nil {
		t.Error("a truncated part was merged")
	}
	meta, err := MergeBackups(&merged, openBackups(t, a, b))
	testenv.Must(t, err)
	if meta.Shards[0].Keys != shares[0].Keys || shares[0].Keys*shares[1].Keys == 0 || !slices.Equal(meta.Conflicts, []string{other}) {
		t.Errorf("%+v", meta)
	}
	if withoutVersions(t, merged.Bytes()) != withoutVersions(t, whole) {
		t.Error("the merged backup differs from the original")
	}
}
