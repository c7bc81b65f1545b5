package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/admission"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// The membership operations, under the names that operators use.
const (
	OpJoin     = "join"
	OpRemove   = "remove"
	OpPromote  = "promote"
	OpDemote   = "demote"
	OpTransfer = "transfer-leader"
	OpDrain    = "drain"
	OpUndrain  = "undrain"
)

// AdminRequest is one membership operation. Node is the ID of its subject; OpTransfer picks a target if it is empty.
// Member is the node that OpJoin adds.
type AdminRequest struct {
	Op     string     `json:"op"`
	Node   string     `json:"node,omitempty"`
	Member fsm.Member `json:"member"`
}

// Admin runs an operation on the leader, from any node, and returns once it is committed.
func (n *Node) Admin(ctx context.Context, req AdminRequest) error {
	if n.Leading() {
		_, err := outcomeOf(n.adminAsLeader(ctx, req))
		return err
	}
	leader, known := n.leaderTarget()
	if !known {
		return command.ErrLeaderUnknown
	}
	return n.callJSON(ctx, leader, methodAdmin, req, nil)
}

func (n *Node) handleAdmin(_ transport.Identity, body []byte) ([]byte, error) {
	var req AdminRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	if !n.Leading() {
		return nil, command.ErrNotLeader // never forward twice, or two nodes with stale leaders could loop
	}
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	return nil, n.adminAsLeader(ctx, req)
}

const adminTimeout = 10 * time.Second

func (n *Node) adminAsLeader(ctx context.Context, req AdminRequest) error {
	if err := n.lockMembership(ctx); err != nil {
		return err
	}
	defer n.unlockMembership()
	n.probes.All(ctx, n.cfg.Profile.Suspicion)
	switch req.Op {
	case OpJoin:
		return n.addNonvoter(ctx, req.Member)
	case OpRemove:
		return n.remove(ctx, req.Node)
	case OpPromote:
		return n.promote(req.Node)
	case OpDemote:
		return n.demote(ctx, req.Node)
	case OpTransfer:
		return n.TransferLeadership(ctx, req.Node)
	case OpDrain:
		return n.drain(ctx, req.Node, true)
	case OpUndrain:
		return n.drain(ctx, req.Node, false)
	}
	return fmt.Errorf("%w: unknown operation %q", ErrRefusedOp, req.Op)
}

// lockMembership serializes membership operations. It honors ctx because the holder may be waiting for a commit.
func (n *Node) lockMembership(ctx context.Context) error {
	select {
	case n.membershipLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("another membership operation is in progress: %w", ctx.Err())
	case <-n.closing:
		return command.ErrClosed
	}
}

func (n *Node) tryLockMembership() bool { return trySignal(n.membershipLock) }

func (n *Node) unlockMembership() { <-n.membershipLock }

// others iterates over the servers except this node.
func (n *Node) others(servers []raft.Server) iter.Seq[raft.Server] {
	return func(yield func(raft.Server) bool) {
		for _, s := range servers {
			if string(s.ID) != n.cfg.NodeID && !yield(s) {
				return
			}
		}
	}
}

