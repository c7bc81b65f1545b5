package cluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// votePromise is the basis of lease reads: at its leader's request, a voter helps elect no other node for a while. It
// is enforced outside Raft, by delaying outgoing vote requests and granted votes. Raft raises its term before sending
// either, so a promise made in the old term is always seen in time, and none is made in the new term.
type votePromise struct {
	start time.Time
	until atomic.Int64 // relative to start
}

func (p *votePromise) give(d time.Duration) {
	until := int64(time.Since(p.start) + d)
	for {
		old := p.until.Load()
		if until <= old || p.until.CompareAndSwap(old, until) {
			return
		}
	}
}

// remaining returns how long the promise still lasts. It is not positive once the promise has expired.
func (p *votePromise) remaining() time.Duration {
	return time.Duration(p.until.Load()) - time.Since(p.start)
}

// awaitPromise waits until this node may elect another leader. It returns false if the node closes first.
func (n *Node) awaitPromise() bool {
	for left := n.promise.remaining(); left > 0; left = n.promise.remaining() {
		if !sleep(left, n.closing, nil) {
			return false
		}
	}
	return true
}

// givePromise makes the promise that the leader's probe requests, and returns by how much it falls short. It is capped
// at Profile.VotePromise, which is as long as startRaft waits after a restart.
func (n *Node) givePromise(req []byte) (short time.Duration) {
	most := n.cfg.Profile.VotePromise
	asked := most
	if len(req) == 4 {
		asked = time.Duration(binary.LittleEndian.Uint32(req)) * time.Millisecond
	}
	n.promise.give(min(asked, most))
	return max(asked-most, 0)
}

// RequestVote implements raft.Transport. After a TimeoutNow, Raft sets LeadershipTransfer, which makes voters disregard
// their leader. The flag is cleared if the TimeoutNow came from the local failure detector, so that voters decide for
// themselves.
func (t guardedTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.n.mayCampaign(id, ballotOf(args)) {
		return errUntrusted
	}
	req := *args
	req.LeadershipTransfer = args.LeadershipTransfer && t.n.transferTerm.Load() == args.Term
	if !req.LeadershipTransfer && !t.n.awaitPromise() {
		return command.ErrClosed
	}
	return t.peerTransport.RequestVote(id, target, &req, resp)
}

var errNotFromLeader = errors.New("the leadership transfer was not requested by this node's leader")

// checkTransfer only accepts a TimeoutNow from the current leader. Raft checks neither sender nor term, so a delayed
// one from a deposed leader could break the current leader's lease.
func (n *Node) checkTransfer(req *raft.TimeoutNowRequest) error {
	l := n.leadership()
	if l.id == "" || !bytes.Equal(req.ID, []byte(l.id)) {
		return errNotFromLeader
	}
	n.transferTerm.Store(l.term + 1)
	return nil
}

// interceptVote adapts an inbound vote request. Raft rejects it while it knows a leader, so the request is marked as a
// transfer if that leader is dead. A granted vote is withheld until the promise has expired and the candidate's process
// is verified.
func (n *Node) interceptVote(rpc raft.RPC, req *raft.RequestVoteRequest) raft.RPC {
	if req.LeadershipTransfer {
		return rpc // the leader has given up its lease
	}
	adapted := *req
	adapted.LeadershipTransfer = n.detector.leaderGone()
	if n.missedPromotion(req.ID, req.LastLogIndex, req.LastLogTerm) {
		adapted.ID = nil // Raft then skips its check of the configuration, and still records the vote by name.
	}
	rpc.Command = &adapted
	given, to := make(chan raft.RPCResponse, 1), rpc.RespChan
	rpc.RespChan = given
	n.spawn(func() {
		select {
		case a := <-given:
			if vote, ok := a.Response.(*raft.RequestVoteResponse); !ok || !vote.Granted || n.awaitPromise() && n.awaitProcess(string(req.ID)) {
				to <- a
			}
		case <-n.closing:
		}
	})
	return rpc
}

