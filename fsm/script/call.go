package script

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/oom"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These are Redis's errors for a rejected redis.call.
const (
	errCallNothing  = "ERR Please specify at least one argument for this redis lib call"
	errCallArgs     = "ERR Lua redis lib command arguments must be strings or integers"
	errCallUnknown  = command.ErrScriptUnknown
	errCallArity    = command.ErrScriptArity
	errCallNoScript = command.ErrScriptNoScript
	errCallReadOnly = "ERR Write commands are not allowed from read-only scripts."
)

// redisCall raises an error reply as a Lua error, whereas redisPcall returns it.
func redisCall(c *lua.Call) {
	v, failed := runOf(c).call(c)
	if failed {
		c.Throw(v)
	}
	c.Push(v)
}

func redisPcall(c *lua.Call) {
	v, _ := runOf(c).call(c)
	c.Push(v)
}

// errorTable returns the Lua form of an error reply, {err = text}.
func errorTable(c *lua.Call, text string) lua.Value {
	t := c.State().NewTable()
	c.State().Put(t, lua.String("err"), c.State().NewString(text))
	return lua.TableValue(t)
}

// call runs a command for the script, within the script's own log entry or read, using the ordinary executor.
func (run *scriptRun) call(c *lua.Call) (v lua.Value, failed bool) {
	run.collectGarbage(c)
	run.countAhead(c.State())
	args, errText := run.callArgs(c)
	if errText != "" {
		return errorTable(c, errText), true
	}
	spec, errText := run.lookup(args)
	if errText == errCallNode && run.usesAnswers() {
		return run.askNode(c, args)
	}
	if errText == "" {
		run.spellIntegers(c, spec, args)
		errText = run.checkCall(spec, args)
	}
	if errText != "" {
		run.noteCall(spec, args, errText)
		return run.reject(c, spec, errText), true
	}
	tx := run.tx
	if tx.Abandoned() {
		c.Abort(errAbandoned)
	}
	if tx.HidesShards() {
		run.confine(c, spec, args)
	}
	run.current = command.Call{Spec: spec, Args: args, DB: tx.DB}
	if text := tx.FeedRefusal(&run.current); text != "" {
		c.Abort(text) // This rolls the script back, so it is not applied halfway.
	}
	run.checkBudget(c.State(), spec, args)
	tx.CountsHits = run.countsHits && spec.Is(command.ReadOnly)
	run.wrote = run.wrote || spec.Is(command.Write)
	if spec.Is(command.ReadOnly) && tx.Script != nil {
		tx.TrackRead(tx.Script)
		tx.Script = nil
	}
	call, reply := &run.current, &run.reply
	if spec.Is(command.ReadOnly) && spec.HasKeys() {
		tx.TrackRead(call) // As in Redis 7.2, this covers keys that the script has not declared.
	}
	cost := tx.CostBefore(call)
	tx.Meter.Steps -= cost // A cost is a worst case, and the executor tells the meter what it really does.
	c.State().Spend(callSteps + cost)
	*reply = luaReply{st: c.State(), open: reply.open[:0], resp3: run.resp3, guarded: tx.HasLevel(release.LevelGuards)}
	reply.presizes = tx.HasLevel(release.LevelScriptCredit)
	reply.shares = run.sharesReply(call)
	seq := tx.State.Seq
	run.steps.inCall = true
	if own := connectionCommands[spec]; own != nil {
		own(run, args, reply)
	} else if isHeldMessage(tx, spec) {
		holdMessage(tx, args, reply)
	} else if isNodeLocal(spec) {
		run.askedNode = true
		c.State().Spend(nodeCallSteps)
		tx.Scripts.Node.Call(command.Call{Spec: spec, Args: copyArgs(args), DB: tx.DB}, reply)
	} else if !tx.ExecuteFor(c.State(), call, reply) && !tx.Abandoned() {
		c.Abort(lua.ErrSteps)
	}
	run.steps.inCall = false
	run.steps.stale = run.steps.stale || spec.Is(command.Write)
	run.shared.received += reply.sharedBytes
	run.garbage.noteArgs(spec, args)
	if tx.Abandoned() {
		c.Abort(errAbandoned)
	}
	if tx.Refused() || tx.State.Seq != seq && !holdChange(tx, spec, args) {
		c.State().Exhaust()
	}
	if spec.Is(command.PubSub) && spec.MayLog() && !reply.failed && !c.Discarded() && run.usesAnswers() {
		reply.value = lua.Int(run.receivers(c, args))
	}
	run.recordCall(spec, args, reply)
	if run.monitored(c.State()) {
		tx.NotifyScriptCall(call)
	}
	c.State().Spend(tx.CostAfter(call)) // also aborts the run if the reply has used up the steps
	if reply.full && reply.guarded {
		c.State().Exhaust()
	}
	return reply.value, reply.failed
}

// errAbandoned aborts a script whose read has been abandoned. It never reaches a client.
const errAbandoned = "the read is abandoned"

func (run *scriptRun) recordCall(spec *command.Spec, args [][]byte, reply *luaReply) {
	if run.counter == nil {
		return
	}
	code := ""
	if reply.failed {
		code, _ = reply.value.Table().GetStr("err").Str()
	}
	run.counter.Called(spec, code, false)
	if len(spec.Keys) == 0 && spec.Is(command.Write) {
		run.noteCall(spec, args, code)
	}
}

