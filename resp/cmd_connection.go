package resp

import (
	"fmt"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// These are the commands of Redis's connection group, except CLIENT.
var connectionCommands = []entry{
	newEntry("connection", "ping [message]",
		-1, command.Fast, "1.0.0", ping, "Answers PONG, or the message it was sent.").
		withTips("request_policy:all_shards", "response_policy:all_succeeded"),
	newEntry("connection", "echo message", 2, anyTime|command.Fast, "1.0.0", echo, "Returns the given message."),
	newEntry("connection", "select index", 2, anyTime|command.Fast, "1.0.0", selectDB,
		"Changes the database of the connection."),
	newEntry("connection", "quit", -1, sessionFlags|command.NoAuth, "1.0.0", quit, "Closes the connection."),
	newEntry("connection", "reset", 1, sessionFlags|command.NoAuth, "6.2.0", reset,
		"Resets the connection."),
	newEntry("connection", "auth [username]@6.0.0 password", -2, sessionFlags|command.NoAuth, "1.0.0", authCommand,
		"Authenticates the connection.").
		withComplexity("O(N) where N is the number of passwords defined for the user"),
	newEntry("connection", "hello arguments[protover [AUTH username password] [SETNAME clientname]]",
		-1, sessionFlags|command.NoAuth, "6.0.0", hello,
		"Negotiates the protocol version and authenticates."),
}

func ping(c *conn, args [][]byte) {
	switch {
	case len(args) <= 2 && c.subscribedInRESP2():
		c.w.Array(2)
		c.w.BulkString("pong")
		c.w.Bulk(append(args, nil)[1])
	case len(args) == 1:
		c.w.Simple("PONG")
	case len(args) == 2:
		c.w.Bulk(args[1])
	default:
		c.w.Error("ERR wrong number of arguments for 'ping' command")
	}
}

func echo(c *conn, args [][]byte) { c.w.Bulk(args[1]) }

// parseDB parses a database number, with Redis's errors.
func (c *conn) parseDB(arg []byte) (n int, errText string) {
	v, ok := command.ParseInt(arg)
	switch {
	case !ok:
		return 0, command.ErrNotInteger
	case v < math.MinInt32 || v > math.MaxInt32:
		return 0, fmt.Sprintf("ERR value is out of range, value must between %d and %d", math.MinInt32, math.MaxInt32)
	case v < 0 || v >= int64(c.srv.backend.Databases()):
		return 0, command.ErrDBIndex
	case v != 0 && c.srv.roles.Cluster && !c.srv.backend.Sharded(): // Shards keep their databases, as in Valkey 9.
		return 0, "ERR SELECT is not allowed in cluster mode"
	}
	return int(v), ""
}

func selectDB(c *conn, args [][]byte) {
	n, errText := c.parseDB(args[1])
	if errText != "" {
		c.w.Error(errText)
		return
	}
	c.DB = n
	c.w.Simple("OK")
}

func quit(c *conn, _ [][]byte) {
	c.srv.events.EndMonitor(&c.Session)
	c.Quit = true
	c.Shared.Closed.Store(true) // Once the client has the reply, CLIENT LIST must not show it.
	c.w.Simple("OK")
}

func reset(c *conn, _ [][]byte) {
	skipped := c.Reply == session.ReplySkip
	c.Subs.Clear()
	c.endTracking()
	c.srv.events.EndMonitor(&c.Session)
	c.takePushes(noLimit)
	c.resetSession()
	if skipped {
		c.Reply = session.ReplySkip // SKIP still applies to RESET's own reply.
	}
	c.Shared.Mu.Lock()
	c.Shared.Name = ""
	c.Shared.Mu.Unlock()
	c.Shared.NoEvict.Store(false)
	c.Shared.NoTouch.Store(false)
	c.w.Simple("RESET")
}

const errWrongPass = "WRONGPASS invalid username-password pair or user is disabled."

func authCommand(c *conn, args [][]byte) {
	if len(args) > 3 {
		c.w.Error(command.ErrSyntax)
		return
	}
	user := []byte("default")
	pass := args[1]
	if len(args) == 3 {
		user, pass = args[1], args[2]
	} else if c.srv.users.Open() {
		c.w.Error("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
		return
	}
	if !c.login(args[0], user, pass) {
		c.w.Error(errWrongPass)
		return
	}
	c.w.Simple("OK")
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

// helloProtocol returns the protocol that a queued HELLO will switch to, or 0 if it will not switch or will fail.
func (c *conn) helloProtocol(args [][]byte) int {
	o, errText := parseHello(args)
	if errText != "" || o.named && !printable(o.name) {
		return 0
	}
	if o.auth {
		if _, a := c.srv.users.Credentials(o.user, o.pass); a == nil {
			return 0
		}
	}
	return o.proto
}

func hello(c *conn, args [][]byte) {
	o, errText := parseHello(args)
	if errText != "" {
		c.w.Error(errText)
		return
	}
	if o.auth && !c.login(args[0], o.user, o.pass) {
		c.w.Error(errWrongPass)
		return
	}
	if !c.Authenticated && c.srv.users.AuthRequired() {
		c.w.Error("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	if o.named && !c.setName(o.name) {
		return
	}
	if o.proto != 0 {
		c.w.SetProtocol(o.proto)
	}
	role := "replica"
	if c.srv.backend.Leading() && !c.srv.backend.Importing() {
		role = "master"
	}
	mode, n := c.srv.mode(), 7
	if c.Sentinel {
		mode, n = "sentinel", 6 // without the role
	}
	c.w.Map(n)
	c.w.StringField("server", "redis")
	c.w.StringField("version", info.RedisVersion)
	c.w.IntField("proto", c.w.Protocol())
	c.w.BulkString("id")
	c.w.Int(c.ID())
	c.w.StringField("mode", mode)
	if !c.Sentinel {
		c.w.StringField("role", role)
	}
	c.w.BulkString("modules")
	c.w.Array(0)
}

// setName names the connection. If it returns false, it has replied with an error.
func (c *conn) setName(name []byte) bool {
	if !printable(name) {
		c.w.Error("ERR Client names cannot contain spaces, newlines or special characters.")
		return false
	}
	c.Shared.Mu.Lock()
	c.Shared.Name = string(name)
	c.Shared.Mu.Unlock()
	return true
}
