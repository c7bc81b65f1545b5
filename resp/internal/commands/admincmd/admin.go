// Package admincmd is REDOUBT. All cluster operations are its subcommands, so that any Redis client can run them. Other
// families add theirs with commands.Entry.Extends.
package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotuse"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Backend Backend
	Roles   Roles
	Imports imports.Control
	Clients Clients
	Reads   *reads.Confirmer
	Table   *command.Table
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	commands.Shards
	Admin(ctx context.Context, op string, args []string) error
	ClusterStatus(ctx context.Context, detail bool) ([]byte, error)
	Digest() (index uint64, sum string)
	SlotUsage(set slots.Set) []slots.Usage
}

// Clients are those of the whole server.
type Clients interface {
	SlotUse() slotuse.Report
	// PasswordUse covers all users if user is empty.
	PasswordUse(user string) loginuse.Report
}

// Roles is what the family asks of role.View.
type Roles interface {
	OwnedSlots() slots.Set
	SlotsUnknown() bool
	CheckLoading() (errText string)
	WrapCause(err error) error
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: commands.Container("cluster", "redoubt", "0.1.0", "Operates the cluster."),
	Subs: []commands.Entry[Env]{
		// Its time is spent waiting for other nodes, and holds up no client.
		sub("admin operation [arg...]", -3, commands.AdminAnyTime|command.NoMulti|command.SkipSlowlog, Env.admin,
			"Changes the membership or the leader. Any node forwards it to the leader.").
			WithComplexity("O(N) for N nodes").As(effect.Operation),
		sub("status [DETAIL]", -2, commands.AdminAnyTime|command.SkipSlowlog, Env.status,
			"Returns the state of all nodes as JSON; DETAIL adds their workload.").WithComplexity("O(N) for N nodes").
			As(effect.Query),
		sub("shards (STATUS | USAGE | CLIENTS | ADMIN request)", -3,
			commands.AdminAnyTime|command.NoMulti|command.SkipSlowlog, Env.shards,
			"Describes the shards, the sizes of this shard's slots or their use by clients as JSON, "+
				"or changes the shards.").
			WithComplexity("O(N) for N shards or slots").As(effect.Operation),
		sub("passwords [username]", -2, commands.AdminAnyTime, Env.passwords,
			"Returns as JSON when and from where each password was last used at this node.").
			WithComplexity("O(N) for N clients and passwords").As(effect.Operation),
		sub("digest", 2, command.Admin|command.NoScript, Env.digest,
			"Returns a fingerprint of the applied state and its log index.").WithComplexity("O(N) for N keys").
			As(effect.Operation),
		sub("import (host port [AUTH password | AUTH2 username password] [TLS] [REPLACE] [SKIP-UNSUPPORTED] "+
			"[DRY-RUN] | ABORT | ACCEPT-LOSS)",
			-3, commands.AdminAnyTime|command.NoMulti|command.SkipSlowlog, Env.importFrom,
			"Starts, checks or ends an import from a Redis server.").WithComplexity("O(N) for N keys, in the background").
			As(effect.Operation),
		sub("consistency mode[LINEARIZABLE | LEASE | STALE | DEFAULT]", -2, commands.Unscripted|command.Fast,
			Env.consistency,
			"Reads or sets the read consistency of this connection: linearizable, lease, stale or default.").
			As(effect.Setting),
	},
}}

func sub(syntax string, arity int, f command.Flags, run commands.Handler[Env], summary string) commands.Entry[Env] {
	return commands.New("cluster", "redoubt|"+syntax, arity, f, "0.1.0", run, summary)
}

func (e Env) passwords(w *wire.Writer, args [][]byte) {
	switch len(args) {
	case 2:
		commands.ReplyJSON(w, e.Clients.PasswordUse(""))
	case 3:
		commands.ReplyJSON(w, e.Clients.PasswordUse(string(args[2])))
	default:
		w.Error(command.ErrSyntax)
	}
}

// digest replies with the applied index and a fingerprint, which is equal on all nodes at that index.
func (e Env) digest(w *wire.Writer, _ [][]byte) {
	type digest struct {
		index uint64
		sum   string
	}
	d, err := commands.Await(e.Session, func() (d digest) {
		d.index, d.sum = e.Backend.Digest()
		return d
	})
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	w.Array(2)
	w.Int(int64(d.index))
	w.BulkString(d.sum)
}

// consistency overrides the setting read-consistency for one connection; RESET and "default" end that.
func (e Env) consistency(w *wire.Writer, args [][]byte) {
	if len(args) == 2 {
		w.BulkString(e.Reads.Consistency(e.Session))
		return
	}
	mode := strings.ToLower(string(args[2]))
	switch {
	case len(args) > 3:
		w.Error(command.ErrSyntax)
		return
	case mode == "default":
		mode = ""
	case mode != "linearizable" && mode != "lease" && mode != "stale":
		w.Error("ERR read consistency must be linearizable, lease, stale or default")
		return
	}
	e.Session.Consistency = mode
	w.Simple("OK")
}

// RunForNode runs REDOUBT STATUS or REDOUBT ADMIN for a node that has proved masterauth.
func (e Env) RunForNode(w *wire.Writer, spec *command.Spec, args [][]byte) {
	if spec.Name == "redoubt|status" {
		e.status(w, args)
		return
	}
	e.operate(w, args, true)
}

// admin takes a user for a node if the checks have let the call pass without the right to it.
func (e Env) admin(w *wire.Writer, args [][]byte) {
	rights := e.Session.Rights
	e.operate(w, args, rights != nil && rights.Check(e.Table.Lookup(args), args).Reason != acl.Allowed)
}

// operate is REDOUBT ADMIN. A node removes only its former self, when it rejoins with new data, and that no longer
// answers.
func (e Env) operate(w *wire.Writer, args [][]byte, forNode bool) {
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
	defer cancel()
	if forNode && len(args) == 4 && string(args[2]) == "remove" && !e.isUnreachable(ctx, string(args[3])) {
		w.Error("NOPERM without +redoubt|admin this user can remove only a member that does not answer")
		return
	}
	err := e.Backend.Admin(ctx, string(args[2]), commands.Strings(args[3:]))
	if errors.Is(err, command.ErrLeaderUnknown) {
		err = e.Roles.WrapCause(err)
	}
	commands.ReplyDone(w, "ERR ", err)
}

// status is REDOUBT STATUS [DETAIL].
func (e Env) status(w *wire.Writer, args [][]byte) {
	detail := len(args) == 3 && command.IsWord(args[2], "detail")
	if len(args) > 2 && !detail {
		w.Error(command.ErrSyntax)
		return
	}
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.StatusTimeout)
	defer cancel()
	text, err := e.Backend.ClusterStatus(ctx, detail)
	if err == nil {
		text, err = e.visibleStatus(text)
	}
	commands.ReplyBulk(w, text, err)
}

func (e Env) isUnreachable(ctx context.Context, id string) bool {
	type member struct{ ID, State string }
	var st struct{ Members []member }
	text, err := e.Backend.ClusterStatus(ctx, false)
	return err == nil && json.Unmarshal(text, &st) == nil &&
		slices.Contains(st.Members, member{id, "unreachable"})
}
