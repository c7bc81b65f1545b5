// Package budget tests that everyday operations cost no more than the table in budget_test.go allows. Times vary by a
// fifth between runs, so it counts instead: allocations, system calls, log entries and bytes in the log.
//
//	make budget              prints the counts
//	make budget RUN=proxy    only for the operations whose names match
//	make budget WRITE=1      makes the counts the new budgets
//
// The test runs real processes under strace, and so needs Linux. It ignores REDOUBT_BIN and builds the working tree,
// because it adds a file to the program that tells the number of allocations (testdata/allocations.go).
//
// The counts must not depend on how busy the machine is:
//
//   - One client does one operation at a time, so nothing is batched by chance.
//   - A cluster has two nodes. A third would get its entries in batches that depend on time (ADR 46).
//   - System calls count only if they succeed, and not if they serve to wait, to wake a thread or to manage memory.
//   - Syncs are counted but not made, and the most frequent timer of a node is turned off (meter_test.go).
//   - The counters are read after every reply, and one of the lower readings counts. That leaves out heartbeats and
//     other work that a timer starts.
//   - An operation that is over its budget is repeated many more times. A real excess shows in all of them.
//
// So the test does not see work that only computes, work that only some of the operations do, or a loss of batching
// between clients. Those are left to integration/bench.
package budget
