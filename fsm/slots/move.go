package slots

import (
	"errors"
	"fmt"
	"slices"
)

// Move is one attempt to pass slots from a source to a target. Moves can be compared with ==.
type Move struct {
	Source string `json:"source"`
	Target string `json:"target"`
	// SourceIncarnation makes the move invalid if the source goes back in time.
	SourceIncarnation uint64 `json:"source_age"`
	// StartRevision is the target's first revision that has the move. It makes the move unique.
	StartRevision Revision `json:"begun"`
	Slots         Set      `json:"slots"`
}

// Import is the target's side of a move. It is kept until the source has seen the change of owner. So if a source asks
// about a move that has begun and is no longer the target's Import, that move was abandoned.
type Import struct {
	Move
	Migration string `json:"migration"`
	// SourceEpoch is the source's epoch when the move began.
	SourceEpoch uint64 `json:"source_epoch"`
	// Last is the last batch that was applied.
	Last Batch `json:"last,omitzero"`
}

// Owned reports whether the slots have passed to the target.
func (im *Import) Owned() bool { return im.Last.Final() }

// Batch describes a piece of a move's data. The first batches copy the keys, and later ones carry their changes.
type Batch struct {
	// Seq numbers the batches of a move from 1.
	Seq uint64 `json:"seq"`
	Progress
	// Synced is set from the batch that completes the copy. From then on the target has a past state of the slots.
	Synced bool `json:"synced,omitempty"`
	// Release is set in the last batch, which completes the changes up to the source's release.
	Release ReleasePoint `json:"release,omitzero"`
	// Feeds describes the source's change feeds, in the first batch and the last. Only the state machine reads it.
	Feeds string `json:"feeds,omitempty"`
}

// Final reports whether the batch is the last of its move.
func (b Batch) Final() bool { return b.Release != ReleasePoint{} }

// Progress counts what a move has sent so far. TotalKeys is the size of the copy.
type Progress struct {
	Keys      int64 `json:"keys"`
	TotalKeys int64 `json:"total_keys"`
	Bytes     int64 `json:"bytes"`
}

// Release is the source's side of a move, from the entry that gives up the slots.
type Release struct {
	Move
	ReleasePoint
}

// ReleasePoint identifies a release in the source's log: the first version that has it, and the source's epoch then.
type ReleasePoint struct {
	Version uint64 `json:"version"`
	Epoch   uint64 `json:"epoch"`
}

// Importing reports whether the move is this shard's import and still waits for batches.
func (s *State) Importing(m *Move) bool {
	return s != nil && s.Import != nil && s.Import.Move == *m && !s.Import.Owned()
}

// Released returns the proof that this shard has released the move's slots, while the outcome is unknown.
func (s *State) Released(m *Move) (ReleasePoint, bool) {
	if s == nil {
		return ReleasePoint{}, false
	}
	return s.released(m)
}

func (r *Report) released(m *Move) (ReleasePoint, bool) {
	for i := range r.Releases {
		if r.Releases[i].Move == *m {
			return r.Releases[i].ReleasePoint, true
		}
	}
	return ReleasePoint{}, false
}

// Releasing returns the slots of all of Releases.
func (r *Report) Releasing() (set Set) {
	for i := range r.Releases {
		set = set.Union(r.Releases[i].Slots)
	}
	return set
}

func (s *State) begin(now int64, id string, source *Report) error {
	m := s.migration(id)
	if m == nil || m.Phase != Queued || m.Source != source.Shard || s.Import != nil {
		return errors.New("the migration is not the next one")
	}
	if err := s.checkPeer(m.Source, source.Incarnation); err != nil {
		return err
	}
	switch {
	case !s.Joined:
		return errors.New("not all shards know the target yet")
	case m.Slots.Overlaps(s.Garbage.Union(s.Releasing())):
		return errors.New("the target is deleting its old copy of the slots")
	case source.Fenced || m.Slots.Overlaps(source.Releasing()):
		return errors.New("the source does not know yet whether it owns the slots")
	case !source.Owned.Contains(m.Slots) || s.Owned.Overlaps(m.Slots):
		return ErrNotOwner
	}
	s.Import = &Import{Migration: id, SourceEpoch: source.Epoch, Move: Move{
		Source: m.Source, Target: s.Shard, SourceIncarnation: source.Incarnation, StartRevision: Revision{s.Incarnation, s.Version + 1}, Slots: m.Slots,
	}}
	m.Phase, m.UpdatedAt, m.StartedAt, m.Progress = Copying, now, now, Progress{}
	m.Attempts++
	return nil
}

