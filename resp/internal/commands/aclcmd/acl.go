// Package aclcmd is ACL. Users belong to the whole cluster, so the subcommands that change them go through the log, on
// any node, and reply once this node has applied the change to its connections (ADR 26).
package aclcmd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Users   *users.Registry
	Client  Client
	Config  *config.Config
	Table   *command.Table
	Log     *slog.Logger
	Now     func() time.Time
	Sharded func() bool
	Serving context.Context // ends when the server closes
}

// Client is the caller's connection.
type Client interface {
	// EnforceACL closes the connections that the current users no longer permit, this one after its reply.
	EnforceACL()
	Propose(p *command.Proposal)
	// Failure returns the error reply of the client's port for a read or a proposal that has failed.
	Failure(text string) string
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: commands.Container("server", "acl", "6.0.0", "Manages users and their permissions."),
	Subs: []commands.Entry[Env]{
		sub("cat [categoryname]", -2, commands.Unscripted, "6.0.0", Env.cat,
			"Lists the categories, or the commands of one.").As(effect.Query),
		sub("deluser username...", -3, commands.AdminAnyTime, "6.0.0", current(Env.delUser),
			"Deletes users on all nodes, and ends their connections.").As(effect.Operation),
		sub("dryrun username command [arg...]", -4, commands.AdminAnyTime, "7.0.0", current(Env.dryRun),
			"Checks whether a user may run a command.").As(effect.Operation),
		sub("genpass [bits]", -2, commands.Unscripted, "6.0.0", Env.genPass,
			"Generates a random password, of 256 bits by default.").As(effect.Query),
		sub("getuser username", 3, commands.AdminAnyTime, "6.0.0", current(Env.getUser), "Describes a user.").
			As(effect.Operation),
		commands.Help[Env]("server", "acl", "6.0.0").WithComplexity(linearInUsers),
		sub("list", 2, commands.AdminAnyTime, "6.0.0", current(Env.list), "Lists all users with their rules.").
			As(effect.Operation),
		sub("load", 2, commands.AdminAnyTime, "6.0.0", current(Env.load),
			"Replaces all users with those in this node's ACL file.").As(effect.Operation),
		sub("log operation[count | RESET]", -2, commands.AdminAnyTime, "6.0.0", Env.log, "Lists recent ACL denials.").
			As(effect.Operation),
		sub("save", 2, commands.AdminAnyTime, "6.0.0", current(Env.save), "Writes the users into this node's file.").
			As(effect.Operation),
		sub("setuser username [rule...]", -3, commands.AdminAnyTime, "6.0.0", current(Env.setUser),
			"Creates or modifies a user on all nodes.").As(effect.Operation),
		sub("users", 2, commands.AdminAnyTime, "6.0.0", current(Env.userNames), "Lists the names of all users.").
			As(effect.Operation),
		sub("whoami", 2, commands.Unscripted, "6.0.0", Env.whoAmI, "Returns the connection's user.").As(effect.Query),
	},
}}

const linearInUsers = "O(N) for N users or rules"

func sub(syntax string, arity int, f command.Flags, since string, run commands.Handler[Env],
	summary string) commands.Entry[Env] {
	return commands.Server("acl|"+syntax, arity, f, since, run, summary).WithComplexity(linearInUsers)
}

// current makes a handler see, at the standalone port, the changes that were acknowledged at other nodes.
func current(run commands.Handler[Env]) commands.Handler[Env] {
	return func(e Env, w *wire.Writer, args [][]byte) {
		e.Users.CatchUp(e.Session)
		run(e, w, args)
	}
}

func (e Env) cat(w *wire.Writer, args [][]byte) {
	names := command.CategoryNames()
	if len(args) > 3 {
		w.Error(commands.ErrUnknownArgs("ACL", args[1]))
		return
	}
	if len(args) == 3 {
		cat, ok := command.CategoryByName(string(args[2]))
		if !ok {
			w.Error("ERR Unknown category '" + commands.Clip(args[2]) + "'")
			return
		}
		names = e.Users.Commands.In(cat)
	}
	w.BulkStrings(names)
}

func (e Env) whoAmI(w *wire.Writer, _ [][]byte) { w.BulkString(e.Session.Account.User.Name) }

func (e Env) userNames(w *wire.Writer, _ [][]byte) {
	var names []string
	for _, u := range e.Users.Accounts().Users.All() {
		names = append(names, u.Name)
	}
	w.BulkStrings(names)
}

func (e Env) list(w *wire.Writer, _ [][]byte) { w.BulkStrings(e.Users.Lines()) }

