package membership

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/members/clones"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

func TestJoiningNodeVotesOnceItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "n1")
		testenv.Must(t, l.Admin(t.Context(), Request{Op: OpJoin, Member: record("n2")}))
		l.probes.Probes["n2"] = probe.Record{Instance: "of n2", CommitAtSend: caughtUpEntries + 1}
		if l.reconcile(time.Minute) != 1 {
			t.Fatal("it votes while it is behind")
		}
		l.probes.Probes["n2"] = probe.Record{Instance: "of n2", CommitAtSend: caughtUpEntries}
		if l.reconcile(l.cfg.PromoteAfter/2) != 1 || l.reconcile(2*l.cfg.PromoteAfter) != 2 {
			t.Error("it is not promoted after PromoteAfter")
		}
	})
}

// A dead second voter would stop the cluster for good.
func TestNodeThatHasJustDiedIsNotPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "n1")
		testenv.Must(t, l.Admin(t.Context(), Request{Op: OpJoin, Member: record("n2")}))
		l.probes.Probes["n2"], l.callErr = probe.Record{Instance: "of n2"}, io.EOF
		err := l.Admin(t.Context(), Request{Op: OpPromote, Node: "n2"})
		if !errors.Is(err, io.EOF) || l.reconcile(time.Minute) != 1 {
			t.Fatal("it votes on the strength of its last probe")
		}
		l.callErr = nil
		if l.reconcile(2*l.cfg.PromoteAfter) != 2 {
			t.Error("it is not promoted once it answers")
		}
	})
}

func TestDeadNodesAreRemovedDownToVotersMin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "n1", "n2", "n3", "n4", "n5")
		l.probes.Drop("n4")
		l.probes.Drop("n5")
		if early, late := l.reconcile(time.Minute/2), l.reconcile(2*time.Minute); early != 5 || late != 3 {
			t.Errorf("%d voters before DeadAfter, %d after it", early, late)
		}
		l.probes.Drop("n3")
		if voters := l.reconcile(2 * time.Minute); voters != 3 || len(l.members) != 3 {
			t.Errorf("%d voters and %d records remain", voters, len(l.members))
		}
	})
}

func TestHarmfulOperationsAreRefused(t *testing.T) {
	l := newLeader(t, "n1", "n2", "n3")
	l.probes.Drop("n3")
	wiped := record("n3")
	wiped.Instance = "another"
	for _, req := range []Request{{Op: OpRemove, Node: "n2"}, {Op: OpDemote, Node: "n2"}, {Op: OpJoin, Member: wiped}} {
		if err := l.Admin(t.Context(), req); !errors.Is(err, api.ErrRefusedOp) {
			t.Errorf("%s: %v", req.Op, err)
		}
	}
	testenv.Must(t, l.Admin(t.Context(), Request{Op: OpRemove, Node: "n3"}))
}

// The process at a node's address counts as the original.
func TestCopyCannotChangeTheAddress(t *testing.T) {
	l := newLeader(t, "n1", "n3")
	l.copies = true
	l.cfg.Book.Set("n3", "n3")
	moved := []byte(`{"member": {"id": "n3", "instance": "of n3", "raft_addr": "copy:raft"}, "stamp": 9}`)
	if _, err := l.HandleAnnounce(transport.Identity{NodeID: "n3"}, moved); err != clones.ErrOtherProcess {
		t.Error(err)
	}
}

// A late or forged message must not stop a member.
func TestRemovalNoticeIsVerified(t *testing.T) {
	l := newLeader(t, "n1", "n2")
	for range 2 {
		_, err := l.HandleRemoved(transport.Identity{}, nil)
		if err != nil || l.Removed() || !l.removalHint.Swap(false) {
			t.Errorf("removed is %t with the servers %v: %v", l.Removed(), l.raft.Servers, err)
		}
		l.RemoveServer("n1", 0, 0)
	}
}
