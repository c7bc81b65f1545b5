package storage

import (
	"bytes"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCommandsAreKeptBeforeTheyAreCutOff(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 10, 1)
	testenv.Must(t, d.SaveCommitted(10))
	const cuts = cutFilesMax + 2
	for term := uint64(1); term <= cuts; term++ {
		testenv.Must(t, d.Log().StoreLog(&raft.Log{Index: 11, Term: term, Type: raft.LogCommand, Data: []byte{byte(term)}}))
		testenv.Must(t, d.Log().DeleteRange(11, 11))
	}
	snapshot(t, d, 10, 1, []byte("state"))
	testenv.Must(t, d.Log().DeleteRange(1, 10)) // What is committed is not cut, but compacted.
	mustClose(t, d)
	var kept []byte
	read := func(v *View) error {
		return v.CutLog(0, func(e LogEntry) bool { kept = append(kept, e.Data...); return true })
	}
	testenv.Must(t, WithView(o.Path, read))
	if !slices.Equal(kept, []byte{3, 4, 5, 6, 7, 8, 9, 10}) {
		t.Errorf("the commands of the terms %v are kept", kept)
	}
	mutate(t, filepath.Join(o.Path, cutName, strconv.Itoa(cuts)), func(b []byte) []byte {
		return bytes.Replace(b, []byte("Cg=="), []byte("Cw=="), 1)
	})
	wantIs(t, WithView(o.Path, read), ErrDamaged)
}
