package consistency

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

type host struct{ *parttest.Node }

func (host) Elected() bool     { return true }
func (host) ClusterID() string { return "c" }
func (host) OnOutvoted()       {}

// Each word is a member's digest, followed by w for a witness or s for a standby. The first member is judged.
func TestWhoIsOutvoted(t *testing.T) {
	for members, want := range map[string]bool{
		"a a a": false, "a b b": true, "a a b": false, "a b c": false, "a b": false, "a b ?": false,
		"a b b c c": false, "a b b ? ?": false, "a a b b b": true, "a b bw": true, "a bw bw": false,
		"as b": false, "as b bs": true, "a bs bs": false,
	} {
		var all []ballot
		voters := 0
		for word := range strings.FieldsSeq(members) {
			b := ballot{sum: word[:1], voter: word[1:] != "s", witness: word[1:] == "w"}
			voters += countVoters([]ballot{b})
			if b.sum != "?" {
				all = append(all, b)
			}
		}
		if sum, by := majorityOf(all, voters); (sum != all[0].sum && mayOutvote(by)) != want {
			t.Errorf("%s: outvoted is %t", members, !want)
		}
	}
}

func TestMismatchIsReportedUntilACheckpointMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := parttest.New(t, release.LevelGuards)
		for _, id := range []string{"n1", "n2", "n3"} {
			n.Put(fsm.EntryMember, fsm.Member{ID: id, Version: "v"})
		}
		c := New(Config{
			Host: host{n}, Stable: raft.NewInmemStore(), Machine: n.Machine, Pacer: parttest.Unpaced{}, RPC: n.RPC, Clock: n.Clock, Group: n.Group,
			Log: n.Log, Version: "v", Interval: func() time.Duration { return time.Minute },
		})
		n.Group.Go(c.Run)
		for _, differs := range [][]string{{"n3"}, nil} {
			n.SetPeers(func(to string, _ byte, req []byte) ([]byte, error) { // Each peer sends the digest back.
				if slices.Contains(differs, to) {
					req = bytes.Replace(req, []byte(`"sum":"`), []byte(`"sum":"x`), 1)
				}
				return req, nil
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
