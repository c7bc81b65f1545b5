// Package simtest runs entire clusters in one process under virtual time, for the tests of package cluster. The nodes,
// hashicorp/raft and the state machine are real. The network, disks and clocks are simulated.
//
// A Sim lives in one testing/synctest bubble, which Run creates and cleans up. Call its methods from the test's
// goroutine, unless they allow any goroutine of the bubble. Randomness comes from one seed, which a failing test prints
// and REDOUBT_SIM_SEED sets. Under "make replay" and "make sim" the seed also controls the scheduler, so it repeats the
// history exactly (docs/adr/0009).
//
// The model:
//
//   - The network delays each message randomly, so requests are reordered except within a raft pipeline. It supports
//     slow links, loss, one-way and two-way partitions, and duplicate requests. A lost message fails after a timeout,
//     and one to a stopped process fails immediately. Messages are copied, and both ends verify each other. A
//     pipeline has the depth that its node sets, and a node can drop its connection to a peer.
//   - A disk keeps synced writes across a crash, plus a random prefix of the later ones, the last one torn. Writes can
//     be slow, hang or fail. The log follows the rules of raft-wal.
//   - A node's wall clock can be skewed and can jump. Monotonic time is the same everywhere.
//   - After a crash, nothing that the process does reaches the network, the disk or a client. The node is then closed
//     so that its goroutines exit. With Options.Supervised, a process that exits by itself is restarted.
//
// Every run checks these invariants (checker.go, checker_durability.go):
//
//   - Each term has at most one leader, and only that leader creates entries of the term.
//   - Entries with the same index and term are equal and have the same predecessor.
//   - All nodes apply the same entry at an index and have the same digest there.
//   - A majority has synced an entry before it is applied or acknowledged to a client.
//   - A follower has synced an entry before it acknowledges it.
//   - No goroutine leaks.
//
// A violation fails the test and prints the preceding events. Tests check what clients observed with History, and
// compare against unmodified hashicorp/raft with Bare.
//
// RunShards runs several Sims as the shards of one cluster, with a shard.Manager in each process. It also checks after
// every committed entry that no slot has two owners (shards_checker.go).
package simtest
