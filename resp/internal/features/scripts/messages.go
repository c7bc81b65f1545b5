package scripts

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptrelay"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
)

// Message is a call of PUBLISH or SPUBLISH that a script has made on a node that refuses writes.
type Message struct {
	Spec *command.Spec
	Args [][]byte
	// Script is the call that ran the script.
	Script *command.Call
}

// outbox holds the messages of a read until it is known to be valid.
type outbox struct {
	// checkSize returns the error for messages of that many bytes in all, or "". It is nil if none are taken.
	checkSize func(bytes int) string
	messages  []Message
	bytes     int
}

var _ scriptrelay.Holder = (*Read)(nil)

// AcceptMessages lets the scripts publish although the node refuses writes. The caller must then relay Messages.
func (r *Read) AcceptMessages(checkSize func(bytes int) string) {
	r.outbox.checkSize = checkSize
}

// Messages returns what the scripts have published in the last attempt at the read, in order.
func (r *Read) Messages() []Message { return r.outbox.messages }

// ForgetMessages must be called after an abandoned attempt, because the scripts will publish again.
func (r *Read) ForgetMessages() {
	r.outbox.messages = nil
	r.outbox.bytes = 0
}

// HoldsMessages implements scriptrelay.Holder. Where writes are accepted, a script that publishes runs in the log.
func (r *Read) HoldsMessages() bool { return r.Refusal != "" && r.outbox.checkSize != nil }

// HoldMessage implements scriptrelay.Holder.
func (r *Read) HoldMessage(args [][]byte) (receivers int, errText string) {
	spec := r.node.table.Lookup(args)
	bytes := r.outbox.bytes + writes.CallBytes(args)
	if text := r.outbox.checkSize(bytes); text != "" {
		return 0, text
	}
	r.outbox.bytes = bytes
	r.outbox.messages = append(r.outbox.messages, Message{Spec: spec, Args: args, Script: r.Running})
	channel, kind := string(args[1]), pubsub.Channel
	if spec.Name == "spublish" {
		kind = pubsub.ShardChannel
	}
	receivers = r.node.hub.Count(spec, channel)
	if r.session.Standalone() {
		receivers += r.node.elsewhere.Receivers(kind, channel)
	}
	return receivers, ""
}

// DropMessages implements scriptrelay.Holder.
func (r *Read) DropMessages() {
	r.outbox.messages = slices.DeleteFunc(r.outbox.messages, func(m Message) bool { return m.Script == r.Running })
}
