package index

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// numberField holds numbers, or points as their geohashes.
type numberField struct {
	order *tree.Tree[number]
	// first has each document's first number, in bits that make zero stand for none. others has the rest, for the
	// several documents that have more.
	first   cow.Array[uint64]
	others  cow.Array[[]float64]
	several int
	// extra counts the numbers in others.
	extra int64
}

type number struct {
	value float64
	doc   uint32
}

const (
	numberBytes = 36
	// noNumber is a NaN, which no document has.
	noNumber = 0x7ff8_0000_0000_0001
)

//go:noinline
func newNumberOrder() *tree.Tree[number] {
	less := func(a, b number) bool { return a.value < b.value || a.value == b.value && a.doc < b.doc }
	return tree.New(less)
}

func newNumberField() *numberField { return &numberField{order: newNumberOrder()} }

func (f *numberField) copy() *numberField {
	return &numberField{f.order.Copy(), f.first, f.others, f.several, f.extra}
}

func (f *numberField) memory(docs int) cow.Memory {
	m := f.first.Memory(docs)
	m.Add(f.others.Memory(docs))
	m.Bytes += numberBytes*int64(f.order.Len()) + 8*f.extra
	return m
}

func (f *numberField) firstOf(doc uint32) (x float64, has bool) {
	bits := f.first.Get(doc)
	return math.Float64frombits(bits ^ noNumber), bits != 0
}

func (f *numberField) set(gen cow.Gen, doc uint32, values []float64) {
	first, had := f.firstOf(doc)
	others := f.others.Get(doc)
	if len(values) == 0 && !had || len(values) > 0 && values[0] == first && slices.Equal(values[1:], others) {
		return
	}
	if had {
		f.order.Delete(number{first, doc})
		*f.first.Edit(gen, doc) = 0
	}
	if len(others) > 0 {
		for _, x := range others {
			f.order.Delete(number{x, doc})
		}
		*f.others.Edit(gen, doc), f.several = nil, f.several-1
		f.extra -= int64(len(others))
	}
	for _, x := range values {
		f.order.Set(number{x, doc})
	}
	if len(values) > 0 {
		*f.first.Edit(gen, doc) = math.Float64bits(values[0]) ^ noNumber
	}
	if len(values) > 1 {
		*f.others.Edit(gen, doc), f.several = slices.Clone(values[1:]), f.several+1
		f.extra += int64(len(values) - 1)
	}
}

// Number returns the first number that a document has in a field. indexed is false if the index cannot know.
func (ix *Index) Number(place int, doc uint32) (x float64, has, indexed bool) {
	f := ix.fields[place].numbers
	if f == nil {
		return 0, false, false
	}
	x, has = f.firstOf(doc)
	return x, has, true
}

// prefetch loads the first numbers of some documents into the cache. In a loop that does nothing else the misses
// overlap. The result only keeps the compiler from removing the loads.
//
//go:noinline
func (f *numberField) prefetch(docs []uint32) (sum uint64) {
	for _, doc := range docs {
		sum += f.first.Get(doc)
	}
	return sum
}
