package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// objectBytesGoal is the size after which a Batch is full, and a part of a base ends.
const objectBytesGoal = 8 << 20

// Writer adds objects to a run. Its methods are safe for concurrent use.
type Writer struct {
	Store objstore.Store
	Run   *Run
	To    Recipients // those that Run.Key names
}

// Batch collects consecutive entries for a segment. It belongs to one goroutine.
type Batch struct {
	store   objstore.Store
	packer  packer
	segment Segment // Last.Mark is that of the last block that was sealed
	object  []byte  // the sealed blocks
	raw     []byte  // the open block
	opened  uint64  // the index of its first entry
	last    Entry
}

// NewBatch returns an empty batch for the entries after a point.
func (w Writer) NewBatch(after Point) *Batch {
	first := after.Index + 1
	s := Segment{Run: w.Run, First: first, Last: after}
	return &Batch{store: w.Store, packer: newPacker(w.To), segment: s, opened: first}
}

// Next returns the index of the entry that Add expects.
func (b *Batch) Next() uint64 { return b.segment.Last.Index + 1 }

// Len counts the entries.
func (b *Batch) Len() int { return int(b.Next() - b.segment.First) }

// Full reports whether the batch has the size of a segment.
func (b *Batch) Full() bool { return len(b.object)+len(b.raw) >= objectBytesGoal }

// Add appends the next entry. Its data must not change until the next call of Add or Put.
func (b *Batch) Add(e Entry) error {
	if e.Index != b.Next() || len(e.Data) > blockBytesMax/2 {
		return fmt.Errorf("entry %d of %d bytes cannot follow entry %d", e.Index, len(e.Data), b.Next()-1)
	}
	if len(b.raw) >= blockBytesGoal {
		if err := b.seal(); err != nil {
			return err
		}
	}
	s := &b.segment
	s.Last.Index, s.Last.Time = e.Index, max(s.Last.Time, e.Time())
	if e.Index == s.First {
		s.FirstTime = s.Last.Time
	}
	b.raw, b.last = appendRecord(b.raw, e), e
	return nil
}

// AddDigest appends a digest, and reports whether it could. It has to wait for its entry, and for an open block.
func (b *Batch) AddDigest(d Digest) bool {
	if len(b.raw) == 0 || d.Index >= b.Next() {
		return false
	}
	data, _ := json.Marshal(d) // It has only numbers and strings.
	b.raw = appendRecord(b.raw, Entry{Type: typeDigest, Data: data})
	return true
}

func (b *Batch) seal() error {
	last := &b.segment.Last
	object, err := b.packer.appendBlock(b.object, block{first: b.opened, last: last.Index, mark: last.Mark}, b.raw)
	if err == nil {
		b.object, b.raw, b.opened, last.Mark, b.last = object, b.raw[:0], last.Index+1, b.last.Mark(), Entry{}
	}
	return err
}

// Put stores the entries, of which there must be some, as a segment. The batch is then empty, and continues after them.
// After an error it is unchanged.
func (b *Batch) Put(ctx context.Context) (Segment, error) {
	if len(b.raw) > 0 {
		if err := b.seal(); err != nil {
			return Segment{}, err
		}
	}
	s := b.segment
	if err := b.store.Put(ctx, s.Name(), b.object); err != nil {
		return Segment{}, err
	}
	s.Bytes = int64(len(b.object))
	b.object, b.segment.First = nil, b.Next()
	if cap(b.raw) > 2*blockBytesGoal {
		b.raw = nil
	}
	return s, nil
}

// PutEntries stores the entries that follow a point, in as many segments as they need.
func (w Writer) PutEntries(ctx context.Context, after Point, entries iter.Seq2[Entry, error]) error {
	b := w.NewBatch(after)
	for e, err := range entries {
		if err == nil {
			err = b.Add(e)
		}
		if err == nil && b.Full() {
			_, err = b.Put(ctx)
		}
		if err != nil {
			return err
		}
	}
	if b.Len() == 0 {
		return nil
	}
	_, err := b.Put(ctx)
	return err
}

// PutBase stores the snapshot at a point, which write produces. After an error it tries to remove the parts that it has
// stored.
func (w Writer) PutBase(ctx context.Context, at Point, write func(io.Writer) error) (*Base, error) {
	b := &baseWriter{Writer: w, packer: newPacker(w.To), ctx: ctx, base: &Base{Run: w.Run, Point: at}}
	err := write(b)
	if err == nil {
		err = b.seal()
	}
	if err == nil {
		err = b.putPart(len(b.base.found) + 1)
	}
	if err != nil {
		w.Discard(ctx, b.base)
		return nil, err
	}
	return b.base, nil
}

// Discard tries to remove a base that PutBase has stored and that is of no use. Tidy removes what remains.
func (w Writer) Discard(ctx context.Context, b *Base) {
	for _, o := range slices.Backward(b.found) {
		if w.Store.Delete(ctx, o.Name) != nil {
			return
		}
	}
}

type baseWriter struct {
	Writer
	packer
	ctx         context.Context
	base        *Base // the parts so far
	raw, object []byte
	offset      uint64 // of raw in the snapshot
}

func (b *baseWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if len(b.raw) == blockBytesGoal {
			err := b.seal()
			if err == nil && len(b.object) >= objectBytesGoal {
				err = b.putPart(0)
			}
			if err != nil {
				return len(p) - len(rest), err
			}
		}
		n := min(len(rest), blockBytesGoal-len(b.raw))
		b.raw, rest = append(b.raw, rest[:n]...), rest[n:]
	}
	return len(p), nil
}

func (b *baseWriter) seal() (err error) {
	b.object, err = b.appendBlock(b.object, block{first: b.offset, last: b.base.Index, mark: b.base.Mark}, b.raw)
	b.offset, b.raw = b.offset+uint64(len(b.raw)), b.raw[:0]
	if err == nil {
		err = b.ctx.Err()
	}
	return err
}

func (b *baseWriter) putPart(parts int) error {
	base := b.base
	o := objstore.Object{Name: b.Run.folder() + partFile(base.Point, len(base.found)+1, parts), Size: int64(len(b.object))}
	if err := b.Store.Put(b.ctx, o.Name, b.object); err != nil {
		return err
	}
	base.found, base.parts, base.Bytes = append(base.found, o), parts, base.Bytes+o.Size
	b.object = nil
	return nil
}
