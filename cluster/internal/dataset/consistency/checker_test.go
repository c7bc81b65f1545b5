package consistency

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

func TestMismatchIsReportedUntilACheckpointMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := parttest.New(t, release.LevelGuards)
		for _, id := range []string{"n1", "n2", "n3"} {
			n.Put(fsm.EntryMember, fsm.Member{ID: id, Version: "v"})
		}
		c := New(Config{
			Host: n, Machine: n.Machine, Pacer: parttest.Unpaced{}, RPC: n.RPC, Clock: n.Clock, Group: n.Group,
			Log: n.Log, Version: "v", Interval: func() time.Duration { return time.Minute },
		})
		n.Group.Go(c.Run)
		for _, differs := range [][]string{{"n3"}, nil} {
			n.SetPeers(func(to string, _ byte, req []byte) ([]byte, error) { // Each peer sends the digest back.
				if slices.Contains(differs, to) {
					req = bytes.Replace(req, []byte(`"sum":"`), []byte(`"sum":"x`), 1)
				}
				return c.HandleDigest(transport.Identity{NodeID: to}, req)
			})
			time.Sleep(time.Minute)
			c.Checkpoint()
			c.Checkpoint() // not due yet
			c.Submit(n.Machine.TakeCheckpoint())
			synctest.Wait()
			if got := c.Result(); got.Index != n.LastIndex() || !slices.Equal(got.Diverged, differs) {
				t.Errorf("%+v, want %v", got, differs)
			}
		}
		n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Version: "older"})
		time.Sleep(time.Minute)
		c.Checkpoint()
		if n.Count(fsm.EntryCompare) != 2 {
			t.Errorf("%d checkpoints, want 2", n.Count(fsm.EntryCompare))
		}
	})
}
