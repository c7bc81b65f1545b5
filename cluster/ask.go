package cluster

import (
	"context"
	"fmt"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// AskLeader returns the leader's answers to the questions of a script that this node is about to forward
// (docs/adr/0048), or nil if this node leads. It waits for a leader as long as a forwarded write does.
func (n *Node) AskLeader(ctx context.Context, questions []byte) ([]byte, error) {
	deadline := n.cfg.Clock.Now().Add(n.forwardTimeout())
	for !n.Leading() {
		failure := command.ErrLeaderUnknown
		if leader, known := n.rpc.Leader(); known {
			answers, err := n.rpc.CallLeaderUntil(ctx, deadline, leader, peerrpc.MethodAsk, questions)
			if err == nil {
				return answers, nil
			}
			failure = fmt.Errorf("%w that answers node %s (%v)", command.ErrLeaderUnknown, n.cfg.NodeID, err)
		}
		if !n.cfg.Clock.Now().Before(deadline) || !n.life.Sleep(ctx, forward.Retry) {
			return nil, failure
		}
	}
	return nil, nil
}

func (n *Node) handleAsk(_ transport.Identity, questions []byte) ([]byte, error) {
	if !n.Leading() || n.cfg.AnswerScript == nil {
		return nil, command.ErrNotLeader
	}
	return n.cfg.AnswerScript(questions)
}
