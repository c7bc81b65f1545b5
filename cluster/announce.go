package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/addrbook"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// announcement is the request of methodAnnounce, by which a node publishes its addresses.
type announcement struct {
	Member fsm.Member `json:"member"`
	Stamp  int64      `json:"stamp"` // see addrbook.Entry.Stamp
	// Joining is set if the sender has no evidence that its membership was ever committed.
	Joining bool `json:"joining,omitempty"`
}

type announceResponse struct {
	Book BookState `json:"book"`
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
func (n *Node) AnnounceTo(raftAddr string) {
	select {
	case n.hints <- raftAddr:
	default: // the queue is full
	}
}

// announceToAll tries every known address of every member: the address book finds those that have moved, and the log
// finds those that have moved back. It returns false if an address was skipped because an earlier announcement to it is
// still in flight.
func (r *reconciler) announceToAll(servers []raft.Server) (all bool) {
	all = true
	n := r.n
	tried := map[string]bool{n.cfg.RaftAddr: true, "": true}
	for _, s := range servers { // Another member may have taken over this node's former address.
		m, _ := n.machine.Member(string(s.ID))
		tried[addrbook.Placeholder(string(s.ID))] = true
		for _, addr := range []string{n.book.Resolve(s), m.RaftAddr, string(s.Address)} {
			if !tried[addr] {
				tried[addr] = true
				all = r.announce(addr) && all
			}
		}
	}
	return all
}

// announce sends this node's addresses to addr without waiting for the response. It returns false if nothing was sent,
// usually because an announcement to addr is already in flight.
func (r *reconciler) announce(addr string) bool {
	n := r.n
	if r.inflight[addr] || len(r.inflight) == cap(r.results) {
		return false
	}
	body, err := json.Marshal(announcement{n.Self(), r.stamp, !n.wasMember()})
	if err != nil {
		n.log.Error("failed to announce this node's address", "err", err)
		return false
	}
	r.inflight[addr] = true
	deadline := n.cfg.Clock.Now().Add(callTimeout)
	n.cfg.Peers.Go(transport.Target{Addr: addr}, methodAnnounce, body, deadline, func(resp []byte, peer transport.Identity, err error) {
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
	n := r.n
	if a.err != nil {
		r.handleError(a)
		return
	}
	if _, in := n.server(a.peer.NodeID); in {
		n.book.Set(a.peer.NodeID, a.addr) // it has authenticated at that address
	}
	delete(a.resp.Book.Nodes, a.peer.NodeID) // first-hand knowledge beats gossip
	n.book.Merge(n.cfg.NodeID, a.resp.Book)
	if a.resp.NotMember && !n.removed.Load() {
		r.handleNotMember()
	}
}

// handleError warns if a member refuses this node, because only an operator can fix that.
func (r *reconciler) handleError(a announceResult) {
	n := r.n
	if errors.Is(a.err, transport.ErrCopy) {
		n.fatal(&CopyError{Why: a.err.Error()})
		return
	}
	now := n.cfg.Clock.Now()
	if !errors.Is(a.err, transport.ErrRefused) || errors.Is(a.err, transport.ErrStarting) || !r.refusalLoggedAt.IsZero() && now.Sub(r.refusalLoggedAt) < refusalLogPeriod {
		n.log.Debug("failed to announce this node's address", "to", a.addr, "err", a.err)
		return
	}
	r.refusalLoggedAt = now
	n.log.Warn("another node refuses this one", "at", a.addr, "err", a.err)
}

// checkPeerPort refuses a joining node whose secret or certificate differs from the cluster's, since it would never
// receive the log. A node that is merely unreachable passes, because it may be up in a moment.
func (n *Node) checkPeerPort(ctx context.Context, m fsm.Member) error {
	ctx, cancel := context.WithTimeout(ctx, aliveWithin)
	defer cancel()
	_, err := n.call(ctx, transport.Target{NodeID: m.ID, Addr: m.RaftAddr}, methodProbe, nil)
	if errors.Is(err, transport.ErrAuth) {
		return fmt.Errorf("%w: the cluster can't reach the peer port of %s: %w", ErrRefusedOp, m.ID, err)
	}
	return nil
}

// handleNotMember acts on a confirmed leader's statement that this node is not a member. That proves a removal only if
// the membership was once committed. Otherwise the leader that began the join may have failed before committing it, and
// leaders of older builds do not complete such a join, so the node gives the operator time to retry.
func (r *reconciler) handleNotMember() {
	n := r.n
	now := n.cfg.Clock.Now()
	if r.notMemberSince.IsZero() {
		r.notMemberSince = now
	}
	_, in := n.server(n.cfg.NodeID)
	if n.wasMember() || !in || now.Sub(r.notMemberSince) > joinTimeout {
		n.becomeRemoved()
	}
}

// wasMember reports whether this process or an earlier one has seen this node's member record in the log.
func (n *Node) wasMember() bool {
	_, recorded := n.machine.Member(n.cfg.NodeID)
	return recorded || n.book.WasMember()
}

// joinLost reports whether the sender's join was begun by a leader that was deposed before committing it.
func (n *Node) joinLost(a announcement) bool {
	_, recorded := n.machine.Member(a.Member.ID)
	return a.Joining && !recorded && !n.machine.Retired(a.Member.Instance) && !n.machine.Retired(unknownInstance(a.Member.ID))
}

// unknownInstance stands for the data directory of a node that was removed before its member record was logged.
func unknownInstance(id string) string { return "unknown:" + id }

func (n *Node) handleAnnounce(peer transport.Identity, body []byte) ([]byte, error) {
	var a announcement
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, err
	}
	if a.Member.ID != peer.NodeID {
		return nil, fmt.Errorf("%w: node %s announced itself as %s", ErrRefusedOp, peer.NodeID, a.Member.ID)
	}
	// The process at a node's address counts as the original, so a copy must not get to change that address.
	if known := n.book.Addr(peer.NodeID); known != "" && known != a.Member.RaftAddr && !n.isOriginal(peer) {
		return nil, errOtherProcess
	}
	_, in := n.server(a.Member.ID)
	if in {
		n.book.SetAnnounced(a.Member.ID, a.Member.RaftAddr, a.Stamp)
	}
	if n.Leading() && (in || n.joinLost(a)) {
		if err := n.admitAnnounced(a); err != nil {
			return nil, err
		}
	}
	// Only a leader confirmed by a quorum can be sure that a node is not a member, and only after the member record is
	// gone: an uncommitted removal may still be rolled back.
	_, recorded := n.machine.Member(a.Member.ID)
	gone := !in && !recorded && n.Leading() && n.ConfirmRead() == nil
	return json.Marshal(announceResponse{Book: n.book.State(), NotMember: gone})
}

func (n *Node) admitAnnounced(a announcement) error {
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	if err := n.lockMembership(ctx); err != nil {
		return err
	}
	defer n.unlockMembership()
	if _, in := n.server(a.Member.ID); !in && !n.joinLost(a) {
		return nil // removed while waiting for the lock
	}
	return n.addNonvoter(ctx, a.Member)
}
