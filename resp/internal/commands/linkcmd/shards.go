package linkcmd

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// These subcommands are for a proxy that routes to shards.

// nameBytesMax limits the id of a shard and the token of a pin.
const nameBytesMax = 64

func tooLong(name []byte) bool { return len(name) > nameBytesMax }

func (e Env) routes(w *wire.Writer, args [][]byte) {
	routing, ok := parseRouting(args[3:])
	if !ok {
		e.fail(w, args, command.ErrSyntax)
		return
	}
	e.Session.Shared.ProxyFor.Routing.Store(&routing)
	w.Simple("OK")
}

func parseRouting(options [][]byte) (r session.Routing, ok bool) {
	if len(options) > slots.ShardsMax || slices.ContainsFunc(options, tooLong) {
		return r, false
	}
	for i, option := range options {
		switch {
		case command.IsWord(option, "sharded"):
			r.Mode = session.BelievesSharded
		case command.IsWord(option, "plain"):
			r.Mode = session.BelievesPlain
		case command.IsWord(option, "events"):
			r.Mode = session.GathersEvents
		case command.IsWord(option, "splits"):
			r.Splits = true
		case command.IsWord(option, "slow"):
			r.SlowPipelines = true
		case command.IsWord(option, "tracks"):
			r.Tracks = true
		case command.IsWord(option, "seeds"):
			for _, id := range options[i+1:] {
				r.Seeds = append(r.Seeds, string(id))
			}
			return r, true
		default:
			return r, false
		}
	}
	return r, true
}

// CutOwning returns the digest and the command of a valid OWNING. The digest is 0 for any other call.
func CutOwning(s *session.Session, args [][]byte) (digest uint64, wrapped [][]byte) {
	if len(args) < 5 || !hasWord(args, "owning") || !s.Routes() || s.Txn.Open || s.Shared.ProxyFor.Owning.Load() != 0 {
		return 0, nil
	}
	return positive(args[3]), args[4:]
}

func (e Env) shardID() string { return slots.ShardID(e.Backend.ClusterID()) }

func (e Env) fenced() bool {
	st := e.Router.LastSlots()
	return st != nil && st.Fenced && !st.Removed
}

func (e Env) shards(w *wire.Writer) {
	if e.Backend.Loading() && !e.Backend.Importing() {
		w.Error(errBehind)
		return
	}
	table := e.Router.ProxyTable(e.shardID())
	table.Follows = e.Users.State().Follows()
	commands.ReplyJSON(w, table)
}

func (e Env) shardMembers(w *wire.Writer, shard string) {
	if shard == e.shardID() {
		commands.ReplyJSON(w, e.Members())
		return
	}
	found, err := e.Backend.ShardMembers(e.Session.Ctx, shard)
	if err != nil {
		w.Error("CLUSTERDOWN the shard does not answer: " + err.Error())
		return
	}
	commands.ReplyJSON(w, found)
}

// targets lists the HTTP ports of the members of all shards, which the proxy passes on to Prometheus.
func (e Env) targets(w *wire.Writer) {
	groups, err := e.Backend.Targets(e.Session.Ctx)
	if err != nil {
		w.Error("CLUSTERDOWN " + err.Error())
		return
	}
	commands.ReplyJSON(w, groups)
}

// pin sets a pin, or removes it if its digest is 0. It holds up moves, so it takes the permission for a flush.
func (e Env) pin(w *wire.Writer, token []byte, digest uint64) {
	switch {
	case tooLong(token):
		w.Error(command.ErrSyntax)
		return
	case !e.Client.May("flushdb") && !e.Client.May("flushall"):
		w.Error("NOPERM this user has no permissions to run the 'flushdb' or 'flushall' command")
		return
	}
	switch holds, err := e.Backend.PinSlots(e.Session.Ctx, link.Pin{Token: string(token), Digest: digest}); {
	case err != nil:
		w.Error("CLUSTERDOWN " + err.Error() + w.Notes().Seal)
	case !holds && digest != 0:
		w.Error(link.ErrElsewhere + w.Notes().Seal)
	default:
		w.Simple("OK")
	}
}
