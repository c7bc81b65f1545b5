package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// ApplyMessages logs, on the leader, the body of an EntryMessages that another shard has sent.
func (n *Node) ApplyMessages(body []byte) (command.Outcome, error) {
	if err := fsm.EachMessage(body, func(_, _ []byte) {}); err != nil { // never log an entry that cannot be applied
		return command.Refused, err
	}
	if err := n.disk.AwaitCredit(len(body)); err != nil {
		return command.Refused, err
	}
	if !n.Leading() {
		return command.Refused, command.ErrNotLeader
	}
	if err := n.applyRaw(fsm.EntryMessages, body, n.LogTime()); err != nil {
		return api.OutcomeOf(err)
	}
	return command.Applied, nil
}
