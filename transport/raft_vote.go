package transport

import (
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Raft credits a response to the server it asked, so an RPC must reach that node and not just its address.
// raft.NetworkTransport dials and pools connections by address only, so we make the node id part of the address.

// SetRoster has lookup say, for a server id, which data directory may answer, if that is known, and whether the server
// is still a member. Without it only ids that contain an instance are checked, and all servers count as members.
func (r *RaftTransport) SetRoster(lookup func(id raft.ServerID) (instance string, member bool)) {
	r.roster.Store(&lookup)
}

func (r *RaftTransport) lookup(id raft.ServerID) (instance string, member bool) {
	if lookup := r.roster.Load(); lookup != nil {
		return (*lookup)(id)
	}
	_, instance = serverid.Split(id)
	return instance, true
}

// target returns a server's name, instance and current address.
func (r *RaftTransport) target(id raft.ServerID, configured raft.ServerAddress) Target {
	if r.addresses != nil {
		if addr, err := r.addresses.ServerAddr(id); err == nil {
			configured = addr
		}
	}
	instance, _ := r.lookup(id)
	return Target{NodeID: serverid.Name(id), Instance: instance, Addr: string(configured)}
}

// RequestVote implements raft.Transport.
func (r *RaftTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return r.onVoteStream(id, target, func(to raft.ServerAddress) error {
		return r.NetworkTransport.RequestVote(id, to, args, resp)
	})
}

// RequestPreVote implements raft.WithPreVote.
func (r *RaftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return r.onVoteStream(id, target, func(to raft.ServerAddress) error {
		return r.NetworkTransport.RequestPreVote(id, to, args, resp)
	})
}

// TimeoutNow implements raft.Transport.
func (r *RaftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return r.onVoteStream(id, target, func(to raft.ServerAddress) error {
		return r.NetworkTransport.TimeoutNow(id, to, args, resp)
	})
}

// onVoteStream has send make an RPC, and again if the pooled connection turns out to be closed. Otherwise a restarted
// node would miss its first vote request or leadership transfer. All RPCs sent this way are idempotent.
func (r *RaftTransport) onVoteStream(id raft.ServerID, configured raft.ServerAddress, send func(raft.ServerAddress) error) error {
	to := raft.ServerAddress(r.target(id, configured).encode())
	err := r.kept.request(voteKey(to), func() error { return send(to) })
	for i := 0; i < r.maxPool && isConnClosed(err); i++ {
		err = send(to)
	}
	return err
}

func voteKey(to raft.ServerAddress) streamKey { return streamKey{parseTarget(string(to)), forVotes} }

// pingVotes pings the stream that the next vote would take, which is the one that raft's pool has got back last.
func (r *RaftTransport) pingVotes(to raft.ServerAddress) {
	_ = r.NetworkTransport.AppendEntries("", to, newRaftPing(), &raft.AppendEntriesResponse{}) // A failure closes it.
}

// voteLayer watches the streams of raft.NetworkTransport, which keeps them from one election to the next.
type voteLayer struct {
	*raftLayer
	r *RaftTransport
}

// Dial returns a stream that closes unless it answers pings. A closed stream stays in raft's pool, where
// onVoteStream passes over it.
func (l voteLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := l.raftLayer.Dial(address, timeout)
	if s, ok := conn.(*stream); ok {
		l.r.kept.watch(s, voteKey(address), func() { l.r.pingVotes(address) }, func() { _ = s.Close() })
	}
	return conn, err
}

// Accept returns a stream that closes when its dialer has abandoned it.
func (l voteLayer) Accept() (net.Conn, error) {
	conn, err := l.raftLayer.Accept()
	if s, ok := conn.(*stream); ok {
		s.watch(s.closeIfAbandoned)
	}
	return conn, err
}
