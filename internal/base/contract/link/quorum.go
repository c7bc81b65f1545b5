package link

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A proxy can confirm reads in the leader's place (docs/adr/0085).

// Voter is one process on one data directory of a member.
type Voter struct {
	ID string `json:"id"`
	// Instance and Process are empty in a ReadQuorum while the leader is not sure of them. No answer then matches.
	Instance string `json:"instance"`
	Process  string `json:"process"`
}

// Leadership is a term of a cluster, and its leader.
type Leadership struct {
	Cluster string `json:"cluster"`
	Term    uint64 `json:"term"`
	Leader  string `json:"leader"`
}

// TermReply is the reply to REDOUBT LINK TERM, in JSON. It is the zero value if the node may confirm no leader.
type TermReply struct {
	Voter
	Leadership
}

// ReadQuorum says whose answers prove that a leader has not been replaced.
type ReadQuorum struct {
	Leadership
	// Followers are the other voters of the leader's latest configuration, and Need of them complete a majority.
	Followers []Voter `json:"followers"`
	Need      int     `json:"need"`
	// Delay is what the leader's own round takes, or 0 on a fast network. It is no part of the Digest.
	Delay time.Duration `json:"delay_ns"`
}

// Digest returns the positive int64 that stands for the ReadQuorum in REDOUBT LINK READ.
func (q *ReadQuorum) Digest() uint64 {
	b := make([]byte, 0, 512)
	b = binary.AppendUvarint(b, q.Term)
	b = binary.AppendUvarint(b, uint64(q.Need))
	b = appendTexts(b, q.Cluster, q.Leader)
	for _, v := range q.Followers {
		b = appendTexts(b, v.ID, v.Instance, v.Process)
	}
	return max(xxhash.Sum64(b)>>1, 1)
}

func appendTexts(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = binary.AppendUvarint(b, uint64(len(text)))
		b = append(b, text...)
	}
	return b
}

// ShortWay names the followers at which a write takes one round trip to the leader (docs/adr/0102).
type ShortWay struct {
	// Followers has the round trip from the leader to each of them.
	Followers map[string]time.Duration `json:"followers_ns"`
	// Commit is the round trip to the nearest voter, which a write at the leader takes.
	Commit time.Duration `json:"commit_ns"`
}

// ShortWayGainMin is the least time that the short way must save. Less is lost in the work of a second node.
const ShortWayGainMin = 500 * time.Microsecond

// QuorumMember is a node's part in the reads that a proxy confirms, and in the short way. Only AwaitVouched blocks.
type QuorumMember interface {
	// ReadQuorum returns nil unless the node leads, and needs others for a majority.
	ReadQuorum() *ReadQuorum
	// Term says which leader the node confirms at this moment.
	Term() TermReply
	// PrepareRead is cluster.Node.ConfirmReadAsync without the round. It fails unless digest is that of ReadQuorum.
	PrepareRead(digest uint64, done func(error))
	// ShortWay returns nil unless the node leads, and a distant follower can serve a proxy's clients.
	ShortWay() *ShortWay
	// AwaitVouched waits until a leader has applied the writes that a follower may have acknowledged, or gives up.
	AwaitVouched()
}
