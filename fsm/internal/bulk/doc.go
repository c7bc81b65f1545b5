// Package bulk groups what takes many keys into or out of the state at once: snapshots, restores, imports and moves
// between shards.
package bulk
