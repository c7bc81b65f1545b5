package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Reader reads the objects of a store. Its methods are safe for concurrent use.
type Reader struct {
	Store objstore.Store
	Keys  Identities
	// OnRead, if not nil, is called with the size of each object as it is used, for a display of progress.
	OnRead func(bytes int64)
}

// ObjectError is the error of reading one object.
type ObjectError struct {
	Name string
	Err  error
}

func (e *ObjectError) Error() string { return fmt.Sprintf("object %s: %v", e.Name, e.Err) }

func (e *ObjectError) Unwrap() error { return e.Err }

// unusable reports whether an error is about the object itself, so that another one may stand in.
func unusable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrNotFound)
}

// Objects are fetched ahead, since a bucket takes longer to answer than a small segment takes to replay.
const (
	aheadObjectsMax = 16
	aheadBytesMax   = 48 << 20
)

// fetch yields the content of each object in turn.
func (r Reader) fetch(ctx context.Context, objects []objstore.Object) iter.Seq2[[]byte, error] {
	type result struct {
		data []byte
		err  error
	}
	return func(yield func([]byte, error) bool) {
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var ahead []chan result
		var bytes int64
		for i, o := range objects {
			for _, next := range objects[i+len(ahead):] {
				if len(ahead) == aheadObjectsMax || len(ahead) > 0 && bytes+next.Size > aheadBytesMax {
					break
				}
				done := make(chan result, 1)
				ahead, bytes = append(ahead, done), bytes+next.Size
				wg.Go(func() {
					data, err := r.Store.Get(ctx, next.Name)
					done <- result{data, err}
				})
			}
			got := <-ahead[0]
			ahead, bytes = ahead[1:], bytes-o.Size
			if r.OnRead != nil {
				r.OnRead(o.Size)
			}
			if !yield(got.data, got.err) {
				return
			}
		}
	}
}

// ReadBase passes the snapshot of a base to load. An error of the objects takes precedence over that of load.
func (r Reader) ReadBase(ctx context.Context, b *Base, load func(io.Reader) error) error {
	next, stop := iter.Pull2(r.baseBlocks(ctx, b))
	defer stop()
	in := &blockReader{next: next}
	err := load(in)
	if in.err != nil && in.err != io.EOF {
		return in.err
	}
	if err != nil {
		return &ObjectError{b.found[0].Name, err}
	}
	return nil
}

func (r Reader) baseBlocks(ctx context.Context, base *Base) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		part, offset, u := 0, uint64(0), newUnpacker(r.Keys)
		for object, err := range r.fetch(ctx, base.found) {
			var blocks []block
			if err == nil {
				blocks, err = splitBlocks(object)
			}
			for i := 0; i < len(blocks) && err == nil; i++ {
				var raw []byte
				if b := blocks[i]; b.first != offset || b.last != base.Index || b.mark != base.Mark {
					err = errMisplaced
				} else if raw, err = u.open(b); err == nil && !yield(raw, nil) {
					return
				}
				offset += uint64(len(raw))
			}
			if err != nil {
				yield(nil, &ObjectError{base.found[part].Name, err})
				return
			}
			part++
		}
	}
}

var errMisplaced = fmt.Errorf("%w: its content is not what its name says", ErrDamaged)

type blockReader struct {
	next func() ([]byte, error, bool)
	rest []byte
	err  error
}

func (r *blockReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		var more bool
		if r.rest, r.err, more = r.next(); !more {
			r.err = io.EOF
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, r.err
}

// Block is consecutive entries, and the digests that were uploaded with them. Nothing changes its memory later.
type Block struct {
	Entries []Entry // at least one
	Digests []Digest
}

// ErrDisagree means that two objects of a timeline have different entries at one index.
var ErrDisagree = fmt.Errorf("%w: it does not continue the entries before it", ErrDamaged)

// Entries yields a timeline's entries after a point, up to its end or the first gap. If the point has a mark, the
// entry there must match it.
func (r Reader) Entries(ctx context.Context, t *Timeline, after Point) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for b, err := range r.Blocks(ctx, t, after) {
			if err != nil {
				yield(Entry{}, err)
			}
			for _, e := range b.Entries {
				if !yield(e, nil) {
					return
				}
			}
		}
	}
}

