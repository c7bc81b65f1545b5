package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Snapshot is the printed form of a snapshot.
type Snapshot struct {
	ID      string   `json:"id"`
	Index   uint64   `json:"index"`
	Term    uint64   `json:"term"`
	Bytes   int64    `json:"bytes"`
	Members []string `json:"members"`
	Damage  string   `json:"damage,omitempty"`
	// State is set only for the newest intact snapshot.
	State *keySummary `json:"state,omitempty"`
}

// keySummary counts the keys of a snapshot.
type keySummary struct {
	ClusterID string     `json:"cluster_id"`
	LogTime   time.Time  `json:"log_time"`
	Keys      []keyCount `json:"keys"`
	Largest   []largeKey `json:"largest"`
	// Slots is nil in a cluster without other shards.
	Slots *slots.State `json:"slots,omitempty"`
	// Feeds are as of LogTime.
	Feeds []changefeed.Status `json:"feeds,omitempty"`
}

// keyCount sums up the keys of one type in one database. Bytes is the estimate of MEMORY USAGE.
type keyCount struct {
	DB       int    `json:"db"`
	Type     string `json:"type"`
	Keys     int    `json:"keys"`
	Expiring int    `json:"expiring"`
	Bytes    int64  `json:"bytes"`
}

type largeKey struct {
	DB    int    `json:"db"`
	Key   string `json:"key"`
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
}

// Snapshots describes the snapshots, newest first, with the given number of largest keys.
func Snapshots(v *storage.View, largest int) ([]Snapshot, error) {
	files, err := v.Snapshots()
	errs := []error{err}
	texts := []Snapshot{}
	read := false
	for _, f := range files {
		t := Snapshot{ID: f.Meta.ID, Index: f.Meta.Index, Term: f.Meta.Term, Bytes: f.Meta.Size, Members: describeServers(f.Meta.Configuration)}
		err := f.Err
		if !read && f.Meta.Index != 0 { // A damaged state is read too, to locate the damage.
			m, readErr := readState(f.Path)
			if err = errors.Join(err, readErr); err == nil {
				t.State, read = countKeys(m, largest), true
			}
		}
		if err != nil {
			t.Damage = err.Error()
			errs = append(errs, err)
		}
		texts = append(texts, t)
	}
	return texts, errors.Join(errs...)
}

func readState(path string) (*fsm.Machine, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	m := fsm.New()
	if err := m.Restore(f); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

func countKeys(m *fsm.Machine, largest int) *keySummary {
	t := &keySummary{ClusterID: m.Cluster().ID, LogTime: time.UnixMilli(m.Now()).UTC(), Slots: m.Slots(), Feeds: m.FeedStatus(0)}
	type group struct {
		db  int
		typ string
	}
	counts := make(map[group]*keyCount)
	bySize := func(a, b largeKey) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Key, b.Key)) }
	m.ForEachKey(func(k fsm.KeyInfo) {
		c := counts[group{k.DB, k.Type}]
		if c == nil {
			c = &keyCount{DB: k.DB, Type: k.Type}
			counts[group{k.DB, k.Type}] = c
		}
		c.Keys++
		c.Bytes += k.Bytes
		if k.ExpireAt != 0 {
			c.Expiring++
		}
		l := largeKey{k.DB, k.Key, k.Type, k.Bytes}
		if at, _ := slices.BinarySearchFunc(t.Largest, l, bySize); at < largest {
			t.Largest = slices.Insert(t.Largest, at, l)
			t.Largest = t.Largest[:min(len(t.Largest), largest)]
		}
	})
	for _, c := range counts {
		t.Keys = append(t.Keys, *c)
	}
	slices.SortFunc(t.Keys, func(a, b keyCount) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Type, b.Type)) })
	return t
}
