package restore

import (
	"bytes"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type host struct {
	*parttest.Node
	free uint64
}

func (*host) MaxMemory() int64            { return 0 }
func (*host) AwaitDisk(int) error         { return nil }
func (h *host) DiskSpace() (uint64, bool) { return h.free, false }

func newRestorer(t *testing.T) (*Restorer, *host) {
	h := &host{Node: parttest.New(t, release.LevelGuards), free: math.MaxUint64}
	limits := capacity.New(h, h.Machine, 0, h.Log)
	return New(Config{Host: h, Machine: h.Machine, Capacity: limits, Group: h.Group, Log: h.Log}), h
}

func upload(t *testing.T, rs *Restorer, id uint64, file []byte) {
	t.Helper()
	_, err := rs.Step(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: id, Bytes: int64(len(file))}, nil)
	testenv.Must(t, err)
	_, err = rs.Step(fsm.RestoreStep{Op: fsm.RestorePart, ID: id}, file)
	testenv.Must(t, err)
	rs.Advance()
	synctest.Wait()
}

func TestBackupIsLoadedBeforeItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs, h := newRestorer(t)
		h.Write("SET", "kept", "v")
		var file bytes.Buffer
		testenv.Must(t, h.Machine.Snapshot().WriteBackup(&file, fsm.BackupMeta{}))
		h.Write("SET", "dropped", "v")
		upload(t, rs, 1, file.Bytes())
		if !rs.Progress().Loaded || h.Keys() != 2 {
			t.Fatalf("%+v, %d keys", rs.Progress(), h.Keys())
		}
		o, err := rs.Step(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: 1}, nil)
		if o != command.Applied || h.Keys() != 1 || rs.Progress().Restored != 1 {
			t.Errorf("outcome %v, %v: %d keys, %+v", o, err, h.Keys(), rs.Progress())
		}
	})
}

func TestDamagedBackupIsRefusedAndDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs, h := newRestorer(t)
		upload(t, rs, 1, []byte("no backup"))
		if o, _ := rs.Step(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: 1}, nil); o != command.Refused {
			t.Errorf("outcome %v", o)
		}
		time.Sleep(idleTimeout)
		rs.Advance()
		if rs.Progress().Problem == nil {
			t.Errorf("at the timeout: %+v", rs.Progress())
		}
		time.Sleep(time.Second)
		rs.Advance()
		if rs.Progress().ID != 0 {
			t.Errorf("after the timeout: %+v", rs.Progress())
		}
		h.free = 199
		if o, _ := rs.Step(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 2, Bytes: 100}, nil); o != command.Refused {
			t.Errorf("outcome %v without space for both copies", o)
		}
	})
}
