package archivetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Audit checks the archive of a cluster that has never taken an entry back.
type Audit struct {
	Store objstore.Store
	Keys  archive.Identities
	Shard string
	// Timeline is needed only if it has a rival.
	Timeline string
	// Digests are those that the cluster had, by index. The archive's own are checked too.
	Digests map[uint64]string
	// Recovered allows a timeline that began with a recovery.
	Recovered bool
	// Rand returns a number below n.
	Rand func(n int) int
}

// Findings say how much an Audit could check.
type Findings struct {
	Digests, Gaps int
	End           archive.Point
	// Caught is the entry that the control dropped, or 0 if no entry lent itself to that.
	Caught uint64
}

func (f Findings) String() string {
	return fmt.Sprintf("the archive ends at entry %d after %d gaps; %d digests match; control: entry %d",
		f.End.Index, f.Gaps, f.Digests, f.Caught)
}

// Run replays all of the archive past every digest, and then from the nearest base to a random one, which it also
// restores. As a control it replays once more without an entry, which must show.
func (a Audit) Run(ctx context.Context) (Findings, error) {
	s, err := archive.LoadShard(ctx, a.Store, a.Shard)
	if err != nil {
		return Findings{}, err
	}
	t, err := s.Timeline(a.Timeline, archive.Target{})
	if err != nil {
		return Findings{}, err
	}
	if expected := t.Reason == archive.First || a.Recovered && t.Reason == archive.Recovered; !expected || !t.Whole() {
		return Findings{}, fmt.Errorf("the timeline began as %q, and reaches %v of %s", t.Reason, t.Ranges, t.End)
	}
	r := replays{Audit: a, ctx: ctx, timeline: t, matched: map[uint64]string{}}
	r.reader = archive.Reader{Store: a.Store, Keys: a.Keys}
	for _, within := range t.Ranges {
		if err := r.all(within); err != nil {
			return Findings{}, err
		}
	}
	f := Findings{Digests: len(r.matched), Gaps: len(t.Gaps()), End: t.End}
	if len(r.matched) == 0 {
		return f, errors.New("the archive reaches no entry whose digest is known")
	}
	index := slices.Sorted(maps.Keys(r.matched))[a.Rand(len(r.matched))]
	if sum, err := r.digest(index, index, 0); err != nil || sum != r.matched[index] {
		return f, fmt.Errorf("the replay from the last base to entry %d has another digest: %v", index, err)
	}
	if err := r.restore(index); err != nil {
		return f, fmt.Errorf("the restore of entry %d: %w", index, err)
	}
	if len(r.controls) > 0 {
		c := r.controls[a.Rand(len(r.controls))]
		if sum, err := r.digest(c.drop-1, c.check, c.drop); err != nil || sum == r.matched[c.check] {
			return f, fmt.Errorf("CONTROL NOT CAUGHT: entry %d was dropped before %d: %v", c.drop, c.check, err)
		}
		f.Caught = c.drop
	}
	return f, nil
}

type replays struct {
	Audit
	ctx      context.Context
	reader   archive.Reader
	timeline *archive.Timeline
	matched  map[uint64]string
	controls []control
}

// control is an entry that has changed the data, and the next index with a digest.
type control struct{ drop, check uint64 }

func (r *replays) all(within archive.Range) error {
	var changes []uint64 // the entries since the last digest that have changed the size of the data
	match := func(index uint64, sum string) {
		r.matched[index] = sum
		if n, _ := slices.BinarySearch(changes, index+1); n > 0 {
			r.controls, changes = append(r.controls, control{changes[n-1], index}), changes[n:]
		}
	}
	options := archive.Options{OnDigest: func(d archive.Digest) { match(d.Index, d.Sum) }}
	p, err := r.reader.Play(r.ctx, r.timeline, archive.Through(within.From.Index), options)
	if err != nil {
		return err
	}
	defer p.Close()
	for err == nil {
		if want, known := r.Digests[p.At().Index]; known {
			if got := p.Machine.Digest(); got != want {
				return fmt.Errorf("at %s the replay has the digest %s, and the cluster had %s", p.At(), got, want)
			}
			match(p.At().Index, want)
		}
		before := p.Machine.Memory()
		e, _ := p.Peek()
		err = p.Step()
		// A consumer of a feed makes up for a dropped XREADGROUP or XACK with later commands.
		consumes := bytes.Contains(e.Units(), []byte(changefeed.StreamPrefix))
		if p.Machine.Memory() != before && len(e.Units()) > 0 && !consumes {
			changes = append(changes, e.Index)
		}
	}
	if err != io.EOF {
		return err
	}
	return nil
}

// digest replays from the last base up to an index through another, without the entry drop.
func (r *replays) digest(from, through, drop uint64) (string, error) {
	options := archive.Options{Apply: func(m *fsm.Machine, e archive.Entry) error {
		if e.Index == drop {
			e, _ = e.Cut(0)
		}
		return e.Apply(m)
	}}
	p, err := r.reader.Play(r.ctx, r.timeline, archive.Through(from), options)
	if err != nil {
		return "", err
	}
	defer p.Close()
	err = p.Run(archive.Through(through))
	return p.Machine.Digest(), err
}
