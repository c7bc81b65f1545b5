// Package cow has the copy-on-write containers of a search index. Assigning one makes a copy, provided that the writer
// uses a new Gen from then on: a container changes in place only what the same Gen has allocated. Any number of
// goroutines may read a copy while the original changes. The zero containers are empty.
package cow

import (
	"math"
	"slices"
	"unsafe"
)

// Gen is a writer's generation. It must not be zero.
type Gen uint64

const (
	pageBits = 6
	pageLen  = 1 << pageBits
)

// Array maps dense numbers to values. Elements that were never set are zero.
type Array[T any] struct {
	gen     Gen
	volumes []*volume[T]
	// pageCount and volumeCount are how many have been allocated. None is ever freed.
	pageCount, volumeCount uint32
}

type volume[T any] struct {
	pages [pageLen]*[pageLen]T
	gens  [pageLen]Gen
	gen   Gen
}

// At returns an element for reading, or nil if its page was never written.
func (a *Array[T]) At(i uint32) *T {
	if v := int(i >> (2 * pageBits)); v < len(a.volumes) && a.volumes[v] != nil {
		if page := a.volumes[v].pages[i>>pageBits%pageLen]; page != nil {
			return &page[i%pageLen]
		}
	}
	return nil
}

// Get returns an element.
func (a *Array[T]) Get(i uint32) (value T) {
	if p := a.At(i); p != nil {
		return *p
	}
	return value
}

// Edit returns an element for writing. The pointer is valid until the writer changes its Gen.
func (a *Array[T]) Edit(gen Gen, i uint32) *T {
	if a.gen != gen {
		a.gen, a.volumes = gen, slices.Clone(a.volumes)
	}
	at := int(i >> (2 * pageBits))
	for len(a.volumes) <= at {
		a.volumes = append(a.volumes, nil)
	}
	v := a.volumes[at]
	if v == nil || v.gen != gen {
		if v == nil {
			a.volumeCount++
		}
		v = copyOf(v)
		v.gen, a.volumes[at] = gen, v
	}
	p := i >> pageBits % pageLen
	if v.gens[p] != gen {
		if v.pages[p] == nil {
			a.pageCount++
		}
		v.gens[p], v.pages[p] = gen, copyOf(v.pages[p])
	}
	return &v.pages[p][i%pageLen]
}

// Memory is a number of bytes. Spare is what is kept, beyond that, for elements that have been removed.
type Memory struct{ Bytes, Spare int64 }

// Add adds another amount.
func (m *Memory) Add(o Memory) { m.Bytes, m.Spare = m.Bytes+o.Bytes, m.Spare+o.Spare }

// Memory returns what the array takes without what its elements refer to, if so many of them are in use.
func (a *Array[T]) Memory(used int) Memory {
	// The allocator rounds a size up, by a sixteenth on average.
	bytes := func(pages, volumes int64) int64 {
		n := pages*int64(unsafe.Sizeof([pageLen]T{})) + volumes*int64(unsafe.Sizeof(volume[T]{}))
		return n + n/16
	}
	pages := int64(used+pageLen-1) / pageLen
	all := bytes(int64(a.pageCount), int64(a.volumeCount))
	needed := min(all, bytes(pages, (pages+pageLen-1)/pageLen))
	return Memory{needed, all - needed}
}

// MemoryFor returns the Bytes of an array whose first n elements have been written.
func MemoryFor[T any](n int) int64 {
	a := Array[T]{pageCount: math.MaxUint32, volumeCount: math.MaxUint32}
	return a.Memory(n).Bytes
}

func copyOf[T any](p *T) *T {
	c := new(T)
	if p != nil {
		*c = *p
	}
	return c
}
