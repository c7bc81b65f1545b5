package archive

import (
	"context"
	"errors"
	"iter"

	"github.com/redoubtdb/redoubt/internal/base/objstore"
)

// Check verifies the checksums of a segment's object, and that it holds what its name says. It needs no key.
func (s *Segment) Check(object []byte) error {
	_, err := segmentBlocks(s, object)
	return err
}

// CheckSegments reads segments, and yields an *ObjectError for each that fails Check or cannot be read. It passes over
// those that are gone, as after a merge.
func (r Reader) CheckSegments(ctx context.Context, segments []*Segment) iter.Seq[error] {
	return func(yield func(error) bool) {
		objects := make([]objstore.Object, len(segments))
		for i, s := range segments {
			objects[i] = objstore.Object{Name: s.Name(), Size: s.Bytes}
		}
		i := 0
		for object, err := range r.fetch(ctx, objects) {
			if err == nil {
				err = segments[i].Check(object)
			}
			if err != nil && !errors.Is(err, objstore.ErrNotFound) && !yield(&ObjectError{objects[i].Name, err}) {
				return
			}
			i++
		}
	}
}