func (n *Node) server(id string) (raft.Server, bool) {
	for _, s := range n.configuration().Servers {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// addNonvoter adds a node, which the reconciler promotes once it has caught up. For an existing member it only updates
// the addresses.
func (n *Node) addNonvoter(ctx context.Context, m fsm.Member) error {
	if m.ID == "" || m.RaftAddr == "" || m.RespAddr == "" || m.Instance == "" {
		return fmt.Errorf("%w: a joining node must send its id, addresses and instance", ErrRefusedOp)
	}
	if err := n.levels.CheckMember(m); err != nil {
		return err
	}
	old, known := n.machine.Member(m.ID)
	if err := admission.CheckNames(m, old, n.cfg.NodeID); err != nil {
		return err
	}
	if known && old.Instance != m.Instance {
		return fmt.Errorf("%w: node %s is a member with other data; remove it first (redoubt cluster remove %s), then join again", ErrRefusedOp, m.ID, m.ID)
	}
	if err := n.capacity.CheckMember(m, n.machine.Memory()); err != nil && !known {
		return fmt.Errorf("%w: %w", ErrRefusedOp, err)
	}
	if err := n.takeAddress(ctx, m); err != nil {
		return err
	}
	if !known {
		if err := n.checkPeerPort(ctx, m); err != nil {
			return err
		}
	}
	n.book.Set(m.ID, m.RaftAddr)
	if s, in := n.server(m.ID); !in || string(s.Address) != m.RaftAddr {
		if err := n.setServer(s, in, m); err != nil {
			return err
		}
		if in {
			n.log.Info("a node moved", "member", m.ID, "raft_addr", m.RaftAddr)
		}
	}
	return n.recordMember(m)
}

// setServer adds a non-voter, or changes the address of a server of either kind.
func (n *Node) setServer(old raft.Server, in bool, m fsm.Member) error {
	id, addr := raft.ServerID(m.ID), raft.ServerAddress(m.RaftAddr)
	if in && old.Suffrage == raft.Voter {
		return n.wait(n.raft.AddVoter(id, addr, 0, n.opTimeout()))
	}
	return n.wait(n.raft.AddNonvoter(id, addr, 0, n.opTimeout()))
}

// recordMember logs a member's record, preserving the flags that operators have set.
func (n *Node) recordMember(m fsm.Member) error {
	old, _ := n.machine.Member(m.ID)
	m.Drained, m.Standby = old.Drained, old.Standby
	if m = m.At(n.machine.Level()); m == old {
		return nil
	}
	return n.applyJSON(fsm.EntryMember, m)
}

// updateMember logs a change to a member's record.
func (n *Node) updateMember(id string, edit func(*fsm.Member)) error {
	m, ok := n.machine.Member(id)
	if !ok {
		return fmt.Errorf("%w: %s", ErrNoSuchNode, id)
	}
	edit(&m)
	return n.applyJSON(fsm.EntryMember, m)
}

func (n *Node) promote(id string) error {
	s, in := n.server(id)
	if !in {
		return fmt.Errorf("%w: %s", ErrNoSuchNode, id)
	}
	if err := n.updateMember(id, func(m *fsm.Member) { m.Standby = false }); err != nil {
		return err
	}
	if s.Suffrage == raft.Voter {
		return nil
	}
	if !n.caughtUp(id) {
		return fmt.Errorf("%w: node %s has not caught up; it will be promoted automatically once it has", ErrRefusedOp, id)
	}
	return n.wait(n.raft.AddVoter(s.ID, s.Address, 0, n.opTimeout()))
}

func (n *Node) demote(ctx context.Context, id string) error {
	s, in := n.server(id)
	if !in {
		return fmt.Errorf("%w: %s", ErrNoSuchNode, id)
	}
	if s.Suffrage != raft.Voter {
		return n.updateMember(id, func(m *fsm.Member) { m.Standby = true })
	}
	if err := n.checkQuorumWithout(ctx, id); err != nil {
		return err
	}
	if id == n.cfg.NodeID {
		return n.transferThen(ctx, AdminRequest{Op: OpDemote, Node: id})
	}
	if err := n.updateMember(id, func(m *fsm.Member) { m.Standby = true }); err != nil {
		return err
	}
	return n.wait(n.raft.DemoteVoter(s.ID, 0, n.opTimeout()))
}

func (n *Node) remove(ctx context.Context, id string) error {
	s, in := n.server(id)
	if _, recorded := n.machine.Member(id); !in && recorded {
		return n.forgetRemoved() // finish an interrupted removal
	}
	if !in {
		return fmt.Errorf("%w: %s", ErrNoSuchNode, id)
	}
	if s.Suffrage == raft.Voter {
		if err := n.checkQuorumWithout(ctx, id); err != nil {
			return err
		}
	}
	if id == n.cfg.NodeID {
		return n.transferThen(ctx, AdminRequest{Op: OpRemove, Node: id})
	}
	gone := n.target(s)
	if err := n.wait(n.raft.RemoveServer(s.ID, 0, n.opTimeout())); err != nil {
		return err
	}
	// Forgetting a record retires its instance. Without one, the node's next announcement would pass for a lost join
	// and bring it back, just as the operator wipes it.
	if _, recorded := n.machine.Member(id); !recorded {
		if err := n.applyJSON(fsm.EntryMember, fsm.Member{ID: id, RaftAddr: gone.Addr, Instance: unknownInstance(id)}); err != nil {
			return err
		}
	}
	if err := n.applyRaw(fsm.EntryForget, []byte(id), n.LogTime()); err != nil {
		return err
	}
	n.book.Delete(id)
	n.probes.Drop(id)
	// If the node is unreachable now, it finds out when it next announces itself.
	if _, err := n.call(ctx, gone, methodRemoved, nil); err != nil {
		n.log.Info("failed to notify a removed node", "removed", id, "err", err)
	}
	return nil
}

// transferThen transfers leadership and asks the new leader to run an operation on this node.
func (n *Node) transferThen(ctx context.Context, req AdminRequest) error {
	if err := n.TransferLeadership(ctx, ""); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	var err error
	for {
		if leader, known := n.leaderTarget(); known && !n.Leading() {
			if err = n.callJSON(ctx, leader, methodAdmin, req, nil); err == nil {
				return nil
			}
		}
		if !n.sleep(ctx, n.cfg.Profile.Suspicion/4) {
			return errors.Join(cmp.Or(ctx.Err(), command.ErrClosed), err)
		}
	}
}

// checkQuorumWithout refuses to give up a voter if no reachable quorum would remain. It probes afresh, because a node
// that has just died would still look alive.
func (n *Node) checkQuorumWithout(ctx context.Context, id string) error {
	asked := n.cfg.Clock.Now()
	n.probes.All(ctx, aliveWithin)
	voters, alive := 0, 0
	for _, s := range n.configuration().Servers {
		if s.Suffrage != raft.Voter || string(s.ID) == id {
			continue
		}
		voters++
		seen, ok := n.probes.Get(string(s.ID))
		if string(s.ID) == n.cfg.NodeID || ok && !seen.At.Before(asked) {
			alive++
		}
	}
	switch {
	case voters == 0:
		return fmt.Errorf("%w: node %s is the last voter", ErrRefusedOp, id)
	case n.dataVoters(id) == 0 && !n.isWitness(id):
		return fmt.Errorf("%w: without node %s only witnesses would vote, and no node could serve clients", ErrRefusedOp, id)
	case alive < voters/2+1:
		return fmt.Errorf("%w: without node %s only %d of %d voters would be reachable, which is not a majority", ErrRefusedOp, id, alive, voters)
	}
	return nil
}

// aliveWithin is how recently a node must have responded to count as reachable.
const aliveWithin = 2 * time.Second

func (n *Node) alive(id string) bool {
	s, ok := n.probes.Get(id)
	return ok && n.cfg.Clock.Now().Sub(s.At) < max(aliveWithin, 2*n.cfg.Profile.Heartbeat)
}

// caughtUpEntries is how far behind a node may be and still count as caught up.
const caughtUpEntries = 64

func (n *Node) caughtUp(id string) bool {
	s, ok := n.probes.Get(id)
	m, _ := n.machine.Member(id)
	return ok && s.Instance == m.Instance && n.alive(id) && s.Applied+caughtUpEntries >= s.CommitAtSend && s.Term == n.raft.CurrentTerm()
}

func (n *Node) drain(ctx context.Context, id string, on bool) error {
	if id == "" {
		id = n.cfg.NodeID
	}
	if on && id == n.cfg.NodeID {
		if _, ok := n.chooseTarget("", nil); !ok {
			return fmt.Errorf("%w: no other voter could become the leader", ErrRefusedOp)
		}
	}
	if err := n.updateMember(id, func(m *fsm.Member) { m.Drained = on }); err != nil {
		return err
	}
	if on && id == n.cfg.NodeID {
		return n.TransferLeadership(ctx, "")
	}
	return nil
}