func (e Env) getUser(w *wire.Writer, args [][]byte) {
	accounts := e.Users.Accounts()
	u := accounts.Users.Get(string(args[2]))
	if u == nil {
		w.Null()
		return
	}
	selectors := e.Users.RightsOf(accounts, u).Describe()
	u = u.Resolved(accounts.RequirePass)
	// Redis has no field for databases, so only the users that Valkey alone could have get it.
	databases := w.Modern() && slices.ContainsFunc(u.Selectors, func(s acl.Selector) bool { return s.Confined })
	fields := 3
	if databases {
		fields++
	}
	w.Map(3 + fields)
	w.BulkString("flags")
	w.BulkSet(u.Flags())
	w.BulkString("passwords")
	w.BulkStrings(u.Passwords)
	describeSelector(w, &selectors[0], databases)
	w.BulkString("selectors")
	w.Array(len(selectors) - 1)
	for i := range selectors[1:] {
		w.Map(fields)
		describeSelector(w, &selectors[i+1], databases)
	}
}

func describeSelector(w *wire.Writer, d *acl.Description, databases bool) {
	w.StringField("commands", d.Commands)
	w.StringField("keys", d.Keys)
	w.StringField("channels", d.Channels)
	if databases {
		w.StringField("databases", d.Databases)
	}
}

const (
	genPassBits    = 256
	genPassBitsMax = 4096
)

func (e Env) genPass(w *wire.Writer, args [][]byte) {
	bits := int64(genPassBits)
	switch {
	case len(args) > 3:
		w.Error(commands.ErrUnknownArgs("ACL", args[1]))
		return
	case len(args) == 3:
		var ok bool
		if bits, ok = commands.ParseInt(w, args[2]); !ok {
			return
		}
	}
	if bits <= 0 || bits > genPassBitsMax {
		w.Error("ERR ACL GENPASS argument must be the number of bits for the output password, " +
			"a positive number up to 4096")
		return
	}
	chars := (bits + 3) / 4
	b := make([]byte, (chars+1)/2)
	_, _ = rand.Read(b) // never fails
	w.BulkString(hex.EncodeToString(b)[:chars])
}

func (e Env) dryRun(w *wire.Writer, args [][]byte) {
	a := e.Users.Accounts().ByName[string(args[2])]
	if a == nil {
		w.Error("ERR User '" + commands.Clip(args[2]) + "' not found")
		return
	}
	call := args[3:]
	spec := e.Table.Lookup(call)
	switch {
	case spec == nil || len(spec.Subcommands) > 0 && len(call) > 1:
		w.Error("ERR Command '" + commands.Clip(call[0]) + "' not found")
		return
	case !spec.ArityOK(len(call)):
		w.Error(command.ErrWrongArgs(spec))
		return
	}
	switch d := e.Users.DryRun(a, e.Session.DB, spec, call); d.Reason {
	case acl.Allowed:
		w.Simple("OK")
	case acl.ByCommand:
		w.BulkString("This user has no permissions to run the '" + d.Object + "' command")
	case acl.ByDatabase:
		w.BulkString("User " + a.User.Name + " has no permissions to access database " + d.Object)
	default:
		w.BulkString("This user has no permissions to access the '" + d.Object + "' " + d.Reason.String())
	}
}

const logShown = 10

func (e Env) log(w *wire.Writer, args [][]byte) {
	n := int64(logShown)
	switch {
	case len(args) > 3:
		w.Error(commands.ErrUnknownArgs("ACL", []byte("log")))
		return
	case len(args) == 3 && command.IsWord(args[2], "reset"):
		e.Users.Log.Reset()
		w.Simple("OK")
		return
	case len(args) == 3:
		var ok bool
		if n, ok = commands.ParseInt(w, args[2]); !ok {
			return
		}
	}
	entries, now := e.Users.Log.Get(int(max(n, 0))), e.Now()
	w.Array(len(entries))
	for i := range entries {
		entry := &entries[i]
		if w.Modern() {
			w.Map(10)
		} else {
			w.Map(7)
		}
		w.BulkString("count")
		w.Int(entry.Count)
		w.StringField("reason", entry.Why.Reason.String())
		w.StringField("context", entry.Context)
		w.StringField("object", entry.Why.Object)
		w.StringField("username", entry.User)
		w.BulkString("age-seconds")
		w.Double(float64(now.Sub(entry.At).Milliseconds()) / 1000)
		w.StringField("client-info", entry.Client)
		if w.Modern() {
			w.BulkString("entry-id")
			w.Int(entry.ID)
			w.BulkString("timestamp-created")
			w.Int(entry.Created.UnixMilli())
			w.BulkString("timestamp-last-updated")
			w.Int(entry.At.UnixMilli())
		}
	}
}