// checkPeer returns the reason why slots cannot move between this shard and a peer of the given incarnation.
func (s *State) checkPeer(id string, incarnation uint64) error {
	if err := s.checkNoFence(); err != nil {
		return err
	}
	if p, known := s.Peers[id]; !known || p.Removed || p.Version == 0 || p.Incarnation != incarnation {
		return fmt.Errorf("shard %s is not known in this state", id)
	}
	return nil
}

func (s *State) addBatch(now int64, move *Move, b Batch) error {
	if !s.Importing(move) || b.Seq != s.Import.Last.Seq+1 {
		return errStale
	}
	s.Import = new(*s.Import)
	s.Import.Last = b
	m := s.migration(s.Import.Migration)
	m.Progress, m.UpdatedAt = b.Progress, now
	switch {
	case s.Import.Owned():
		s.gain(move.Slots, b.Release.Epoch)
		s.recordHandover(move.Source, b.Release.Version, b.Release.Version)
		m.Phase, m.Error = Done, ""
	case b.Synced:
		m.Phase = CatchingUp
	}
	return nil
}

// endImport forgets the import. Unless the slots have passed to this shard, that abandons the move.
func (s *State) endImport(now int64, reason string) {
	if im := s.Import; !im.Owned() {
		s.discard(im.Slots)
		m := s.migration(im.Migration)
		m.Phase, m.Error, m.UpdatedAt = Queued, clip(reason), now
	}
	s.Import = nil
}

// CheckRelease returns the reason why this shard cannot release the slots of a move now.
func (s *State) CheckRelease(m *Move) error {
	if s == nil {
		return ErrNotSharded
	}
	if err := s.checkPeer(m.Target, m.StartRevision.Incarnation); err != nil {
		return err
	}
	switch {
	case m.Source != s.Shard || m.SourceIncarnation != s.Incarnation:
		return errStale
	case !s.Owned.Contains(m.Slots):
		return ErrNotOwner
	case m.StartRevision.Compare(s.Peers[m.Target].Released) <= 0:
		// The slots have come back since. A late report of the move's first outcome would make this shard delete them.
		return errStale
	case s.Import != nil && s.Import.Slots.Overlaps(m.Slots):
		// If this shard passed the slots on and then lost its log, the previous owner would take them back too.
		return errors.New("the previous owner of the slots has not confirmed their last move yet")
	}
	return nil
}

func (s *State) release(m *Move) error {
	if _, repeated := s.released(m); repeated {
		return nil
	}
	if err := s.CheckRelease(m); err != nil {
		return err
	}
	s.Owned = s.Owned.Minus(m.Slots)
	s.Releases = append(s.Releases, Release{*m, ReleasePoint{s.Version + 1, s.Epoch}})
	p := s.Peers[m.Target]
	p.Released = m.StartRevision
	s.setPeer(m.Target, p)
	s.recordHandover(m.Target, m.StartRevision.Version, 0)
	return nil
}

// resolveReleases ends the releases whose outcome the target's report shows. A timeout never decides one.
func (s *State) resolveReleases(target *Report) {
	s.Releases = slices.DeleteFunc(s.Releases, func(r Release) bool {
		switch im := target.Import; {
		case r.Target != target.Shard || !target.Removed && target.Compare(r.StartRevision) < 0:
			return false
		case im == nil || im.Move != r.Move:
			s.gain(r.Slots, r.Epoch)
		case im.Owned():
			s.discard(r.Slots)
		default:
			return false
		}
		s.recordHandover(r.Target, 0, 0)
		return true
	})
}

// resolveImport ends the import if the source's report shows that the source has no further part in it.
func (s *State) resolveImport(now int64, source *Report) {
	im := s.Import
	if im == nil || im.Source != source.Shard {
		return
	}
	_, asking := source.released(&im.Move)
	confirmed := im.Owned() && source.Version >= im.Last.Release.Version && !asking
	if confirmed || source.Removed || source.Incarnation != im.SourceIncarnation {
		s.endImport(now, "the source was recovered or removed")
	}
}
