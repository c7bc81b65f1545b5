package cow

import "slices"

// chunkLenMax bounds what one change of a Set moves or copies.
const chunkLenMax = 512

// Set is an ordered set of numbers.
type Set struct {
	gen    Gen
	n      int
	chunks []chunk // none is empty
}

type chunk struct {
	gen Gen
	ids []uint32
}

// Len returns the number of elements.
func (s *Set) Len() int { return s.n }

// find returns the chunk and the place in it where id is or belongs. The set must not be empty.
func (s *Set) find(id uint32) (c, i int, found bool) {
	for end := len(s.chunks); end-c > 1; {
		if mid := (c + end) / 2; s.chunks[mid].ids[0] <= id {
			c = mid
		} else {
			end = mid
		}
	}
	i, found = slices.BinarySearch(s.chunks[c].ids, id)
	return c, i, found
}

// Has reports whether id is an element.
func (s *Set) Has(id uint32) bool {
	if s.n == 0 {
		return false
	}
	_, _, found := s.find(id)
	return found
}

func (s *Set) edit(gen Gen, c int) *chunk {
	if s.gen != gen {
		s.gen, s.chunks = gen, slices.Clone(s.chunks)
	}
	ch := &s.chunks[c]
	if ch.gen != gen {
		*ch = chunk{gen, slices.Clone(ch.ids)}
	}
	return ch
}

// Add inserts id unless it is an element.
func (s *Set) Add(gen Gen, id uint32) {
	if s.n == 0 {
		*s = Set{gen, 1, []chunk{{gen, []uint32{id}}}}
		return
	}
	c, i, found := s.find(id)
	if found {
		return
	}
	s.n++
	ch := s.edit(gen, c)
	if len(ch.ids) == chunkLenMax && i == chunkLenMax { // Ascending numbers leave full chunks behind.
		s.chunks = slices.Insert(s.chunks, c+1, chunk{gen, []uint32{id}})
		return
	}
	if ch.ids = slices.Insert(ch.ids, i, id); len(ch.ids) > chunkLenMax {
		upper := slices.Clone(ch.ids[chunkLenMax/2:])
		ch.ids = slices.Clone(ch.ids[:chunkLenMax/2])
		s.chunks = slices.Insert(s.chunks, c+1, chunk{gen, upper})
	}
}

// Remove deletes id and reports whether it was an element.
func (s *Set) Remove(gen Gen, id uint32) bool {
	if s.n == 0 {
		return false
	}
	c, i, found := s.find(id)
	if !found {
		return false
	}
	s.n--
	ch := s.edit(gen, c)
	switch ch.ids = slices.Delete(ch.ids, i, i+1); {
	case len(ch.ids) == 0:
		s.chunks = slices.Delete(s.chunks, c, c+1)
	case len(ch.ids) < cap(ch.ids)/4:
		ch.ids = slices.Clone(ch.ids)
	}
	return true
}

// All yields the elements in ascending order.
func (s *Set) All(yield func(uint32) bool) {
	for _, ch := range s.chunks {
		for _, id := range ch.ids {
			if !yield(id) {
				return
			}
		}
	}
}
