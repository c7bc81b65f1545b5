package store

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// expiryTree is ExpiryIndex.Tree. The keyspace maintains its indexes itself, so the methods that modify one serve only
// programs that import this package. A deadline that they add has no Key unless the keyspace holds its hash.
type expiryTree struct{ x *ExpiryIndex }

//go:noinline
func newExpiryTree(x *ExpiryIndex) *tree.Tree[Deadline] { return tree.Adapt(expiryTree{x}) }

func deadlineLess(a, b Deadline) bool {
	if a.At != b.At {
		return a.At < b.At
	}
	if a.Hash != b.Hash {
		return a.Hash < b.Hash
	}
	return a.Key < b.Key
}

func (t expiryTree) Len() int                        { return t.x.entries.Len() }
func (t expiryTree) GetAt(rank int) (Deadline, bool) { return t.x.at(rank) }
func (t expiryTree) Min() (Deadline, bool)           { return t.x.at(0) }
func (t expiryTree) Max() (Deadline, bool)           { return t.x.at(t.Len() - 1) }
func (t expiryTree) Items() []Deadline               { return slices.Collect(t.Scan) }
func (t expiryTree) Scan(yield func(Deadline) bool)  { t.Ascend(Deadline{At: math.MinInt64}, yield) }

func (t expiryTree) Ascend(from Deadline, yield func(Deadline) bool) {
	t.x.ascend(from, math.MaxInt64, yield)
}

func (t expiryTree) Descend(from Deadline, yield func(Deadline) bool) {
	end := t.x.entries.Rank(from.entry())
	for d, ok := t.GetAt(end); ok && !deadlineLess(from, d); d, ok = t.GetAt(end) {
		end++
	}
	for rank := end - 1; rank >= 0; rank-- {
		if d, _ := t.GetAt(rank); !yield(d) {
			return
		}
	}
}

func (t expiryTree) Get(key Deadline) (Deadline, bool) {
	var next Deadline
	found := false
	t.x.ascend(key, key.At, func(d Deadline) bool {
		next = d
		found = d == key
		return false
	})
	if !found {
		return Deadline{}, false
	}
	return next, true
}

func (t expiryTree) Set(d Deadline) (old Deadline, replaced bool) {
	if old, replaced = t.Get(d); !replaced {
		t.x.update(d.Hash, d.Key, 0, d.At)
	}
	return old, replaced
}

func (t expiryTree) Load(d Deadline) (old Deadline, replaced bool) { return t.Set(d) }
func (t expiryTree) Delete(key Deadline) (Deadline, bool)          { return t.remove(t.Get(key)) }
func (t expiryTree) DeleteAt(rank int) (Deadline, bool)            { return t.remove(t.GetAt(rank)) }
func (t expiryTree) PopMax() (Deadline, bool)                      { return t.remove(t.Max()) }

func (t expiryTree) remove(d Deadline, found bool) (Deadline, bool) {
	if found {
		t.x.entries.Remove(d.entry())
	}
	return d, found
}

//go:noinline
func (t expiryTree) Copy() *tree.Tree[Deadline] {
	c := tree.New(deadlineLess)
	for d := range t.Scan {
		c.Load(d)
	}
	return c
}
