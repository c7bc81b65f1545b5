package slots

import (
	"errors"
	"fmt"
	"slices"
)

// A shard that has lost the end of its log may lack a release, so that two shards would serve a slot, or the last batch
// of an import, so that none would. It therefore fences itself: it takes a new incarnation and serves nothing.
//
// Each peer that observes the fence abandons its import and takes part in no move until the fence ends. What the peers
// own can then no longer grow, so the fenced shard settles on exactly the slots that none of them owns. Several fenced
// shards settle in the order of their ids, and each leaves a slot to a later one that has a newer copy of it.

// Copy is a set of slots whose keys a fenced shard has, as they were when their owner had the given epoch.
type Copy struct {
	Slots Set    `json:"slots"`
	Epoch uint64 `json:"epoch"`
	// Imported is set if the keys came by a move that had completed its copy, but not its last batch.
	Imported bool `json:"imported,omitempty"`
}

// newerThan compares two copies of a slot. An import lags behind its source.
func (c *Copy) newerThan(o *Copy) bool {
	return c.Epoch > o.Epoch || c.Epoch == o.Epoch && o.Imported && !c.Imported
}

const incarnationTimeBits = 48

// NewIncarnation returns the incarnation of a shard that was recovered into the given generation (docs/adr/0023). The
// time, in milliseconds, distinguishes shards that go back to the same state twice.
func NewIncarnation(generation int, now int64) uint64 {
	return uint64(generation)<<incarnationTimeBits | uint64(now)&(1<<incarnationTimeBits-1)
}

func generationOf(incarnation uint64) int { return int(incarnation >> incarnationTimeBits) }

func (s *State) fence(now int64, incarnation uint64) {
	s.Incarnation, s.Answers = max(s.Incarnation+1, incarnation, NewIncarnation(generationOf(s.Incarnation), now)), nil
	if s.Fenced {
		return
	}
	s.Copies = []Copy{{Slots: s.Owned, Epoch: s.Epoch}}
	for _, r := range s.Releases {
		s.Copies = append(s.Copies, Copy{Slots: r.Slots, Epoch: r.Epoch})
	}
	if im := s.Import; im != nil && im.Last.Synced && !im.Owned() {
		s.Copies = append(s.Copies, Copy{Slots: im.Slots, Epoch: im.SourceEpoch, Imported: true})
	}
	// The migrations may have ended in the lost part of the log, and must not run a second time.
	s.failMigrations(now, "", "the target was recovered")
	s.Fenced, s.Owned, s.Releases, s.Garbage = true, Set{}, nil, s.Garbage.Minus(s.Copied())
}

// settledWithout reports whether this shard's last fence ended without a peer whose answer matters, because an operator
// skipped it or because no surviving log knew it. The fence must then be repeated.
func (s *State) settledWithout(r *Report) bool {
	p, holds := s.Peers[r.Shard], r.Owned.Union(r.Releasing()).Union(r.Copied())
	if p.Skipped {
		return len(r.Releases) == 0 || r.Owned.Overlaps(s.Owned) // With a release in doubt, the peer cannot answer yet.
	}
	return s.Incarnation > 0 && p.Version == 0 && holds.Overlaps(s.Owned.Union(s.Releasing()))
}

// contradictedBy reports whether a peer has gained slots from this shard in a way that no intact log could have missed.
func (s *State) contradictedBy(r *Report) bool {
	if us := r.Peers[s.Shard]; us.Version == 0 || us.Skipped {
		return false // The peer's claim is the doubtful one, whatever its epoch. See settledWithout.
	}
	return r.Epoch >= s.Epoch && r.Owned.Overlaps(s.Owned)
}

// Copied returns the slots of all of Copies.
func (h *Claims) Copied() (set Set) {
	for i := range h.Copies {
		set = set.Union(h.Copies[i].Slots)
	}
	return set
}

func (s *State) checkNoFence() error {
	if s.Fenced {
		return errors.New("the shard was recovered and waits for the other shards")
	}
	for _, id := range s.Others() {
		if s.Peers[id].Fenced {
			return fmt.Errorf("no slots move while the recovered shard %s waits for the others", id)
		}
		if s.Peers[id].Skipped {
			return fmt.Errorf("no slots move until shard %s is back or removed, because a fence was ended without it", id)
		}
	}
	return nil
}

// recordAnswer keeps the holdings of a peer that has acknowledged this fence and has no release left in doubt.
func (s *State) recordAnswer(r *Report) {
	if !s.Fenced || r.Peers[s.Shard].Incarnation != s.Incarnation || len(r.Releases) > 0 {
		return
	}
	if s.Answers == nil {
		s.Answers = map[string]*Claims{}
	}
	s.Answers[r.Shard] = new(r.Claims)
}

// WaitingFor returns the shards that keep this one fenced.
func (s *State) WaitingFor() []string {
	if !s.Fenced {
		return nil
	}
	return slices.DeleteFunc(s.Others(), func(id string) bool {
		a := s.Answers[id]
		return a != nil && (!a.Fenced || id > s.Shard)
	})
}

// settleIfAnswered ends the fence. Garbage must be gone by then, because its slots may fall to this shard.
func (s *State) settleIfAnswered() {
	if !s.Fenced || s.Removed || !s.Garbage.Empty() || len(s.WaitingFor()) > 0 {
		return
	}
	for _, id := range s.Others() {
		s.Epoch = max(s.Epoch, s.Answers[id].Epoch)
	}
	s.Epoch++
	s.settle(s.unclaimed())
}

// forceSettle ends the fence with the slots that this shard had owned and that no answer claims. Nothing moves to or
// from it until the missing peers are back, when it fences itself again.
func (s *State) forceSettle() {
	if !s.Fenced {
		return
	}
	for _, id := range s.Others() {
		p := s.Peers[id]
		p.Skipped = s.Answers[id] == nil
		s.Peers[id] = p
	}
	var kept Set
	for _, c := range s.Copies {
		if !c.Imported {
			kept = kept.Union(c.Slots)
		}
	}
	s.settle(s.unclaimed().Intersect(kept))
}

// unclaimed returns the slots that no answering peer owns or has a newer copy of.
func (s *State) unclaimed() Set {
	rest := All()
	for _, id := range s.Others() {
		a := s.Answers[id]
		if a == nil {
			continue
		}
		rest = rest.Minus(a.Owned)
		for _, theirs := range a.Copies {
			for _, ours := range s.Copies {
				if !theirs.newerThan(&ours) {
					theirs.Slots = theirs.Slots.Minus(ours.Slots)
				}
			}
			rest = rest.Minus(theirs.Slots)
		}
	}
	return rest
}

func (s *State) settle(owned Set) {
	s.discard(s.Copied().Minus(owned))
	s.Owned, s.Lost = owned, owned.Minus(s.Copied())
	s.Fenced, s.Copies, s.Answers = false, nil, nil
}
