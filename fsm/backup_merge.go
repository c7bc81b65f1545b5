package fsm

import (
	"fmt"
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	indexes "github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// The tools merge the backups of all shards into one ordinary backup, and split it by slot to restore it. Both copy
// values without decoding them, so they are exact and need memory only for the largest value.

// mergeTurnBytes is how much is read from one backup in turn. Nodes drop a client that stops reading for long.
const mergeTurnBytes = 256 << 10

// MergeBackups writes the backups of all shards as one. It writes nothing and returns backup.ErrCoverage unless they
// have each slot exactly once.
func MergeBackups(dst io.Writer, parts []*BackupReader) (BackupMeta, error) {
	var metas []BackupMeta
	for _, p := range parts {
		metas = append(metas, p.Meta)
	}
	meta, err := backup.Combine(metas)
	if err != nil {
		return meta, err
	}
	head := mergeHeads(parts, &meta)
	if head.users, err = mergeConfigurations(parts, &meta); err != nil {
		return meta, err
	}
	w, err := newRawKeyWriter(dst, head, meta)
	if err != nil {
		return meta, err
	}
	var k snapfile.RawKey
	for queue, version := slices.Clone(parts), uint64(0); len(queue) > 0 && w.Err() == nil; queue = queue[1:] {
		p := queue[0]
		for end := p.l.in.Offset() + mergeTurnBytes; p.l.in.Offset() < end && p.next(&k); {
			version++ // Each shard has counted versions by itself.
			k.Version = version
			w.Add(&k)
		}
		switch {
		case p.more():
			queue = append(queue, p)
		case p.err != nil:
			return meta, fmt.Errorf("shard %s: %w", slots.ShardID(p.Meta.ClusterID), p.err)
		}
	}
	return meta, w.close()
}

// mergeHeads returns a snapshot without keys that has the scripts, libraries and indexes of all parts. Where they
// conflict it takes the first, and saves the other libraries in meta.
func mergeHeads(parts []*BackupReader, meta *BackupMeta) *machineSnapshot {
	first := &parts[0].l.s
	head := snapshotMeta{
		Index: meta.Index, Seq: uint64(meta.Keys), ClusterID: meta.ClusterID, HashKey0: first.Hash.K0, HashKey1: first.Hash.K1,
	}
	var scripts script.Cache
	var functions script.Functions
	var defined *indexes.Catalog
	seen := map[string]bool{}
	for _, p := range parts {
		s := &p.l.s
		head.Time, head.Databases = max(head.Time, s.Now), max(head.Databases, len(s.DBs))
		defined = defined.Merge(s.Indexes)
		for _, cached := range s.scripts.Order {
			scripts.Load(store.AppendString(nil, cached.Source)) // Clients load a script again if the cache was full.
		}
		for _, lib := range s.functions.Libs {
			if !seen[lib.Code] && !functions.Load(lib.AppendTo(nil), func(*store.Decoder) string { return lib.Code }) {
				meta.Conflicts = append(meta.Conflicts, lib.Code)
			}
			seen[lib.Code] = true
		}
	}
	return &machineSnapshot{meta: head, scripts: scripts.Order, libs: functions.Libs, indexes: defined}
}

// BackupShare receives the keys of some slots, with all scripts and libraries, as a backup of its own.
type BackupShare struct {
	Slots slots.Set
	To    io.Writer
	// Keys is set by Split. The metadata of the share cannot have it, because they are written first.
	Keys int
}

// Split distributes the keys over shares whose slots are disjoint. It leaves out the keys of other slots.
func (r *BackupReader) Split(shares []BackupShare) error {
	head := mergeHeads([]*BackupReader{r}, new(r.Meta))
	head.meta.Seq = r.l.s.Seq
	writers, owners := make([]*rawKeyWriter, len(shares)), make([]*rawKeyWriter, slots.Count)
	for i := range shares {
		var err error
		meta := BackupMeta{ClusterID: r.Meta.ClusterID, Slots: &shares[i].Slots}
		if writers[i], err = newRawKeyWriter(shares[i].To, head, meta); err != nil {
			return err
		}
		for slot := range shares[i].Slots.Slots() {
			owners[slot] = writers[i]
		}
	}
	for k := new(snapfile.RawKey); r.next(k); {
		if w := owners[slots.Of(k.Name)]; w != nil {
			w.Add(k)
		}
	}
	if r.err != nil {
		return r.err
	}
	for i, w := range writers {
		if err := w.close(); err != nil {
			return err
		}
		shares[i].Keys = w.Keys
	}
	return nil
}

// Filter writes a backup with the keys that match. As with a share, its metadata lack their number.
func (r *BackupReader) Filter(dst io.Writer, match func(db int, key string) bool) error {
	return r.rewrite(dst, BackupMeta{ClusterID: r.Meta.ClusterID, Slots: r.Meta.Slots}, match)
}

// Copy writes the whole backup with r.Meta, which the caller may have changed.
func (r *BackupReader) Copy(dst io.Writer) error {
	return r.rewrite(dst, r.Meta, func(int, string) bool { return true })
}

func (r *BackupReader) rewrite(dst io.Writer, meta BackupMeta, match func(db int, key string) bool) error {
	head := mergeHeads([]*BackupReader{r}, new(r.Meta))
	head.meta.Seq, head.users = r.l.s.Seq, r.l.s.users.All
	w, err := newRawKeyWriter(dst, head, meta)
	if err != nil {
		return err
	}
	for k := new(snapfile.RawKey); r.next(k); {
		if match(k.DB(), store.UnsafeString(k.Name)) {
			w.Add(k)
		}
	}
	if r.err != nil {
		return r.err
	}
	return w.close()
}

// FindCrossingRules reads all keys, and reports the rules of time series that lead into another slot.
func (r *BackupReader) FindCrossingRules(report func(db int, source, destination string)) error {
	for k := new(snapfile.RawKey); r.next(k); {
		_, destinations := series.CutCrossingRules(k.Name, k.Payload())
		for _, destination := range destinations {
			report(k.DB(), string(k.Name), destination)
		}
	}
	return r.err
}
