// Package clientcmd is CLIENT, with the subcommands of Redis 7.0 and the newer ones that client libraries send. They
// concern the clients of this node, but at the standalone port LIST, KILL and UNBLOCK cover all members (ADR 58).
package clientcmd

import (
	"math"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/clientid"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	// Client is the caller.
	Client
	// PublishCall updates the caller's session.Buffers, and includes the current command as Redis does.
	Owner   interface{ PublishCall(args [][]byte) }
	Clients Clients
	IDs     *clientid.Source
	Members members.Others
	Backend Backend
	Users   interface{ Accounts() *auth.Accounts }
	Events  *events.Router
	Pauses  *pause.State
	Now     func() time.Time
}

// Client is any client of the server. Of another than the caller, only what package session allows to all goroutines
// may be used.
type Client struct {
	Session *session.Session
	Conn    Conn
	// Writer only identifies the client to the tracking table.
	Writer *wire.Writer
}

// Conn is a client's connection. Any goroutine may call its methods.
type Conn interface {
	tracking.Conn
	Socket() Socket
	// CloseAfterReply ends the client's waits, and closes the connection once its current command is answered.
	CloseAfterReply()
	// WakeBlocked makes a blocked command look for reasons to stop waiting.
	WakeBlocked()
}

// Socket is the state of a connection's output.
type Socket struct {
	Descriptor int64
	// Writing is set while replies wait for the client to read. SendingBytes is the size of the chunk being sent.
	// Queued counts the other chunks and the pushes.
	Writing                           bool
	SendingBytes, Queued, QueuedBytes int64
	// Memory is the size of the whole connection in bytes.
	Memory            int64
	BytesIn, BytesOut int64
}

