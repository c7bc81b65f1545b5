package resp

import (
	"math"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/session"
)

// These are the CLIENT subcommands of Redis 7.0, and the newer ones that client libraries send.
var clientCommands = []entry{{
	Spec: containerSpec("connection", "client", "2.4.0", "Inspects and controls client connections."),
	subs: []entry{
		clientEntry("caching mode(YES | NO)",
			3, unscripted, "6.0.0", clientCaching, "Sets whether the next command's keys are tracked."),
		clientEntry("capa capability...", -3, unscripted, "8.0.0", clientCapa, "Declares capabilities. With REDIRECT, followers redirect this client to the leader."),
		clientEntry("getname", 2, unscripted, "2.6.9", clientGetName, "Returns the connection's name."),
		clientEntry("getredir", 2, unscripted, "6.0.0", clientGetRedir, "Returns the connection that invalidations are sent to."),
		clientEntry("help", 2, anyTime, "5.0.0", help("client"), "Lists the subcommands."),
		clientEntry("id", 2, unscripted, "5.0.0", clientID, "Returns the connection's id."),
		clientEntry("info", 2, unscripted, "6.2.0", clientInfo, "Describes this connection.").withTips(tipsNondeterministic...),
		clientEntry("kill filter(ip:port@-2.8.12 | new-format([ID client-id]@2.8.12 | "+
			"[TYPE normal_master_slave_pubsub(NORMAL | MASTER@3.2.0 | SLAVE | REPLICA@5.0.0 | PUBSUB)]@2.8.12 | "+
			"[USER username] | [ADDR ip:port] | [LADDR ip:port]@6.2.0 | [SKIPME yes/no] | [MAXAGE maxage]@7.4.0 | "+
			"[NAME name]@9.0.0 | [IDLE seconds]@9.0.0 | [FLAGS flags]@9.0.0 | [LIB-NAME lib-name]@9.0.0 | "+
			"[LIB-VER lib-ver]@9.0.0 | [DB db]@9.0.0 | [CAPA capa]@9.0.0 | [IP ip]@9.0.0 | "+
			"[NOT-ID not-id(client-id...)]@9.0.0 | [NOT-TYPE not-type]@9.0.0 | [NOT-USER not-user]@9.0.0 | "+
			"[NOT-ADDR not-addr]@9.0.0 | [NOT-LADDR not-laddr]@9.0.0 | [NOT-NAME not-name]@9.0.0 | "+
			"[NOT-FLAGS not-flags]@9.0.0 | [NOT-LIB-NAME not-lib-name]@9.0.0 | [NOT-LIB-VER not-lib-ver]@9.0.0 | "+
			"[NOT-DB not-db:integer]@9.0.0 | [NOT-CAPA not-capa]@9.0.0 | [NOT-IP not-ip]@9.0.0)...)",
			-3, adminAnyTime, "2.4.0", clientKill, "Closes the connections that match all filters.").withComplexity("O(N) where N is the number of connections"),
		clientEntry("list [TYPE (NORMAL | MASTER | REPLICA | PUBSUB)]@5.0.0 [ID id(client-id...)]@6.2.0 "+
			"[USER username]@8.1.0 [ADDR addr]@8.1.0 [LADDR laddr]@8.1.0 [SKIPME yes/no]@8.1.0 [MAXAGE maxage]@8.1.0 "+
			"[NAME name]@9.0.0 [IDLE seconds]@9.0.0 [FLAGS flags]@9.0.0 [LIB-NAME lib-name]@9.0.0 "+
			"[LIB-VER lib-ver]@9.0.0 [DB db]@9.0.0 [CAPA capa]@9.0.0 [IP ip]@9.0.0 "+
			"[NOT-ID not-id(client-id...)]@9.0.0 [NOT-TYPE not-type]@9.0.0 [NOT-USER not-user]@9.0.0 "+
			"[NOT-ADDR not-addr]@9.0.0 [NOT-LADDR not-laddr]@9.0.0 [NOT-NAME not-name]@9.0.0 "+
			"[NOT-FLAGS not-flags]@9.0.0 [NOT-LIB-NAME not-lib-name]@9.0.0 [NOT-LIB-VER not-lib-ver]@9.0.0 "+
			"[NOT-DB not-db:integer]@9.0.0 [NOT-CAPA not-capa]@9.0.0 [NOT-IP not-ip]@9.0.0",
			-2, adminAnyTime, "2.4.0", clientList, "Describes connections.").withTips(tipsNondeterministic...).
			withComplexity("O(N) where N is the number of connections"),
		clientEntry("no-evict enabled(ON | OFF)",
			3, adminAnyTime, "7.0.0", clientNoEvict, "Exempts the connection from client eviction."),
		clientEntry("no-touch enabled(ON | OFF)",
			3, unscripted, "7.2.0", clientNoTouch, "Stops reads from updating LRU and LFU data."),
		clientEntry("pause timeout:integer mode[WRITE | ALL]@6.2.0",
			-3, adminAnyTime, "2.9.50", clientPause, "Suspends command processing."),
		clientEntry("reply (ON | OFF | SKIP)", 3, unscripted, "3.2.0", clientReply, "Turns replies on or off."),
		clientEntry("setinfo attribute(LIB-NAME name | LIB-VER version:string)",
			4, unscripted, "7.2.0", clientSetInfo, "Sets the client library's name or version."),
		clientEntry("setname connection-name", 3, unscripted, "2.6.9", clientSetName, "Gives the connection a name."),
		clientEntry("tracking status(ON | OFF) [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] "+
			"[NOLOOP]",
			-3, unscripted, "6.0.0", clientTracking, "Turns key tracking on or off."),
		clientEntry("trackinginfo", 2, unscripted, "6.2.0", clientTrackingInfo, "Returns the tracking options."),
		clientEntry("unblock client-id [TIMEOUT | ERROR]",
			-3, adminAnyTime, "5.0.0", clientUnblock, "Ends another connection's blocking command.").
			withComplexity("O(log N) where N is the number of connections"),
		clientEntry("unpause", 2, adminAnyTime, "6.2.0", clientUnpause, "Ends a pause.").withComplexity("O(N) where N is the number of paused connections"),
	},
}}

