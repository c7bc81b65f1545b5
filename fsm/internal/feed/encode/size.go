package encode

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// elementBytesMin is the least that an element takes in JSON: two quotes and a comma.
const elementBytesMin = 3

// LeastBytes returns a lower bound of the size of an item's whole value, in constant time. It spares most changes of a
// large value the attempt to encode it. It is the same on all nodes.
func LeastBytes(it *store.Item) int {
	if root, isDocument := jsondoc.RootOf(it); isDocument {
		return root.Size() / encodedPerTextMax
	}
	v := it.Value()
	c, isCollection := v.Obj.(store.Collection)
	switch {
	case !isCollection:
		return v.Len()
	case isBuilt(it):
		return store.Bytes(c)
	}
	return max(c.Size()*elementBytesMin, leastBytes(c))
}

func leastBytes(c store.Collection) int {
	switch c := c.(type) {
	case *store.Hash:
		if !c.Fields.Big() {
			return c.Fields.ListpackBytes()
		}
		return c.Size() * 2 * elementBytesMin
	case *series.Series:
		return c.LeastSamples() * len("[0,0],")
	case *store.List:
		return c.Elems.Bytes() / 2
	case *store.Set:
		if c.Members.Big() {
			return c.Size()*elementBytesMin + c.MemberBytes()
		}
	case *store.ZSet:
		if c.Members.Big() {
			return c.Size()*(elementBytesMin+len(":0")) + c.Members.Bytes()
		}
	}
	return 0
}

// prepare makes room for a large collection at once. A buffer that grows step by step allocates five times its size.
func (w *writer) prepare(c store.Collection) {
	const slack = 64 // The writer stops only after it has passed its limit.
	if likely := min(c.MemUsage(), w.limit+slack); likely > retainBytesMax {
		w.buf = slices.Grow(w.buf, likely)
	}
}
