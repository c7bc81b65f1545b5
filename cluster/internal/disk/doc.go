// Package disk groups the parts that look after a node's disk: its snapshots, its space, its speed and its damage. The
// files themselves belong to package storage.
package disk
