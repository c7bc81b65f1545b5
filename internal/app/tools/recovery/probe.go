package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// probeTimeout is how long a member may take to answer before it counts as gone.
const probeTimeout = 5 * time.Second

// probeResult is the result of probing a member.
type probeResult struct {
	alive     bool   // it runs and, as far as is known, is in this cluster
	refuses   bool   // it answers, but does not tell its status
	clusterID string // empty if unknown
	// status is what a member that is alive says of itself. It is zero if it does not tell, and so hides no vote.
	status      cluster.MemberStatus
	term, index uint64
	text        string
	promisesAt  string // its client address, if it answers there
}

// probeMembers probes all other members and records any reasons against a recovery.
func probeMembers(ctx context.Context, a *clusterclient.Admin, s *Survivor) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	found := make([]probeResult, len(s.Members))
	var asked sync.WaitGroup
	for i := range s.Members {
		// A recovered copy would replace a running shard in the eyes of the others, so its own addresses count too.
		if m := &s.Members[i]; m.ID != s.NodeID || s.Shard != "" {
			asked.Go(func() { found[i] = probeMember(ctx, a, m, s.ClusterID) })
		}
	}
	asked.Wait()
	s.checkSafety(found)
}

// checkSafety records a problem if the recovery would split the cluster or abandon data that another member has.
func (s *Survivor) checkSafety(found []probeResult) {
	var voters []voter
	for i, p := range found {
		m := &s.Members[i]
		if m.ID == s.NodeID {
			m.Now = "this directory"
			if p.alive {
				s.addProblem("node %s is running, so this directory is a copy; recovering it would replace that shard", m.ID)
			}
			continue
		}
		m.Now = p.text
		if p.promisesAt != "" && p.clusterID == s.ClusterID {
			s.running = append(s.running, participant{id: m.ID, addr: p.promisesAt})
		}
		switch {
		case p.refuses:
			s.addProblem("%s %s; %s", m.ID, p.text, forceHint)
		case cluster.Supersedes(p.clusterID, s.ClusterID):
			s.addProblem("the cluster was recovered on %s already: start this node with --rejoin", m.ID)
		case p.alive && p.term > s.Term, p.alive && p.index > s.LastIndex:
			s.addProblem("%s has more than this directory (term %d, last entry %d): recover from its directory", m.ID, p.term, p.index)
		}
		if p.alive && !isOtherDirectory(p.status, m.instance) && canVote(p.status, m.Voter) {
			voters = append(voters, voter{m.ID, p.status.Forked})
		}
	}
	votes := mostVotes(voters)
	allies := mostVotes(slices.DeleteFunc(voters, func(v voter) bool { return slices.Contains(v.forked, s.NodeID) }))
	quorum := s.voters()/2 + 1
	switch {
	case s.self == nil:
		s.addProblem("node %s is not a member of its cluster: it was removed, or had not joined yet", s.NodeID)
	case s.Shard != "" && s.voters() == 1 && s.self.Suffrage == raft.Voter:
		// The node could start by itself, but its directory may be an old copy, and only a recovery fences it.
	case s.voters() == 1 && len(s.Members) == 1 && !s.interrupted:
		s.addProblem("node %s is the only node of its cluster and needs no recovery; just start it", s.NodeID)
	case len(votes) >= quorum:
		s.addProblem("%s answer, a majority of the %d voters: the cluster is not lost; start this node", strings.Join(votes, " and "), s.voters())
	case canVote(cluster.MemberStatus{OldCopy: s.oldCopy, Awaits: s.awaits}, s.self.Suffrage == raft.Voter) && len(allies)+1 >= quorum:
		s.addProblem("%s and this node are a majority of the %d voters: start this node", strings.Join(allies, " and "), s.voters())
	}
}

func probeMember(ctx context.Context, a *clusterclient.Admin, m *lostMember, clusterID string) probeResult {
	if err := a.Options.CheckNameServer(ctx, slices.Concat(m.respAddrs, m.raftAddrs)); err != nil {
		return probeResult{text: "may still run, but the name server does not answer: " + err.Error()}
	}
	for _, addr := range m.respAddrs {
		if addr == "" {
			continue
		}
		if p, answered := probeClientPort(ctx, a, addr, m.ID, clusterID); answered {
			return p
		}
	}
	for _, addr := range m.raftAddrs {
		if addr != "" && a.Options.PortIsOpen(ctx, addr) {
			return probeResult{alive: true, text: "its peer port is open, but its status is unknown"}
		}
	}
	return probeResult{text: "does not answer"}
}

// probeClientPort probes a client address. It returns false if there is no answer or a different node answers.
func probeClientPort(ctx context.Context, a *clusterclient.Admin, addr, id, clusterID string) (p probeResult, answered bool) {
	st, err := a.Status(ctx, addr)
	_, refused := errors.AsType[*clusterclient.Refusal](err)
	switch {
	case refused || clusterclient.IsLockedOut(err):
		return probeResult{alive: true, refuses: true, text: "answers, but refuses to report its status: " + err.Error()}, true
	case err != nil, st.NodeID != id:
		return p, false
	case len(st.Members) == 0:
		return probeResult{text: "running, but has lost its data"}, true
	case st.ClusterID != clusterID && !cluster.Supersedes(clusterID, st.ClusterID):
		return probeResult{clusterID: st.ClusterID, text: "running in cluster " + st.ClusterID}, true
	}
	p = probeResult{alive: true, clusterID: st.ClusterID, term: st.Term, status: own(st), promisesAt: addr}
	if info, err := a.Info(ctx, addr, "raft"); err == nil {
		p.index, _ = strconv.ParseUint(info["raft_last_index"], 10, 64)
	}
	p.text = fmt.Sprintf("running, term %d, last entry %d", p.term, p.index)
	if p.status.Voter && !p.status.CanVote() {
		p.text += ", but cannot vote"
	}
	return p, true
}
