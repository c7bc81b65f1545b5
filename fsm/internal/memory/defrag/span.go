package defrag

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// The runtime does not tell which span an object is in, but that follows from its address and size: a span is the
// fewest pages whose unused end is at most an eighth, and too short to give each slot another classStepBytes. If a
// release of Go changed that, strings would move in vain or not at all, and a test would fail.

const (
	pageBytes      = 8 << 10
	classStepBytes = 128
)

type sizeClass struct{ bytes, slots int }

var (
	classBytes = heaproom.SizeClasses()
	classes    = newClasses()
)

func newClasses() (all []sizeClass) {
	for _, bytes := range classBytes {
		span := pageBytes
		for span%bytes > span/8 || span%bytes >= span/bytes*classStepBytes {
			span += pageBytes
		}
		all = append(all, sizeClass{bytes, span / bytes})
	}
	return all
}

// spanOf returns the address and the class of an object's span. The class is nil if no other object can be in it.
func spanOf(a Allocation) (base uintptr, class *sizeClass) {
	i, _ := slices.BinarySearch(classBytes, a.Bytes)
	if a.Bytes == 0 || i == len(classes) || classes[i].slots == 1 {
		return 0, nil
	}
	class = &classes[i]
	// Only the first slot begins a page.
	for offset := int(a.Address % pageBytes); offset < class.slots*class.bytes; offset += pageBytes {
		if offset%class.bytes == 0 {
			return a.Address - uintptr(offset), class
		}
	}
	return 0, nil
}