// missedPromotion reports whether a candidate is no voter in this node's configuration but has a newer log, which may
// have made it one. hashicorp/raft refuses such a candidate, so the two could never elect a leader even as a majority.
// Votes do not depend on the voter's configuration for safety (Raft thesis, section 4.1).
func (n *Node) missedPromotion(id []byte, lastIndex, lastTerm uint64) bool {
	if s, ok := n.server(string(id)); ok && s.Suffrage == raft.Voter {
		return false
	}
	return n.compareLog(lastIndex, lastTerm) > 0
}

// compareLog is positive if a log with the given last entry is more up to date than this node's, and zero if both are
// equally so (Raft thesis, section 3.6.1).
func (n *Node) compareLog(lastIndex, lastTerm uint64) int {
	index, term := n.lastEntry()
	return cmp.Or(cmp.Compare(lastTerm, term), cmp.Compare(lastIndex, index))
}

// answerPreVote responds in Raft's place if the leader is known to be dead, or if there is none and Raft would not
// accept the candidate. Otherwise it returns false.
func (n *Node) answerPreVote(rpc raft.RPC, req *raft.RequestPreVoteRequest) bool {
	promoted := n.missedPromotion(req.ID, req.LastLogIndex, req.LastLogTerm) && req.Term >= n.raft.CurrentTerm()
	granted := promoted || n.wouldElect(req)
	if granted && string(req.ID) < n.cfg.NodeID {
		n.detector.yield()
	}
	if !n.detector.leaderGone() && !(promoted && n.leadership().id == "") {
		return false
	}
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: n.rpcHeader(), Term: req.Term, Granted: granted && n.promise.remaining() <= 0}, nil)
	return true
}

// wouldElect applies Raft's rules for pre-votes, except the one about having a leader.
func (n *Node) wouldElect(req *raft.RequestPreVoteRequest) bool {
	candidate, ok := n.server(string(req.ID))
	return ok && candidate.Suffrage == raft.Voter && req.Term >= n.raft.CurrentTerm() &&
		n.compareLog(req.LastLogIndex, req.LastLogTerm) >= 0
}

// hashicorp/raft v1.7.3 identifies candidates and leaders by the address in their message headers (requestVote and
// requestPreVote). Two nodes that used the same address in turn could therefore both get this node's vote in one term.
// To prevent that, the address is replaced with a name derived from the node ID. A vote stored by an older build
// matches no such name, so it is not granted again.

// namePrefix contains a space, so that a name never equals an address stored by an older build.
const namePrefix = "node "

func setSenderName(h *raft.RPCHeader) {
	if len(h.ID) > 0 {
		h.Addr = append([]byte(namePrefix), h.ID...)
	}
}

var errNoVote = errors.New("this node cannot vote, because it is not in its own configuration")

// identifySender replaces the sender's address in a message. It rejects vote requests if this node is not in its own
// configuration: Raft without a configuration votes for any candidate, and the sender has mistaken this node for a
// voter that used to have its address.
func (n *Node) identifySender(command any) error {
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		if len(c.Entries) == 0 && c.PrevLogEntry == 0 { // only on heartbeats, which are infrequent
			n.book.SetIfAbsent(string(c.ID), string(c.Addr)) // this is how a joining node finds its leader
		}
		setSenderName(&c.RPCHeader)
	case *raft.InstallSnapshotRequest:
		setSenderName(&c.RPCHeader)
	case *raft.RequestVoteRequest:
		setSenderName(&c.RPCHeader)
		return n.mayVote()
	case *raft.RequestPreVoteRequest:
		setSenderName(&c.RPCHeader)
		return n.mayVote()
	}
	return nil
}

func (n *Node) mayVote() error {
	if !n.inConfiguration(n.configuration().Servers) {
		return errNoVote
	}
	return nil
}
