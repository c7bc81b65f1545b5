package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestReopen(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(filepath.Join(tempDir(t), "a", "data"), kind)
		d := mustOpen(t, o)
		id := d.Identity()
		if id.HasState || len(id.Instance) != 32 || id.NodeID != "n1" {
			t.Fatalf("identity %+v", id)
		}
		fill(t, d, 1, 120, 3)
		testenv.Must(t, d.SetClusterID("c1"))
		testenv.Must(t, d.SetClusterID("c1"))
		wantIs(t, d.SetClusterID("c2"), ErrClusterIDChanged)
		mustClose(t, d)
		mustClose(t, d)
		wantIs(t, d.Log().StoreLog(entry(121, 3)), ErrClosed)
		wantIs(t, d.Log().GetLog(1, entry(0, 0)), ErrClosed)
		wantIs(t, d.Stable().Set([]byte("k"), nil), ErrClosed)

		o.NodeID = "" // use the stored id
		d = mustOpen(t, o)
		wantEntries(t, d, 1, 120, 3)
		id.ClusterID, id.HasState = "c1", true
		if got := d.Identity(); got != id {
			t.Fatalf("identity %+v, want %+v", got, id)
		}
		st, err := d.LogStats()
		testenv.Must(t, err)
		if st.FirstIndex != 1 || st.LastIndex != 120 || st.DiskBytes < 100<<10 {
			t.Fatalf("stats %+v", st)
		}
		if n, _, err := d.DiskSpace(); err != nil || n == 0 {
			t.Fatalf("free %d, %v", n, err)
		}
	})
}

func TestLock(t *testing.T) {
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	if err := wantRefused(t, o, ErrLocked); !strings.Contains(err.Error(), "pid ") || strings.Contains(err.Error(), "unknown") {
		t.Fatalf("no pid in %v", err)
	}
	mustClose(t, d)
	mustClose(t, mustOpen(t, o))
}

func TestIdentityErrors(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	fresh := o
	fresh.NodeID = ""
	if _, err := Open(fresh); err == nil {
		t.Fatal("a new directory without a node id was made")
	}
	testenv.Must(t, os.RemoveAll(o.Path))
	mustClose(t, mustOpen(t, o))

	other := o
	other.NodeID = "n2"
	if err := wantRefused(t, other, ErrNodeIDChanged); !strings.Contains(err.Error(), `"n1"`) || !strings.Contains(err.Error(), `"n2"`) {
		t.Fatalf("ids are not named: %v", err)
	}
	other = o
	other.LogStore = LogBoltDB
	wantRefused(t, other, ErrLogStoreChanged)

	path := filepath.Join(o.Path, identityName)
	testenv.Must(t, writeChecksummed(dirfd.ByName(path), identityKind, identityVersion+1, &Identity{NodeID: "n1"}))
	wantRefused(t, o, ErrVersion)
	testenv.Must(t, os.WriteFile(path, nil, 0o600))
	if err := wantRefused(t, o, ErrDamaged); !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), rejoinAdvice) {
		t.Fatalf("no file or cure in %v", err)
	}
	testenv.Must(t, os.Remove(path))
	wantRefused(t, o, ErrForeign)
}

func TestForeignLeavesNoTrace(t *testing.T) {
	dir := tempDir(t)
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "photo.jpg"), []byte("x"), 0o600))
	wantRefused(t, testOptions(dir, LogWAL), ErrForeign)
	if got := files(t, dir); len(got) != 1 {
		t.Fatalf("files %v", got)
	}
}

func TestOptions(t *testing.T) {
	for name, change := range map[string]func(*Options){
		"path":      func(o *Options) { o.Path = "" },
		"node id":   func(o *Options) { o.NodeID = strings.Repeat("x", nodeIDBytesMax+1) },
		"log store": func(o *Options) { o.LogStore = "paper" },
		"fsync":     func(o *Options) { o.Fsync = 9 },
		"stall":     func(o *Options) { o.StallLimit = -1 },
	} {
		o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
		change(&o)
		if d, err := Open(o); err == nil {
			_ = d.Close()
			t.Errorf("%s: accepted", name)
		}
	}
	o := testOptions(filepath.Join(tempDir(t), "d"), LogBoltDB)
	o.Fsync = FsyncEverySec
	wantRefused(t, o, ErrFsyncMode)
	for _, s := range []string{"always", "everysec", "no"} {
		if m, err := ParseFsyncMode(s); err != nil || m.String() != s {
			t.Errorf("%s: %v, %v", s, m, err)
		}
	}
	if _, err := ParseFsyncMode("sometimes"); err == nil {
		t.Error("sometimes: accepted")
	}
}

