// Package nodestate has the words by which a node reports its role: in cluster.Node.State, in the status, and as
// raft_state in INFO. Package life has the finer states that say why a node is in one of these.
package nodestate

const (
	// Leader serves writes.
	Leader = "leader"
	// Follower is a member that does not campaign.
	Follower = "follower"
	// Candidate campaigns, or has been elected and has yet to apply the first entry of its term.
	Candidate = "candidate"
	// Joining is in no cluster yet.
	Joining = "joining"
	// Removed has been told that it is no member.
	Removed = "removed"
	// Failed has met a fault, and serves no data.
	Failed = "failed"
	// Shutdown has stopped its Raft node.
	Shutdown = "shutdown"
)

// These say whether a node's traffic with other nodes is encrypted.
const (
	TrafficPlain   = "plain"    // it has no TLS at its peer port
	TrafficMixed   = "mixed"    // it has TLS, but some of its connections lack it
	TrafficTLS     = "tls"      // none of its connections lacks TLS, but it would take plain text
	TrafficTLSOnly = "tls-only" // none lacks TLS, and it refuses plain text from members
)
