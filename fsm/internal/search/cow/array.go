// Package cow has the copy-on-write containers of a search index. Assigning one makes a copy, provided that the writer
// uses a new Gen from then on: a container changes in place only what the same Gen has allocated. Any number of
// goroutines may read a copy while the original changes. The zero containers are empty.
package cow

import "slices"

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
		v = copyOf(v)
		v.gen, a.volumes[at] = gen, v
	}
	p := i >> pageBits % pageLen
	if v.gens[p] != gen {
		v.gens[p], v.pages[p] = gen, copyOf(v.pages[p])
	}
	return &v.pages[p][i%pageLen]
}

func copyOf[T any](p *T) *T {
	c := new(T)
	if p != nil {
		*c = *p
	}
	return c
}
