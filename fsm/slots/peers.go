package slots

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// observe draws every conclusion that another shard's report allows.
func (s *State) observe(now int64, r *Report) error {
	if r.Cluster != s.Cluster || r.Shard == s.Shard {
		return fmt.Errorf("shard %s of cluster %s is not a peer of this shard", r.Shard, r.Cluster)
	}
	p := s.Peers[r.Shard]
	us, knowsUs := r.Peers[s.Shard]
	switch {
	case p.Removed || r.Recovery < p.Recovery:
		return nil
	case us.Removed:
		s.fence(now, 0) // The keys stay, hidden, in case the removal was a mistake.
		s.Removed = true
		return nil
	case us.Recovery > s.Recovery: // This shard has been replaced, so no peer will answer it.
		if !s.Fenced {
			s.fence(now, 0)
		}
		return nil
	case us.hasSeenMore(s.Revision, p.Handover):
		s.fence(now, us.Incarnation+1)
	}
	if p.hasSeenMore(r.Revision, us.Handover) {
		return nil
	}
	if !s.Fenced && (s.settledWithout(r) || s.contradictedBy(r)) {
		s.fence(now, 0)
	}
	if p.Incarnation != r.Incarnation || p.Version == 0 {
		p.Revision, p.Recovery, p.PeerHandover = r.Revision, r.Recovery, 0
		delete(s.Answers, r.Shard)
	}
	p.Fenced, p.KnowsUs, p.Skipped = r.Fenced, p.KnowsUs || knowsUs, p.Skipped && !s.Fenced
	s.setPeer(r.Shard, p)

	s.resolveReleases(r)
	s.resolveImport(now, r)
	if r.Fenced && s.Import != nil && !s.Import.Owned() {
		s.endImport(now, "shard "+r.Shard+" is being recovered")
	}
	s.recordAnswer(r)
	return s.learnMembers(now, r)
}

// recordVersion remembers the report that this shard has acted on. A peer that is ever behind it has lost log entries.
func (s *State) recordVersion(r *Report) {
	if p, known := s.Peers[r.Shard]; known && p.Incarnation == r.Incarnation && !p.Removed {
		p.Version, p.PeerHandover = max(p.Version, r.Version), max(p.PeerHandover, r.Peers[s.Shard].Handover)
		s.Peers[r.Shard] = p
	}
}

// hasSeenMore reports whether the peer is known to have been further than the given revision and Handover.
func (p Peer) hasSeenMore(r Revision, handover uint64) bool {
	return p.Compare(r) > 0 || p.Incarnation == r.Incarnation && p.PeerHandover > handover
}

// recordHandover marks the current step as a handover with a peer, which shows that the peer has reached at least the
// given version and Handover.
func (s *State) recordHandover(id string, version, handover uint64) {
	p := s.Peers[id]
	p.Version, p.Handover, p.PeerHandover = max(p.Version, version), s.Version+1, max(p.PeerHandover, handover)
	s.setPeer(id, p)
}

// learnMembers adopts the additions and removals that a peer knows of.
func (s *State) learnMembers(now int64, r *Report) error {
	if r.Removed {
		s.removePeer(now, r.Shard)
	}
	for _, id := range slices.Sorted(maps.Keys(r.Peers)) {
		switch p, known := s.Peers[id]; {
		case id == s.Shard:
		case r.Peers[id].Removed && !p.Removed:
			s.removePeer(now, id)
		case !known:
			s.setPeer(id, Peer{})
		}
	}
	if len(s.Peers) >= ShardsMax {
		return fmt.Errorf("a cluster can have at most %d shards, removed ones included", ShardsMax)
	}
	s.Joined = s.Joined || !slices.ContainsFunc(s.Others(), func(id string) bool { return !s.Peers[id].KnowsUs })
	return nil
}

func (s *State) removePeer(now int64, id string) {
	gone := &Report{Shard: id, Removed: true}
	s.resolveReleases(gone)
	s.resolveImport(now, gone)
	s.failMigrations(now, id, "the source was removed")
	s.setPeer(id, Peer{Removed: true})
	delete(s.Answers, id)
}

func (s *State) leave() error {
	if s.Removed {
		return nil
	}
	if err := s.checkNoFence(); err != nil {
		return err
	}
	if !s.Owned.Empty() {
		return fmt.Errorf("the shard still owns %d slots", s.Owned.Len())
	}
	pending := slices.ContainsFunc(s.Migrations, func(m Migration) bool { return !m.Phase.Ended() })
	if pending || s.Import != nil || len(s.Releases) > 0 {
		return errors.New("the shard takes part in a migration")
	}
	s.Removed = true
	return nil
}

// forget removes a dead shard. The fence then finds the slots that are left without an owner.
func (s *State) forget(now int64, id string) error {
	p, known := s.Peers[id]
	if !known {
		return fmt.Errorf("there is no other shard %s", id)
	}
	if !p.Removed {
		s.removePeer(now, id)
		s.fence(now, 0)
	}
	return nil
}