// A node with state refuses to start if one of its files is missing or empty.
func TestLostFiles(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		src := testOptions(filepath.Join(tempDir(t), "d"), kind)
		d := mustOpen(t, src)
		fill(t, d, 1, 60, 2)
		mustClose(t, d)

		lost := []string{stableName, markName, logName}
		if kind == LogWAL {
			lost = append(lost, filepath.Join(logName, walMetaName))
		} else {
			lost = append(lost, filepath.Join(logName, logBoltName))
		}
		for _, name := range lost {
			o := src
			o.Path = copyTree(t, src.Path)
			testenv.Must(t, os.RemoveAll(filepath.Join(o.Path, name)))
			wantRefused(t, o, ErrDamaged)
		}

		// Replace a store with an unused one, as a disk that lies about fsync might.
		empty := testOptions(filepath.Join(tempDir(t), "e"), kind)
		mustClose(t, mustOpen(t, empty))
		for _, name := range []string{stableName, logName} {
			o := src
			o.Path = copyTree(t, src.Path)
			testenv.Must(t, os.RemoveAll(filepath.Join(o.Path, name)))
			if name == logName {
				testenv.Must(t, os.CopyFS(filepath.Join(o.Path, name), os.DirFS(filepath.Join(empty.Path, name))))
			} else {
				b := mustRead(t, filepath.Join(empty.Path, name))
				testenv.Must(t, os.WriteFile(filepath.Join(o.Path, name), b, 0o600))
			}
			wantRefused(t, o, ErrDamaged)
		}
	})
}

// An old copy of the stable store is intact in itself, but its term is behind the log's.
func TestRolledBackStableStoreIsRefused(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 5, 1)
	old := mustRead(t, filepath.Join(o.Path, stableName))
	fill(t, d, 6, 10, 2)
	mustClose(t, d)
	testenv.Must(t, os.WriteFile(filepath.Join(o.Path, stableName), old, 0o600))
	wantRefused(t, o, ErrDamaged)
}

// A crash before the first term is written, or between the term and HasState, is harmless.
func TestStateFlagCrashPoints(t *testing.T) {
	t.Parallel()
	o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
	d := mustOpen(t, o)
	setTerm(t, d, 0)
	if d.Identity().HasState {
		t.Fatal("term 0 counts as state")
	}
	before := mustRead(t, filepath.Join(o.Path, identityName))
	setTerm(t, d, 1)
	if !d.Identity().HasState {
		t.Fatal("term 1 is no state")
	}
	mustClose(t, d)
	testenv.Must(t, os.WriteFile(filepath.Join(o.Path, identityName), before, 0o600))
	d = mustOpen(t, o)
	if !d.Identity().HasState {
		t.Fatal("the flag was not set at open")
	}
}

func TestCrashLeftovers(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(filepath.Join(tempDir(t), "d"), kind)
		// Simulate crashes during creation: before the identity is renamed, and before each store is.
		testenv.Must(t, os.MkdirAll(o.Path, 0o700))
		testenv.Must(t, os.WriteFile(filepath.Join(o.Path, identityName+tmpSuffix), []byte("half"), 0o600))
		testenv.Must(t, os.WriteFile(filepath.Join(o.Path, lockName), []byte("1\n"), 0o600))
		d := mustOpen(t, o)
		mustClose(t, d)
		snapshot := filepath.Join(o.Path, snapshotsName, "00000000000000000007-00000000000000000002-000000"+tmpSuffix)
		for _, name := range []string{stableName, markName, logName} {
			testenv.Must(t, os.RemoveAll(filepath.Join(o.Path, name)))
			for _, half := range []string{bookName, scratchPrefix + "x"} {
				testenv.WriteFile(t, filepath.Join(o.Path, half+tmpSuffix), "half")
			}
			testenv.Must(t, os.Mkdir(snapshot, 0o700))
			mustClose(t, mustOpen(t, o))
		}
		for _, p := range files(t, o.Path) {
			if strings.HasSuffix(p, tmpSuffix) {
				t.Errorf("left over: %s", p)
			}
		}
		if _, err := os.Stat(snapshot); !errors.Is(err, fs.ErrNotExist) {
			t.Error("a temporary snapshot is left over")
		}
	})
}
