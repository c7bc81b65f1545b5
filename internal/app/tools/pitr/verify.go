package pitr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Verification is the result of Verify for one shard.
type Verification struct {
	Cluster string `json:"cluster"`
	Shard   string `json:"shard"`
	Bytes   int64  `json:"bytes"`
	Entries uint64 `json:"entries_replayed"`
	Bases   int    `json:"bases_loaded"`
	// Compared counts the digests and bases that a replay has arrived at with the same state.
	Compared int `json:"states_compared"`
	// ChecksumsOnly is set if nothing was replayed.
	ChecksumsOnly bool `json:"checksums_only,omitempty"`
	// Works has the moments of the current timeline that were replayed, or else whose objects are all whole.
	Works    []archive.Range `json:"works"`
	Problems []string        `json:"problems"`
}

// Verify reads every object of the clusters that the location allows, and replays every timeline. It goes on after
// damage. An error means that it could not do its work. Of an encrypted archive without a key it checks the checksums.
func (s *Source) Verify(ctx context.Context, checksumsOnly bool) (all []Verification, err error) {
	clusters, err := s.clusters()
	if err != nil {
		return nil, err
	}
	for _, c := range clusters {
		for _, shard := range c.Shards {
			v := &verifier{Verification: Verification{
				Cluster: c.ID, Shard: shard.ID, Bytes: shard.Bytes, Works: []archive.Range{}, Problems: []string{},
				ChecksumsOnly: checksumsOnly || len(s.reader.Keys) == 0 && slices.ContainsFunc(shard.Runs, isEncrypted),
			}}
			if err := v.run(ctx, s, shard); err != nil {
				return nil, inShard(c, shard.ID, err)
			}
			if s.Shard == "" && s.temp == "" {
				v.checkOthers(c)
			}
			all = append(all, v.Verification)
		}
	}
	return all, nil
}

type verifier struct {
	Verification
	reader archive.Reader
	// done has the replays so far. Timelines share their past.
	done map[stretch]bool
	// state is the slot state at the end of the last replay, and newest that at the end of the current timeline.
	state, newest *slots.State
}

// checkOthers names the shards of the cluster of which the archive has nothing.
func (v *verifier) checkOthers(c *archive.Cluster) {
	for _, id := range lackingShards(c, v.newest) {
		v.problemf("the archive lacks shard %.8s of this cluster: give all shards this archive-url", id)
	}
}

