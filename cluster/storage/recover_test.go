package storage

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// dyingLog ends a process in its first append, before or after the entries are stored.
type dyingLog struct {
	raft.LogStore
	stores bool
}

func (l dyingLog) StoreLogs(entries []*raft.Log) (err error) {
	if l.stores {
		err = l.LogStore.StoreLogs(entries)
	}
	return errors.Join(err, errors.New("killed"))
}

// A node that is killed while it recovers itself starts again, in one cluster or the other.
func TestInterruptedRecoverySettles(t *testing.T) {
	t.Parallel()
	for stores, want := range map[bool]string{false: "old", true: "new"} {
		o := testOptions(filepath.Join(tempDir(t), "d"), LogWAL)
		d := mustOpen(t, o)
		fill(t, d, 1, 5, 3)
		testenv.Must(t, d.SetClusterID("old"))
		mustClose(t, d)
		dying := o
		dying.WrapLog = func(s raft.LogStore) raft.LogStore { return dyingLog{s, stores} }
		d = mustOpen(t, dying)
		if d.Recover("new", 4, []*raft.Log{{Index: 6, Term: 4}, {Index: 7, Term: 4}}) == nil {
			t.Fatal("the recovery was not interrupted")
		}
		_ = d.Close() // It has failed.
		d = mustOpen(t, o)
		testenv.Must(t, d.SettleRecovery())
		if id := d.Identity(); id.Recovering || id.ClusterID != want {
			t.Errorf("with the entries stored: %t: %+v", stores, id)
		}
		mustClose(t, d)
	}
}
