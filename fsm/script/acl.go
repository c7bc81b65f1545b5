package script

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
)

// deniedTexts holds the error that a script gets for each kind of ACL denial.
var deniedTexts = [...]string{
	acl.ByCommand:  command.ErrScriptDenied,
	acl.ByKey:      "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
	acl.ByChannel:  "ERR The user executing the script can't publish to the channel mentioned in the command",
	acl.ByDatabase: "ERR ACL failure in script: No permissions to access database",
}

// aclError returns the ACL error for a call, or "" if it is allowed. The client's node records it in its ACL log.
func (run *scriptRun) aclError(spec *command.Spec, args [][]byte) string {
	d := run.checkACL(spec, args)
	if d.Reason == acl.Allowed {
		return ""
	}
	run.recordDenial(d)
	return deniedTexts[d.Reason]
}

func (run *scriptRun) recordDenial(d acl.Denial) {
	if w, ok := run.counter.(acl.DenialRecorder); ok {
		w.Denied(d)
	}
}

// Denied implements acl.DenialRecorder, for the commands that check permissions themselves.
func (r *luaReply) Denied(d acl.Denial) { r.st.Host.(*scriptRun).recordDenial(d) }

// redisACLCheck implements redis.acl_check_cmd. For a command that scripts cannot call, it returns true only if the
// user is unrestricted.
func redisACLCheck(c *lua.Call) {
	args, errText := runOf(c).callArgs(c)
	if errText != "" {
		raise(c, errText)
	}
	run := runOf(c)
	spec, errText := run.lookup(args)
	if spec == nil && errText == "" {
		raise(c, "ERR Invalid command passed to redis.acl_check_cmd()")
	}
	c.Push(lua.Bool(run.tx.Caller == nil || (spec != nil && run.isAllowed(spec, args))))
}

// isAllowed reports whether a restricted user may make a call.
func (run *scriptRun) isAllowed(spec *command.Spec, args [][]byte) bool {
	tx := run.tx
	if run.checkACL(spec, args).Reason != acl.Allowed {
		return false
	}
	feeds := tx.State.Feeds
	return feeds == nil || !feeds.Denies(tx, spec, args)
}

// checkACL delegates node-local commands to the node, because the state machine's ACL rules do not cover them.
func (run *scriptRun) checkACL(spec *command.Spec, args [][]byte) acl.Denial {
	switch tx := run.tx; {
	case tx.Caller == nil:
	case tx.Scripts == nil || tx.Scripts.Node == nil || !isNodeLocal(spec):
		return tx.Caller.CheckIn(tx.DB, spec, args)
	case !tx.Scripts.Node.Allows(spec, args):
		return acl.Denial{Reason: acl.ByCommand, Object: spec.Name}
	}
	return acl.Denial{}
}
