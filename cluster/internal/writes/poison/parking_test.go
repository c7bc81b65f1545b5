package poison

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
)

// parkedNode is a cluster of one node, which is parked and was elected.
type parkedNode struct {
	Host
	*machine
	oldCopy  bool
	verdicts []Verdict
}

func (*parkedNode) Applied() uint64            { return bad - 1 }
func (*parkedNode) Leading() bool              { return false }
func (n *parkedNode) OldCopy() bool            { return n.oldCopy }
func (*parkedNode) Lock(context.Context) error { return nil }
func (*parkedNode) Unlock()                    {}

func (n *parkedNode) LogVerdict(v Verdict) error {
	n.verdicts = append(n.verdicts, v)
	return ErrParked
}

func TestVoidEntryNeedsProof(t *testing.T) {
	for name, c := range map[string]struct {
		index         uint64
		oldCopy, void bool
	}{
		"the parked entry": {index: bad, void: true},
		"an applied entry": {index: bad - 1},
		"a later entry":    {index: bad + 1},
		"on an old copy":   {index: bad, oldCopy: true},
	} {
		n := &parkedNode{machine: newMachine(t), oldCopy: c.oldCopy}
		n.dieUntilParked()
		r := &parttest.Raft{Role: raft.Leader, Leader: "n1", Term: 2, Servers: parttest.Voters("n1")}
		err := NewParking(ParkingConfig{
			ID: "n1", Guard: n.Guard, State: parttest.State{}, Membership: n, Raft: r.View(), RPC: r.Client("n1", nil),
			Life: parttest.Life(t), Logger: parttest.Logger,
		}, n).VoidEntry(t.Context(), c.index, nil)
		voided := slices.ContainsFunc(n.verdicts, func(v Verdict) bool { return v.Void })
		if voided != c.void || errors.Is(err, api.ErrRefusedOp) == c.void {
			t.Errorf("%s: logged %v; %v", name, n.verdicts, err)
		}
	}
}
