// Package tree provides the state machine's copy-on-write B-trees. A tree allows one writer or several readers, and
// other goroutines may read a copy while the original changes.
//
// It exists to keep tidwall/btree out of exported types. Go compiles all methods of a generic type again in every
// package that can reach it, which for btree takes about ten seconds a package. Behind an interface, only the callers
// of New pay that. Such callers should be marked go:noinline if other packages could inline them.
package tree

import (
	"cmp"
	"unsafe"

	"github.com/tidwall/btree"
)

// degree allows 63 items in a node, so copying a path moves about 1 KiB per level.
const degree = 32

// Tree is an ordered set with the methods of btree.BTreeG.
type Tree[T any] struct{ methods[T] }

type methods[T any] interface {
	Len() int
	Get(key T) (T, bool)
	GetAt(rank int) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	Items() []T
	Set(item T) (old T, replaced bool)
	Load(item T) (old T, replaced bool)
	Delete(key T) (T, bool)
	DeleteAt(rank int) (T, bool)
	PopMax() (T, bool)
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Descend(from T, yield func(T) bool)
	Copy() *Tree[T]
}

type impl[T any] struct{ *btree.BTreeG[T] }

func (t impl[T]) Copy() *Tree[T] { return &Tree[T]{impl[T]{t.BTreeG.Copy()}} }

// New returns an empty tree that is ordered by less.
func New[T any](less func(a, b T) bool) *Tree[T] { return withDegree(less, degree) }

// NewNarrow is like New with nodes of half the size, for trees whose paths would be too costly to copy.
func NewNarrow[T any](less func(a, b T) bool) *Tree[T] { return withDegree(less, degree/2) }

func withDegree[T any](less func(a, b T) bool, degree int) *Tree[T] {
	return &Tree[T]{impl[T]{btree.NewBTreeGOptions(less, btree.Options{Degree: degree, NoLocks: true})}}
}

// Scan yields all items in ascending order.
func (t *Tree[T]) Scan(yield func(T) bool) { t.methods.Scan(noEscape(yield)) }

// Ascend yields the items that are not less than from, in ascending order.
func (t *Tree[T]) Ascend(from T, yield func(T) bool) { t.methods.Ascend(from, noEscape(yield)) }

// Descend yields the items that are not greater than from, in descending order.
func (t *Tree[T]) Descend(from T, yield func(T) bool) { t.methods.Descend(from, noEscape(yield)) }

// noEscape hides f from escape analysis, which assumes that an interface method retains its arguments and would move
// the variables of every loop to the heap. btree only calls f and does not retain it.
//
//go:noinline
//go:nosplit
//go:norace
//go:nocheckptr
func noEscape[T any](f func(T) bool) (hidden func(T) bool) {
	*(*uintptr)(unsafe.Pointer(&hidden)) = *(*uintptr)(unsafe.Pointer(&f))
	return hidden
}

// Map is an ordered map with the methods of btree.Map.
type Map[K cmp.Ordered, V any] interface {
	Len() int
	Get(K) (V, bool)
	Values() []V
	Set(K, V) (old V, replaced bool)
	Delete(K) (V, bool)
	Scan(yield func(K, V) bool)
	Copy() Map[K, V]
}

type mapImpl[K cmp.Ordered, V any] struct{ *btree.Map[K, V] }

func (m mapImpl[K, V]) Copy() Map[K, V] { return mapImpl[K, V]{m.Map.Copy()} }

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return mapImpl[K, V]{btree.NewMap[K, V](degree)} }