// Clients are the server's clients, without those that are closing.
type Clients interface {
	Find(id int64) (Client, bool)
	// All lists the oldest first.
	All() []Client
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Databases() int
	HoldExpiry(until time.Time)
	WatchesHold(watches []command.Watch) bool
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: command.Spec{
		Syntax: "client", Arity: -2, Group: "connection", Since: "2.4.0",
		Summary: "Inspects and controls client connections.", Complexity: "Depends on the subcommand.",
		// Libraries try subcommands that we lack whenever they connect, and a failover must not fail that.
		Effect: effect.ConnectionQuery,
	},
	Subs: []commands.Entry[Env]{
		sub("caching mode(YES | NO)", 3, commands.Unscripted, "6.0.0", Env.caching,
			"Sets whether the next command's keys are tracked.").As(effect.Setting),
		sub("capa capability...", -3, commands.Unscripted, "8.0.0", Env.capa,
			"Declares capabilities. With REDIRECT, followers redirect this client to the leader.").As(effect.Setting),
		sub("getname", 2, commands.Unscripted, "2.6.9", Env.getName, "Returns the connection's name.").
			As(effect.ConnectionQuery),
		sub("getredir", 2, commands.Unscripted, "6.0.0", Env.getRedir,
			"Returns the connection that invalidations are sent to.").As(effect.ConnectionQuery),
		commands.Help[Env]("connection", "client", "5.0.0").As(effect.ConnectionQuery),
		sub("id", 2, commands.Unscripted, "5.0.0", Env.id, "Returns the connection's id.").As(effect.Query),
		sub("info", 2, commands.Unscripted, "6.2.0", Env.info, "Describes this connection.").
			WithTips(commands.Nondeterministic).As(effect.Query),
		sub("kill filter(ip:port@-2.8.12 | new-format([ID client-id]@2.8.12 | "+
			"[TYPE normal_master_slave_pubsub(NORMAL | MASTER@3.2.0 | SLAVE | REPLICA@5.0.0 | PUBSUB)]@2.8.12 | "+
			"[USER username] | [ADDR ip:port] | [LADDR ip:port]@6.2.0 | [SKIPME yes/no] | [MAXAGE maxage]@7.4.0 | "+
			"[NAME name]@9.0.0 | [IDLE seconds]@9.0.0 | [FLAGS flags]@9.0.0 | [LIB-NAME lib-name]@9.0.0 | "+
			"[LIB-VER lib-ver]@9.0.0 | [DB db]@9.0.0 | [CAPA capa]@9.0.0 | [IP ip]@9.0.0 | "+
			"[NOT-ID not-id(client-id...)]@9.0.0 | [NOT-TYPE not-type]@9.0.0 | [NOT-USER not-user]@9.0.0 | "+
			"[NOT-ADDR not-addr]@9.0.0 | [NOT-LADDR not-laddr]@9.0.0 | [NOT-NAME not-name]@9.0.0 | "+
			"[NOT-FLAGS not-flags]@9.0.0 | [NOT-LIB-NAME not-lib-name]@9.0.0 | [NOT-LIB-VER not-lib-ver]@9.0.0 | "+
			"[NOT-DB not-db:integer]@9.0.0 | [NOT-CAPA not-capa]@9.0.0 | [NOT-IP not-ip]@9.0.0)...)", -3,
			commands.AdminAnyTime, "2.4.0", Env.kill, "Closes the connections that match all filters.").
			WithComplexity("O(N) where N is the number of connections").As(effect.OnClients),
		sub("list [TYPE (NORMAL | MASTER | REPLICA | PUBSUB)]@5.0.0 [ID id(client-id...)]@6.2.0 "+
			"[USER username]@8.1.0 [ADDR addr]@8.1.0 [LADDR laddr]@8.1.0 [SKIPME yes/no]@8.1.0 [MAXAGE maxage]@8.1.0 "+
			"[NAME name]@9.0.0 [IDLE seconds]@9.0.0 [FLAGS flags]@9.0.0 [LIB-NAME lib-name]@9.0.0 "+
			"[LIB-VER lib-ver]@9.0.0 [DB db]@9.0.0 [CAPA capa]@9.0.0 [IP ip]@9.0.0 "+
			"[NOT-ID not-id(client-id...)]@9.0.0 [NOT-TYPE not-type]@9.0.0 [NOT-USER not-user]@9.0.0 "+
			"[NOT-ADDR not-addr]@9.0.0 [NOT-LADDR not-laddr]@9.0.0 [NOT-NAME not-name]@9.0.0 "+
			"[NOT-FLAGS not-flags]@9.0.0 [NOT-LIB-NAME not-lib-name]@9.0.0 [NOT-LIB-VER not-lib-ver]@9.0.0 "+
			"[NOT-DB not-db:integer]@9.0.0 [NOT-CAPA not-capa]@9.0.0 [NOT-IP not-ip]@9.0.0", -2, commands.AdminAnyTime,
			"2.4.0", Env.list, "Describes connections.").WithTips(commands.Nondeterministic).
			WithComplexity("O(N) where N is the number of connections").As(effect.Query),
		sub("no-evict enabled(ON | OFF)", 3, commands.AdminAnyTime, "7.0.0", Env.noEvict,
			"Exempts the connection from client eviction.").As(effect.Setting),
		sub("no-touch enabled(ON | OFF)", 3, commands.Unscripted, "7.2.0", Env.noTouch,
			"Stops reads from updating LRU and LFU data.").As(effect.Setting),
		sub("pause timeout:integer mode[WRITE | ALL]@6.2.0", -3, commands.AdminAnyTime, "2.9.50", Env.pause,
			"Suspends command processing.").As(effect.OnClients),
		sub("reply (ON | OFF | SKIP)", 3, commands.Unscripted, "3.2.0", Env.reply, "Turns replies on or off.").
			As(effect.OwnProtocol),
		sub("setinfo attribute(LIB-NAME name | LIB-VER version:string)", 4, commands.Unscripted, "7.2.0", Env.setInfo,
			"Sets the client library's name or version.").As(effect.Label),
		sub("setname connection-name", 3, commands.Unscripted, "2.6.9", Env.setName, "Gives the connection a name.").
			As(effect.Setting),
		sub("tracking status(ON | OFF) [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			-3, commands.Unscripted, "6.0.0", Env.tracking, "Turns key tracking on or off.").As(effect.Setting),
		sub("trackinginfo", 2, commands.Unscripted, "6.2.0", Env.trackingInfo, "Returns the tracking options.").
			As(effect.ConnectionQuery),
		sub("unblock client-id [TIMEOUT | ERROR]", -3, commands.AdminAnyTime, "5.0.0", Env.unblock,
			"Ends another connection's blocking command.").
			WithComplexity("O(log N) where N is the number of connections").As(effect.OnClients),
		sub("unpause", 2, commands.AdminAnyTime, "6.2.0", Env.unpause, "Ends a pause.").
			WithComplexity("O(N) where N is the number of paused connections").As(effect.OnClients),
	},
}}

func sub(syntax string, arity int, f command.Flags, since string, run commands.Handler[Env],
	summary string) commands.Entry[Env] {
	return commands.New("connection", "client|"+syntax, arity, f, since, run, summary)
}

func (e Env) id(w *wire.Writer, _ [][]byte) { w.Int(e.Session.ID()) }

func (e Env) setName(w *wire.Writer, args [][]byte) {
	if commands.SetName(w, e.Session, args[2]) {
		w.Simple("OK")
	}
}

func (e Env) getName(w *wire.Writer, _ [][]byte) {
	name := e.attribute(e.Client, "name")
	if name == "" {
		w.Null()
		return
	}
	w.BulkString(name)
}