// Blocks is Entries, a block at a time. It goes around a damaged or missing segment if others have the same entries.
func (r Reader) Blocks(ctx context.Context, t *Timeline, after Point) iter.Seq2[Block, error] {
	return func(yield func(Block, error) bool) {
		w := walk{Reader: r, unpacker: newUnpacker(r.Keys), at: after, yield: yield}
		bad := map[string]error{}
		var failure *ObjectError // the first since the last progress
		for {
			from := w.at.Index
			failed := w.follow(ctx, t.path(from+1, bad))
			if w.at.Index > from || failure == nil {
				failure = failed
			}
			switch {
			case w.stopped || failure == nil && (len(bad) == 0 || len(t.path(w.at.Index+1, nil)) == 0):
				return
			case failure == nil: // The way around has ended inside a bad segment.
				name := t.path(w.at.Index+1, nil)[0].Name()
				yield(Block{}, &ObjectError{name, bad[name]})
				return
			case failed != nil && !unusable(failed):
				yield(Block{}, failed)
				return
			case failed == nil:
				yield(Block{}, failure)
				return
			}
			bad[failed.Name] = failed.Err
			if errors.Is(failed, objstore.ErrNotFound) {
				t = r.reload(ctx, t)
			}
		}
	}
}

// reload lists the timeline again, because segments may have been merged since. The result ends where t does.
func (r Reader) reload(ctx context.Context, t *Timeline) *Timeline {
	s, err := LoadShard(ctx, r.Store, t.Shard)
	if err != nil {
		return t
	}
	for _, fresh := range s.Timelines {
		if slices.ContainsFunc(fresh.runs, func(r *Run) bool { return r.ID == t.Head.ID }) {
			both := *t
			both.pieces = slices.Clone(t.pieces) // What is missing stays, so that it is reported.
			for _, p := range fresh.pieces {
				if p.end.Index > t.End.Index {
					p.end = t.End
				}
				both.pieces = append(both.pieces, p)
			}
			slices.SortStableFunc(both.pieces, func(a, b piece) int { return cmp.Compare(a.First, b.First) })
			return &both
		}
	}
	return t
}

// walk is the state of Blocks.
type walk struct {
	Reader
	unpacker
	at      Point // after the last entry that was yielded; it has no time
	yield   func(Block, error) bool
	stopped bool
}

func (w *walk) follow(ctx context.Context, path []piece) *ObjectError {
	objects := make([]objstore.Object, len(path))
	for i, p := range path {
		objects[i] = objstore.Object{Name: p.Name(), Size: p.Bytes}
	}
	i := 0
	for object, err := range w.fetch(ctx, objects) {
		if err == nil {
			err = w.segment(path[i], object)
		}
		if err != nil {
			return &ObjectError{objects[i].Name, err}
		}
		i++
		if w.stopped {
			break
		}
	}
	return nil
}

func (w *walk) segment(p piece, object []byte) error {
	blocks, err := segmentBlocks(p.Segment, object)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		if b.last <= w.at.Index || b.first > p.end.Index {
			continue
		}
		out, err := w.decode(b)
		if err != nil {
			return err
		}
		all, before := out.Entries, b.mark
		out.Entries = all[w.at.Index+1-b.first : min(b.last, p.end.Index)+1-b.first]
		if b.first <= w.at.Index {
			before = all[w.at.Index-b.first].Mark()
		}
		last := Point{}.After(out.Entries[len(out.Entries)-1])
		if !marksAgree(before, w.at.Mark) || last.Index == p.end.Index && !marksAgree(last.Mark, p.end.Mark) {
			return ErrDisagree
		}
		out.Digests = slices.DeleteFunc(out.Digests, func(d Digest) bool { return d.Index > last.Index })
		w.at, w.stopped = last, !w.yield(out, nil)
		if w.stopped {
			break
		}
	}
	return nil
}

// segmentBlocks checks all that can be checked of a segment without a key.
func segmentBlocks(s *Segment, object []byte) ([]block, error) {
	blocks, err := splitBlocks(object)
	if err != nil {
		return nil, err
	}
	next := s.First
	for _, b := range blocks {
		if b.first != next || b.last < b.first {
			return nil, errMisplaced
		}
		next = b.last + 1
	}
	if next != s.Last.Index+1 {
		return nil, errMisplaced
	}
	return blocks, nil
}

func (u unpacker) decode(b block) (Block, error) {
	raw, err := u.open(b)
	if err != nil {
		return Block{}, err
	}
	out := Block{Entries: make([]Entry, 0, min(b.last-b.first+1, uint64(len(raw)/3)))}
	for len(raw) > 0 {
		e, rest, ok := cutRecord(raw)
		raw = rest
		if ok && e.Type != typeDigest {
			e.Index = b.first + uint64(len(out.Entries))
			out.Entries = append(out.Entries, e)
			continue
		}
		var d Digest
		if !ok || json.Unmarshal(e.Data, &d) != nil {
			return Block{}, fmt.Errorf("%w: a record is malformed", ErrDamaged)
		}
		out.Digests = append(out.Digests, d)
	}
	if uint64(len(out.Entries)) != b.last-b.first+1 {
		return Block{}, errMisplaced
	}
	return out, nil
}
