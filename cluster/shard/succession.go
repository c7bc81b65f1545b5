package shard

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster/internal/members/generation"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A shard's node that was only cut off may be recovered by mistake. If another shard acknowledged that recovery, it
// would fence the original, and send clients to a copy that lacks their writes. So a leader hears nothing from a later
// recovery of a shard while the one that it knows still answers (docs/adr/0023). The recovered copy stays fenced.
//
// That includes a rival of the same generation. The log orders those two by their clocks, so it must not see the rival.

var errTwoClusters = errors.New("TWO CLUSTERS: a recovery does not replace a shard that still has a leader")

// wouldReplace reports whether a sender with that incarnation and recovery would take the place of the known one. An
// ordinary fence raises only the incarnation.
func wouldReplace(known *slots.ShardInfo, incarnation, recovery uint64) bool {
	// An older leader does not tell its recovery, which is then its incarnation or lies before that.
	return generationOf(incarnation) > generationOf(known.Incarnation) || recovery > cmp.Or(known.Recovery, known.Incarnation)
}

// isReplaced reports whether the log follows a later recovery than the one that has written a ShardInfo.
func isReplaced(p *slots.ShardInfo, s *slots.State) bool {
	return p.Recovery != 0 && p.Recovery < s.Peers[p.Shard].Recovery
}

// checkSuccession returns an error if what a shard has sent must not be acted on yet.
func (m *Manager) checkSuccession(shard string, incarnation, recovery uint64) error {
	s, known := m.machine.Slots(), m.dir.info(shard)
	if known == nil || known.Fenced || !wouldReplace(known, incarnation, recovery) {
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
			return m.checkSuccession(sender, p.Incarnation, p.Recovery)
		}
	}
	return nil
}

// checkMail applies checkSuccession to a batch, which does not name its recovery. So one with a new incarnation waits
// until a ShardInfo has shown that this is an ordinary fence.
func (m *Manager) checkMail(sender string, incarnation uint64) error {
	if known := m.dir.info(sender); known == nil || incarnation <= known.Incarnation {
		return nil
	}
	return m.checkSuccession(sender, incarnation, incarnation)
}

var errOtherGeneration = errors.New("TWO CLUSTERS: another generation of the shard answers than the one that is followed")

// generationFor returns the generation that a request is meant for, or "" if any will do. Gossip and exchanges are how
// a recovery is found, and their answers pass checkSuccession.
func (m *Manager) generationFor(q shardRequest) (followed string, orSuccessor bool) {
	known := m.dir.info(q.shard)
	if known == nil || q.shard == m.node.ShardID() || q.method == methodRemind || q.method == methodRemoved {
		return "", false
	}
	return known.ClusterID, q.method == methodGossip || q.method == methodExchange
}

// mayAnswerFor reports whether this node may answer a request for a generation of its shard. Generations share their
// members' names and addresses, so the search for a leader can end at any of them.
func (m *Manager) mayAnswerFor(followed string, orSuccessor bool) bool {
	own := m.node.ClusterID()
	return followed == "" || own == followed || orSuccessor && !generation.Supersedes(followed, own)
}
