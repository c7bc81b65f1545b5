package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/members/clones"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// announcement is the request of peerrpc.MethodAnnounce, by which a node publishes its addresses.
type announcement struct {
	Member fsm.Member `json:"member"`
	Stamp  int64      `json:"stamp"` // see addrbook.Entry.Stamp
	// Joining is set if the sender has no evidence that its membership was ever committed.
	Joining bool `json:"joining,omitempty"`
}

type announceResponse struct {
	Book addrbook.State `json:"book"`
	// NotMember is set if the responder is certain that the sender was removed.
	NotMember bool `json:"not_member"`
}

// announceResult is the response to an announcement, or its error.
type announceResult struct {
	addr string
	peer transport.Identity
	resp announceResponse
	err  error
}

const (
	// announcementsMax limits the announcements in flight.
	announcementsMax = 64
	hintsMax         = 16
	// refusalLogPeriod limits how often a refusal by another node is logged.
	refusalLogPeriod = 30 * time.Second
)

// AnnounceTo announces this node at a Raft address where the operator expects a member. It helps a node that cannot
// find its leader. The address is recorded if a member responds there.
func (m *Manager) AnnounceTo(raftAddr string) {
	select {
	case m.hints <- raftAddr:
	default: // the queue is full
	}
}

// announceToAll tries every known address of every member: the address book finds those that have moved, and the log
// finds those that have moved back. It returns false if an address was skipped because an earlier announcement to it is
// still in flight.
func (r *reconciler) announceToAll(servers []raft.Server) (all bool) {
	all = true
	tried := map[string]bool{r.addr: true, "": true}
	for _, s := range servers { // Another member may have taken over this node's former address.
		rec, _ := r.cfg.State.Member(string(s.ID))
		tried[addrbook.Placeholder(string(s.ID))] = true
		for _, addr := range []string{r.cfg.Book.Resolve(s), rec.RaftAddr, string(s.Address)} {
			if !tried[addr] {
				tried[addr] = true
				all = r.announce(addr) && all
			}
		}
	}
	return all
}

// tryLoggedAddrs looks for members at their addresses in the log, if they have announced others that the log has not
// taken over. A clone that is gone leaves such an address. On a follower that would slow down the next election, and
// a leader would take the member for unreachable.
func (r *reconciler) tryLoggedAddrs(servers []raft.Server, now time.Time) {
	if now.Sub(r.loggedTriedAt) < time.Second {
		return
	}
	r.loggedTriedAt = now
	known := r.cfg.Book.State().Nodes
	for s := range api.Others(servers, r.cfg.Self.ID) {
		e := known[string(s.ID)]
		useless := []string{"", e.Addr, r.addr, addrbook.Placeholder(string(s.ID))}
		if !slices.Contains(useless, e.Logged) {
			r.announce(e.Logged)
		}
	}
}

// announce sends this node's addresses to addr without waiting for the response. It returns false if nothing was sent,
// usually because an announcement to addr is already in flight.
func (r *reconciler) announce(addr string) bool {
	if r.inflight[addr] || len(r.inflight) == cap(r.results) {
		return false
	}
	body, err := json.Marshal(announcement{r.Self(), r.stamp, !r.wasMember()})
	if err != nil {
		r.cfg.Logger.Error("failed to announce this node's address", "err", err)
		return false
	}
	r.inflight[addr] = true
	deadline := r.cfg.Clock.Now().Add(peerrpc.Timeout)
	r.cfg.RPC.Go(transport.Target{Addr: addr}, peerrpc.MethodAnnounce, body, deadline,
		func(resp []byte, peer transport.Identity, err error) {
			a := announceResult{addr: addr, peer: peer, err: err}
			if err == nil {
				a.err = json.Unmarshal(resp, &a.resp)
			}
			r.results <- a // cannot block: the channel holds one result per announcement in flight
		})
	return true
}

// handleReply merges another node's response into the address book.
func (r *reconciler) handleReply(a announceResult) {
	if a.err != nil {
		r.handleError(a)
		return
	}
	if r.isServer(fsm.Member{ID: a.peer.NodeID, Instance: a.peer.Instance}) {
		r.cfg.Book.Set(a.peer.NodeID, a.addr) // it has authenticated at that address
	}
	delete(a.resp.Book.Nodes, a.peer.NodeID) // first-hand knowledge beats gossip
	r.cfg.Book.Merge(r.cfg.Self.ID, a.resp.Book)
	// A leader that runs on an old copy does not know the members that have joined since.
	if a.resp.NotMember && !r.removed.Load() && r.host.IsAhead(transport.Target{NodeID: a.peer.NodeID, Addr: a.addr}) {
		r.handleNotMember()
	}
}

// handleError warns if a member refuses this node, because only an operator can fix that.
func (r *reconciler) handleError(a announceResult) {
	if errors.Is(a.err, transport.ErrCopy) {
		r.host.Fail(&clones.CopyError{Why: a.err.Error()})
		return
	}
	if errors.Is(a.err, transport.ErrRetired) { // That member has applied this directory's removal.
		r.becomeRemoved()
		return
	}
	now := r.cfg.Clock.Now()
	refused := errors.Is(a.err, transport.ErrRefused) && !errors.Is(a.err, transport.ErrStarting)
	justLogged := !r.refusalLoggedAt.IsZero() && now.Sub(r.refusalLoggedAt) < refusalLogPeriod
	if !refused || justLogged {
		r.cfg.Logger.Debug("failed to announce this node's address", "to", a.addr, "err", a.err)
		return
	}
	r.refusalLoggedAt = now
	r.cfg.Logger.Warn("another node refuses this one", "at", a.addr, "err", a.err)
}

