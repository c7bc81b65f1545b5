package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/members/membership"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/transport"
)

func (n *Node) askForTransfer(ctx context.Context, w leadership.Wish) error {
	if n.Removed() || len(n.view.Servers()) == 0 && !w.Insist { // A node that insists may be in the middle of its join.
		return callnotes.Refusal(n.explainNoLeader(command.ErrLeaderUnknown))
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, api.AdminTimeout)
		defer cancel()
	}
	w.Settle = n.cfg.Profile.Election
	_, err := leadership.Ask(ctx, askedCluster{n, w.From != ""}, w)
	if errors.Is(err, leadership.ErrUnknown) {
		return err
	}
	return callnotes.Refusal(n.explainNoLeader(err))
}

// askedCluster implements leadership.Cluster.
type askedCluster struct {
	n *Node
	// resigns is set if the node gives up its own leadership, for which it must not wait for a change of members.
	resigns bool
}

func (c askedCluster) Leader(context.Context) (id string, term uint64) {
	term = c.n.raft.CurrentTerm() // It comes first, so that a former leader does not seem to be elected again.
	_, id, _ = c.n.Leadership()
	return id, term
}

// Confirm asks for a read index, because a leader that is cut off may have a successor already.
func (c askedCluster) Confirm(ctx context.Context, id string) error {
	switch l := c.n.serving.Load(); {
	case c.n.members.IsWitness(id):
		return fmt.Errorf("%w: node %s is a witness: it serves no clients", ErrRefusedOp, id)
	case id != c.n.cfg.NodeID:
		_, err := c.call(ctx, id, peerrpc.MethodReadIndex, nil)
		return err
	case l == nil:
		return command.ErrNotLeader
	default:
		return c.n.readIndex.Confirm(l.id())
	}
}

func (c askedCluster) Request(ctx context.Context, leader, to string) (_ leadership.Answer, err error) {
	switch req := (AdminRequest{Op: OpTransfer, Node: to}); {
	case c.resigns:
		err = c.n.transfers.Transfer(ctx, to)
	case leader == c.n.cfg.NodeID:
		err = c.n.members.AdminAsLeader(ctx, req)
	default:
		err = c.requestOf(ctx, leader, req)
	}
	return leadership.AnswerOf(err), err
}

// requestOf asks another node, and returns an error that leadership.AnswerOf understands.
func (c askedCluster) requestOf(ctx context.Context, leader string, req AdminRequest) error {
	body, _ := json.Marshal(membership.Call{Request: req, WantsFailure: true}) // A request always encodes.
	resp, err := c.call(ctx, leader, peerrpc.MethodAdmin, body)
	switch {
	case transport.NeverSent(err):
		return leadership.Later.Mark(err)
	case err != nil:
		return leadership.Lost.Mark(err)
	case len(resp) == 0:
		return nil
	}
	var failure leadership.Failure
	if json.Unmarshal(resp, &failure) != nil {
		return peerrpc.ErrMalformed
	}
	return failure.Mark(&transport.RemoteError{Text: failure.Text})
}

func (c askedCluster) call(ctx context.Context, leader string, method byte, body []byte) ([]byte, error) {
	to, _ := c.n.rpc.Leader()
	if to.NodeID != leader { // It has just changed. Its successor must not get the request.
		to = c.n.rpc.TargetByID(raft.Server{ID: raft.ServerID(leader)})
	}
	return c.n.rpc.CallLeader(ctx, to, method, body)
}

func (c askedCluster) Pause(ctx context.Context) error {
	if !c.n.life.Sleep(ctx, c.n.cfg.Profile.Commit/2) {
		return cmp.Or(ctx.Err(), command.ErrClosed)
	}
	return ctx.Err()
}