// lackingShards returns the shards that a replayed state knows, and of which the archive has nothing. state may be nil.
func lackingShards(c *archive.Cluster, state *slots.State) (ids []string) {
	if state == nil || state.Owned.Empty() { // A removed shard does not know who came and went since.
		return nil
	}
	for _, id := range state.Others() {
		if _, err := findShard(c.Shards, id); err != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// stretch is a replay from one base to the next, or to the end of a range.
type stretch struct {
	from *archive.Base
	to   archive.Point
}

func (v *verifier) run(ctx context.Context, s *Source, shard *archive.Shard) error {
	reader, end := s.beginProgress("verified", shard.Bytes)
	defer end()
	v.reader, v.done = reader, map[stretch]bool{}
	if len(shard.Timelines) == 0 {
		v.problemf("there is no complete base, so no moment can be restored")
	}
	if rival := shard.Rival(); rival != nil {
		v.problemf("%s, as the timelines %s and %s", archive.ErrRivals, shard.Timelines[0].ID, rival.ID)
	}
	if v.ChecksumsOnly {
		return v.checksums(ctx, shard)
	}
	store := newCheckingStore(reader.Store, shard)
	v.reader.Store = store
	for i, t := range shard.Timelines {
		works := v.Works
		if err := v.timeline(ctx, t, i == 0); err != nil {
			return err
		}
		if i > 0 {
			v.Works = works
		} else {
			v.newest = v.state
		}
	}
	failures, unread := store.result()
	for _, err := range failures {
		if err := v.damage(err); err != nil {
			return err
		}
	}
	return v.checkSegments(ctx, reader, unread, archive.Damage{})
}

func (v *verifier) problemf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(v.Problems, text) {
		v.Problems = append(v.Problems, text)
	}
}

// damage records an error that is about the archive's content, and returns any other.
func (v *verifier) damage(err error) error {
	if !errors.Is(err, archive.ErrDamaged) && !errors.Is(err, objstore.ErrNotFound) &&
		!errors.As(err, new(*archive.DigestError)) {
		return err
	}
	if object, ok := errors.AsType[*archive.ObjectError](err); ok {
		err = object
	}
	v.problemf("%s", err)
	return nil
}

func (v *verifier) timeline(ctx context.Context, t *archive.Timeline, current bool) error {
	v.checkNames(t, current)
	for _, r := range t.Ranges {
		bases := slices.DeleteFunc(slices.Clone(t.Bases), func(b *archive.Base) bool {
			return b.Index < r.From.Index || b.Index > r.To.Index
		})
		digest := "" // that of the replay which has arrived at the base
		for i, b := range bases {
			s, last := stretch{b, r.To}, i == len(bases)-1
			if !last {
				s.to = bases[i+1].Point
			}
			var err error
			if digest, err = v.replay(ctx, t, s, digest, last); v.damage(err) != nil {
				return err
			}
		}
	}
	return nil
}

// replay compares a base with the digest of the replay before it, if any, and returns the digest at the stretch's end.
// Only one state is in memory at a time.
func (v *verifier) replay(
	ctx context.Context, t *archive.Timeline, s stretch, want string, last bool,
) (digest string, err error) {
	if v.done[s] {
		return "", nil
	}
	v.done[s] = true
	options := archive.Options{Setup: pauseIndexes, OnDigest: func(archive.Digest) { v.Compared++ }}
	p, err := v.reader.Play(ctx, t, archive.Through(s.from.Index), options)
	if err != nil {
		return "", err
	}
	defer p.Close()
	if p.Base != s.from { // The player has fallen back on another base.
		err := v.reader.ReadBase(ctx, s.from, func(r io.Reader) error {
			_, err := io.Copy(io.Discard, r)
			return err
		})
		if err == nil && p.Base.Index != s.from.Index {
			v.problemf("the base at %s cannot be loaded", s.from.Point)
		} else if err := v.damage(err); err != nil {
			return "", err
		}
	} else {
		v.Bases++
		if want != "" && want != digestOf(p.Machine) {
			v.problemf("the replay up to %s does not arrive at the state of the base there", s.from.Point)
		} else if want != "" {
			v.Compared++
		}
	}
	err = p.Run(archive.Through(s.to.Index))
	if at := p.At(); at.Index >= s.from.Index {
		v.Entries += at.Index - s.from.Index
		v.addWorks(archive.Range{From: s.from.Point, To: at})
	}
	v.state = p.Machine.Slots()
	if err != nil || last {
		return "", err
	}
	return digestOf(p.Machine), nil
}

// digestOf leaves out the password of an import's source, which only the objects of release 1.2.0 and earlier have.
func digestOf(m *fsm.Machine) string {
	return m.Snapshot().WithoutPassword().Digest(func(w io.Writer) io.Writer { return w })
}

func (v *verifier) addWorks(r archive.Range) {
	if n := len(v.Works); n > 0 && v.Works[n-1].To.Index == r.From.Index {
		r.From, v.Works = v.Works[n-1].From, v.Works[:n-1]
	}
	v.Works = append(slices.Clip(v.Works), r)
}

// checkingStore checks each segment that passes. A reader goes around a damaged one in silence if it can.
type checkingStore struct {
	objstore.Store
	mu       sync.Mutex
	unread   map[string]*archive.Segment
	failures []error
}

func newCheckingStore(store objstore.Store, shard *archive.Shard) *checkingStore {
	c := &checkingStore{Store: store, unread: map[string]*archive.Segment{}}
	for _, r := range shard.Runs {
		for _, s := range r.Segments {
			c.unread[s.Name()] = s
		}
	}
	return c
}

func (c *checkingStore) Get(ctx context.Context, name string) ([]byte, error) {
	object, err := c.Store.Get(ctx, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.unread[name]; s != nil && err == nil {
		delete(c.unread, name)
		if err := s.Check(object); err != nil {
			c.failures = append(c.failures, &archive.ObjectError{Name: name, Err: err})
		}
	}
	return object, err
}

func (c *checkingStore) result() (failures []error, unread []archive.Object) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.unread {
		unread = append(unread, s.Object())
	}
	return c.failures, unread
}
