// Package scripts is a node's part in running Lua scripts, which the state machine executes. It tries scripts as reads
// and remembers those that write (ADR 22), lets operators see and kill slow ones, and collects the answers that logged
// scripts get from their entry (ADR 48). It proposes nothing.
//
// Any goroutine may use a Node, for a session that it owns.
package scripts

import (
	"cmp"
	"context"
	"crypto/sha1" // Redis names scripts by it
	"encoding/hex"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/elsewhere"
	"github.com/redoubtdb/redoubt/resp/internal/features/nodecall"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// Backend is the state machine. resp.Backend describes the methods.
type Backend interface {
	Leading() bool
	Level() uint32
	OutOfMemory() bool
	ScriptStats() info.Scripts
	View(calls []command.Call, o command.ReadOptions, r command.Reply) bool
	AskLeader(ctx context.Context, questions []byte) ([]byte, error)
}

// Commands are those that the node executes outside the state machine, such as INFO.
type Commands interface {
	Handles(spec *command.Spec) bool
	// Run executes a call for a script of the client, and returns the reply in RESP3.
	Run(client *session.Session, call command.Call) []byte
}

// Config configures a Node. All fields are required.
type Config struct {
	Backend   Backend
	Members   members.Others
	Commands  Commands
	Table     *command.Table
	Roles     *role.View
	Users     *users.Registry
	Pauses    *pause.State
	Hub       *pubsub.Hub
	Elsewhere *elsewhere.Directory
	// BusyAfter is busy-reply-threshold.
	BusyAfter config.Live
	Logger    *slog.Logger
}

// Node holds what a node knows about scripts, and those that run on it as reads.
type Node struct {
	// ReadTimeMax limits a read-only script that has exceeded the log's step budget, because it occupies a core and a
	// copy of the state. It must not change while scripts run.
	ReadTimeMax time.Duration

	backend   Backend
	members   members.Others
	commands  Commands
	table     *command.Table
	roles     *role.View
	users     *users.Registry
	pauses    *pause.State
	hub       *pubsub.Hub
	elsewhere *elsewhere.Directory
	busyAfter config.Live
	log       *slog.Logger

	active atomic.Bool  // running is not empty
	busy   atomic.Bool  // one of them has run for longer than busy-reply-threshold
	time   atomic.Int64 // the last result of uniqueTime

	mu sync.Mutex
	// running holds the reads whose scripts have run long enough to call mayContinue.
	running []*Read
	// known has the scripts that went to the log, by scriptName. A missing name only costs a wasted attempt.
	known map[string]knownScript
	// brief has the scripts whose last run as a read has kept to the limits of a tentative one.
	brief map[string]bool
}

// NewNode returns a Node that knows no script.
func NewNode(c Config) *Node {
	return &Node{
		ReadTimeMax: 2 * time.Second, backend: c.Backend, commands: c.Commands, table: c.Table, roles: c.Roles,
		users: c.Users, pauses: c.Pauses, hub: c.Hub, busyAfter: c.BusyAfter, log: c.Logger,
		members: c.Members, elsewhere: c.Elsewhere,
	}
}

// knownScriptsMax limits Node.known and Node.brief. A full map is cleared.
const knownScriptsMax = 10_000

// knownScript is what this node has found out about a script.
type knownScript struct {
	writes bool
	plan   *nodecall.Plan
}

// sha1Hex returns the SHA-1 by which Redis identifies a script.
func sha1Hex(text []byte) string {
	sum := sha1.Sum(text)
	return hex.EncodeToString(sum[:])
}

// scriptName returns a script's key in known. That of a function has a version, because functions can be replaced.
func (n *Node) scriptName(spec *command.Spec, args [][]byte) string {
	switch spec.Name {
	case "eval", "eval_ro":
		return sha1Hex(args[1])
	case "evalsha", "evalsha_ro":
		return strings.ToLower(string(args[1]))
	}
	return strings.ToLower(string(args[1])) + " " + strconv.FormatUint(n.backend.ScriptStats().Version, 10)
}

// knownScript returns what is known about a call's script.
func (n *Node) knownScript(spec *command.Spec, args [][]byte) (k knownScript, ok bool) {
	name := n.scriptName(spec, args)
	n.mu.Lock()
	defer n.mu.Unlock()
	k, ok = n.known[name]
	return k, ok
}

// noteScript changes what is known about a call's script.
func (n *Node) noteScript(call *command.Call, change func(k *knownScript)) {
	name := n.scriptName(call.Spec, call.Args)
	n.mu.Lock()
	defer n.mu.Unlock()
	k, ok := n.known[name]
	if n.known == nil || !ok && len(n.known) >= knownScriptsMax {
		n.known = make(map[string]knownScript)
	}
	change(&k)
	n.known[name] = k
}

// noteSource records a script that goes to the log, and whether it is known to write.
func (n *Node) noteSource(call *command.Call, source string, writes bool) {
	plan := nodecall.Inspect(source)
	n.noteScript(call, func(k *knownScript) { k.writes, k.plan = k.writes || writes, cmp.Or(k.plan, plan) })
}

// NoteRead records whether a script that has run as a read was brief.
func (n *Node) NoteRead(call *command.Call, brief bool) {
	name := n.scriptName(call.Spec, call.Args)
	n.mu.Lock()
	defer n.mu.Unlock()
	if !brief {
		delete(n.brief, name)
		return
	}
	if n.brief == nil || len(n.brief) >= knownScriptsMax {
		n.brief = make(map[string]bool)
	}
	n.brief[name] = true
}

// Forecast is what a node expects of a script's call.
type Forecast struct {
	// AsRead is set if it is tried as a read first. It always is while writes are refused, so that it fails only if it
	// does write.
	AsRead bool
	// Brief is set if it may be logged tentatively instead.
	Brief bool
	// MayAsk is set if it may have questions in the log.
	MayAsk bool
}

// Foresee returns the Forecast of a call.
func (n *Node) Foresee(s *session.Session, spec *command.Spec, args [][]byte) Forecast {
	name := n.scriptName(spec, args)
	n.mu.Lock()
	k := n.known[name]
	brief := !k.writes && n.brief[name]
	n.mu.Unlock()
	return Forecast{
		AsRead: !k.writes || n.roles.For(s).CheckWrite() != "",
		Brief:  brief,
		MayAsk: k.plan.MayAsk(args),
	}
}

// CacheCall returns the call that adds a script which ran as a read to the replicated script cache.
func (n *Node) CacheCall(source string) [][]byte {
	return [][]byte{[]byte(command.CallCacheScript), []byte(source)}
}
