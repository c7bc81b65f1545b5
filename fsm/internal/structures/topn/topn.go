// Package topn finds the first few items of a sorted order without sorting the others.
package topn

import (
	"cmp"
	"slices"
)

// heapShare is how many times as many items there must be as are wanted. With fewer, sorting all is as fast.
const heapShare = 4

// Stable returns the first n items that slices.SortStableFunc would give, or all if there are fewer. It leaves items as
// they are, and compares them through pointers, which spares the copying of large items.
func Stable[T any](items []T, n int, compare func(a, b *T) int) []T {
	n = min(n, len(items))
	if n == 0 {
		return nil
	}
	order := func(i, j int) int {
		if c := compare(&items[i], &items[j]); c != 0 {
			return c
		}
		return cmp.Compare(i, j)
	}
	positions := first(len(items), n, order)
	sorted := make([]T, n)
	for rank, at := range positions {
		sorted[rank] = items[at]
	}
	return sorted
}

// first returns the first n of the positions below count, in order. n is at least 1.
func first(count, n int, order func(i, j int) int) []int {
	kept := n
	if count < heapShare*n {
		kept = count
	}
	positions := make([]int, kept)
	for i := range positions {
		positions[i] = i
	}
	if kept < count {
		// The reverse order is a heap with the last position on top.
		slices.SortStableFunc(positions, func(i, j int) int { return order(j, i) })
		for i := kept; i < count; i++ {
			if order(i, positions[0]) < 0 {
				replaceTop(positions, i, order)
			}
		}
	}
	slices.SortStableFunc(positions, order)
	return positions[:n]
}

// replaceTop puts a position into a heap, in place of the one that comes last in the order.
func replaceTop(heap []int, position int, order func(i, j int) int) {
	at := 0
	for child := 1; child < len(heap); child = 2*at + 1 {
		if child+1 < len(heap) && order(heap[child+1], heap[child]) > 0 {
			child++
		}
		if order(heap[child], position) < 0 {
			break
		}
		heap[at] = heap[child]
		at = child
	}
	heap[at] = position
}
