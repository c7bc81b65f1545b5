package scripts

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// ErrWrites means that a script tried to write, and has to run again in the log.
var ErrWrites = errors.New("the script does not only read")

// Read is a read that runs scripts. It belongs to the owner of its session, except where noted.
type Read struct {
	command.ScriptReads
	node    *Node
	session *session.Session
	since   time.Time
	killed  atomic.Bool
	// asksLeader is set on a follower that forwards writes. A script that may write gets the leader's answers there,
	// or one that checks the role first would never write.
	asksLeader bool
	// replies are those of the node's commands by callKey, and unresolved is the call that has none yet.
	replies    map[string][]byte
	unresolved command.Call
	outbox     outbox
	// These are guarded by Node.mu. listed is set while the read is in running.
	listed, slow bool
	args         [][]byte
}

// Begin starts a read, which the caller must End.
func (n *Node) Begin(s *session.Session) *Read {
	r := &Read{node: n, session: s, since: time.Now()}
	r.Refusal, r.OOM, r.WritesPaused = n.roles.For(s).CheckWrite(), n.backend.OutOfMemory(), n.pauses.Active()
	r.asksLeader = r.Refusal == "" && !n.backend.Leading()
	r.Node, r.UniqueTime, r.ShouldContinue = r, n.uniqueTime, r.mayContinue
	return r
}

// RestartClock leaves the time so far out of the script's running time, after a wait.
func (r *Read) RestartClock() { r.since = time.Now() }

// Paused leaves a pause in the middle of the script out of its running time.
func (r *Read) Paused(d time.Duration) { r.since = r.since.Add(d) }

// End ends the read.
func (r *Read) End() {
	if !r.listed {
		return
	}
	n := r.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = slices.DeleteFunc(n.running, func(o *Read) bool { return o == r })
	n.active.Store(len(n.running) > 0)
	n.busy.Store(n.slowest() != nil)
}

// uniqueTime implements command.ScriptReads.UniqueTime.
func (n *Node) uniqueTime(micros int64) int64 {
	for {
		last := n.time.Load()
		next := max(micros, last+1)
		if last-micros > time.Second.Microseconds() { // A follower's clock has been set back.
			next = micros
		}
		if n.time.CompareAndSwap(last, next) {
			return next
		}
	}
}

// mayContinue reports whether the script may continue. The interpreter calls it about every 10 ms.
func (r *Read) mayContinue(spent bool) bool {
	took := time.Since(r.since)
	r.register(took)
	r.Killed = r.Killed || r.killed.Load()
	return !r.Killed && r.session.Ctx.Err() == nil && !(spent && took > r.node.ReadTimeMax)
}

// register makes the running script known to SCRIPT KILL and FUNCTION STATS.
func (r *Read) register(took time.Duration) {
	n := r.node
	n.mu.Lock()
	defer n.mu.Unlock()
	r.args = r.Running.Args
	if !r.listed {
		r.listed = true
		n.running = append(n.running, r)
		n.active.Store(true)
	}
	if !r.slow && took >= n.busyAfter.Duration() {
		r.slow = true
		n.busy.Store(true)
		n.log.Warn("slow script; stop it with SCRIPT KILL or FUNCTION KILL",
			"ms", took.Milliseconds(), "client", r.session.Addr)
	}
}

// ResolveAbandoned removes the reason why the read was abandoned, so that the read can be tried again, or returns
// ErrWrites.
func (r *Read) ResolveAbandoned() error {
	if r.Void == command.ScriptNeedsNode {
		r.resolveCall()
		return nil
	}
	if r.Void == command.ScriptNeedsLog {
		r.node.noteSource(r.Running, r.Source, true)
		return ErrWrites
	}
	if !r.node.pauses.WaitWrites(r.session.Ctx) {
		r.session.Quit = true
		return session.ErrKilled
	}
	r.WritesPaused, r.Void, r.since = false, 0, time.Now()
	return nil
}

// scriptRestartsMax bounds how often one script starts again for the replies of commands that the node answers.
const scriptRestartsMax = 64

// Lookup implements command.NodeCommands.
func (r *Read) Lookup(args [][]byte) *command.Spec { return r.node.table.Lookup(args) }

// Allows implements command.NodeCommands.
func (r *Read) Allows(spec *command.Spec, args [][]byte) bool {
	return r.node.users.ScriptMayCall(r.session, spec, args)
}

// Call implements command.NodeCommands. The script may hold the state machine's read lock, and a handler that took it
// again would deadlock with a waiting writer. So the read is given up, resolveCall runs the handler, and the script
// finds the reply when it starts again.
func (r *Read) Call(call command.Call, reply command.Reply) {
	if r.Hurried {
		r.Void = command.ScriptNeedsNode
	} else if r.asksLeader && !r.Running.Spec.Is(command.ReadOnly) {
		r.Void = command.ScriptNeedsLog
	} else if !asksBackend(call.Spec) && !r.asksMembers(call) {
		wire.Replay(r.node.commands.Run(r.session, call), reply)
	} else if encoded, ok := r.replies[callKey(call)]; ok {
		wire.Replay(encoded, reply)
	} else if len(r.replies) < scriptRestartsMax {
		r.unresolved, r.Void = call, command.ScriptNeedsNode
	} else {
		reply.Error(fmt.Sprintf("ERR a script may make at most %d different calls that query the node",
			scriptRestartsMax))
	}
}

// asksBackend is false for the commands whose handlers are known to be safe under the state machine's lock.
func asksBackend(spec *command.Spec) bool {
	switch cmp.Or(spec.Parent, spec).Name {
	case "command", "commandlog", "pubsub", "slowlog":
		return false
	}
	return spec.Name != "cluster|keyslot"
}

// asksMembers reports whether a call waits for the other members, which it had better do without the lock. That is safe
// under the lock too, so a script that has used up its restarts goes on there.
func (r *Read) asksMembers(call command.Call) bool {
	if !r.session.Standalone() || !isPubSub(call.Args) {
		return false
	}
	_, answered := r.replies[callKey(call)]
	return answered || len(r.replies) < scriptRestartsMax
}

func callKey(call command.Call) string { return fmt.Sprintf("%q", call.Args) }

// resolveCall runs the command for which the read was given up.
func (r *Read) resolveCall() {
	if r.replies == nil {
		r.replies = map[string][]byte{}
	}
	r.replies[callKey(r.unresolved)], r.Void = r.node.commands.Run(r.session, r.unresolved), 0
}
