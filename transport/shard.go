package transport

import "sync/atomic"

// Connections between shards are authenticated like all others. But their peers belong to other Raft clusters, whose
// node ids may equal ours, so Config.Verify never sees them and they carry only calls of methods from ShardMethodMin.

const (
	// ShardMethodMin is the first of the methods that nodes of other shards may call.
	ShardMethodMin = 64

	// shardConnsMax replaces Config.ConnsMax. It allows a connection with every node of several thousand shards.
	shardConnsMax = 16384
	// shardFrameBytesMax replaces Config.FrameBytesMax. It fits the largest log entry and a header.
	shardFrameBytesMax = 33 << 20
)

// quota holds the limits of a class of connections, and their use. Other shards have a quota of their own, so that
// they cannot take what this shard's Raft needs.
type quota struct {
	connsMax, frameBytesMax int

	inbound         int              // number of inbound streams; guarded by Transport.mu
	peers           map[Target]*peer // guarded by Transport.peersMu
	runningHandlers atomic.Int64     // bounded by Config.HandlersMax
}
