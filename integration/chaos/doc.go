// Command chaos tests that a cluster of real redoubt processes loses no acknowledged write and serves no stale read.
// Clients (package workload) record their histories while faults (package fault) are injected and healed. At the end
// the nodes must have equal digests and the histories must pass the checkers.
//
//	go run ./integration/chaos -minutes 10 -nodes 5 -faults all -workloads all -seed 7
//	go run ./integration/chaos -control retry-unknown
//	go run ./integration/chaos -shards 3 -rate 50
//	go run ./integration/chaos -faults operator
//	go run ./integration/chaos -zones 2ms
//
// With -zones, packets between three zones are delayed, and each zone has a proxy. A run of a minute or more with three
// nodes then fails unless a proxy has taken the short way, through the follower in its own zone.
//
// With -shards, the slots of the workloads keep moving between the shards, and each fault begins during a move. No
// migration may hang, and in the end each slot must have one owner, which alone has its keys.
//
// As root on Linux, it runs in namespaces that disappear when it exits. Otherwise it runs on loopback and lists the
// faults that are unavailable.
//
// It exits with 1, and keeps the logs and histories, after a violation, an undecided check, an unexplained node failure
// or a cluster that does not settle. A negative control (-control) plants a known defect and exits with 0 only if that
// is detected.
package main
