package archive

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Nothing in this file needs a private key.

// Object is a segment, or a part of a base.
type Object struct {
	objstore.Object
	check func(content []byte) error
}

// Object returns the segment's object.
func (s *Segment) Object() Object {
	return Object{objstore.Object{Name: s.Name(), Size: s.Bytes}, s.Check}
}

// Check verifies the checksums of a segment's object, and that it holds what its name says.
func (s *Segment) Check(object []byte) error {
	_, err := segmentBlocks(s, object)
	return err
}

// Objects returns the parts of the base.
func (b *Base) Objects() []Object {
	out := make([]Object, len(b.found))
	for i, o := range b.found {
		out[i] = Object{o, func(content []byte) error {
			_, err := b.partBlocks(i, content)
			return err
		}}
	}
	return out
}

// partBlocks checks one part, counted from 0, as far as that can be done without the others.
func (b *Base) partBlocks(part int, object []byte) ([]block, error) {
	blocks, err := splitBlocks(object)
	if err != nil {
		return nil, err
	}
	for i, block := range blocks {
		follows := i == 0 || block.first == blocks[i-1].first+blockBytesGoal
		begins := part == 0 && i == 0
		if block.last != b.Index || block.mark != b.Mark || !follows || begins != (block.first == 0) {
			return nil, errMisplaced
		}
	}
	if int64(len(object)) != b.found[part].Size {
		return nil, fmt.Errorf("%w: it has %d bytes instead of %d", ErrDamaged, len(object), b.found[part].Size)
	}
	if part == len(b.found)-1 {
		return blocks, b.checkSize()
	}
	return blocks, nil
}

// checkSize compares the base with its receipt. No checksum shows that whole blocks were cut from its end.
func (b *Base) checkSize() error {
	if b.readBytes != 0 && b.readBytes != b.Bytes {
		return fmt.Errorf("%w: its base has %d bytes, but had %d when it was read back", ErrDamaged, b.Bytes, b.readBytes)
	}
	return nil
}

// ReadBack reports whether a receipt says that the base was read back whole, at the size that it has now.
func (b *Base) ReadBack() bool { return b.readBytes != 0 && b.readBytes == b.Bytes }

// Contents returns the segments of the shard, and the parts of its complete bases.
func (s *Shard) Contents() (out []Object) {
	for _, r := range s.Runs {
		for _, b := range r.Bases {
			out = append(out, b.Objects()...)
		}
		for _, seg := range r.Segments {
			out = append(out, seg.Object())
		}
	}
	return out
}

// Check reads objects, and yields each with nil or an *ObjectError. That wraps ErrDamaged if the object fails its
// checksums or is not what its name says, and objstore.ErrNotFound if it is gone, as after a merge.
func (r Reader) Check(ctx context.Context, objects []Object) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		listed := make([]objstore.Object, len(objects))
		for i, o := range objects {
			listed[i] = o.Object
		}
		i := 0
		for content, err := range r.fetch(ctx, listed) {
			if err == nil {
				err = objects[i].check(content)
			}
			if err != nil {
				err = &ObjectError{objects[i].Name, err}
			}
			if !yield(objects[i], err) {
				return
			}
			i++
		}
	}
}

// CheckBase reads all parts of a base, and checks that they fit together. Its error is an *ObjectError.
func (r Reader) CheckBase(ctx context.Context, b *Base) error {
	offset := uint64(0)
	for part, o := range b.found { // One at a time, since a node does this while it serves.
		var blocks []block
		content, err := r.Store.Get(ctx, o.Name)
		if err == nil {
			blocks, err = b.partBlocks(part, content)
		}
		if err == nil && blocks[0].first != offset {
			err = ErrDisagree
		}
		if err != nil {
			return &ObjectError{o.Name, err}
		}
		if r.OnRead != nil {
			r.OnRead(o.Size)
		}
		offset = blocks[len(blocks)-1].first + blockBytesGoal
	}
	return nil
}

// Damage has an *ObjectError for each object that cannot be used, by name.
type Damage map[string]error

// Add records err if it says that an object is damaged, and reports whether it does.
func (d Damage) Add(err error) bool {
	object, ok := errors.AsType[*ObjectError](err)
	if ok && errors.Is(object, ErrDamaged) {
		d[object.Name] = object
		return true
	}
	return false
}

// Harms reports whether a part of the base is damaged.
func (d Damage) Harms(b *Base) bool {
	return slices.ContainsFunc(b.found, func(o objstore.Object) bool { return d[o.Name] != nil })
}

func (d Damage) harmsSegment(s *Segment) bool { return len(d) > 0 && d[s.Name()] != nil }

// Damage returns the damage that the listing shows: objects that have a DamageNote, or a size that cannot be right.
func (s *Shard) Damage() Damage {
	d := Damage{}
	for _, r := range s.Runs {
		for _, b := range r.Bases {
			if err := b.checkSize(); err != nil && !slices.ContainsFunc(b.found, tooSmall) {
				d.Add(&ObjectError{b.found[len(b.found)-1].Name, err})
			}
		}
	}
	for _, o := range s.Contents() {
		if tooSmall(o.Object) {
			d.Add(&ObjectError{o.Name, fmt.Errorf("%w: it has only %d bytes", ErrDamaged, o.Size)})
		} else if s.Noted(o.Name) {
			d.Add(&ObjectError{o.Name, fmt.Errorf("%w, as a node has found", ErrDamaged)})
		}
	}
	return d
}

func tooSmall(o objstore.Object) bool { return o.Size <= blockHeaderBytes }

// Without returns the timeline without the damaged segments and bases.
func (t *Timeline) Without(d Damage) *Timeline { return t.without(d, d.Harms) }

// Proven is Without, but also leaves out the bases that nobody has read back.
func (t *Timeline) Proven(d Damage) *Timeline {
	return t.without(d, func(b *Base) bool { return d.Harms(b) || !b.ReadBack() })
}

func (t *Timeline) without(d Damage, drop func(*Base) bool) *Timeline {
	out := *t
	out.Bases = slices.DeleteFunc(slices.Clone(t.Bases), drop)
	out.pieces = slices.DeleteFunc(slices.Clone(t.pieces), func(p piece) bool { return d.harmsSegment(p.Segment) })
	out.Ranges = nil
	out.findRanges()
	return &out
}

// ObjectsAfter returns the segments that a replay from an index to the end reads.
func (t *Timeline) ObjectsAfter(index uint64) (out []Object) {
	for _, p := range t.path(index+1, nil) {
		out = append(out, p.Object())
	}
	return out
}
