package shard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A shard's node that was only cut off may be recovered by mistake. If another shard acknowledged that recovery, it
// would fence the original, and send clients to a copy that lacks their writes. So a leader hears nothing from a later
// generation of a shard while the one that it knows still answers (docs/adr/0023). The recovered copy stays fenced.

var errTwoClusters = errors.New("TWO CLUSTERS: a recovery does not replace a shard that still has a leader")

// checkSuccession returns an error if what a shard has sent in the given incarnation must not be acted on yet.
func (m *Manager) checkSuccession(shard string, incarnation uint64) error {
	s, known := m.machine.Slots(), m.dir.info(shard)
	if known == nil || known.Fenced || generationOf(incarnation) <= generationOf(known.Incarnation) {
		return nil
	}
	// Shards that are recovered together must not wait for each other, and only a link can find a shard silent.
	if s == nil || s.Fenced || !slices.Contains(s.Others(), shard) {
		return nil
	}
	if _, unreachable := m.dir.summary(); slices.Contains(unreachable, shard) {
		return nil
	}
	// The search for a leader may have ended at the recovered node. The link tries the original again, and marks it as
	// unreachable if it is really gone.
	c := m.dir.contact(shard)
	if leader := known.Leader(); leader != nil {
		c.setLeader(targetOf(leader))
	}
	return transient{fmt.Errorf("%w; shard %s has answered in the last %v", errTwoClusters, shard, unreachableAfter)}
}

// checkOwnInfo applies checkSuccession to what a shard says of itself. What it passes on of a third shard counts at
// once, because all shards must follow the first one that has accepted a recovery.
func (m *Manager) checkOwnInfo(sender string, infos []*slots.ShardInfo) error {
	for _, p := range infos {
		if p != nil && p.Shard == sender {
			return m.checkSuccession(sender, p.Incarnation)
		}
	}
	return nil
}
