package election

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// promise is the basis of lease reads: at its leader's request, a voter helps elect no other node for a while. It
// is enforced outside Raft, by delaying outgoing vote requests and granted votes. Raft raises its term before sending
// either, so a promise made in the old term is always seen in time, and none is made in the new term.
type promise struct {
	start time.Time
	until atomic.Int64 // relative to start
}

func (p *promise) give(d time.Duration) {
	until := int64(time.Since(p.start) + d)
	for {
		old := p.until.Load()
		if until <= old || p.until.CompareAndSwap(old, until) {
			return
		}
	}
}

// remaining returns how long the promise still lasts. It is not positive once the promise has expired.
func (p *promise) remaining() time.Duration {
	return time.Duration(p.until.Load()) - time.Since(p.start)
}

// awaitPromise waits until this node may elect another leader. It returns false if the node closes first.
func (v *Voter) awaitPromise() bool {
	for left := v.promise.remaining(); left > 0; left = v.promise.remaining() {
		if !lifecycle.Sleep(left, v.cfg.Life.Closing(), nil) {
			return false
		}
	}
	return true
}

// GivePromise makes the promise that the leader's probe requests, and returns by how much it falls short. It is capped
// at Profile.VotePromise, which is as long as the node waits after a restart.
func (v *Voter) GivePromise(req []byte) (short time.Duration) {
	most := v.cfg.Profile.VotePromise
	asked := most
	if len(req) == 4 {
		asked = time.Duration(binary.LittleEndian.Uint32(req)) * time.Millisecond
	}
	v.promise.give(min(asked, most))
	return max(asked-most, 0)
}

var (
	errNotFromLeader = errors.New("the leadership transfer was not requested by this node's leader")
	errOtherTerm     = errors.New("the leadership transfer was requested in another term")
)

// transferTermPrefix begins the address field of a TimeoutNow that names its term. Raft's message has no field for a
// term, and no release reads its address. The space keeps the prefix from being the beginning of an address.
const transferTermPrefix = "term "

// NameTerm returns a TimeoutNow that is valid only in a term, in which the sender must have given up its lease.
func NameTerm(args *raft.TimeoutNowRequest, term uint64) *raft.TimeoutNowRequest {
	req := *args
	req.Addr = strconv.AppendUint([]byte(transferTermPrefix), term, 10)
	return &req
}

// CheckTransfer only accepts a TimeoutNow that the current leader has sent in the current term. The votes that follow
// wait for no promise, which is safe only because the sender has given up its lease for that term. Raft checks neither
// sender nor term. So a delayed message could break the lease of a later term, which the same node may lead again.
func (v *Voter) CheckTransfer(req *raft.TimeoutNowRequest) error {
	l := v.cfg.Raft.Leadership()
	if l.ID == "" || serverid.Name(req.ID) != string(l.ID) {
		return errNotFromLeader
	}
	if string(req.Addr) != transferTermPrefix+strconv.FormatUint(l.Term, 10) {
		return errOtherTerm
	}
	v.transferTerm.Store(l.Term + 1)
	return nil
}

// InterceptVote adapts an inbound vote request. Raft rejects it while it knows a leader, so the request is marked as a
// transfer if that leader is dead. A granted vote is withheld until the promise has expired and the candidate's process
// is verified.
func (v *Voter) InterceptVote(rpc raft.RPC, req *raft.RequestVoteRequest) raft.RPC {
	if req.LeadershipTransfer {
		return rpc // the leader has given up its lease
	}
	adapted := *req
	adapted.LeadershipTransfer = v.detector.leaderGone()
	if v.missedPromotion(req.ID, req.LastLogIndex, req.LastLogTerm) {
		adapted.ID = nil // Raft then skips its check of the configuration, and still records the vote by name.
	}
	rpc.Command = &adapted
	to := rpc.RespChan
	given := make(chan raft.RPCResponse, 1)
	rpc.RespChan = given
	v.cfg.Life.Go(func() {
		select {
		case answer := <-given:
			v.sendVote(answer, serverid.Name(req.ID), to)
		case <-v.cfg.Life.Closing():
		}
	})
	return rpc
}

