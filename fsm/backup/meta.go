package backup

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Meta describes the origin and contents of a backup.
type Meta struct {
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	Index     uint64 `json:"index"`
	Term      uint64 `json:"term"`
	TimeMilli int64  `json:"time_ms"` // Unix time on the node's clock, but see Unconfirmed
	Version   string `json:"version"` // Redoubt version
	Keys      int    `json:"keys"`    // includes expired keys that were not removed yet

	// LogTimeMilli is the log time of the last entry. A reader takes it from the state, and a file needs it only for
	// Shards, whose states are not kept.
	LogTimeMilli int64 `json:"log_time_ms,omitempty"`

	// Confirmed is set if the node has proven, just before the copy, that it had every acknowledged write. Unconfirmed
	// says why it could not, and TimeMilli is then no later than the last entry. Earlier releases set neither, and a
	// merged backup has them in its Shards.
	Confirmed   bool   `json:"confirmed,omitempty"`
	Unconfirmed string `json:"unconfirmed,omitempty"`

	// Cluster identifies the set of shards, and Slots are those whose keys the backup has. A backup of a cluster
	// without other shards has neither.
	Cluster string     `json:"cluster,omitempty"`
	Slots   *slots.Set `json:"slots,omitempty"`
	// Shards describes the parts of a merged backup, which has no node, index or term of its own.
	Shards []Meta `json:"shards,omitempty"`
	// Conflicts has the source of each function library that was left out because it conflicts with another shard's.
	Conflicts []string `json:"conflicting_libraries,omitempty"`

	// Configuration is nil if the backup has no users, password or settings.
	Configuration *Configuration `json:"configuration,omitempty"`
}

func parseMeta(b []byte) (m Meta, err error) {
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("%w: %s: %w", ErrNoBackup, FieldMeta, err)
	}
	return m, nil
}

// Covered returns the slots whose keys the backup has.
func (m *Meta) Covered() slots.Set {
	if m.Slots == nil {
		return slots.All()
	}
	return *m.Slots
}

// ErrCoverage means that the backups of shards do not add up to one cluster, usually because a slot moved between them.
var ErrCoverage = errors.New("the shards do not cover each slot exactly once")

// Combine returns the metadata of the backup that merges those of all shards. Its time is that of the earliest.
func Combine(parts []Meta) (Meta, error) {
	all := Meta{Slots: new(slots.Set), Shards: parts}
	for i, p := range parts {
		if i == 0 {
			all.ClusterID, all.Cluster, all.Version, all.TimeMilli = p.Cluster, p.Cluster, p.Version, p.TimeMilli
		}
		if p.Cluster != all.Cluster {
			return Meta{}, fmt.Errorf("%w: %s is not a shard of the same cluster", ErrCoverage, p.ClusterID)
		}
		if twice := all.Slots.Intersect(p.Covered()); !twice.Empty() {
			return Meta{}, fmt.Errorf("%w: two of them have slots %s", ErrCoverage, twice)
		}
		*all.Slots = all.Slots.Union(p.Covered())
		all.Keys, all.TimeMilli = all.Keys+p.Keys, min(all.TimeMilli, p.TimeMilli)
	}
	if missing := slots.All().Minus(*all.Slots); !missing.Empty() {
		return Meta{}, fmt.Errorf("%w: none has slots %s", ErrCoverage, missing)
	}
	return all, nil
}
