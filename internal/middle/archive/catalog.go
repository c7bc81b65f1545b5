package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Catalog is what the names in a store say. It is immutable.
type Catalog struct {
	Clusters []*Cluster // by id
}

// Cluster is a cluster without shards, which has one Shard, or all shards that a cluster has had.
type Cluster struct {
	ID     string
	Shards []*Shard // by id
}

// Shard is the archive of one Raft cluster, through all of its generations.
type Shard struct {
	ID string
	// Timelines has the current one first, and then those that it has replaced, the newest first.
	Timelines []*Timeline
	Runs      []*Run // oldest first
	// Bytes and Objects count the bases and segments.
	Bytes   int64
	Objects int
	Notes

	parents map[*Run]*Run
}

// ErrEmpty means that a store has no archive.
var ErrEmpty = errors.New("there is no archive at this URL")

// Load lists a store. It ignores objects with other names than an archive's.
func Load(ctx context.Context, store objstore.Store) (*Catalog, error) {
	objects, err := store.List(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list the archive: %w", err)
	}
	for _, o := range objects {
		if !strings.HasPrefix(o.Name, root) && anyVersion.MatchString(o.Name) {
			return nil, fmt.Errorf("%s: %w", o.Name, ErrVersion)
		}
	}
	c := &Catalog{}
	for _, s := range parseShards(objects) {
		if len(s.Runs) == 0 { // It has only notes.
			continue
		}
		id := s.Runs[len(s.Runs)-1].Cluster
		i, found := slices.BinarySearchFunc(c.Clusters, id, func(c *Cluster, id string) int {
			return cmp.Compare(c.ID, id)
		})
		if !found {
			c.Clusters = slices.Insert(c.Clusters, i, &Cluster{ID: id})
		}
		c.Clusters[i].Shards = append(c.Clusters[i].Shards, s)
	}
	return c, nil
}

var anyVersion = regexp.MustCompile(`^v[0-9]+/[0-9a-f]{32}/`)

// LoadShard lists the archive of one shard, which has no timeline if there is none.
func LoadShard(ctx context.Context, store objstore.Store, id string) (*Shard, error) {
	objects, err := store.List(ctx, shardFolder(id))
	if err != nil {
		return nil, fmt.Errorf("list the archive: %w", err)
	}
	if shards := parseShards(objects); len(shards) > 0 {
		return shards[0], nil
	}
	return &Shard{ID: id}, nil
}

// Cluster returns the cluster whose id starts with prefix. An empty prefix will do if there is only one.
func (c *Catalog) Cluster(prefix string) (*Cluster, error) {
	var found []*Cluster
	var all []string
	for _, cl := range c.Clusters {
		if strings.HasPrefix(cl.ID, prefix) {
			found = append(found, cl)
		}
		all = append(all, fmt.Sprintf("%s (last written %s)", cl.ID, FormatTime(cl.lastTime())))
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(all) == 0:
		return nil, ErrEmpty
	case len(found) == 0:
		return nil, fmt.Errorf("the archive has no cluster %s, but %s", prefix, strings.Join(all, ", "))
	}
	return nil, fmt.Errorf("%w: %s", ErrSeveralClusters, strings.Join(all, ", "))
}

// ErrSeveralClusters means that the caller has to name a cluster.
var ErrSeveralClusters = errors.New("several clusters share this archive")

func (c *Cluster) lastTime() (last int64) {
	for _, s := range c.Shards {
		for _, r := range s.Runs {
			last = max(last, r.End.Time)
		}
	}
	return last
}

// parseShards returns the shards by id.
func parseShards(objects []objstore.Object) []*Shard {
	slices.SortFunc(objects, func(a, b objstore.Object) int { return strings.Compare(a.Name, b.Name) })
	shards := map[string]*Shard{}
	shard := func(id string) *Shard {
		if shards[id] == nil {
			shards[id] = &Shard{ID: id}
		}
		return shards[id]
	}
	var run *Run     // that of folder, or nil
	var notes *Notes // likewise
	folder := ""
	for _, o := range objects {
		end := strings.LastIndexByte(o.Name, '/') + 1
		if o.Name[:end] != folder {
			folder, run, notes = o.Name[:end], nil, nil
			if path := strings.Split(folder, "/"); len(path) == 4 && path[0]+"/" == root {
				if r, ok := parseRun(path[1], path[2]); ok {
					run = r
				} else if path[2]+"/" == notesFolder {
					notes = &shard(path[1]).Notes
				}
			}
		}
		if notes != nil {
			notes.add(o.Name[end:])
		}
		if run == nil || !run.add(o.Name[end:], o) {
			continue
		}
		s := shard(run.Shard)
		if len(s.Runs) == 0 || s.Runs[len(s.Runs)-1] != run {
			s.Runs = append(s.Runs, run)
		}
		s.Bytes, s.Objects = s.Bytes+o.Size, s.Objects+1
	}
	for _, s := range shards {
		slices.SortStableFunc(s.Runs, func(a, b *Run) int { return cmp.Compare(a.Corrections, b.Corrections) })
		for _, r := range s.Runs {
			r.finish()
		}
		s.readReceipts()
		s.findTimelines()
	}
	return slices.SortedFunc(maps.Values(shards), func(a, b *Shard) int { return cmp.Compare(a.ID, b.ID) })
}

// add records an object, and reports whether its name is valid. Objects must come in the order of their names.
func (r *Run) add(file string, o objstore.Object) bool {
	if strings.HasSuffix(file, segmentSuffix) {
		s, ok := parseSegment(r, file, o.Size)
		if ok {
			r.Segments = append(r.Segments, s)
		}
		return ok
	}
	at, parts, ok := parsePart(file)
	if !ok {
		return false
	}
	if len(r.partial) == 0 || r.partial[len(r.partial)-1].Point != at {
		r.partial = append(r.partial, &Base{Run: r, Point: at})
	}
	b := r.partial[len(r.partial)-1]
	b.found, b.parts, b.Bytes = append(b.found, o), max(b.parts, parts), b.Bytes+o.Size
	return true
}

func (r *Run) finish() {
	slices.SortFunc(r.Segments, func(a, b *Segment) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.Last.Index, a.Last.Index))
	})
	r.partial = slices.DeleteFunc(r.partial, func(b *Base) bool {
		complete := len(b.found) == b.parts
		if complete {
			r.Bases, r.End = append(r.Bases, b), later(r.End, b.Point)
		}
		return complete
	})
	for _, s := range r.Segments {
		r.End = later(r.End, s.Last)
	}
}
