package resp

import (
	"context"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
)

// A follower redirects clients to the leader in cluster mode, after CLIENT CAPA redirect, or with follower-writes
// redirect. With follower-writes forward it accepts their writes and forwards them to the leader.

// noLeaderText means that the command was not applied. Cluster clients retry it automatically.
const noLeaderText = "CLUSTERDOWN the cluster has no leader at the moment; nothing was done"

const (
	// leaderWaitTimeout is how long a command waits for an election before it fails with noLeaderText. Without the
	// wait, clients would use up their retries before the election ends.
	leaderWaitTimeout = time.Second
	leaderRetry       = 5 * time.Millisecond
)

// redirect returns a follower's reply to a command that belongs on the leader, or "" if it can serve the command.
func (c *conn) redirect(spec *command.Spec, args [][]byte) string {
	write := spec.Is(command.Write)
	if !write && (c.ReadOnly || !c.srv.cluster && !c.Redirects) || c.srv.backend.Leading() {
		return ""
	}
	if write {
		if c.srv.acceptsWrites() && !c.Redirects {
			return ""
		}
		return c.redirectWrite(spec, args)
	}
	key, ok := firstKey(spec, args)
	switch {
	case !ok: // Keyless commands, such as SCAN and PUBLISH, run locally.
		return ""
	case c.srv.cluster:
		return c.srv.movedToLeader(slots.Of(key))
	}
	return c.srv.redirected()
}

// redirectWrite is a follower's answer to a write.
func (c *conn) redirectWrite(spec *command.Spec, args [][]byte) string {
	s := c.srv
	node := s.backend.NodeInfo()
	elected := node.LeaderID == node.ID && node.State != "follower"
	switch {
	case elected && s.backend.Loading():
		return errLoading
	case elected: // It is about to serve, or has just begun to, so there is no other node to look for.
		return noLeaderText
	case s.clusterMode(), !c.Redirects && s.cfg.String(followerWrites) == writesRedirected:
		if key, ok := firstKey(spec, args); ok {
			return s.movedToLeader(slots.Of(key))
		}
	case c.Redirects:
		return s.redirected()
	}
	return s.unlessJoining(command.ErrReadOnly)
}

// redirectRefused turns READONLY into a redirection, for a write that was refused after a loss of leadership.
func (c *conn) redirectRefused(text string, spec *command.Spec, args [][]byte) string {
	if text == command.ErrReadOnly {
		return c.redirectWrite(spec, args)
	}
	return text
}

// redirectExec redirects a refused transaction by its first write.
func (c *conn) redirectExec(text string, queue []transaction.Call) string {
	for _, q := range queue {
		if q.Spec.Is(command.Write) || q.Spec.MayLog() && c.srv.backend.Sharded() && q.Spec.Slot(q.Args) >= 0 {
			return c.redirectRefused(text, q.Spec, q.Args)
		}
	}
	return text
}

const (
	followerWrites   = "follower-writes"
	writesRedirected = "redirect"
	writesForwarded  = "forward"
)

// acceptsWrites reports whether this node can execute or forward writes. It forwards them for a moment after a
// leadership transfer, so that none fails while clients learn of the new leader.
func (s *Server) acceptsWrites() bool {
	return s.backend.Leading() || s.forwards() || !s.clusterMode() && s.backend.RecentlyTransferred()
}

// appearsAsLeader reports whether a client that connects now may take this node for the leader: it is, just was, or is
// about to be.
func (s *Server) appearsAsLeader() bool {
	return s.backend.Leading() || s.backend.RecentlyTransferred() || s.elected()
}

// elected reports that this node is about to lead.
func (s *Server) elected() bool {
	addr := s.backend.LeaderAddr()
	return addr != "" && addr == s.ownAddr() && !s.backend.Leading()
}

// forwards reports whether this node forwards writes while it is a follower.
func (s *Server) forwards() bool {
	return s.cfg.String(followerWrites) == writesForwarded && !s.clusterMode()
}

// firstKey returns the first key of a call, if it has any.
func firstKey(spec *command.Spec, args [][]byte) ([]byte, bool) {
	refs, err := spec.FindKeys(args)
	if err != nil || len(refs) == 0 {
		return nil, false
	}
	return args[refs[0].Pos], true
}

func (s *Server) movedToLeader(slot int) string { return movedText(slot, s.leaderAddr()) }

// redirected returns Valkey 8's reply for clients that sent CLIENT CAPA redirect.
func (s *Server) redirected() string {
	if addr := s.leaderAddr(); addr != "" {
		return "REDIRECT " + addr
	}
	return noLeaderText
}

// awaitLeader waits briefly for an election to end, and returns the result of checkCommand.
func (c *conn) awaitLeader(spec *command.Spec, args [][]byte) string {
	c.flush()
	ctx, cancel := context.WithTimeout(c.Ctx, leaderWaitTimeout)
	defer cancel()
	for tick.Sleep(ctx, leaderRetry) {
		if c.Shared.Closing.Load() { // Most libraries resend a command that got no reply.
			c.Quit = true
			break
		}
		if text := c.checkCommand(spec, args); text != noLeaderText {
			return text
		}
	}
	return noLeaderText
}

// checkClusterDB refuses commands that need a database other than 0, as Redis does in cluster mode.
func checkClusterDB(spec *command.Spec, args [][]byte) string {
	switch spec.Name {
	case "move", "swapdb":
		return "ERR " + strings.ToUpper(spec.Name) + " is not allowed in cluster mode"
	case "copy":
		for i := 3; i+1 < len(args); i++ {
			if n, ok := command.ParseInt(args[i+1]); command.IsWord(args[i], "db") && ok && n != 0 {
				return "ERR Copying to another database is not allowed in cluster mode"
			}
		}
	}
	return ""
}
