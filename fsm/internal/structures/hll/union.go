package hll

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// Union combines HyperLogLogs. It puts off merging the dense ones, because their count may be in unionMemo. The zero
// Union is empty.
type Union struct {
	sparse *Set // the registers of the sparse values, or nil if there are none
	dense  [][]byte
}

// unionMemo is like memo, for unions of dense values. It refers to the values instead of copying them, so a miss costs
// next to nothing. If all of those values have since been replaced, unionMemo keeps 3 MiB of them alive.
var unionMemo [unionMemoSlots]atomic.Pointer[countedUnion]

const (
	unionMemoSlots     = 8
	unionMemoValuesMax = 32 // enough for the days of a month
)

type countedUnion struct {
	values [][]byte
	count  int64
}

// Add adds a value that Is has accepted, and returns false if the value is corrupt. A dense value is retained, even
// after the Union is gone, and must never change.
func (u *Union) Add(p []byte) bool {
	if Dense(p) {
		u.dense = append(u.dense, p)
		return true
	}
	if u.sparse == nil {
		u.sparse = new(Set)
	}
	return u.sparse.Merge(p)
}

// HasDense reports whether any of the values is dense.
func (u *Union) HasDense() bool { return len(u.dense) > 0 }

// Registers returns the registers of the union.
func (u *Union) Registers() *Set {
	set := u.sparse
	if set == nil {
		set = new(Set)
	}
	for _, p := range u.dense {
		set.Merge(p)
	}
	return set
}

// Count estimates the cardinality of the union. firstKey only chooses the slot of unionMemo.
func (u *Union) Count(firstKey []byte) int64 {
	if u.sparse != nil || len(u.dense) > unionMemoValuesMax {
		return u.Registers().Count()
	}
	slot := &unionMemo[(xxhash.Sum64(firstKey)+uint64(len(u.dense)))%unionMemoSlots]
	if known := slot.Load(); known != nil && slices.EqualFunc(known.values, u.dense, bytes.Equal) {
		return known.count
	}
	n := u.Registers().Count()
	slot.Store(&countedUnion{u.dense, n})
	return n
}
