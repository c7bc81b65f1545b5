// Package workload holds the clients of a chaos run. Each workload exercises the cluster in one way and passes its
// history to package check.
//
// A client tries the nodes in turn until one claims to be the master, and stays there while its writes succeed. With
// several shards it starts at any node and follows MOVED. It distinguishes the three outcomes of a write
// (check.Outcome) and never retries one whose outcome is unknown. Each client is a goroutine with one operation in
// flight, or with many in the workloads "append", "shared", "resend" and "cache". All have exited when Run returns.
//
// Keys are rotated after a fixed number of operations and their histories are checked during the run, so a run can be
// arbitrarily long.
package workload
