// Package topology describes the cluster as clients see it. A View is one shard, whose master is its leader, and
// answers the Sentinel protocol. A Cluster has a View of each shard, and answers the cluster protocol.
//
// The server makes them for each question and does not change them afterwards, so they need no lock.
package topology
