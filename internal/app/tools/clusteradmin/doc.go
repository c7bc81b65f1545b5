// Package clusteradmin operates one Raft cluster: it reads its status, changes its members and its leader, and restarts
// its nodes one at a time. What concerns several shards is in package shardadmin.
//
// It acts as an ordinary client, and reports success only once the cluster has committed a change. The operator's
// restart command runs in a local shell, where no text from a node is interpreted as code. The command line calls the
// package from one goroutine, and each call returns when its work is done or has failed.
package clusteradmin
