package lua

import (
	"sync"
	"unsafe"
)

// Most runs are short, and would spend more time in the allocator and the garbage collector than on their instructions.
// So a run takes its first objects from memory that earlier runs have used. It is charged as if all were new, and a
// slice has the same capacity wherever it comes from, so no program can tell.

// arena is the memory that outlives a run.
type arena struct {
	tables    slab[Table]
	entries   slab[entry]
	values    slab[Value]
	frames    slab[frame]
	functions slab[Function]
	cells     slab[cell]
	upvalues  slab[*cell]
	calls     []*Call
	hints     fieldHints
}

// slabItemsMax limits a slab, and with it an arena to about 700 KiB.
const slabItemsMax = 2048

// slab hands out zeroed items. It grows between runs, if the last one needed more.
type slab[T any] struct {
	items  []T
	used   int
	missed bool
	kept   []bool // by item; see keep
}

// take returns n items, with no capacity beyond them.
func (s *slab[T]) take(n int) []T {
	if n > len(s.items)-s.used {
		s.missed = true
		return make([]T, n)
	}
	s.used += n
	return s.items[s.used-n : s.used : s.used]
}

// growForAppend returns items with capacity for one more. Growth is charged for, so it must not depend on the policy of
// append, which differs between Go versions.
func (s *slab[T]) growForAppend(items []T) []T {
	if len(items) < cap(items) {
		return items
	}
	grown := s.take(max(firstCapacity, 2*len(items)))
	return grown[:copy(grown, items)]
}

// keep exempts items from the next sweep, if they are in the slab. It and sweep are not methods, because every
// package that can reach the arena would compile those again.
func keep[T any](s *slab[T], items []T) {
	if len(items) == 0 || s.used == 0 {
		return
	}
	offset := uintptr(unsafe.Pointer(&items[0])) - uintptr(unsafe.Pointer(&s.items[0]))
	if first := offset / unsafe.Sizeof(items[0]); first < uintptr(s.used) {
		for i := range items {
			s.kept[int(first)+i] = true
		}
	}
}

func keepOne[T any](s *slab[T], item *T) { keep(s, unsafe.Slice(item, 1)) }

// sweep zeroes the other items. To Go a slab is one object, so they would keep alive whatever they point to.
func sweep[T any](s *slab[T]) {
	for i, kept := range s.kept[:s.used] {
		if !kept {
			clear(s.items[i : i+1])
		}
	}
	clear(s.kept)
}

func (a *arena) sweep() {
	sweep(&a.tables)
	sweep(&a.entries)
	sweep(&a.values)
	sweep(&a.frames)
	sweep(&a.functions)
	sweep(&a.cells)
	sweep(&a.upvalues)
}

func (s *slab[T]) reset() {
	const least = 16
	if s.missed && len(s.items) < slabItemsMax {
		s.items = make([]T, max(least, 2*len(s.items)))
		s.kept = make([]bool, len(s.items))
	} else {
		clear(s.items[:s.used])
	}
	s.used, s.missed = 0, false
}

var states = sync.Pool{New: func() any { return &State{main: &Coroutine{}} }}

// Release ends the run and lets a later one reuse its memory. The State, its tables and its functions must not be
// used afterwards; strings stay valid. Calling it is optional.
func (st *State) Release() {
	if st.instance != nil {
		st.instance.release()
	}
	st.tables.reset()
	st.entries.reset()
	st.values.reset()
	st.frames.reset()
	st.functions.reset()
	st.cells.reset()
	st.upvalues.reset()
	for _, c := range st.calls {
		*c = Call{rets: Recycle(c.rets)}
	}
	*st.main = Coroutine{frames: Recycle(st.main.frames)}
	clear(st.slots)
	*st = State{arena: st.arena, main: st.main, slots: st.slots}
	states.Put(st)
}

// recycledItemsMax is the capacity of the largest buffer that is kept for a later run.
const recycledItemsMax = 32

// Recycle returns an empty buffer for a later run, which refers to nothing of the run that has used items.
func Recycle[T any](items []T) []T {
	if cap(items) > recycledItemsMax {
		return nil
	}
	clear(items[:cap(items)])
	return items[:0]
}
