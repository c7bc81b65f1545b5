// Package debugcmd is DEBUG, with the subcommands that test suites need. None of them changes the data. Package checks
// refuses the command unless enable-debug-command allows it.
package debugcmd

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Backend Backend
	Table   *command.Table
	Log     *slog.Logger
	Now     func() time.Time
	Serving context.Context // ends when the server closes
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	commands.Viewer
	Digest() (index uint64, sum string)
	Reload() error
	SetActiveExpire(on bool)
	SetClockOffset(d time.Duration) error
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: command.Spec{
		Syntax: "debug", Arity: -2, Flags: commands.AdminAnyTime, Group: "server", Since: "1.0.0",
		Effect:  effect.Arbitrary,
		Summary: "Provides subcommands for debugging and testing.", Complexity: "Depends on the subcommand.",
	}, Run: Env.debug,
}}

// subs are the subcommands of DEBUG. run gets only the arguments after the subcommand's name.
var subs = map[string]struct {
	args int // -1: any number
	run  commands.Handler[Env]
}{
	"sleep":                      {1, Env.sleep},
	"set-active-expire":          {1, Env.activeExpire},
	"clock-offset":               {1, Env.clockOffset},
	"digest":                     {0, Env.digest},
	"digest-value":               {-1, Env.digestValue},
	"object":                     {1, Env.object},
	"error":                      {1, Env.fail},
	"log":                        {1, Env.log},
	"protocol":                   {1, Env.protocol},
	"reload":                     {0, Env.reload},
	"loadaof":                    {0, Env.reload},
	"change-repl-id":             {0, refused("the replication id follows from the cluster and its terms")},
	"quicklist-packed-threshold": {1, commands.OK[Env]},
	"replybuffer":                {2, commands.OK[Env]},
}

func (e Env) debug(w *wire.Writer, args [][]byte) {
	name := strings.ToLower(string(args[1]))
	if name == "help" && len(args) == 2 {
		cmdinfo.WriteHelp(w, e.Table.Get("debug"), helpLines...)
		return
	}
	sub, ok := subs[name]
	if !ok || sub.args >= 0 && len(args)-2 != sub.args {
		w.Error(commands.ErrUnknownArgs("DEBUG", args[1]))
		return
	}
	sub.run(e, w, args[2:])
}

var helpLines = []string{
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

func refused(why string) commands.Handler[Env] {
	return func(_ Env, w *wire.Writer, _ [][]byte) { w.Error("ERR not supported: " + why) }
}

// reload handles DEBUG RELOAD and LOADAOF. Only the log may change the data, so unlike Redis it compares the reloaded
// snapshot with the state and does not install it.
func (e Env) reload(w *wire.Writer, _ [][]byte) {
	failure, err := commands.Await(e.Session, e.Backend.Reload)
	commands.ReplyDone(w, "ERR ", cmp.Or(err, failure))
}

const sleepMax = time.Hour

// sleep blocks only this connection, whereas Redis blocks the whole server.
func (e Env) sleep(w *wire.Writer, args [][]byte) {
	seconds, err := strconv.ParseFloat(string(args[0]), 64)
	if err != nil || math.IsNaN(seconds) {
		seconds = 0 // as in Redis
	}
	d := time.Duration(min(max(seconds, 0), sleepMax.Seconds()) * float64(time.Second))
	select {
	case <-time.After(d):
	case <-e.Session.Ctx.Done():
	case <-e.Serving.Done():
	}
	w.Simple("OK")
}

func (e Env) activeExpire(w *wire.Writer, args [][]byte) {
	n, _ := command.ParseInt(args[0]) // As in Redis, anything but a number counts as 0.
	e.Backend.SetActiveExpire(n != 0)
	w.Simple("OK")
}

func (e Env) clockOffset(w *wire.Writer, args [][]byte) {
	ms, ok := command.ParseInt(args[0])
	if !ok || ms > math.MaxInt64/int64(time.Millisecond) || ms < math.MinInt64/int64(time.Millisecond) {
		w.Error(command.ErrNotInteger)
		return
	}
	if err := e.Backend.SetClockOffset(time.Duration(ms) * time.Millisecond); err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	e.Log.Warn("DEBUG CLOCK-OFFSET: the wall clock is shifted", "ms", ms)
	w.Simple("OK")
}

func (e Env) fail(w *wire.Writer, args [][]byte) { w.Error(string(args[0])) }

func (e Env) log(w *wire.Writer, args [][]byte) {
	e.Log.Warn("DEBUG LOG", "text", string(args[0]))
	w.Simple("OK")
}

const digestDigits = 40 // Clients expect the length of a SHA-1.

func (e Env) digest(w *wire.Writer, _ [][]byte) {
	sum, err := commands.Await(e.Session, func() string {
		_, sum := e.Backend.Digest()
		return sum
	})
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	w.Simple(sum[:min(len(sum), digestDigits)])
}

func (e Env) digestValue(w *wire.Writer, keys [][]byte) {
	w.Array(len(keys))
	for _, key := range keys {
		var sum [sha1.Size]byte
		if value, ok := e.peek([]byte("dump"), key); ok {
			deadline, _ := e.peek([]byte("pexpiretime"), key)
			sum = sha1.Sum([]byte(deadline + "\n" + value))
		}
		w.Simple(hex.EncodeToString(sum[:]))
	}
}

// dumpFrameBytes is the overhead of a DUMP payload: type, version and checksum.
const dumpFrameBytes = 1 + 2 + 8

// object replies in Redis's format. The address is always 0.
func (e Env) object(w *wire.Writer, args [][]byte) {
	key := args[0]
	about := func(sub string) (string, bool) { return e.peek([]byte("object"), []byte(sub), key) }
	encoding, ok := about("encoding")
	if !ok {
		w.Error(command.ErrNoSuchKey)
		return
	}
	refs, _ := about("refcount")
	idleText, _ := about("idletime")
	idle, _ := strconv.ParseInt(idleText, 10, 64)
	dump, _ := e.peek([]byte("dump"), key)
	w.Simple(fmt.Sprintf("Value at:0x0 refcount:%s encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d",
		refs, encoding, max(len(dump)-dumpFrameBytes, 0), (e.Now().Unix()-idle)&info.LRUClockMax, idle))
}

func (e Env) peek(args ...[]byte) (text string, ok bool) {
	return commands.Peek(e.Backend, e.Table, e.Session.DB, e.Now(), args...)
}
