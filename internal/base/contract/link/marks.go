package link

import (
	"time"

	"github.com/cespare/xxhash/v2"
)

// A proxy carries a subscriber from node to node (docs/adr/0097). After REDOUBT LINK MARKS, a node puts marks between
// the messages of that connection. A mark is a push of one simple string, even in RESP2, so no reply and no message
// looks like it:
//
//	>1 +POSITION   every message up to that position in the log has been sent
//	>1 +aside      the next message is not in the log, so no other node has it
//	>1 +leave      this node sends no more messages, and the proxy should go on at another one
//
// The messages between two positions belong to one log entry. A connection can break between them, so the proxy also
// counts and digests the messages that it has got since the last position. It goes on with
//
//	REDOUBT LINK RESUME position count digest channels patterns name...
//
// The numbers channels and patterns say how many of the names are of that kind. The other names are shard channels.

// A mark is MarkPrefix, a text and a line break. The text is MarkAside, MarkLeave or a position, which only nodes
// parse.
const (
	MarkPrefix = ">1\r\n+"
	MarkAside  = "aside"
	MarkLeave  = "leave"
)

const (
	// ResumeTime is how long nodes keep messages, and so how old a position may be.
	ResumeTime = 30 * time.Second
	// LoggingTime is how long no message bypasses the log after a proxy's subscriber may have lost its node. The age of
	// a position is judged by the clocks of two nodes, so LoggingTime leaves room for their difference.
	LoggingTime = 2 * ResumeTime
)

// ErrGap answers RESUME if this node lacks messages that follow the position. Another node may have them.
const ErrGap = "GAP this node does not have all messages since that position"

// DigestMessage adds an encoded message to a digest, which begins as 0. It leaves out the first byte, in which RESP2
// and RESP3 differ.
func DigestMessage(digest uint64, message []byte) uint64 {
	const prime = 1099511628211
	return digest*prime ^ xxhash.Sum64(message[1:])
}
