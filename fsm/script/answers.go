package script

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// A logged script learns what only a node knows from the answers in its entry (ADR 48).

const (
	errUnanswered = errCallNoScript + "s that write unless the node can foresee the call, which it did not. " +
		"It does from now on"
	// errUnforeseen replaces errUnanswered from release.LevelLimitsRollBack on, and rolls the script back.
	errUnforeseen = "ERR Script stopped: the node did not foresee this call. A script that writes may make 64 different " +
		"calls that only a node can answer, and in a transaction only those that the node has seen before"
	// errStopped never reaches a client, because the script runs again.
	errStopped = "the script lacks an answer"
	// patternSteps is the cost of matching a channel against one pattern.
	patternSteps = 20
)

// usesAnswers reports whether the script is logged at a level that has answers.
func (run *scriptRun) usesAnswers() bool {
	return run.tx.Scripts == nil && run.tx.HasLevel(release.LevelGuards)
}

// answers decodes the answers when they are first needed.
func (run *scriptRun) answers() *command.Answers {
	if run.decoded == nil {
		run.decoded = command.DecodeAnswers(run.tx.Answers)
	}
	return run.decoded
}

// unanswered tells the client's node about a question without an answer. It aborts the run if the node will retry.
func (run *scriptRun) unanswered(c *lua.Call, question [][]byte) {
	a := run.answers()
	if run.asker != nil {
		run.asker.Unanswered(run.started, copyArgs(question), a.Retry)
	}
	if a.Retry {
		run.tx.Stopped, run.tx.Skipped = true, a.Following
		c.Abort(errStopped)
	}
}

// askNode runs a node-local command.
func (run *scriptRun) askNode(c *lua.Call, args [][]byte) (v lua.Value, failed bool) {
	c.State().Spend(callSteps)
	reply := &luaReply{st: c.State(), resp3: run.resp3, guarded: true}
	if encoded, ok := run.answers().Replies[command.QuestionKey(args)]; ok {
		command.Replay(encoded, reply)
		if w, ok := run.counter.(acl.DenialRecorder); ok && string(encoded) == "-"+command.ErrScriptDenied+"\r\n" {
			w.Denied(acl.Denial{Reason: acl.ByCommand, Object: nodeCommandName(args)})
		}
	} else if !numSub(run.answers(), args, reply) {
		run.unanswered(c, args)
		if run.tx.HasLevel(release.LevelLimitsRollBack) {
			c.Abort(errUnforeseen)
		}
		return run.reject(c, nil, errUnanswered), true
	}
	if run.monitored(c.State()) {
		run.tx.NotifyScriptCall(&command.Call{Args: args})
	}
	c.State().Spend(0) // aborts the run if the reply has used up the steps
	if reply.full {
		c.State().Exhaust()
	}
	return reply.value, reply.failed
}

// nodeCommandName returns the name of a node-local command for the ACL log.
func nodeCommandName(args [][]byte) string {
	name := lower(args[0])
	if len(args) == 1 || name == "info" || name == "lolwut" || name == "wait" || name == "waitaof" {
		return name
	}
	return name + "|" + lower(args[1])
}

// numSub replies to PUBSUB NUMSUB or SHARDNUMSUB. It returns false for another call, or if a number is missing.
func numSub(a *command.Answers, args [][]byte, r command.Reply) bool {
	of, channels, ok := command.NumSub(args)
	if !ok || a.DeniesNumSub || !a.Complete && len(channels) == 0 {
		return false
	}
	for _, name := range channels {
		if _, known := a.Subscribers[of][string(name)]; !known && !a.Complete {
			return false
		}
	}
	r.Array(2 * len(channels))
	for _, name := range channels {
		r.Bulk(name)
		r.Int(int64(a.Subscribers[of][string(name)]))
	}
	return true
}

// receivers returns the reply to a PUBLISH or SPUBLISH. Without an answer it is 0.
func (run *scriptRun) receivers(c *lua.Call, args [][]byte) int {
	a, channel, of := run.answers(), string(args[1]), command.OfChannel
	if unicode15.EqualFold(string(args[0]), "spublish") {
		of = command.OfShardChannel
	}
	n, known := a.Subscribers[of][channel]
	switch {
	case !known && !a.Complete:
		run.unanswered(c, args[:2])
		return 0
	case of == command.OfShardChannel:
		return n
	}
	patterns := a.Subscribers[command.OfPattern]
	c.State().Spend(patternSteps * len(patterns))
	for pattern, subscribers := range patterns { // A sum does not depend on the order.
		if glob.Match(pattern, channel, false) {
			n += subscribers
		}
	}
	return n + a.Subscribers[command.OfMatchingPatterns][channel]
}
