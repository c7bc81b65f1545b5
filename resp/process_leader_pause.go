package resp

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// During CLIENT PAUSE the leader refuses the writes that followers forward. A follower then pauses its own writes for a
// moment and tries again, so its clients wait just as those of the leader do.

// leaderPauseRetry is how long a follower holds its writes before it asks the leader again.
const leaderPauseRetry = 25 * time.Millisecond

// Restrictions reports what keeps the leader from taking forwarded writes; see cluster.Config.Restrictions.
func (s *Server) Restrictions() (paused, lacksReplicas bool) {
	if s.pauses.Active() {
		left, _ := s.pauses.Remaining(false)
		paused = left > 0
	}
	return paused, s.roles.LacksReplicas()
}

// adoptPause reports whether a finished proposal has met the leader's pause, and must be made again. If so, it pauses
// this node. A client that is being closed gets the refusal instead, because the pause may last for long.
func (c *conn) adoptPause(p *command.Proposal) bool {
	if p.Outcome != command.Refused || !errors.Is(p.Err, command.ErrPaused) || c.Shared.Closing.Load() {
		return false
	}
	c.srv.pauses.Begin(leaderPauseRetry, false)
	return true
}
