package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// A follower next to the proxy may answer faster than a distant leader, which is the short way (docs/adr/0102).
// Commands on data may take it. All others are for the leader, and take their whole connection along.

// leaderStay is how long a connection stays with the leader after a command for the leader, or a failure. A move costs
// round trips of its own, so a connection that mixes both kinds of commands must not move for each.
const leaderStay = 5 * time.Second

func (sh *Shard) hasShortWay() bool { return sh.HasShortWay != nil && sh.HasShortWay() }

// place returns which node the Session prefers for its unanswered commands.
func (s *Session) place(now time.Time) Place {
	if s.in.listens || s.client.Own || !s.shard.hasShortWay() {
		return s.in.place
	}
	if s.in.hasCallForLeader() {
		s.in.leaderUntil = now.Add(leaderStay)
	}
	if now.Before(s.in.leaderUntil) {
		return s.in.place
	}
	return s.in.place | OrNear
}

// onShortWay reports whether the Session is connected to the near follower.
func (s *Session) onShortWay() bool {
	return s.shard.hasShortWay() && s.ports.Misplaced(AtLeader) && !s.ports.Misplaced(AtLeader|OrNear)
}

// hasCallForLeader looks at the head command, and at the commands that have arrived since the last call.
func (in *input) hasCallForLeader() (found bool) {
	calls, end := in.calls(), in.scanned
	for i := len(calls) - 1; i >= max(in.judged, 1) && !found; i-- {
		found = isForLeader(calls[i], in.bytes.Bytes()[end-calls[i].size:end])
		end -= calls[i].size
	}
	in.judged = len(calls)
	return found || len(calls) > 0 && isForLeader(calls[0], in.head())
}

// isForLeader selects what is about a node rather than the data, such as INFO and CONFIG. Searches count too, because
// a cursor belongs to its node. So do the writes that may change nothing, which only the leader keeps out of the log.
func isForLeader(c call, raw []byte) bool {
	switch c.kind {
	case kindOnce, kindUnknown, kindSubscription, kindOpaque, kindLink:
		return true
	case kindQuery:
		if c.spec != nil && c.spec.InFSM() {
			return c.spec.Module == command.SearchModule
		}
		return c.spec == nil || c.spec.Effect != effect.ConnectionQuery && !c.is("ping", "echo", "time", "unwatch")
	case kindWrite:
		return c.spec.Is(command.Admin) || mayBeNoOp(c.spec, raw)
	}
	return false
}

func mayBeNoOp(spec *command.Spec, raw []byte) bool {
	keys := engine.CommandOf(spec).NoOp.Keys
	if keys == nil {
		return false
	}
	args := argsOf(raw)
	return spec.ArityOK(len(args)) && keys(args) != nil
}
