package upload

import (
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// resume begins a run. Nothing in the cluster's state can say where the archive ends, because that state may be an old
// copy, so it compares the archive's names with the log. void, if not 0, is an archived entry that was made void.
func (u *Uploader) resume(ctx context.Context, k *keeper, term, void uint64) (*run, error) {
	head := archive.NewRun(u.node.IDs())
	shard, err := archive.LoadShard(ctx, u.store, head.Shard)
	if err != nil {
		return nil, err
	}
	// A leader that has been deposed would take its successor's entries for a history that the cluster has lost.
	if err := u.node.Confirm(); err != nil {
		return nil, fmt.Errorf("confirm the leadership: %w", err)
	}
	keys := u.keyChoice() // The members' records are current now.
	to, err := keys.parse()
	if err != nil {
		return nil, err
	}
	head.Corrections = u.cfg.corrections()
	head.Began, head.Key = u.node.LogTime(), to.Tag()
	from, err := u.link(head, shard, void)
	if err != nil {
		return nil, err
	}
	if head.Timeline == head.ID && head.Reason != archive.First {
		u.log.Warn("the archive begins a new timeline", "timeline", head.Timeline, "reason", head.Reason,
			"after_index", head.Join.Index)
	}
	k.begin(head, shard)
	r := &run{
		Uploader: u, keeper: k, term: term, keys: keys, writer: archive.Writer{Store: u.store, Run: head, To: to},
		stored: head.Join, results: make(chan func(), jobsMax),
	}
	r.adopt(shard, from)
	return r, nil
}

// End returns the index at which the archive's newest timeline ends. It is 0 if that timeline is not the given
// cluster's, as after a recovery.
func (u *Uploader) End(ctx context.Context, clusterID string) (uint64, error) {
	own := archive.NewRun(clusterID, "")
	shard, err := archive.LoadShard(ctx, u.store, own.Shard)
	if err != nil || len(shard.Timelines) == 0 || shard.Timelines[0].Head.Generation != own.Generation {
		return 0, err
	}
	return shard.Timelines[0].End.Index, nil
}

// link sets the fields of head that say what it continues, and returns that timeline, if any.
func (u *Uploader) link(head *archive.Run, s *archive.Shard, void uint64) (*archive.Timeline, error) {
	if len(s.Timelines) == 0 {
		return nil, nil
	}
	timelines := s.TimelinesAfter(head.Corrections)
	if len(timelines) == 0 {
		head.Reason = archive.Corrected
		return nil, nil
	}
	for _, t := range timelines {
		if t.Head.Generation != head.Generation || void != 0 {
			continue
		}
		// After a gap the log cannot tell, but then nothing is ever replayed across the join.
		if v, err := u.compare(t.End); err != nil {
			return nil, err
		} else if v == same || v == compacted && t == timelines[0] {
			head.Timeline, head.Reason, head.Parent, head.Join = t.Head.Timeline, t.Reason, t.Head.ID, t.End
			return t, nil
		}
	}
	t := timelines[0]
	head.Parent = t.Head.ID
	switch {
	case void != 0:
		head.Reason = archive.Voided
	case t.Head.Generation != head.Generation:
		head.Reason = archive.Recovered
	default:
		head.Reason = archive.Rewound
	}
	for _, p := range t.Points() {
		v, err := u.compare(p.Point)
		if err != nil || v == compacted {
			return nil, err
		}
		if v == same && (void == 0 || p.Index < void) {
			head.Join = p.Point
			return t, nil
		}
	}
	return nil, nil
}

type verdict int

const (
	differs verdict = iota
	same
	compacted
)

// compare says whether the log leads to a point of the archive.
func (u *Uploader) compare(p archive.Point) (verdict, error) {
	if p.Index > u.node.Applied() {
		return differs, nil
	}
	switch e, err := u.node.Entry(p.Index); {
	case errors.Is(err, ErrCompacted), p.Mark == 0:
		return compacted, nil
	case err != nil || e.WithoutPassword().Mark() != p.Mark && e.Mark() != p.Mark: // 1.2.0 has archived the password.
		return differs, err
	}
	return same, nil
}
