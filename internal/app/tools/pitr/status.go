package pitr

import (
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Status is what the names in an archive say.
type Status struct {
	Shards []ShardStatus `json:"shards"`
}

// ShardStatus describes the history of one Raft cluster. Cluster is the same as ID unless there are shards.
type ShardStatus struct {
	Cluster   string `json:"cluster"`
	ID        string `json:"shard"`
	Bytes     int64  `json:"bytes"`
	Objects   int    `json:"objects"`
	Encrypted bool   `json:"encrypted"`
	// Clear is set if any of its objects are not encrypted, so both may be.
	Clear bool `json:"has_clear_objects"`
	// Damaged says which objects the nodes have found to be damaged, or have a wrong size. The ranges do without them.
	Damaged []string `json:"damaged,omitempty"`
	// Drill is the last one, if any.
	Drill archive.Drill `json:"drill,omitzero"`
	// Timelines has the current one first. Rival is one that a copy of the cluster has written at the same time.
	Timelines []TimelineStatus `json:"timelines"`
	Rival     string           `json:"rival,omitempty"`
}

// TimelineStatus describes one history of a shard.
type TimelineStatus struct {
	ID     string         `json:"id"`
	Reason archive.Reason `json:"reason"`
	// Parent is the timeline that this one left after the point Left.
	Parent string        `json:"parent,omitempty"`
	Left   archive.Point `json:"left,omitzero"`
	Bases  int           `json:"bases"`
	// Ranges has the moments that can be restored, and Gaps those between them that cannot.
	Ranges []archive.Range `json:"ranges"`
	Gaps   []archive.Range `json:"gaps"`
	// End is the newest point. Unless Whole is set, an entry before it is missing and no base follows.
	End   archive.Point `json:"end"`
	Whole bool          `json:"whole"`
	// Through is the time up to which the timeline is known to have every write, and Alive that of its last sign of
	// life, or 0. Lost is a point after End whose objects are gone.
	Through int64         `json:"through_ms"`
	Alive   int64         `json:"alive_ms,omitempty"`
	Lost    archive.Point `json:"lost,omitzero"`
}

// Status describes all clusters that the location allows. It reads no object, and needs no key.
func (s *Source) Status() (*Status, error) {
	clusters, err := s.clusters()
	st := &Status{}
	for _, c := range clusters {
		for _, shard := range c.Shards {
			st.Shards = append(st.Shards, shardStatus(c.ID, shard))
		}
	}
	return st, err
}

func shardStatus(cluster string, s *archive.Shard) ShardStatus {
	st := ShardStatus{
		Cluster: cluster, ID: s.ID, Bytes: s.Bytes, Objects: s.Objects, Timelines: []TimelineStatus{},
		Encrypted: slices.ContainsFunc(s.Runs, isEncrypted),
		Clear:     slices.ContainsFunc(s.Runs, func(r *archive.Run) bool { return !isEncrypted(r) }),
	}
	st.Drill, _ = s.LastDrills()
	damage := s.Damage()
	for _, name := range slices.Sorted(maps.Keys(damage)) {
		st.Damaged = append(st.Damaged, damage[name].Error())
	}
	if rival := s.Rival(); rival != nil {
		st.Rival = rival.ID
	}
	for _, t := range s.Timelines {
		t = t.Without(damage)
		alive := int64(0)
		if t.Sign != nil {
			alive = t.Sign.At
		}
		st.Timelines = append(st.Timelines, TimelineStatus{
			ID: t.ID, Reason: t.Reason, Parent: t.Parent, Left: t.Left, Bases: len(t.Bases), End: t.End,
			Whole: t.Whole(), Through: t.Through, Alive: alive, Lost: t.Lost,
			Ranges: append([]archive.Range{}, t.Ranges...), Gaps: append([]archive.Range{}, t.Gaps()...),
		})
	}
	return st
}