func (e Env) setInfo(w *wire.Writer, args [][]byte) {
	option, dest := string(args[2]), (*string)(nil)
	switch {
	case strings.EqualFold(option, "lib-name"):
		dest = &e.Session.Shared.LibName
	case strings.EqualFold(option, "lib-ver"):
		dest = &e.Session.Shared.LibVer
	default:
		w.Error("ERR Unrecognized option '" + option + "'")
		return
	}
	if !commands.Printable(args[3]) {
		w.Error("ERR " + option + " cannot contain spaces, newlines or special characters.")
		return
	}
	e.Session.Shared.Mu.Lock()
	*dest = string(args[3])
	e.Session.Shared.Mu.Unlock()
	w.SetModern()
	w.Simple("OK")
}

func (e Env) noEvict(w *wire.Writer, args [][]byte) {
	if on, ok := commands.ParseOnOff(w, args[2]); ok {
		e.Session.Shared.NoEvict.Store(on)
		w.Simple("OK")
	}
}

func (e Env) noTouch(w *wire.Writer, args [][]byte) {
	if on, ok := commands.ParseOnOff(w, args[2]); ok {
		e.Session.Shared.NoTouch.Store(on)
		w.Simple("OK")
	}
}

// reply is CLIENT REPLY. OFF and SKIP themselves are not replied to.
func (e Env) reply(w *wire.Writer, args [][]byte) {
	switch mode := args[2]; {
	case command.IsWord(mode, "on"):
		e.Session.Reply = session.ReplyOn
		w.Simple("OK")
	case command.IsWord(mode, "off"):
		e.Session.Reply = session.ReplyOff
	case command.IsWord(mode, "skip"):
		if e.Session.Reply != session.ReplyOff {
			e.Session.Reply = session.ReplySkipNext
		}
	default:
		w.Error(command.ErrSyntax)
	}
}

func (e Env) pause(w *wire.Writer, args [][]byte) {
	if len(args) > 4 {
		w.Error(commands.ErrUnknownArgs("CLIENT", args[1]))
		return
	}
	all := len(args) == 3 || command.IsWord(args[3], "all")
	if !all && !command.IsWord(args[3], "write") {
		w.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	timeout, errText := commands.ParseTimeout(args[2])
	if errText == "" {
		e.Backend.HoldExpiry(e.Pauses.Begin(min(timeout, pauseMax), all))
	}
	commands.ReplyOK(w, errText)
}

// pauseMax is effectively forever, but can be added to the current time without overflow.
const pauseMax = time.Duration(math.MaxInt64 / 2)

func (e Env) unpause(w *wire.Writer, _ [][]byte) {
	e.Pauses.Unpause()
	e.Backend.HoldExpiry(time.Time{})
	w.Simple("OK")
}

func (e Env) unblock(w *wire.Writer, args [][]byte) {
	if len(args) > 4 {
		w.Error(commands.ErrUnknownArgs("CLIENT", args[1]))
		return
	}
	id, how, errText := parseUnblock(args[2:])
	if errText != "" {
		w.Error(errText)
		return
	}
	elsewhere := e.askOthers([]int64{id}, members.Question{Topic: members.UnblockClient, Args: args[2:]})
	w.Int(e.unblockHere(id, how) + members.Total(elsewhere))
}

func parseUnblock(args [][]byte) (id int64, how uint32, errText string) {
	switch {
	case len(args) == 0:
		return 0, 0, command.ErrSyntax
	case len(args) == 1, command.IsWord(args[1], "timeout"):
		how = session.UnblockTimeout
	case command.IsWord(args[1], "error"):
		how = session.UnblockError
	default:
		return 0, 0, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
	}
	id, ok := command.ParseInt(args[0])
	if !ok {
		return 0, 0, command.ErrNotInteger
	}
	return id, how, ""
}

// unblockHere returns 1 if id names a client of this node that was blocked, and otherwise 0.
func (e Env) unblockHere(id int64, how uint32) int64 {
	o, ok := e.find(id)
	if !ok || !o.Session.Shared.Blocked.Load() {
		return 0
	}
	o.Session.Shared.Unblock.Store(how)
	o.Conn.WakeBlocked()
	return 1
}

// capa handles Valkey 8's CLIENT CAPA. It ignores unknown capabilities.
func (e Env) capa(w *wire.Writer, args [][]byte) {
	capa := &e.Session.Capa
	capa.Redirect = capa.Redirect || command.HasWord(args[2:], "redirect")
	capa.WatchGroups = capa.WatchGroups || command.HasWord(args[2:], "watch-groups")
	w.Simple("OK")
}
