package cluster

import (
	"errors"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// CLIENT PAUSE and min-replicas-to-write are checked by the RESP server of the leader, which never sees a forwarded
// write. So the leader also refuses a follower's batch for them. The same batch may hold calls that neither stops, such
// as the CONFIG SET that lowers min-replicas-to-write. The follower sends those again.

// restriction returns the error with which the leader refuses a follower's units, or nil.
func (n *Node) restriction(units []byte) error {
	if n.cfg.Restrictions == nil {
		return nil
	}
	switch paused, lacksReplicas := n.cfg.Restrictions(); {
	case lacksReplicas && restricts(command.ErrNoReplicas, units):
		return command.ErrNoReplicas
	case paused && restricts(command.ErrPaused, units):
		return command.ErrPaused
	}
	return nil
}

func isRestriction(err error) bool {
	return errors.Is(err, command.ErrPaused) || errors.Is(err, command.ErrNoReplicas)
}

// restricts reports whether a restriction applies to any of the units. As in Redis, only a pause stops messages.
func restricts(why error, units []byte) bool {
	writes, publishes := fsm.Effects(units)
	return writes || publishes && errors.Is(why, command.ErrPaused)
}
