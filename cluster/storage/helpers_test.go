package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var kinds = []string{LogWAL, LogBoltDB}

func forKinds(t *testing.T, fn func(t *testing.T, kind string)) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) { fn(t, kind) })
	}
}

// runInBubble runs a subtest under virtual time. The periodic sync then happens only when the test sleeps, and
// synctest.Wait awaits raft-wal's background rotation.
func runInBubble(t *testing.T, name string, fn func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, fn) })
}

func testOptions(path, kind string) Options {
	return Options{
		Path: path, NodeID: "n1", LogStore: kind, Logger: slog.New(slog.DiscardHandler), SegmentBytes: 64 << 10,
	}
}

func mustOpen(t testing.TB, o Options) *Dir {
	t.Helper()
	d, err := Open(o)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func mustClose(t testing.TB, d *Dir) {
	t.Helper()
	testenv.Must(t, d.Close())
}

func wantIs(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got error %v, want %v", err, target)
	}
}

// wantRefused expects Open to fail with target, and returns the error.
func wantRefused(t testing.TB, o Options, target error) error {
	t.Helper()
	d, err := Open(o)
	if err == nil {
		_ = d.Close()
		t.Fatalf("opened, want %v", target)
	}
	wantIs(t, err, target)
	return err
}

func setTerm(t testing.TB, d *Dir, term uint64) {
	t.Helper()
	testenv.Must(t, d.Stable().SetUint64([]byte(keyCurrentTerm), term))
}

var entries sync.Map // [2]uint64 to []byte

// entry returns an entry whose size and data are determined by index and term.
func entry(index, term uint64) *raft.Log {
	data, ok := entries.Load([2]uint64{index, term})
	if !ok {
		r := rand.New(rand.NewPCG(index, term))
		b := make([]byte, r.IntN(3000))
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		data, _ = entries.LoadOrStore([2]uint64{index, term}, b)
	}
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data.([]byte)}
}

// fill stores the entries from lo to hi of one term in batches of up to five.
func fill(t testing.TB, d *Dir, lo, hi, term uint64) {
	t.Helper()
	setTerm(t, d, term)
	for lo <= hi {
		var batch []*raft.Log
		for ; lo <= hi && len(batch) < 5; lo++ {
			batch = append(batch, entry(lo, term))
		}
		testenv.Must(t, d.Log().StoreLogs(batch))
	}
}

// diffEntry returns an error if the entries differ.
func diffEntry(got *raft.Log, want *raft.Log) error {
	if got.Index != want.Index || got.Term != want.Term || got.Type != want.Type ||
		!bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions) {
		return fmt.Errorf("entry %d: other content was served", want.Index)
	}
	return nil
}

func wantEntries(t testing.TB, d *Dir, lo, hi, term uint64) {
	t.Helper()
	first, last, err := logBounds(d.Log())
	testenv.Must(t, err)
	if first != lo || last != hi {
		t.Fatalf("log from %d to %d, want %d to %d", first, last, lo, hi)
	}
	for i := lo; i <= hi && i > 0; i++ {
		var l raft.Log
		testenv.Must(t, d.Log().GetLog(i, &l))
		testenv.Must(t, diffEntry(&l, entry(i, term)))
	}
}

var testConf = raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}}}

func snapshot(t testing.TB, d *Dir, index, term uint64, state []byte) string {
	t.Helper()
	k, err := d.Snapshots().Create(1, index, term, testConf, 1, nil)
	testenv.Must(t, err)
	_, err = k.Write(state)
	testenv.Must(t, err)
	testenv.Must(t, k.Close())
	testenv.Must(t, k.Close())
	return k.ID()
}

func readState(d *Dir, id string) ([]byte, error) {
	_, r, err := d.Snapshots().Open(id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// copyTree copies a directory. The copy of an open directory is what kill -9 would leave.
func copyTree(t testing.TB, from string) string {
	t.Helper()
	to := filepath.Join(tempDir(t), "copy")
	testenv.Must(t, os.CopyFS(to, os.DirFS(from)))
	return to
}

// tempDir returns a temporary directory. It is in memory under -short, because syncs dominate the run time.
func tempDir(t testing.TB) string { return testenv.Size(memoryDir, testing.TB.TempDir)(t) }

// memoryDir returns a temporary directory in memory if possible, for tests that sync thousands of times.
func memoryDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "storage-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// files lists the regular files below a directory.
func files(t testing.TB, dir string) []string {
	t.Helper()
	var out []string
	testenv.Must(t, filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			out = append(out, p)
		}
		return err
	}))
	return out
}

// readTree returns the contents of all files below dir, keyed by their paths with dir removed.
func readTree(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	tree := make(map[string][]byte)
	for _, p := range files(t, dir) {
		tree[strings.TrimPrefix(p, dir)] = mustRead(t, p)
	}
	return tree
}

func mustRead(t testing.TB, path string) []byte {
	t.Helper()
	data := testenv.ReadFile(t, path)
	return data
}

func mutate(t testing.TB, path string, fn func([]byte) []byte) {
	t.Helper()
	b := mustRead(t, path)
	testenv.Must(t, os.WriteFile(path, fn(b), 0o600))
}

func mkdirAt(t testing.TB, d *Dir, parts ...string) {
	t.Helper()
	testenv.Must(t, os.Mkdir(filepath.Join(append([]string{d.Path()}, parts...)...), 0o700))
}