func clientEntry(syntax string, arity int, f command.Flags, since string, run handler, summary string) entry {
	return newEntry("connection", "client|"+syntax, arity, f, since, run, summary)
}

func clientID(c *conn, _ [][]byte) { c.w.Int(c.ID()) }

func clientSetName(c *conn, args [][]byte) {
	if c.setName(args[2]) {
		c.w.Simple("OK")
	}
}

func clientGetName(c *conn, _ [][]byte) {
	name := c.attribute("name")
	if name == "" {
		c.w.Null()
		return
	}
	c.w.BulkString(name)
}

func clientSetInfo(c *conn, args [][]byte) {
	option, dest := string(args[2]), (*string)(nil)
	switch {
	case strings.EqualFold(option, "lib-name"):
		dest = &c.Shared.LibName
	case strings.EqualFold(option, "lib-ver"):
		dest = &c.Shared.LibVer
	default:
		c.w.Error("ERR Unrecognized option '" + option + "'")
		return
	}
	if !printable(args[3]) {
		c.w.Error("ERR " + option + " cannot contain spaces, newlines or special characters.")
		return
	}
	c.Shared.Mu.Lock()
	*dest = string(args[3])
	c.Shared.Mu.Unlock()
	c.w.Simple("OK")
}

func clientNoEvict(c *conn, args [][]byte) {
	if on, ok := c.onOff(args[2]); ok {
		c.Shared.NoEvict.Store(on)
		c.w.Simple("OK")
	}
}

func clientNoTouch(c *conn, args [][]byte) {
	if on, ok := c.onOff(args[2]); ok {
		c.Shared.NoTouch.Store(on)
		c.w.Simple("OK")
	}
}

// clientReply is CLIENT REPLY. OFF and SKIP themselves are not replied to.
func clientReply(c *conn, args [][]byte) {
	switch mode := args[2]; {
	case command.IsWord(mode, "on"):
		c.Reply = session.ReplyOn
		c.w.Simple("OK")
	case command.IsWord(mode, "off"):
		c.Reply = session.ReplyOff
	case command.IsWord(mode, "skip"):
		if c.Reply != session.ReplyOff {
			c.Reply = session.ReplySkipNext
		}
	default:
		c.w.Error(command.ErrSyntax)
	}
}

func clientPause(c *conn, args [][]byte) {
	if len(args) > 4 {
		c.w.Error(errUnknownArgs("CLIENT", args[1]))
		return
	}
	all := len(args) == 3 || command.IsWord(args[3], "all")
	if !all && !command.IsWord(args[3], "write") {
		c.w.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	timeout, errText := parseTimeout(args[2])
	if errText == "" {
		c.srv.backend.HoldExpiry(c.srv.pauses.Begin(min(timeout, pauseMax), all))
	}
	c.replyOK(errText)
}

// pauseMax is effectively forever, but can be added to the current time without overflow.
const pauseMax = time.Duration(math.MaxInt64 / 2)

func clientUnpause(c *conn, _ [][]byte) {
	c.srv.pauses.Unpause()
	c.srv.backend.HoldExpiry(time.Time{})
	c.w.Simple("OK")
}

func clientUnblock(c *conn, args [][]byte) {
	if len(args) > 4 {
		c.w.Error(errUnknownArgs("CLIENT", args[1]))
		return
	}
	how := uint32(session.UnblockTimeout)
	if len(args) == 4 {
		switch {
		case command.IsWord(args[3], "error"):
			how = session.UnblockError
		case !command.IsWord(args[3], "timeout"):
			c.w.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
			return
		}
	}
	id, ok := c.parseInt(args[2])
	if !ok {
		return
	}
	if o := c.srv.conn(id); o != nil && o.Shared.Blocked.Load() {
		o.Shared.Unblock.Store(how)
		o.wakeBlocked()
		c.w.Int(1)
		return
	}
	c.w.Int(0)
}

// clientCapa handles Valkey 8's CLIENT CAPA. It ignores unknown capabilities.
func clientCapa(c *conn, args [][]byte) {
	c.Redirects = c.Redirects || command.HasWord(args[2:], "redirect")
	c.w.Simple("OK")
}