// sendVote passes Raft's answer on to a candidate. A refusal goes at once. A granted vote blocks twice, and is dropped
// if either wait fails, which the candidate takes for a lost message.
func (v *Voter) sendVote(answer raft.RPCResponse, candidate string, to chan<- raft.RPCResponse) {
	if vote, ok := answer.Response.(*raft.RequestVoteResponse); !ok || !vote.Granted {
		to <- answer
		return
	}
	// The old leader may serve reads by its lease until this node's promise has expired.
	if !v.awaitPromise() {
		return
	}
	// A copy of a member must not be elected beside the original.
	if !v.host.AwaitVerified(candidate) {
		return
	}
	to <- answer
}

// missedPromotion reports whether a candidate is no voter in this node's configuration but has a newer log, which may
// have made it one. hashicorp/raft refuses such a candidate, so the two could never elect a leader even as a majority.
// Votes do not depend on the voter's configuration for safety (Raft thesis, section 4.1).
func (v *Voter) missedPromotion(id []byte, lastIndex, lastTerm uint64) bool {
	if v.cfg.Raft.IsVoter(raft.ServerID(id)) {
		return false
	}
	return v.compareLog(lastIndex, lastTerm) > 0
}

// compareLog is positive if a log with the given last entry is more up to date than this node's, and zero if both are
// equally so (Raft thesis, section 3.6.1).
func (v *Voter) compareLog(lastIndex, lastTerm uint64) int {
	index, term := v.cfg.Raft.LastEntry()
	return cmp.Or(cmp.Compare(lastTerm, term), cmp.Compare(lastIndex, index))
}

// AnswerPreVote responds in Raft's place if the leader is known to be dead, or if there is none and Raft would not
// accept the candidate. Otherwise it returns false.
func (v *Voter) AnswerPreVote(rpc raft.RPC, req *raft.RequestPreVoteRequest) bool {
	promoted := v.missedPromotion(req.ID, req.LastLogIndex, req.LastLogTerm) && req.Term >= v.cfg.Raft.CurrentTerm()
	granted := promoted || v.wouldElect(req)
	if granted && serverid.Name(req.ID) < v.cfg.ID {
		v.detector.yield()
	}
	// Raft would refuse in two cases in which it should not: it still follows a dead leader, or it has no leader and
	// takes the candidate for a non-voter.
	followsDeadLeader := v.detector.leaderGone()
	mistakesCandidate := promoted && v.cfg.Raft.Leadership().ID == ""
	if !followsDeadLeader && !mistakesCandidate {
		return false
	}
	promiseExpired := v.promise.remaining() <= 0
	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: v.cfg.Header(), Term: req.Term, Granted: granted && promiseExpired}, nil)
	return true
}

// wouldElect applies Raft's rules for pre-votes, except the one about having a leader.
func (v *Voter) wouldElect(req *raft.RequestPreVoteRequest) bool {
	return v.cfg.Raft.IsVoter(raft.ServerID(req.ID)) && req.Term >= v.cfg.Raft.CurrentTerm() &&
		v.compareLog(req.LastLogIndex, req.LastLogTerm) >= 0
}

// PrepareRequest returns the vote request to send in place of Raft's, once this node's promise has expired. After a
// TimeoutNow, Raft sets LeadershipTransfer, which makes voters disregard their leader. The flag is cleared if the
// TimeoutNow came from the local failure detector, so that voters decide for themselves.
func (v *Voter) PrepareRequest(args *raft.RequestVoteRequest) (*raft.RequestVoteRequest, error) {
	req := *args
	req.LeadershipTransfer = args.LeadershipTransfer && v.transferTerm.Load() == args.Term
	if req.LeadershipTransfer { // The leader has given up its lease.
		return &req, nil
	}
	if !v.awaitPromise() {
		return nil, command.ErrClosed
	}
	return &req, nil
}
