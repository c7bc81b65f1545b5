package resp

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// DEBUG has the subcommands that test suites need. It is disabled unless enable-debug-command allows it.
var debugCommands = []entry{{
	Spec: command.Spec{
		Syntax: "debug", Arity: -2, Flags: adminAnyTime, Group: "server", Since: "1.0.0",
		Summary: "Provides subcommands for debugging and testing.", Complexity: "Depends on the subcommand.",
	}, run: debugCommand,
}}

// debugSubs are the subcommands of DEBUG. run gets only the arguments after the subcommand's name.
var debugSubs = map[string]struct {
	args int // -1: any number
	run  handler
}{
	"sleep":                      {1, debugSleep},
	"set-active-expire":          {1, debugActiveExpire},
	"clock-offset":               {1, debugClockOffset},
	"digest":                     {0, debugDigest},
	"digest-value":               {-1, debugDigestValue},
	"object":                     {1, debugObject},
	"error":                      {1, func(c *conn, a [][]byte) { c.w.Error(string(a[0])) }},
	"log":                        {1, debugLog},
	"protocol":                   {1, debugProtocol},
	"reload":                     {0, debugReload},
	"loadaof":                    {0, debugReload},
	"change-repl-id":             {0, debugRefused("the replication id follows from the cluster and its terms")},
	"quicklist-packed-threshold": {1, answerOK},
	"replybuffer":                {2, answerOK},
}

func debugCommand(c *conn, args [][]byte) {
	name := strings.ToLower(string(args[1]))
	if name == "help" && len(args) == 2 {
		cmdinfo.WriteHelp(c.w, c.srv.table.Get("debug"), debugHelp...)
		return
	}
	sub, ok := debugSubs[name]
	if !ok || sub.args >= 0 && len(args)-2 != sub.args {
		c.w.Error(errUnknownArgs("DEBUG", args[1]))
		return
	}
	sub.run(c, args[2:])
}

var debugHelp = []string{
	"CHANGE-REPL-ID",
	"    Not supported: the id follows from the log.",
	"CLOCK-OFFSET <milliseconds>",
	"    Shifts this node's wall clock by the given offset.",
	"DIGEST",
	"    A fingerprint of the data: 40 hexadecimal digits, the same on all nodes at one index.",
	"DIGEST-VALUE <key> [<key> ...]",
	"    A fingerprint of each key's value and deadline: 40 hexadecimal digits, zeros for an absent key.",
	"ERROR <text>",
	"    Returns the text as an error.",
	"LOG <text>",
	"    Writes the text to the server log.",
	"LOADAOF, RELOAD",
	"    Check that a snapshot of the data is read back as it was.",
	"OBJECT <key>",
	"    Describes how a key's value is stored.",
	"PROTOCOL <type>",
	"    Returns a sample value of a type: string, integer, double, bignum, null, array, set,",
	"    map, attrib, push, verbatim, true, false.",
	"QUICKLIST-PACKED-THRESHOLD <size>, REPLYBUFFER <setting> <value>",
	"    Are accepted and have no effect.",
	"SET-ACTIVE-EXPIRE <0|1>",
	"    Whether the leader removes expired keys by itself.",
	"SLEEP <seconds>",
	"    Blocks this connection, but no others.",
	"HELP",
	"    Lists the subcommands.",
}

func debugRefused(why string) handler {
	return func(c *conn, _ [][]byte) { c.w.Error("ERR not supported: " + why) }
}

// debugReload handles DEBUG RELOAD and LOADAOF. Only the log may change the data, so unlike Redis it compares the
// reloaded snapshot with the state and does not install it.
func debugReload(c *conn, _ [][]byte) { c.replyDone("ERR ", c.srv.backend.Reload()) }

const debugSleepMax = time.Hour

// debugSleep blocks only this connection, whereas Redis blocks the whole server.
func debugSleep(c *conn, args [][]byte) {
	seconds, err := strconv.ParseFloat(string(args[0]), 64)
	if err != nil || math.IsNaN(seconds) {
		seconds = 0 // as in Redis
	}
	d := time.Duration(min(max(seconds, 0), debugSleepMax.Seconds()) * float64(time.Second))
	select {
	case <-time.After(d):
	case <-c.Ctx.Done():
	case <-c.srv.ctx.Done():
	}
	c.w.Simple("OK")
}

func debugActiveExpire(c *conn, args [][]byte) {
	n, _ := command.ParseInt(args[0]) // As in Redis, anything but a number counts as 0.
	c.srv.backend.SetActiveExpire(n != 0)
	c.w.Simple("OK")
}

// clockShifter is a Backend whose wall clock tests can shift. Options.Now must read the same clock.
type clockShifter interface{ SetClockOffset(d time.Duration) error }

