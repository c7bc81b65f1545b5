package pubsubcmd

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func channels(k pubsub.Kind) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		if len(args) > 3 {
			w.Error(commands.ErrUnknownArgs("PUBSUB", args[1]))
			return
		}
		w.BulkStrings(e.names(k, args[2:]))
	}
}

// numPat counts a pattern once, however many nodes have subscribers of it.
func (e Env) numPat(w *wire.Writer, _ [][]byte) {
	if e.Session.Standalone() {
		w.Int(int64(len(e.names(pubsub.Pattern, nil))))
		return
	}
	w.Int(int64(e.Events.Hub.Len(pubsub.Pattern)))
}

// names lists the subscribed names. filter holds a pattern, or nothing.
func (e Env) names(k pubsub.Kind, filter [][]byte) []string {
	names := ownNames(e.Events.Hub, k, filter)
	for _, row := range e.Members.Ask(e.Session, members.Question{Topic: members.Names, Kind: uint8(k), Args: filter}) {
		names = append(names, string(row.Key))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func ownNames(hub *pubsub.Hub, k pubsub.Kind, filter [][]byte) []string {
	if len(filter) == 0 {
		return hub.Names(k, nil)
	}
	return hub.Names(k, append([]byte{}, filter[0]...)) // The empty pattern must not become nil.
}

func numSub(k pubsub.Kind) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		names := args[2:]
		elsewhere := e.subscribersElsewhere(k, names)
		w.Array(2 * len(names))
		for _, name := range names {
			w.Bulk(name)
			w.Int(int64(e.Events.Hub.Subscribers(k, string(name))) + elsewhere[string(name)])
		}
	}
}

func (e Env) subscribersElsewhere(k pubsub.Kind, names [][]byte) map[string]int64 {
	if len(names) == 0 {
		return nil
	}
	q := members.Question{Topic: members.Subscribers, Kind: uint8(k)}
	if members.Fit(names) { // Otherwise the members send all of their names.
		q.Args = names
	}
	counts := map[string]int64{}
	for _, row := range e.Members.Ask(e.Session, q) {
		counts[string(row.Key)] += row.Count
	}
	return counts
}

// Answer answers members.Names and members.Subscribers.
func Answer(hub *pubsub.Hub, q members.Question) (rows []members.Row, err error) {
	k := pubsub.Kind(q.Kind)
	switch {
	case k >= pubsub.Kinds:
		return nil, members.ErrMalformed
	case q.Topic == members.Names:
		for _, name := range ownNames(hub, k, q.Args) {
			rows = append(rows, members.Row{Key: []byte(name)})
		}
	case len(q.Args) == 0:
		hub.Census(math.MaxInt, func(of pubsub.Kind, name string, subscribers int) {
			if of == k {
				rows = append(rows, members.Row{Key: []byte(name), Count: int64(subscribers)})
			}
		})
	default:
		names := commands.Strings(q.Args)
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if n := hub.Subscribers(k, name); n > 0 {
				rows = append(rows, members.Row{Key: []byte(name), Count: int64(n)})
			}
		}
	}
	return rows, nil
}
