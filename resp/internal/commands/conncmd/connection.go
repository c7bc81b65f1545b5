// Package conncmd is Redis's connection group, except CLIENT: PING, ECHO, SELECT, QUIT, RESET, AUTH and HELLO. They
// change nothing but the caller's session. PING runs on an event loop, and must not wait.
package conncmd

import (
	"fmt"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Client  Client
	Users   *users.Registry
	Events  *events.Router
	Backend Backend
	Roles   Roles
	Config  *config.Config
}

// Client is the caller's connection.
type Client interface {
	// Login authenticates the client, or records the failure under the command's name and delays the reply.
	Login(command, user, pass []byte) bool
	// Reset writes the pushes that are left, and clears session.State.
	Reset()
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Databases() int
	Sharded() bool
	ReportedVersion() string
}

// Roles is what the family asks of role.View.
type Roles interface {
	ClusterMode() bool
	Master() bool
	NoteMentioned(*session.Session)
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{
	commands.New("connection", "ping [message]", -1, command.Fast, "1.0.0", Env.ping,
		"Answers PONG, or the message it was sent.").
		WithTips("request_policy:all_shards", "response_policy:all_succeeded").As(effect.Query),
	commands.New("connection", "echo message", 2, commands.AnyTime|command.Fast, "1.0.0", Env.echo,
		"Returns the given message.").As(effect.Query),
	commands.New("connection", "select index", 2, commands.AnyTime|command.Fast, "1.0.0", Env.selectDB,
		"Changes the database of the connection.").As(effect.Setting),
	commands.New("connection", "quit", -1, commands.SessionFlags|command.NoAuth, "1.0.0", Env.quit,
		"Closes the connection.").As(effect.Quit),
	commands.New("connection", "reset", 1, commands.SessionFlags|command.NoAuth, "6.2.0", Env.reset,
		"Resets the connection.").As(effect.Control),
	commands.New("connection", "auth [username]@6.0.0 password", -2, commands.SessionFlags|command.NoAuth, "1.0.0",
		Env.auth, "Authenticates the connection.").
		WithComplexity("O(N) where N is the number of passwords defined for the user").As(effect.Setting),
	commands.New("connection", "hello arguments[protover [AUTH username password] [SETNAME clientname]]", -1,
		commands.SessionFlags|command.NoAuth, "6.0.0", Env.hello, "Negotiates the protocol version and authenticates.").
		As(effect.Setting),
}

func (e Env) ping(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) <= 2 && e.Session.SubscribedInRESP2(w.Protocol()):
		w.Array(2)
		w.BulkString("pong")
		w.Bulk(append(args, nil)[1])
	case len(args) == 1:
		w.Simple("PONG")
	case len(args) == 2:
		w.Bulk(args[1])
	default:
		w.Error("ERR wrong number of arguments for 'ping' command")
	}
}

func (e Env) echo(w *wire.Writer, args [][]byte) { w.Bulk(args[1]) }

// ParseDB parses a database number, with Redis's errors.
func (e Env) ParseDB(arg []byte) (n int, errText string) {
	v, ok := command.ParseInt(arg)
	switch {
	case !ok:
		return 0, command.ErrNotInteger
	case v < math.MinInt32 || v > math.MaxInt32:
		return 0, fmt.Sprintf("ERR value is out of range, value must between %d and %d", math.MinInt32, math.MaxInt32)
	case v < 0 || v >= int64(e.Backend.Databases()):
		return 0, command.ErrDBIndex
	case v != 0 && e.Roles.ClusterMode() && !e.Backend.Sharded(): // Shards keep their databases, as in Valkey 9.
		return 0, "ERR SELECT is not allowed in cluster mode"
	}
	return int(v), ""
}

func (e Env) selectDB(w *wire.Writer, args [][]byte) {
	n, errText := e.ParseDB(args[1])
	if errText != "" {
		w.Error(errText)
		return
	}
	e.Session.DB = n
	w.Simple("OK")
}

func (e Env) quit(w *wire.Writer, _ [][]byte) {
	e.Events.EndMonitor(e.Session)
	e.Session.Quit = true
	e.Session.Shared.Closed.Store(true) // Once the client has the reply, CLIENT LIST must not show it.
	w.Simple("OK")
}

func (e Env) reset(w *wire.Writer, _ [][]byte) {
	skipped := e.Session.Reply == session.ReplySkip
	if e.Session.Subs.Any() {
		e.Events.ChangeSubscriptions(e.Session, func() {}, e.Session.Subs.Clear) // Client.Reset takes the pushes.
	}
	e.Events.EndTracking(e.Session)
	e.Events.EndMonitor(e.Session)
	e.Client.Reset()
	if skipped {
		e.Session.Reply = session.ReplySkip // SKIP still applies to RESET's own reply.
	}
	e.Session.Shared.Mu.Lock()
	e.Session.Shared.Name = ""
	e.Session.Shared.Mu.Unlock()
	e.Session.Shared.NoEvict.Store(false)
	e.Session.Shared.NoTouch.Store(false)
	w.Simple("RESET")
}

