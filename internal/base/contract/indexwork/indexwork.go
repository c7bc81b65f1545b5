// Package indexwork is the vocabulary between the search indexes, which have no clock and no files, and the node that
// runs their jobs (docs/adr/0053).
package indexwork

import "io"

// Host is the node. A job calls Yield and OpenGraph on its own goroutine, without the state machine's lock.
type Host interface {
	// Yield is called between small pieces of work that no client is waiting for. It may sleep.
	Yield()
	// OpenGraph returns what Graph.Save has last written under a name, or nil. The content may be damaged.
	OpenGraph(name string) io.ReadCloser
	// MayRebuild reports whether an index that did not fit into memory may be tried again now. If not, the node looks
	// for jobs again when it may. It is called under the lock, and must not block.
	MayRebuild() bool
}

// Graph is the graph of a field of vectors, at one moment. It keeps those vectors in memory.
type Graph struct {
	// Name consists of hexadecimal digits, and is the same after a restart.
	Name string
	// Changes counts the nodes that were added or have died since the graph was begun or loaded.
	Nodes, Changes int
	// Settled is set if the index has no work left.
	Settled bool
	// Save may run on any goroutine.
	Save func(io.Writer) error
}