func debugClockOffset(c *conn, args [][]byte) {
	ms, ok := command.ParseInt(args[0])
	b, can := c.srv.backend.(clockShifter)
	switch {
	case !ok || ms > math.MaxInt64/int64(time.Millisecond) || ms < math.MinInt64/int64(time.Millisecond):
		c.w.Error(command.ErrNotInteger)
		return
	case !can:
		c.w.Error("ERR not supported: this server's clock cannot be shifted")
		return
	}
	if err := b.SetClockOffset(time.Duration(ms) * time.Millisecond); err != nil {
		c.w.Error("ERR " + err.Error())
		return
	}
	c.srv.log.Warn("DEBUG CLOCK-OFFSET: the wall clock is shifted", "ms", ms)
	c.w.Simple("OK")
}

func debugLog(c *conn, args [][]byte) {
	c.srv.log.Warn("DEBUG LOG", "text", string(args[0]))
	c.w.Simple("OK")
}

const digestDigits = 40 // Clients expect the length of a SHA-1.

func debugDigest(c *conn, _ [][]byte) {
	_, sum := c.srv.backend.Digest()
	c.w.Simple(sum[:min(len(sum), digestDigits)])
}

func debugDigestValue(c *conn, keys [][]byte) {
	c.w.Array(len(keys))
	for _, key := range keys {
		var sum [sha1.Size]byte
		if value, ok := c.peek("dump", []byte("dump"), key); ok {
			deadline, _ := c.peek("pexpiretime", []byte("pexpiretime"), key)
			sum = sha1.Sum([]byte(deadline + "\n" + value))
		}
		c.w.Simple(hex.EncodeToString(sum[:]))
	}
}

// peek runs a read command on the local state, without confirmation and without touching keys. ok is false if the
// command is unknown, fails or replies with null.
func (c *conn) peek(name string, args ...[]byte) (text string, ok bool) {
	spec := c.srv.table.Get(name)
	if spec == nil || !spec.InFSM() {
		return "", false
	}
	r := wire.NewCapture()
	call := command.Call{Spec: spec, Args: args, DB: c.DB}
	c.srv.backend.View([]command.Call{call}, command.ReadOptions{Clock: c.srv.now().UnixMilli(), NoTouch: true}, r)
	if len(r.Strings) > 0 {
		return string(r.Strings[0]), true
	}
	if r.Nil || r.Err != "" {
		return r.Err, false
	}
	return strconv.FormatInt(r.Integer, 10), true
}

// dumpFrameBytes is the overhead of a DUMP payload: type, version and checksum.
const dumpFrameBytes = 1 + 2 + 8

// debugObject replies in Redis's format. The address is always 0.
func debugObject(c *conn, args [][]byte) {
	key := args[0]
	about := func(sub string) (string, bool) { return c.peek("object|"+sub, []byte("object"), []byte(sub), key) }
	encoding, ok := about("encoding")
	if !ok {
		c.w.Error(command.ErrNoSuchKey)
		return
	}
	refs, _ := about("refcount")
	idleText, _ := about("idletime")
	idle, _ := strconv.ParseInt(idleText, 10, 64)
	dump, _ := c.peek("dump", []byte("dump"), key)
	c.w.Simple(fmt.Sprintf("Value at:0x0 refcount:%s encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		refs, encoding, max(len(dump)-dumpFrameBytes, 0), (c.srv.now().Unix()-idle)&info.LRUClockMax, idle))
}

const errProtocolType = "ERR Wrong protocol type name. Please use one of the following: " +
	"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false"

// debugProtocol replies with the values that the test suites of client libraries expect from Redis.
func debugProtocol(c *conn, args [][]byte) {
	w := c.w
	three := func(each func(i int)) {
		for i := range 3 {
			each(i)
		}
	}
	switch strings.ToLower(string(args[0])) {
	case "string":
		w.BulkString("Hello World")
	case "integer":
		w.Int(12345)
	case "double":
		w.Double(3.141)
	case "bignum":
		w.BigNumber("1234567999999999999999999999999999999")
	case "null":
		w.Null()
	case "array":
		w.Array(3)
		three(func(i int) { w.Int(int64(i)) })
	case "set":
		w.Set(3)
		three(func(i int) { w.Int(int64(i)) })
	case "map":
		w.Map(3)
		three(func(i int) { w.Int(int64(i)); w.Bool(i == 1) })
	case "attrib":
		if w.Attribute(1) {
			w.BulkString("key-popularity")
			w.Array(2)
			w.BulkString("key:123")
			w.Int(90)
		}
		w.BulkString("Some real reply following the attribute")
	case "push":
		if w.Protocol() != wire.RESP3 {
			w.Error("ERR RESP2 is not supported by this command")
			return
		}
		w.Push(2)
		w.BulkString("server-cpu-usage")
		w.Int(42)
		w.BulkString("Some real reply following the push reply")
	case "verbatim":
		w.Verbatim("txt", "This is a verbatim\nstring")
	case "true", "false":
		w.Bool(command.IsWord(args[0], "true"))
	default:
		w.Error(errProtocolType)
	}
}