// checkPeerPort refuses a joining node whose secret, certificate or use of TLS differs from the cluster's, since it
// would never receive the log. One that is merely unreachable passes, because it may be up in a moment.
func (m *Manager) checkPeerPort(ctx context.Context, rec fsm.Member) error {
	ctx, cancel := context.WithTimeout(ctx, probe.AliveWithin)
	defer cancel()
	_, err := m.cfg.RPC.Call(ctx, transport.Target{NodeID: rec.ID, Addr: rec.RaftAddr}, peerrpc.MethodProbe, nil)
	if cure := transport.Cure(err); cure != "" {
		return fmt.Errorf("%w: the leader %s cannot talk to %s; %s", api.ErrRefusedOp, m.cfg.Self.ID, rec.ID, cure)
	}
	if errors.Is(err, transport.ErrAuth) || errors.Is(err, transport.ErrProtocol) {
		return fmt.Errorf("%w: the leader %s cannot use the peer port of %s, so compare their masterauth, node-tls, "+
			"tls-cert-file and tls-ca-cert-file; %[2]s reports: %[4]w", api.ErrRefusedOp, m.cfg.Self.ID, rec.ID, err)
	}
	return nil
}

// handleNotMember acts on a confirmed leader's statement that this node is not a member. That proves a removal only if
// the membership was once committed. Otherwise the leader that began the join may have failed before committing it, and
// leaders of older builds do not complete such a join, so the node gives the operator time to retry.
func (r *reconciler) handleNotMember() {
	now := r.cfg.Clock.Now()
	if r.notMemberSince.IsZero() {
		r.notMemberSince = now
	}
	_, in := r.cfg.Raft.Server(r.cfg.Self.ID)
	if r.wasMember() || !in || now.Sub(r.notMemberSince) > joinTimeout {
		r.becomeRemoved()
	}
}

// wasMember reports whether this process or an earlier one has seen this node's member record in the log.
func (m *Manager) wasMember() bool {
	rec, _ := m.cfg.State.Member(m.cfg.Self.ID)
	return rec.Instance == m.cfg.Self.Instance || m.cfg.Book.WasMember()
}

// joinLost reports whether the sender's join was begun by a leader that was deposed before committing it.
func (m *Manager) joinLost(a announcement) bool {
	return a.Joining && m.instanceOf(a.Member.ID) == "" && !m.cfg.State.Retired(a.Member.Instance) &&
		!m.cfg.State.Retired(unknownInstance(a.Member.ID))
}

// unknownInstance stands for the data directory of a node that was removed before its member record was logged.
func unknownInstance(id string) string { return "unknown:" + id }

// HandleAnnounce serves peerrpc.MethodAnnounce.
func (m *Manager) HandleAnnounce(peer transport.Identity, body []byte) ([]byte, error) {
	var a announcement
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, err
	}
	if a.Member.ID != peer.NodeID {
		return nil, fmt.Errorf("%w: node %s announced itself as %s", api.ErrRefusedOp, peer.NodeID, a.Member.ID)
	}
	in := m.isServer(a.Member)
	// The process at a node's address counts as the original, so a copy must not get to change that address.
	known := m.cfg.Book.Addr(peer.NodeID)
	if moves := in && known != "" && known != a.Member.RaftAddr; moves {
		if !m.cfg.Admission.IsOriginal(peer) { // This blocks.
			return nil, clones.ErrOtherProcess
		}
	}
	if in {
		m.cfg.Book.SetAnnounced(a.Member.ID, a.Member.RaftAddr, a.Stamp)
	}
	if belongs := in || m.joinLost(a); belongs && m.host.Leading() {
		if err := m.admitAnnounced(a); err != nil {
			return nil, err
		}
	}
	gone := m.confirmNotMember(a.Member)
	return json.Marshal(announceResponse{Book: m.cfg.Book.State(), NotMember: gone})
}

// confirmNotMember reports whether it is certain that a data directory is not a member. It may wait for a quorum.
func (m *Manager) confirmNotMember(node fsm.Member) bool {
	// While the member record is there, the removal may be uncommitted, and may still be rolled back.
	if rec, _ := m.cfg.State.Member(node.ID); m.isServer(node) || rec.Instance == node.Instance {
		return false
	}
	// Only a leader that a quorum confirms knows all members.
	if !m.host.Leading() {
		return false
	}
	return m.host.ConfirmRead() == nil
}

func (m *Manager) admitAnnounced(a announcement) error {
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	if err := m.Lock(ctx); err != nil {
		return err
	}
	defer m.Unlock()
	if !m.isServer(a.Member) && !m.joinLost(a) {
		return nil // removed while waiting for the lock
	}
	return m.addNonvoter(ctx, a.Member)
}
