package generic

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Messages go through the log although they change no key. That way all nodes deliver them in the same order, and
// only after the publisher's earlier writes are visible. The other Pub/Sub commands are in package resp.
var publishCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "publish channel message",
		Arity:  3, Flags: command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate,
		Group: "pubsub", Since: "2.0.0",
		Summary: "Sends a message to the subscribers of a channel, on all nodes.", Complexity: "O(N+M) for N subscribers of the channel and M patterns",
	}, Run: publish},
	{Spec: command.Spec{
		Syntax: "spublish shardchannel message",
		Arity:  3, Flags: command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate,
		Group: "pubsub", Since: "7.0.0",
		Keys:    engine.OneKey(command.NotKey),
		Summary: "Sends a message to the subscribers of a shard channel, on all nodes.", Complexity: "O(N) for N subscribers of the channel",
	}, Run: spublish},
}

func publish(tx *engine.Tx, c *command.Call, r command.Reply) {
	publishTo(tx, command.EventMessage, c, r)
}

func spublish(tx *engine.Tx, c *command.Call, r command.Reply) {
	publishTo(tx, command.EventShardMessage, c, r)
}

// publishTo emits a message. Only the publisher's node knows the number of receivers and replies with it. Any
// other Reply gets 0, which package script replaces by the number in the entry.
func publishTo(tx *engine.Tx, class command.EventClass, c *command.Call, r command.Reply) {
	if !tx.Write {
		r.Error(command.ErrReadOnly)
		return
	}
	tx.Propagate(c.Args...)
	var serial uint64
	if class == command.EventMessage && tx.State.Slots != nil && tx.State.Level >= release.LevelMail {
		tx.State.Mail.Sent++
		serial = tx.State.Mail.Sent
	}
	e := &tx.State.Events
	if e.Wanted&class == 0 {
		r.Int(0)
		return
	}
	message := piecewise.String(c.Args[2])
	e.Queue(command.Event{Class: class, DB: tx.DB, Key: string(c.Args[1]), Message: message, Serial: serial})
	p, ok := r.(command.Publisher)
	if !ok {
		r.Int(0)
		return
	}
	tx.State.DeliverEvents()
	p.Published()
}
