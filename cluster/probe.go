package cluster

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/logclock"
	"github.com/redoubtdb/redoubt/transport"
)

// probeRequest encodes a probe that requests a promise of the given length, or none for zero. The first version sends
// an empty body, and treats every probe as a request for Profile.VotePromise.
func probeRequest(promise time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(promise/time.Millisecond))
}

// probeResponse is encoded as five little-endian u64: term, last log index, applied index, milliseconds since the last
// contact with the leader, and the wall clock in milliseconds. The vote promise counts from that contact.
type probeResponse struct {
	term, lastIndex, applied uint64
	contactAge               time.Duration
	wallMillis               int64
}

const probeBytes = 40

func (p probeResponse) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, p.term)
	dst = binary.LittleEndian.AppendUint64(dst, p.lastIndex)
	dst = binary.LittleEndian.AppendUint64(dst, p.applied)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.contactAge/time.Millisecond))
	return binary.LittleEndian.AppendUint64(dst, uint64(p.wallMillis))
}

func decodeProbe(b []byte) (probeResponse, error) {
	if len(b) != probeBytes {
		return probeResponse{}, errMalformed
	}
	return probeResponse{
		term:       binary.LittleEndian.Uint64(b),
		lastIndex:  binary.LittleEndian.Uint64(b[8:]),
		applied:    binary.LittleEndian.Uint64(b[16:]),
		contactAge: time.Duration(binary.LittleEndian.Uint64(b[24:])) * time.Millisecond,
		wallMillis: int64(binary.LittleEndian.Uint64(b[32:])),
	}, nil
}

// noContact is the contact age reported to a node that is not this node's leader. It promises nothing.
const noContact = time.Hour

// handleProbe runs on the transport's goroutine, so it never waits for Raft. It gives this node's leader the requested
// vote promise. The probe is itself a contact, so the contact age is zero, or the amount by which the promise falls
// short.
func (n *Node) handleProbe(peer transport.Identity, req, dst []byte) ([]byte, error) {
	before := n.leadership()
	p := probeResponse{term: before.term, contactAge: noContact}
	if !n.rollback.Load().guard.MayFollow(peer.NodeID, before.term) {
		p.term = 0 // An old copy has forgotten later terms, so it confirms no leader.
	} else if before.id != "" && string(before.id) == peer.NodeID {
		short := n.givePromise(req)
		if n.leadership() == before { // otherwise this node may already be voting for another
			p.contactAge = short
		}
	}
	p.lastIndex, p.applied, p.wallMillis = n.raft.LastIndex(), n.logs.Durable(n.raft.AppliedIndex()), n.cfg.Clock.Now().UnixMilli()
	p.applied = n.applier.reached(p.applied)
	return p.append(dst), nil
}

// peerStatus keeps each peer's last responses to probes and status requests.
type peerStatus struct {
	mu     sync.Mutex
	probes map[string]probeRecord
	status map[string]statusRecord
}

type statusRecord struct {
	NodeStatus
	at time.Time
}

type probeRecord struct {
	probeResponse
	instance string // the responder's data directory; a node may rejoin with a new one
	clock    logclock.Range
	at       time.Time
	// commitAtSend is the local commit index when the probe was sent, which the peer must have applied to count as
	// caught up. In a busy cluster it would never reach a later one.
	commitAtSend uint64
	// rtt is the shortest recent round trip, which approximates the network delay without queueing.
	rtt time.Duration
}

func newPeerStatus() *peerStatus {
	return &peerStatus{probes: make(map[string]probeRecord), status: make(map[string]statusRecord)}
}

// recordProbe stores the response to a probe, given the elapsed time and the commit index at which it was sent.
func (n *Node) recordProbe(peer transport.Identity, pr probeResponse, began time.Duration, commit uint64) {
	seen := probeRecord{pr, peer.Instance, n.peerClock(pr, began), n.cfg.Clock.Now(), commit, n.cfg.Clock.Elapsed() - began}
	p := n.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	if last, ok := p.probes[peer.NodeID]; ok {
		seen.rtt = min(seen.rtt, last.rtt+seen.at.Sub(last.at)/rttAging)
	}
	p.probes[peer.NodeID] = seen
}