// noteCall tells the audit trail of the client's node about a command without keys, such as FLUSHALL. spec is nil if
// the state machine does not know the command.
func (run *scriptRun) noteCall(spec *command.Spec, args [][]byte, errText string) {
	keeper, ok := run.counter.(callnotes.Keeper)
	switch {
	case !ok, run.tx.Abandoned(): // An abandoned script runs again.
	case spec == nil:
		keeper.Notes().Called("", args, run.tx.DB, errText)
	case len(spec.Keys) == 0:
		keeper.Notes().Called(spec.Name, args, run.tx.DB, errText)
	}
}

// reject counts a rejected call and returns its error table.
func (run *scriptRun) reject(c *lua.Call, spec *command.Spec, text string) lua.Value {
	if run.counter != nil {
		run.counter.Called(spec, text, true)
	}
	v := errorTable(c, text)
	c.State().Put(v.Table(), lua.String(countedField), lua.Bool(true))
	return v
}

// usualArgsMax is more arguments than most calls have.
const usualArgsMax = 8

// callArgs turns the arguments of redis.call into those of a command. They share the memory of Lua's strings, since no
// executor changes its arguments, and the next call reuses the slice. They are charged for as copies.
func (run *scriptRun) callArgs(c *lua.Call) (args [][]byte, errText string) {
	if c.NArgs() == 0 {
		return nil, errCallNothing
	}
	defer run.tx.EndCall() // The copies must fit, but it is the command that asks for what it keeps of them.
	run.args = slices.Grow(run.args[:0], max(c.NArgs(), usualArgsMax))
	for _, v := range c.Args() {
		s, ok := v.Str()
		if n, isNum := v.Num(); isNum {
			s, ok = format17g(n), true
		}
		if !ok {
			run.chargeArgs(c.State(), run.args)
			return nil, errCallArgs
		}
		arg := store.UnsafeBytes(s)
		if s == "" {
			arg = []byte{} // An argument is never nil.
		}
		run.args = append(run.args, arg)
	}
	run.chargeArgs(c.State(), run.args)
	return slices.Clip(run.args), ""
}

// copyArgs returns arguments for the node, which may keep or change them.
func copyArgs(args [][]byte) [][]byte {
	copies := make([][]byte, len(args))
	for i, arg := range args {
		copies[i] = slices.Clone(arg)
	}
	return copies
}

// lookup resolves the command that a script calls. It returns an error for a node-local command that is unavailable.
func (run *scriptRun) lookup(args [][]byte) (spec *command.Spec, errText string) {
	if spec = engine.Table.Lookup(args); spec == nil || spec.Level > run.tx.State.Level {
		spec = ConnectionTable.Lookup(args)
	}
	if spec != nil && len(spec.Subcommands) == 0 {
		return spec, ""
	}
	errText = run.nodeCommandError(args)
	if reads := run.tx.Scripts; errText == errCallNode && reads != nil && reads.Node != nil {
		return reads.Node.Lookup(args), ""
	}
	return spec, errText
}

// checkCall returns the error that prevents a command from running, or "".
func (run *scriptRun) checkCall(spec *command.Spec, args [][]byte) string {
	switch {
	case spec == nil, len(spec.Subcommands) > 0 && len(args) > 1:
		return errCallUnknown
	case !spec.ArityOK(len(args)):
		return errCallArity
	case spec.Is(command.NoScript) && !run.allowedSinceRedis72(spec):
		return errCallNoScript
	}
	if text := run.aclError(spec, args); text != "" {
		return text
	}
	switch {
	case spec.Is(command.Blocking) && hasBlockOption(args) && !run.mayCallBlocking():
		return "ERR " + string(args[0]) + " command is not allowed with BLOCK option from scripts"
	case run.readOnly && spec.Is(command.Write|command.MayReplicate):
		return errCallReadOnly
	case !run.tx.Write && needsLog(run.tx, spec, args) && !isHeldMessage(run.tx, spec):
		return rejectWrite(run.tx)
	// Once a script has written, it may finish despite maxmemory, so that it is not applied halfway.
	case oom.Denies(run.tx, spec) && run.flags&flagAllowOOM == 0 && !run.wrote:
		return command.ErrOOM
	case run.tx.State.Slots != nil && !run.tx.Proxy.Routed:
		return run.slotError(spec, args)
	}
	return ""
}

// hasBlockOption reports whether an XREAD or XREADGROUP call has the BLOCK option.
func hasBlockOption(args [][]byte) bool {
	for _, a := range args[1:] {
		if engine.IsOption(a, "streams") {
			return false
		}
		if engine.IsOption(a, "block") {
			return true
		}
	}
	return false
}

func lower(b []byte) string {
	const longest = 32 // longer than any name
	out := make([]byte, 0, longest)
	for _, c := range b[:min(len(b), longest)] {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		out = append(out, c)
	}
	return string(out)
}

// mayCallBlocking reports whether blocking commands are allowed. As in Redis 7.2, they answer at once, as inside MULTI.
func (run *scriptRun) mayCallBlocking() bool { return run.tx.HasLevel(release.LevelRedis8) }
