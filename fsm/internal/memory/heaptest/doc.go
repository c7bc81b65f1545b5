// Package heaptest compares the estimates of memory with the Go heap (docs/adr/0041). It has only tests, which need a
// process of their own, because they measure all that it allocates.
//
// Every write command, type of values and kind of index has at least one case in cases_test.go. A case runs in several
// shapes, and must keep two promises in each:
//
//   - Afterwards the heap holds little more than Machine.HeldMemory says.
//   - If it takes much more at its peak than its arguments and the working share of the budget, then a budget without
//     room for that refuses it, and the refusal comes before the memory is taken.
package heaptest
