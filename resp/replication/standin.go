package replication

import (
	"context"
	"time"
)

// StandIn is the backend of a node that runs under the name redis-server, and of no other. Such a node replicates as
// Redis does: over PSYNC, and with no write waiting for a replica.
type StandIn interface {
	// Alone reports that the node has no other members. One that has some replicates like any other node.
	Alone() bool
	// Following reports whether the node is a replica. An import that was started as such does not count.
	Following() bool
	// Follow makes the node a replica of a master, which need not be running.
	Follow(ctx context.Context, host string, port int) error
	// Unfollow makes a replica a master, with the data that it has.
	Unfollow(ctx context.Context) error
	// UseStream is called once, before any client is served.
	UseStream(Stream)
	// Stream returns the argument of UseStream.
	Stream() Stream
}

// Stream is the replication stream that a node sends over PSYNC.
type Stream interface {
	// Position returns the stream's id and the offset of its end. The id is empty while there is no stream.
	Position() (id string, offset int64)
	// Replicas returns the replicas that are connected.
	Replicas() []StreamReplica
	// Wait waits until want replicas have acknowledged the writes so far or ctx ends, and returns how many have.
	Wait(ctx context.Context, want int) int
}

// StreamReplica is a reader of a Stream.
type StreamReplica struct {
	Addr   string
	Online bool  // it has its first copy
	Offset int64 // as acknowledged
	Lag    time.Duration
}
