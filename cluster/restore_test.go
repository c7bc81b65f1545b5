package cluster_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// restoreClient drives a restore by asking the leader for its progress and continuing from there.
type restoreClient struct {
	s    *simtest.Sim
	id   uint64
	file []byte
	part int // bytes of a part
	ends int // attempts at the final step
}

// next runs one step, and reports whether the restore has taken effect.
func (b *restoreClient) next() (done bool) {
	l := b.s.WaitLeader()
	n := l.Node()
	if n.ConfirmRead() != nil {
		return false
	}
	now, s, part := n.Restoring(), fsm.RestoreStep{ID: b.id}, []byte(nil)
	switch {
	case now.Restored == b.id:
		return true
	case now.ID != b.id:
		s.Op, s.Bytes = fsm.RestoreBegin, int64(len(b.file))
	case now.Received < now.Bytes:
		s.Op, s.Offset = fsm.RestorePart, now.Received
		part = b.file[now.Received:min(int(now.Received)+b.part, len(b.file))]
	default:
		s.Op = fsm.RestoreEnd
		if b.ends++; b.ends <= 6 { // crash the leader while the step is in flight
			asked := make(chan struct{})
			go func() { defer close(asked); _, _ = n.Restore(s, nil) }()
			time.Sleep(time.Duration(b.ends-1) * 300 * time.Microsecond)
			l.Restart(50 * time.Millisecond)
			<-asked
			return false
		}
	}
	_, _ = n.Restore(s, part) // the next call checks the result
	return false
}

func backupFrom(t testing.TB, m *simtest.Member) []byte {
	t.Helper()
	var file bytes.Buffer
	testenv.Must(t, m.Node().WriteBackup(&file))
	return file.Bytes()
}

// wantExists checks the reply to EXISTS on every node.
func wantExists(s *simtest.Sim, key, want string) {
	s.T.Helper()
	for _, m := range s.Up() {
		if got, err := m.Read(simtest.Stale, "EXISTS", key); err != nil || got[0] != want {
			s.T.Errorf("%s: EXISTS %s: %v, %v; want %s", m.ID, key, got, err, want)
		}
	}
}

// A restore survives leader crashes at every stage, and reaches a node that was down throughout by snapshot. No old
// data remain, even after a full restart.
func TestRestoreThroughCrashes(t *testing.T) {
	runCluster(t, 5, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "kept", 200)
		s.WaitConverged()
		b := &restoreClient{s: s, id: 7, file: backupFrom(t, follower(s)), part: 250}
		s.MustWrite("FLUSHALL")
		fill(s, "old", 50)
		away := follower(s)
		away.Crash()
		crashes := 0
		for steps := 0; ; steps++ {
			if b.next() {
				break
			}
			if steps == 5 {
				for _, m := range s.Members() { // snapshots that hold a part of the backup
					if m != away {
						_ = m.Node().Snapshot()
					}
				}
			}
			if steps%6 == 3 && crashes < 8 {
				crashes++
				s.WaitLeader().Restart(50 * time.Millisecond)
			}
		}
		t.Logf("%d crashes while it came, %d at its end", crashes, b.ends)
		if crashes < 4 || b.ends == 0 {
			t.Errorf("only %d crashes: the backup has %d bytes", crashes, len(b.file))
		}
		fill(s, "new", 1200) // compact the logs past the restore
		away.Start()
		s.WaitConverged()
		for range 2 {
			wantExists(s, "kept199", ":1")
			wantExists(s, "new0", ":1")
			wantExists(s, "old0", ":0")
			s.CrashAll()
			startAll(s)
			s.WaitLeader()
			s.WaitConverged()
		}
	})
}

// The leader refuses invalid steps before logging them, and drops an abandoned restore.
func TestRestoreRefused(t *testing.T) {
	runCluster(t, testenv.Size(2, 3), simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 30)
		file := backupFrom(t, s.WaitLeader())
		n, f := s.WaitLeader().Node(), follower(s).Node()
		if o, err := f.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 1, Bytes: 1}, nil); o != command.Refused || !errors.Is(err, command.ErrNotLeader) {
			t.Errorf("on a follower: %v, %v", o, err)
		}
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestorePart, ID: 1}, make([]byte, cluster.RestorePartBytesMax+1)); o != command.Refused || !errors.Is(err, command.ErrTooLarge) {
			t.Errorf("a long part: %v, %v", o, err)
		}
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 1, Bytes: cluster.RestoreBytesMax + 1}, nil); o != command.Refused || err == nil {
			t.Errorf("a long backup: %v, %v", o, err)
		}
		file[len(file)/2] ^= 1
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 1, Bytes: int64(len(file))}, nil); o != command.Applied {
			t.Fatalf("begin: %v, %v", o, err)
		}
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestorePart, ID: 1}, file); o != command.Applied {
			t.Fatalf("part: %v, %v", o, err)
		}
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: 1}, nil); o != command.Refused || !errors.Is(err, fsm.ErrSnapshotCorrupt) {
			t.Errorf("a damaged backup: %v, %v", o, err)
		}
		s.WaitFor("the problem is told", time.Minute, func() bool { return n.Restoring().Problem != nil })
		s.WaitFor("a restore that does not go on is dropped", 5*time.Minute, func() bool { return n.Restoring().ID == 0 })
		wantExists(s, "a0", ":1")
	})
}
