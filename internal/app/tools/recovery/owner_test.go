package recovery

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func stoppedNode(t *testing.T) *Survivor {
	s := examineSoleVoter(t, 1)
	testenv.GiveAway(t, s.Dir)
	return s
}

func TestRecoveryByRootKeepsTheOwner(t *testing.T) {
	for _, ownerOfTop := range []int{testenv.OtherUser, 0} {
		s := stoppedNode(t)
		testenv.Must(t, os.Chown(s.Dir, ownerOfTop, ownerOfTop))
		_, err := s.Recover(t.Context(), true)
		testenv.Must(t, err)
		testenv.WantGivenAway(t, s.Dir)
	}
}

func TestRecoveryByRootFollowsNoLinkOut(t *testing.T) {
	for _, name := range []string{"LOCK", "identity", "stable.db", "snapshots"} {
		s := stoppedNode(t)
		inside, outside := filepath.Join(s.Dir, name), filepath.Join(t.TempDir(), name)
		testenv.Must(t, os.Rename(inside, outside))
		testenv.Must(t, os.Symlink(outside, inside))
		_, err := s.Recover(t.Context(), true)
		testenv.Contains(t, fmt.Sprint(err), "sudo -u '#65534'")
		if errors.Is(err, storage.ErrDamaged) {
			t.Errorf("a link at %s counts as damage: %v", name, err)
		}
	}
}

func TestRootChangesNothingOnceTheCheckFails(t *testing.T) {
	s := stoppedNode(t)
	d, err := storage.Open(storage.Options{Path: s.Dir, CheckPath: s.pin.Check, KeepOwner: true})
	testenv.Must(t, err)
	defer d.Close()
	testenv.Must(t, testenv.CopyOver(examineSoleVoter(t, 1).Dir, s.Dir))
	copied := testenv.Contents(t, s.Dir)
	if err := d.Recover("new", 2, nil); !errors.Is(err, dirpin.ErrReplaced) {
		t.Errorf("the recovery ends with: %v", err)
	}
	if !maps.Equal(copied, testenv.Contents(t, s.Dir)) {
		t.Error("the copy was changed")
	}
}
