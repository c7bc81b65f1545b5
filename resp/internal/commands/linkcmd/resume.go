package linkcmd

import (
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// These subcommands are for a proxy that carries its subscribers from node to node (docs/adr/0097).

// Events is the family's part of events.Router.
type Events interface {
	Dismissals() uint64
	HasMonitors() bool
	Resume(s *session.Session, q *events.Resumption) (errText string)
}

func (e Env) marks(w *wire.Writer) {
	e.Session.Shared.ProxyFor.Marks.Store(true)
	w.Simple("OK")
}

// resume takes the arguments from the position on.
func (e Env) resume(w *wire.Writer, args [][]byte) {
	q, ok := parseResumption(args)
	if !ok {
		w.Error(command.ErrSyntax)
		return
	}
	q.CatchUp = func() bool { return e.Users.Barrier.Confirm(e.Session.Ctx) }
	q.Refusal = func() string { return e.refusalOf(q.Names) }
	commands.ReplyOK(w, e.Events.Resume(e.Session, q))
}

func parseResumption(args [][]byte) (q *events.Resumption, ok bool) {
	var numbers [4]uint64
	for i := range numbers {
		var err error
		if numbers[i], err = strconv.ParseUint(string(args[1+i]), 10, 64); err != nil {
			return nil, false
		}
	}
	received, digest, channels, patterns := numbers[0], numbers[1], numbers[2], numbers[3]
	names := commands.Strings(args[5:])
	if count := uint64(len(names)); received > math.MaxInt32 || channels > count || patterns > count-channels {
		return nil, false
	}
	q = &events.Resumption{Position: string(args[0]), Received: int(received), Digest: digest}
	q.Names[pubsub.Channel] = names[:channels]
	q.Names[pubsub.Pattern] = names[channels : channels+patterns]
	q.Names[pubsub.ShardChannel] = names[channels+patterns:]
	return q, true
}

var subscribeCommands = [pubsub.Kinds]string{
	pubsub.Channel: "subscribe", pubsub.Pattern: "psubscribe", pubsub.ShardChannel: "ssubscribe",
}

// refusalOf checks each name by itself, because shard channels may be of several slots.
func (e Env) refusalOf(names [pubsub.Kinds][]string) (errText string) {
	for k := range pubsub.Kinds {
		for _, name := range names[k] {
			if text := e.Client.Refusal(subscribeCommands[k], name); text != "" {
				return text
			}
		}
	}
	return ""
}