func (p *peerStatus) get(id string) (probeRecord, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, ok := p.probes[id]
	return s, ok
}

func (p *peerStatus) recordStatus(st NodeStatus, at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status[st.ID] = statusRecord{st, at}
}

// lastKnown returns a peer's applied index from its most recent response of either kind.
func (p *peerStatus) lastKnown(id string) (applied uint64, at time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	st, reported := p.status[id]
	pr, probed := p.probes[id]
	if probed && (!reported || pr.at.After(st.at)) {
		return pr.applied, pr.at, true
	}
	return st.AppliedIndex, st.at, reported
}

func (p *peerStatus) drop(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.probes, id)
	delete(p.status, id)
}

// probePeers refreshes the other servers' progress in the background, for INFO, promotion and transfers.
func (n *Node) probePeers(servers []raft.Server) { n.probeEach(servers, func() {}) }

// probeAgeMax is the age from which the response of a server that has applied the whole log is refreshed.
const probeAgeMax = 700 * time.Millisecond

// refreshProbes is probePeers for periodic callers. It skips the servers that can have no progress to report.
func (n *Node) refreshProbes(servers []raft.Server) {
	now, term, last := n.cfg.Clock.Now(), n.raft.CurrentTerm(), n.raft.LastIndex()
	n.probePeers(slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool {
		seen, ok := n.peers.get(string(s.ID))
		return ok && seen.term == term && seen.applied == last && now.Sub(seen.at).Abs() < probeAgeMax
	}))
}

// probeEach probes the other servers in the background, and calls done once for each response or failure.
func (n *Node) probeEach(servers []raft.Server, done func()) {
	now, began, commit := n.cfg.Clock.Now(), n.cfg.Clock.Elapsed(), n.raft.CommitIndex()
	for s := range n.others(servers) {
		n.cfg.Peers.Go(n.target(s), methodProbe, probeRequest(0), now.Add(callTimeout), func(resp []byte, peer transport.Identity, err error) {
			defer done()
			if err != nil {
				return
			}
			if pr, perr := decodeProbe(resp); perr == nil {
				n.recordProbe(peer, pr, began, commit)
			}
		})
	}
}

// probeAll probes the other nodes and waits up to Profile.Suspicion for them. Decisions based on reachability start
// with it, because a new leader's information is stale or missing.
func (n *Node) probeAll(ctx context.Context) { n.probeAllWithin(ctx, n.cfg.Profile.Suspicion) }

func (n *Node) probeAllWithin(ctx context.Context, limit time.Duration) {
	servers := n.configuration().Servers
	answered := make(chan struct{}, len(servers))
	n.probeEach(servers, func() { answered <- struct{}{} })
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for range n.others(servers) {
		select {
		case <-answered:
		case <-timeout.C:
			return
		case <-ctx.Done():
			return
		case <-n.closing:
			return
		}
	}
}

const (
	// networkDelayMin is the round trip from which overlapping entries and read-index rounds saves more time than
	// their smaller batches cost.
	networkDelayMin = time.Millisecond
	// rttAging lets the shortest known round trip grow by a millisecond every five seconds, because routes change.
	rttAging = 5000
)

// measureNetwork derives networkDelay from the leader's probes and sets the pipeline depth to match. Nearby followers
// get a shallow pipeline, so that one that falls behind syncs several entries at once.
func (n *Node) measureNetwork(servers []raft.Server) {
	var rtts []time.Duration
	for _, s := range servers {
		if seen, ok := n.peers.get(string(s.ID)); ok && s.Suffrage == raft.Voter && n.alive(string(s.ID)) {
			rtts = append(rtts, seen.rtt)
		}
	}
	slices.Sort(rtts)
	rtt, depth := time.Duration(0), raft.DefaultMaxRPCsInFlight
	if need := countVoters(servers) / 2; need > 0 && need <= len(rtts) && rtts[need-1] >= networkDelayMin {
		rtt, depth = rtts[need-1], 2*n.cfg.BatchInflight // each entry may be followed by a commit notification
	}
	n.quorumRTT.Store(int64(rtt))
	if t, ok := n.cfg.Transport.(interface{ SetPipelineDepth(int) }); ok {
		t.SetPipelineDepth(depth)
	}
}
