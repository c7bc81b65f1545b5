package followers

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

type host struct {
	*parttest.Node
	configuration uint64
}

func (h *host) ConfigurationIndex() uint64 { return h.configuration }

func newSet(t *testing.T) (*Set, *host) {
	h := &host{Node: parttest.New(t, release.LevelGuards)}
	return New(Config{
		Raft: h, Probes: probe.NewTable(h, h.RPC, h.Clock, api.Profile{}), Member: h.Machine.Member, Self: "n1",
		Clock: h.Clock, Group: h.Group, Commit: 10 * time.Millisecond,
	}), h
}

func TestWaitCountsWhatIsCertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs, h := newSet(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := rs.Wait(ctx, 1, 2); got != 1 {
			t.Errorf("%d silent followers have a committed entry, want the quorum's 1", got)
		}
		h.SetPeers(func(string, byte, []byte) ([]byte, error) { return probe.Response{Applied: 1}.Append(nil), nil })
		if got := rs.Wait(t.Context(), 1, 2); got != 2 {
			t.Errorf("%d followers, want 2", got)
		}
	})
}

func TestWitnessIsNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs, h := newSet(t)
		h.Put(fsm.EntryMember, fsm.Member{ID: "n3", Witness: true})
		h.SetPeers(func(string, byte, []byte) ([]byte, error) { return probe.Response{}.Append(nil), nil })
		if got := rs.Wait(t.Context(), 0, 1); got != 1 {
			t.Errorf("%d replicas respond, want 1", got)
		}
	})
}

func TestListAndWaitAgreeAboutAFollowerThatHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs, h := newSet(t)
		for _, stopped := range []string{"", "n3", ""} {
			h.SetPeers(func(id string, _ byte, _ []byte) ([]byte, error) {
				if id == stopped {
					return nil, transport.ErrDial
				}
				return probe.Response{Applied: 1}.Append(nil), nil
			})
			rs.cfg.Probes.All(t.Context(), time.Second)
			want := 2
			if stopped != "" {
				want = 1
			}
			online := slices.DeleteFunc(rs.List(), func(r Replica) bool { return !r.Online })
			if len(online) != want || rs.Count(1) != want {
				t.Errorf("%d followers are online and %d are counted, want %d", len(online), rs.Count(1), want)
			}
		}
	})
}
