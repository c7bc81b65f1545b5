package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func examineSoleVoter(t *testing.T, term uint64) *Survivor {
	dir := t.TempDir()
	d, err := storage.Open(storage.Options{Path: dir, NodeID: "n1"})
	testenv.Must(t, err)
	alone := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}}})
	testenv.Must(t, d.Stable().SetUint64([]byte("CurrentTerm"), term))
	testenv.Must(t, d.SetClusterID("old"))
	testenv.Must(t, d.Log().StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: alone}))
	testenv.Must(t, d.Close())
	s, err := Examine(t.Context(), new(clusterclient.Admin), dir)
	testenv.Must(t, err)
	t.Cleanup(s.Close)
	return s
}

func TestFilesThatAreOverwrittenAfterThePlanAreNotRecovered(t *testing.T) {
	for name, refusal := range map[string]string{"identity": "is not as it was read", "stable.db": "has changed since it was read"} {
		s, older := examineSoleVoter(t, 2), examineSoleVoter(t, 1)
		testenv.WriteFile(t, filepath.Join(s.Dir, name), testenv.ReadText(t, filepath.Join(older.Dir, name)))
		_, err := s.Recover(t.Context(), true)
		testenv.Contains(t, fmt.Sprint(err), refusal)
	}
}

func TestVolumeThatArrivesAfterThePlanIsNotRecovered(t *testing.T) {
	s := examineSoleVoter(t, 1)
	dir := s.Dir
	testenv.Must(t, os.Rename(dir, dir+".hidden"))
	testenv.Must(t, os.Mkdir(dir, 0o700))
	if _, err := s.Recover(t.Context(), true); !errors.Is(err, dirfd.ErrElsewhere) {
		t.Errorf("the recovery ends with: %v", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the other directory has %v: %v", entries, err)
	}
}

// Once the log is compacted, only the snapshot has the members' records.
func TestArchiveIsFoundInASnapshot(t *testing.T) {
	n := archivetest.NewNode("old")
	n.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelArchiveSettings))
	n.AppendJSON(fsm.EntryMember, fsm.Member{ID: "n2", Archive: fsm.MemberArchive{URL: "file:///archive"}})
	var snapshot strings.Builder
	_, err := n.Machine.Snapshot().WriteTo(&snapshot)
	testenv.Must(t, err)
	archives := map[string]string{}
	testenv.Must(t, readArchives(testenv.WriteFile(t, filepath.Join(t.TempDir(), "state"), snapshot.String()), archives))
	if archives["n2"] != "file:///archive" {
		t.Errorf("%v", archives)
	}
}
