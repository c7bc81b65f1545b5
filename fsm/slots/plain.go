package slots

import (
	"errors"
	"fmt"
)

// A shard that is alone may become a plain cluster again. It keeps its last State, because other shards may still name
// it: without that memory, their reports would look like proof that its log was cut back.

func (s *State) unshard(onlyTentative bool) error {
	switch others := s.Others(); {
	case onlyTentative && !s.Tentative:
		return nil
	case len(others) > 0:
		return fmt.Errorf("shard %s must be removed first", others[0])
	case s.Fenced || s.Import != nil || len(s.Releases) > 0 || !s.Garbage.Empty():
		return errors.New("the shard is still finishing a move or a recovery")
	case s.Owned != All():
		return fmt.Errorf("slots %s have no owner; fence the shard, and it takes them over", All().Minus(s.Owned))
	}
	s.Plain, s.Tentative, s.Migrations, s.Lost = true, false, nil, Set{}
	s.Version++ // Every shard that is added later sees a higher version than any earlier one has.
	return nil
}

// applyPlain applies a step to a cluster that has been a shard.
func (s *State) applyPlain(now int64, step Step) (*State, error) {
	next, r := s.clone(), step.Report
	next.Plain = false
	next.Version++
	switch {
	case step.Op == OpUnshard:
		return s, nil
	case step.Op == OpFound:
		next.Tentative = step.Tentative
		return next, nil
	case step.Op == OpJoin && r.Cluster != s.Cluster:
		joined, err := first(s.Shard, now, step)
		if err != nil {
			return s, err
		}
		if joined.Compare(next.Revision) < 0 { // The shard's own ShardInfos are ordered by it.
			joined.Revision = next.Revision
		}
		return joined, nil
	case step.Op != OpObserve || r.Cluster != s.Cluster || r.Shard == s.Shard:
	case s.Peers[r.Shard].Removed:
		return s, nil
	case s.outdatedBy(r):
		next.fence(now, r.Peers[s.Shard].Incarnation+1)
		if err := next.observe(now, r); err != nil {
			return s, err
		}
		next.recordVersion(r)
		return next, nil
	}
	return s, ErrNotSharded
}

// outdatedBy reports whether a report shows that the cluster has had shards of which its log knows nothing. A shard
// whose addition failed does not show that, since it has no slots. Nor can it remove this cluster by forgetting it.
func (s *State) outdatedBy(r *Report) bool {
	us, listed := r.Peers[s.Shard]
	holds := r.Owned.Union(r.Releasing()).Union(r.Copied())
	return listed && !us.Removed && (!holds.Empty() || us.hasSeenMore(s.Revision, 0))
}
