// Package fault runs clusters of real redoubt processes and injects faults: kills, pauses, partitions, packet loss,
// leadership and membership changes, full, failing and slow disks, power cuts, greedy commands, clock jumps and an
// operator's moves and mistakes, all under a memory limit. With several shards it also keeps moving slots between them,
// and aims the faults at those moves.
//
// As root on Linux, a program calls Isolated to re-execute itself in new mount, network and PID namespaces. Each node
// then has its own network namespace and optionally its own disk, and the kernel cleans up however the program exits.
// Otherwise the nodes share loopback and the file system, and Kind.Available explains which faults cannot run.
//
// A Kind creates Faults. A Fault picks its victims from the random source that it was created with, so a seed repeats
// the choices but not the timing. One goroutine begins and ends faults, and another may run Migrate. Nodes, Addrs and
// Exits are safe for concurrent use.
package fault