const errWrongPass = "WRONGPASS invalid username-password pair or user is disabled."

// login checks a password. confirmed is the result of users.Registry.PrepareLogin.
func (e Env) login(name, user, pass []byte, confirmed bool) bool {
	ok := e.Client.Login(name, user, pass)
	if ok && confirmed {
		e.Users.EndTrial(e.Session)
	}
	return ok
}

func (e Env) auth(w *wire.Writer, args [][]byte) {
	if len(args) > 3 {
		w.Error(command.ErrSyntax)
		return
	}
	confirmed, ok := e.Users.PrepareLogin(e.Session)
	if !ok {
		w.Error(role.ErrLoading)
		return
	}
	user := []byte("default")
	pass := args[1]
	if len(args) == 3 {
		user, pass = args[1], args[2]
	} else if e.Users.Open() {
		w.Error("ERR AUTH <password> called without any password configured for the default user. " +
			"Are you sure your configuration is correct?")
		return
	}
	if !e.login(args[0], user, pass, confirmed) {
		w.Error(errWrongPass)
		return
	}
	w.Simple("OK")
}

// helloOptions are HELLO's arguments.
type helloOptions struct {
	proto      int // 0 keeps the current protocol
	user, pass []byte
	auth       bool
	name       []byte
	named      bool
}

func parseHello(args [][]byte) (o helloOptions, errText string) {
	if len(args) == 1 {
		return o, ""
	}
	v, ok := command.ParseInt(args[1])
	if !ok {
		return o, "ERR Protocol version is not an integer or out of range"
	}
	if v != wire.RESP2 && v != wire.RESP3 {
		return o, "NOPROTO unsupported protocol version"
	}
	o.proto = int(v)
	for i := 2; i < len(args); i++ {
		left := len(args) - 1 - i
		switch opt := strings.ToLower(string(args[i])); {
		case opt == "auth" && left >= 2:
			o.auth, o.user, o.pass = true, args[i+1], args[i+2]
			i += 2
		case opt == "setname" && left >= 1:
			o.named, o.name = true, args[i+1]
			i++
		default:
			return o, "ERR Syntax error in HELLO option '" + string(args[i]) + "'"
		}
	}
	return o, ""
}

// HelloProtocol returns the protocol that a queued HELLO will switch to, or 0 if it will not switch or will fail.
func (e Env) HelloProtocol(args [][]byte) int {
	o, errText := parseHello(args)
	if errText != "" || o.named && !commands.Printable(o.name) {
		return 0
	}
	if o.auth {
		e.Users.CatchUp(e.Session)
		if _, a := e.Users.Credentials(o.user, o.pass); a == nil {
			return 0
		}
	}
	return o.proto
}

func (e Env) hello(w *wire.Writer, args [][]byte) {
	o, errText := parseHello(args)
	if errText != "" {
		w.Error(errText)
		return
	}
	// HelloProtocol has prepared the login of a transaction.
	confirmed, ok := false, true
	if o.auth && !e.Session.Executing {
		confirmed, ok = e.Users.PrepareLogin(e.Session)
	}
	if !ok {
		w.Error(role.ErrLoading)
		return
	}
	if o.auth && !e.login(args[0], o.user, o.pass, confirmed) {
		w.Error(errWrongPass)
		return
	}
	if !e.Session.Authenticated && e.Users.AuthRequired() && !e.Session.Guest(e.Config) {
		w.Error("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> " +
			"<pass> option can be used to authenticate the client and select the RESP protocol version " +
			"at the same time")
		return
	}
	if o.named && !commands.SetName(w, e.Session, o.name) {
		return
	}
	if o.proto != 0 {
		w.SetProtocol(o.proto)
	}
	e.Roles.NoteMentioned(e.Session)
	roleName := "replica"
	if e.Roles.Master() {
		roleName = "master"
	}
	n := 7
	if e.Session.Sentinel() {
		n-- // without the role
	}
	zone := e.Config.String("zone")
	if zone != "" {
		n++
	}
	w.Map(n)
	w.StringField("server", "redis")
	w.StringField("version", e.Backend.ReportedVersion())
	w.IntField("proto", w.Protocol())
	w.BulkString("id")
	w.Int(e.Session.ID())
	w.StringField("mode", commands.Mode(e.Session.Sentinel(), e.Roles.ClusterMode()))
	if !e.Session.Sentinel() {
		w.StringField("role", roleName)
	}
	w.BulkString("modules")
	w.Array(0)
	if zone != "" {
		w.StringField("availability_zone", zone)
	}
}
