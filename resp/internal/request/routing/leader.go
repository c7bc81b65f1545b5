package routing

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
)

// A follower redirects clients to the leader in cluster mode, after CLIENT CAPA redirect, or with follower-writes
// redirect. With follower-writes forward it accepts their writes and forwards them to the leader.

// redirect returns a follower's reply to a command that belongs on the leader, or "" if it can serve the command.
func (r *Router) redirect(s *session.Session, spec *command.Spec, args [][]byte) string {
	write := spec.Is(command.Write)
	if !write && (s.ReadOnly || !r.roles.Cluster && !s.Capa.Redirect) || r.backend.Leading() {
		return ""
	}
	if write {
		if r.roles.AcceptsWrites() && !s.Capa.Redirect {
			return ""
		}
		text := r.redirectWrite(s, spec, args)
		if text == role.ErrNoLeader { // The server first waits for an election.
			return text
		}
		return r.roles.ExplainRefusal(text)
	}
	key, ok := firstKey(spec, args)
	_, readsFeed := r.asFeedCall(spec, args)
	switch {
	case !ok: // Keyless commands, such as SCAN and PUBLISH, run locally.
		return ""
	case readsFeed && !s.Capa.Redirect: // A follower's feed may be behind, but is never wrong.
		return ""
	case r.roles.Cluster:
		return r.movedToLeader(slots.Of(key))
	}
	return r.redirected()
}

// redirectWrite is a follower's answer to a write.
func (r *Router) redirectWrite(s *session.Session, spec *command.Spec, args [][]byte) string {
	node := r.backend.NodeInfo()
	elected := node.LeaderID == node.ID && node.State != nodestate.Follower
	switch {
	case elected && r.backend.Loading():
		return role.ErrLoading
	case elected: // It is about to serve, or has just begun to, so there is no other node to look for.
		return role.ErrNoLeader
	case r.roles.ClusterMode(), !s.Capa.Redirect && r.roles.RedirectsWrites():
		if call, ok := r.asFeedCall(spec, args); ok && r.backend.Sharded() {
			return askText(call.slot, r.roles.LeaderAddr())
		}
		if key, ok := firstKey(spec, args); ok {
			return r.movedToLeader(slots.Of(key))
		}
	case s.Capa.Redirect:
		return r.redirected()
	}
	return r.roles.UnlessJoining(command.ErrReadOnly)
}

// RedirectRefused turns READONLY into a redirection, for a write that was refused after a loss of leadership.
func (r *Router) RedirectRefused(s *session.Session, text string, spec *command.Spec, args [][]byte) string {
	if text == command.ErrReadOnly && !s.Standalone() {
		text = r.redirectWrite(s, spec, args)
	}
	return r.roles.ExplainRefusal(role.Refusal(s, text))
}

// RedirectExec redirects a refused transaction by its first write.
func (r *Router) RedirectExec(s *session.Session, text string, queue []transaction.Call) string {
	for _, q := range queue {
		if q.Spec.Is(command.Write) || q.Spec.MayLog() && r.backend.Sharded() && q.Spec.Slot(q.Args) >= 0 {
			return r.RedirectRefused(s, text, q.Spec, q.Args)
		}
	}
	return r.roles.ExplainRefusal(role.Refusal(s, text))
}

// firstKey returns the first key of a call, if it has any.
func firstKey(spec *command.Spec, args [][]byte) ([]byte, bool) {
	refs, err := spec.FindKeys(args)
	if err != nil || len(refs) == 0 {
		return nil, false
	}
	return args[refs[0].Pos], true
}

func (r *Router) movedToLeader(slot int) string { return movedText(slot, r.roles.LeaderAddr()) }

// redirected returns Valkey 8's reply for clients that sent CLIENT CAPA redirect.
func (r *Router) redirected() string {
	if addr := r.roles.LeaderAddr(); addr != "" {
		return "REDIRECT " + addr
	}
	return role.ErrNoLeader
}
