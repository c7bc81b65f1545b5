package resp

import (
	"cmp"
	"crypto/sha1" //nolint:gosec // Redis names scripts by it
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/nodecall"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Scripts that only read run as reads: docs/adr/0022-scripts-that-read.md.

const (
	// scriptReadMax limits a read-only script that has exceeded the log's step budget, because it occupies a core and
	// a copy of the state.
	scriptReadMax = 2 * time.Second
	// knownScriptsMax limits scriptState.known. A full map is cleared.
	knownScriptsMax = 10_000
)

// errScriptWrites means that a script tried to write, and has to run again in the log.
var errScriptWrites = errors.New("the script does not only read")

// scriptState tracks the scripts that run as reads on this node. The zero value is ready.
type scriptState struct {
	active atomic.Bool // running is not empty
	busy   atomic.Bool // one of them has run for longer than busy-reply-threshold

	mu sync.Mutex
	// running holds the reads whose scripts have run long enough to call mayContinue.
	running []*scriptRead
	// known has the scripts that went to the log, by scriptName. A missing name only costs a wasted attempt.
	known map[string]knownScript

	time atomic.Int64 // the last result of uniqueTime
}

// knownScript is what this node has found out about a script.
type knownScript struct {
	writes bool
	plan   *nodecall.Plan
}

// uniqueTime implements command.ScriptReads.UniqueTime.
func (s *scriptState) uniqueTime(micros int64) int64 {
	for {
		last := s.time.Load()
		next := max(micros, last+1)
		if last-micros > time.Second.Microseconds() { // A follower's clock has been set back.
			next = micros
		}
		if s.time.CompareAndSwap(last, next) {
			return next
		}
	}
}

// scriptRead is a read that runs scripts. It belongs to the connection's owner, except where noted.
type scriptRead struct {
	command.ScriptReads
	c      *conn
	since  time.Time
	killed atomic.Bool
	// asksLeader is set on a follower that forwards writes. A script that may write gets the leader's answers there,
	// or one that checks the role first would never write.
	asksLeader bool
	// replies are those of the node's commands by callKey, and unresolved is the call that has none yet.
	replies    map[string][]byte
	unresolved command.Call
	// These are guarded by scriptState.mu. listed is set while the read is in running.
	listed, slow bool
	args         [][]byte
}

// sha1Hex returns the SHA-1 by which Redis identifies a script.
func sha1Hex(text []byte) string {
	sum := sha1.Sum(text) //nolint:gosec // see import
	return hex.EncodeToString(sum[:])
}

// scriptName returns a script's key in known. That of a function has a version, because functions can be replaced.
func (s *Server) scriptName(spec *command.Spec, args [][]byte) string {
	switch spec.Name {
	case "eval", "eval_ro":
		return sha1Hex(args[1])
	case "evalsha", "evalsha_ro":
		return strings.ToLower(string(args[1]))
	}
	return strings.ToLower(string(args[1])) + " " + strconv.FormatUint(s.backend.ScriptStats().Version, 10)
}

// knownScript returns what is known about a call's script.
func (s *Server) knownScript(spec *command.Spec, args [][]byte) (k knownScript, ok bool) {
	name := s.scriptName(spec, args)
	s.scripts.mu.Lock()
	defer s.scripts.mu.Unlock()
	k, ok = s.scripts.known[name]
	return k, ok
}

// noteScript changes what is known about a call's script.
func (s *Server) noteScript(call *command.Call, change func(k *knownScript)) {
	name := s.scriptName(call.Spec, call.Args)
	s.scripts.mu.Lock()
	defer s.scripts.mu.Unlock()
	k, ok := s.scripts.known[name]
	if s.scripts.known == nil || !ok && len(s.scripts.known) >= knownScriptsMax {
		s.scripts.known = make(map[string]knownScript)
	}
	change(&k)
	s.scripts.known[name] = k
}

// noteSource records a script that goes to the log, and whether it is known to write.
func (s *Server) noteSource(call *command.Call, source string, writes bool) {
	plan := nodecall.Inspect(source)
	s.noteScript(call, func(k *knownScript) { k.writes, k.plan = k.writes || writes, cmp.Or(k.plan, plan) })
}

// tryAsRead reports whether a script is tried as a read first. That is always so while writes are refused, so that it
// fails only if it does write.
func (c *conn) tryAsRead(spec *command.Spec, args [][]byte) bool {
	if !spec.RunsScript() {
		return false
	}
	k, _ := c.srv.knownScript(spec, args)
	c.asking.next = k.plan.MayAsk(args) && c.srv.logsAnswers()
	return !k.writes || c.checkWrite() != ""
}

// viewScripts runs a read that may contain scripts, and returns the sources that are not in the script cache yet.
func (c *conn) viewScripts(scripted bool, view func() error) (load []string, err error) {
	if !scripted {
		return nil, view()
	}
	c.beginScripts()
	defer c.endScripts()
	err = view()
	return c.scripts.Unloaded, err
}

func (c *conn) beginScripts() {
	r := &scriptRead{c: c, since: time.Now()}
	r.Refusal, r.OOM, r.WritesPaused, r.ShouldContinue = c.checkWrite(), c.srv.backend.OutOfMemory(), c.srv.pauses.Active(), r.mayContinue
	r.asksLeader = r.Refusal == "" && !c.srv.backend.Leading() && c.srv.logsAnswers()
	r.Node, r.UniqueTime, c.scripts = r, c.srv.scripts.uniqueTime, r
}

func (c *conn) endScripts() {
	r, s := c.scripts, &c.srv.scripts
	c.scripts = nil
	if !r.listed {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = slices.DeleteFunc(s.running, func(o *scriptRead) bool { return o == r })
	s.active.Store(len(s.running) > 0)
	s.busy.Store(s.slowest() != nil)
}

// slowest returns the oldest read that has exceeded busy-reply-threshold, or nil. The caller holds mu.
func (s *scriptState) slowest() *scriptRead {
	for _, r := range s.running {
		if r.slow {
			return r
		}
	}
	return nil
}

// mayContinue reports whether the script may continue. The interpreter calls it about every 10 ms.
func (r *scriptRead) mayContinue(spent bool) bool {
	took := time.Since(r.since)
	r.register(took)
	r.Killed = r.Killed || r.killed.Load()
	return !r.Killed && r.c.Ctx.Err() == nil && !(spent && took > r.c.srv.timeouts.scriptRead)
}

// register makes the running script known to SCRIPT KILL and FUNCTION STATS.
func (r *scriptRead) register(took time.Duration) {
	s := &r.c.srv.scripts
	s.mu.Lock()
	defer s.mu.Unlock()
	r.args = r.Running.Args
	if !r.listed {
		r.listed = true
		s.running = append(s.running, r)
		s.active.Store(true)
	}
	if !r.slow && took >= r.c.srv.live.busyAfter.Duration() {
		r.slow = true
		s.busy.Store(true)
		r.c.srv.log.Warn("slow script; stop it with SCRIPT KILL or FUNCTION KILL", "ms", took.Milliseconds(), "client", r.c.Addr)
	}
}

func (r *scriptRead) function() bool {
	return command.IsWord(r.args[0], "fcall") || command.IsWord(r.args[0], "fcall_ro")
}

// resolveVoid removes the reason for a void read, so that it can be tried again, or returns errScriptWrites.
func (r *scriptRead) resolveVoid() error {
	if r.Void == command.ScriptNeedsNode {
		r.resolveCall()
		return nil
	}
	if r.Void == command.ScriptNeedsLog {
		r.c.srv.noteSource(r.Running, r.Source, true)
		return errScriptWrites
	}
	if !r.c.srv.pauses.WaitWrites(r.c.Ctx) {
		r.c.Quit = true
		return errKilled
	}
	r.WritesPaused, r.Void, r.since = false, 0, time.Now()
	return nil
}

var errKilled = errors.New("the client was killed")

// proposeScript proposes a script that was tried as a read and turned out to write.
func (c *conn) proposeScript(call *command.Call) {
	tried := c.pending[0] // The script ran alone, and monitors may have seen it.
	c.clearPending()
	if text := c.srv.checkSize(call.Spec, writes.CallBytes(call.Args)); text != "" {
		c.rejectCommand(call.Spec, text)
		return
	}
	if !c.srv.pauses.WaitWrites(c.Ctx) {
		c.Quit = true
		return
	}
	c.prop.AddCall(call.DB, c.argsForLog(call.Spec, call.Args))
	tried.units = 1
	c.pending = append(c.pending, tried)
	c.prop.Asks = c.srv.logsAnswers() // It may ask what its source does not show.
	c.flushWrites()
}

// loadScripts adds scripts that ran as reads to the replicated script cache, as EVAL must. If that fails, the next EVAL
// tries again.
func (c *conn) loadScripts(sources []string) {
	if len(sources) == 0 || !c.srv.backend.Leading() || c.checkWrite() != "" {
		return
	}
	p := command.NewProposal(command.Discard)
	for _, text := range sources {
		args := [][]byte{[]byte(command.CallCacheScript), []byte(text)}
		if !c.srv.logsAnswers() {
			args = [][]byte{[]byte("SCRIPT"), []byte("LOAD"), args[1]}
		}
		if len(p.Body)+writes.CallBytes(args) <= c.srv.limits.EntryBytesMax {
			p.AddCall(0, args)
		}
	}
	if p.Units > 0 {
		c.srv.propose(p)
		<-p.Done
	}
}

const (
	errBusyScript   = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	errBusyFunction = "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
	errNotBusy      = "NOTBUSY No scripts in execution right now."
	errUnkillable   = "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the " +
		"script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)

func (r *scriptRead) busyText() string {
	if r.function() {
		return errBusyFunction
	}
	return errBusyScript
}

// scriptHandlers are handlers for commands of the state machine that must work while a script holds its lock, or that a
// follower forwards.
var scriptHandlers = map[string]handler{
	"script|load":    (*conn).forwardNow,
	"script|flush":   (*conn).forwardNow,
	"script|kill":    func(c *conn, _ [][]byte) { c.killScript(false) },
	"function|kill":  func(c *conn, _ [][]byte) { c.killScript(true) },
	"function|stats": functionStats,
}

// bypassesFSM reports whether a command has to use its handler in scriptHandlers now.
func (s *Server) bypassesFSM(spec *command.Spec) bool {
	return spec.Is(command.AllowBusy) && spec.InFSM() && (s.scripts.active.Load() || s.backend.ScriptStats().Logged)
}

// killScript kills the slow scripts, or functions, that run as reads.
func (c *conn) killScript(function bool) {
	s := &c.srv.scripts
	s.mu.Lock()
	defer s.mu.Unlock()
	text := errNotBusy
	if c.srv.backend.ScriptStats().Logged {
		text = errUnkillable
	}
	for _, r := range s.running {
		switch {
		case !r.slow:
		case r.function() != function:
			text = r.busyText()
		default:
			r.killed.Store(true)
			text = ""
		}
	}
	c.replyOK(text)
}

// functionStats is FUNCTION STATS while a script runs.
func functionStats(c *conn, _ [][]byte) {
	loaded := c.srv.backend.ScriptStats()
	s := &c.srv.scripts
	s.mu.Lock()
	defer s.mu.Unlock()
	c.w.Map(2)
	c.w.BulkString("running_script")
	if r := s.slowest(); r != nil {
		r.describe(c.w)
	} else {
		c.w.Null()
	}
	c.w.BulkString("engines")
	c.w.Map(1)
	c.w.BulkString("LUA")
	c.w.Map(2)
	c.w.IntField("libraries_count", loaded.Libraries)
	c.w.IntField("functions_count", loaded.Functions)
}

func (r *scriptRead) describe(w *wire.Writer) {
	name := r.args[1]
	if !r.function() {
		name = []byte(sha1Hex(name))
	}
	w.Map(3)
	w.BulkString("name")
	w.Bulk(name)
	w.BulkString("command")
	w.Bulks(r.args)
	w.BulkString("duration_ms")
	w.Int(time.Since(r.since).Milliseconds())
}
