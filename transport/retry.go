package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft backs off for up to ten seconds after failing to replicate to a follower, and successful heartbeats do not reset
// that backoff. A follower that was down for a minute would get no entries for ten seconds after its return. If another
// node restarted meanwhile, writes would stall as long. We therefore hide dial failures from raft and retry here.
const (
	retryInterval = 100 * time.Millisecond
	// retryTimeout bounds the retries of one RPC, and thus the lifetime of the goroutines that a deposed leader leaves
	// here. Raft's backoff reaches one second only after nine such timeouts.
	retryTimeout = 5 * time.Minute
)

// IsHeartbeat recognizes heartbeats as raft's own transport does.
func IsHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.Term != 0 && a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

// AppendEntries implements raft.Transport. Heartbeats fail immediately, because raft uses them to track reachability.
// Other requests are retried until a connection is established, or the server is removed.
func (r *RaftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if IsHeartbeat(args) {
		return r.appendUnpipelined(id, target, args, resp, r.heartbeatTimeout)
	}
	deadline := time.Now().Add(retryTimeout)
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for {
		err := r.appendUnpipelined(id, target, args, resp, r.timeout)
		if _, member := r.lookup(id); !member || !unreachable(err) || time.Now().After(deadline) {
			return err
		}
		select {
		case <-tick.C:
		case <-r.released:
			return err
		}
	}
}
