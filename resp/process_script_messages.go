package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// A script may publish on a node that refuses writes, as on a Redis replica. It runs as a read, and its messages are
// relayed before its reply is sent.

// errSlotLeft is the reply to a relayed shard message that its entry may have refused.
const errSlotLeft = "UNKNOWN the message may or may not have been published: its slot has just left this shard"

// relayScriptMessages has the leader log messages in one entry. Its error is to replace the reply of their scripts.
func (c *conn) relayScriptMessages(messages []scripts.Message) error {
	if len(messages) == 0 {
		return nil
	}
	p := command.NewProposal(command.Discard)
	for _, m := range messages {
		p.AddCall(c.DB, m.Args)
	}
	c.relayProposal(p)
	if p.Outcome != command.Applied {
		text := role.Refusal(&c.Session, writes.OutcomeText(p.Outcome, p.Err))
		return reads.Refusal(c.roles().ExplainRefusal(text))
	}
	for _, m := range messages {
		if c.slotHasLeft(m.Spec, m.Args) {
			return reads.Refusal(errSlotLeft)
		}
	}
	return nil
}

func (c *conn) slotHasLeft(spec *command.Spec, args [][]byte) bool {
	slot := spec.Slot(args)
	return slot >= 0 && !c.srv.backend.Slots().Owns(slot)
}

// relayTxnMessages relays what the scripts of a transaction have published. The transaction's own messages go with
// them, so that all keep their order.
func (c *conn) relayTxnMessages(t *batch.Txn, scripted []scripts.Message) error {
	if len(scripted) == 0 {
		return nil
	}
	var all []scripts.Message
	locals := t.Locals
	for i := range t.Calls {
		for len(scripted) > 0 && scripted[0].Script == &t.Calls[i] {
			all = append(all, scripted[0])
			scripted = scripted[1:]
		}
		if t.Calls[i].Spec != nil {
			continue
		}
		if q := locals[0]; q.Denied == "" && relayed(q.Spec) {
			all = append(all, scripts.Message{Spec: q.Spec, Args: q.Args})
		}
		locals = locals[1:]
	}
	bytes := 0
	for _, m := range all {
		bytes += writes.CallBytes(m.Args)
	}
	if text := c.srv.limits.CheckEntry(bytes); text != "" {
		return reads.Refusal(text)
	}
	t.Relayed = true
	return c.relayScriptMessages(all)
}
