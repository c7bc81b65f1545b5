package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const mebibyte = 1 << 20

// memoryLimits gives members a limit, from their next start on. Below 200 MiB, half of it is their capacity.
type memoryLimits struct{ byID sync.Map }

func (l *memoryLimits) tune(id string, c *cluster.Config) {
	smallLogs(id, c)
	if limit, ok := l.byID.Load(id); ok {
		c.MemoryLimit = limit.(int64)
	}
}

func (l *memoryLimits) restart(s *simtest.Sim, m *simtest.Member, limit int64) {
	l.byID.Store(m.ID, limit)
	m.Crash()
	m.Start()
	s.WaitFor("the limit is announced", time.Minute, func() bool { return s.WaitLeader().Node().MemoryLimit() == limit })
}

// fillSparse writes values that count as about 1 MiB each, and take little space in a file.
func fillSparse(s *simtest.Sim, prefix string, n int) {
	for i := range n {
		s.MustWrite("SETRANGE", fmt.Sprint(prefix, i), fmt.Sprint(mebibyte-1), "x")
	}
}

// uploadBackup returns the outcome of the last step of a restore.
func uploadBackup(s *simtest.Sim, id uint64, file []byte) (command.Outcome, error) {
	n := s.WaitLeader().Node()
	_, _ = n.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: id, Bytes: int64(len(file))}, nil) // The end fails too.
	for at := 0; at < len(file); at += cluster.RestorePartBytesMax {
		part := file[at:min(at+cluster.RestorePartBytesMax, len(file))]
		_, _ = n.Restore(fsm.RestoreStep{Op: fsm.RestorePart, ID: id, Offset: int64(at)}, part)
	}
	return n.Restore(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: id}, nil)
}

// The smallest member decides what can be restored, whoever leads, and whatever the client has claimed.
func TestRestoreWithinTheSmallestMember(t *testing.T) {
	var limits memoryLimits
	runCluster(t, 3, simtest.Options{Tune: limits.tune}, func(t testing.TB, s *simtest.Sim) {
		fillSparse(s, "fits", 8)
		fits := backupFrom(t, s.WaitLeader())
		fillSparse(s, "more", 4)
		tooLarge := backupFrom(t, s.WaitLeader())
		s.MustWrite("FLUSHALL")
		fillSparse(s, "old", 8)
		limits.restart(s, follower(s), 20*mebibyte)
		n := s.WaitLeader().Node()
		for _, c := range []struct {
			mib       int64
			dropFirst bool
			want      string
		}{
			{7, false, "<nil>"}, {9, false, "9.0 MiB beside the present 8."}, {9, true, "<nil>"},
			{11, true, "11.0 MiB, but the smallest member has room for 10.0 MiB of data within its limit of 20.0 MiB"},
		} {
			if err := n.CheckRestoreMemory(c.mib*mebibyte, c.dropFirst); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
		if o, err := n.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 1, Bytes: 11 * mebibyte}, nil); !errors.Is(err, cluster.ErrNoMemory) {
			t.Errorf("a long file: %v, %v", o, err)
		}
		if o, err := uploadBackup(s, 2, tooLarge); o != command.Refused || !errors.Is(err, cluster.ErrNoMemory) {
			t.Errorf("a short file with too much data: %v, %v", o, err)
		}
		s.WaitConverged()
		wantExists(s, "old0", ":1")
		if o, err := uploadBackup(s, 3, fits); o != command.Applied {
			t.Fatalf("a backup that fits: %v, %v", o, err)
		}
		s.WaitConverged()
		wantExists(s, "old0", ":0")
		wantExists(s, "fits7", ":1")
	})
}

// A node that cannot hold the data is neither admitted nor sent a snapshot, and catches up once it has more memory.
func TestSmallNodeGetsNoSnapshot(t *testing.T) {
	var limits memoryLimits
	runCluster(t, 3, simtest.Options{Tune: limits.tune}, func(t testing.TB, s *simtest.Sim) {
		small := follower(s)
		fill(s, "early", 10)
		s.WaitConverged()
		small.Crash()
		fill(s, "k", 300)
		fillSparse(s, "large", 12)
		for _, m := range s.Up() {
			_ = m.Node().Snapshot()
		}
		joiner := fsm.Member{ID: "n9", RaftAddr: "n9:1", RespAddr: "n9:2", Instance: "i", Level: fsm.LevelNewest, MemoryLimit: 20 * mebibyte}
		if err := adminOnce(s, cluster.AdminRequest{Op: cluster.OpJoin, Member: joiner}); !errors.Is(err, cluster.ErrNoMemory) {
			t.Errorf("the join of a small node: %v", err)
		}
		leader := s.WaitLeader()
		s.Admin(cluster.AdminRequest{Op: cluster.OpJoin, Member: withMemoryLimit(small.Self(), 20*mebibyte)})
		limits.byID.Store(small.ID, int64(20*mebibyte))
		small.Start()
		time.Sleep(20 * time.Second)
		if memory := small.Node().Machine().Memory(); memory > 10*mebibyte || s.WaitLeader() != leader {
			t.Errorf("the small node holds %d bytes", memory)
		}
		limits.restart(s, small, 30*mebibyte)
		s.WaitConverged()
		wantExists(s, "large11", ":1")
	})
}

func withMemoryLimit(m fsm.Member, limit int64) fsm.Member {
	m.MemoryLimit = limit
	return m
}
