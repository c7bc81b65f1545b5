package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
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

// Request is one membership operation. Node is the ID of its subject; OpTransfer picks a target if it is empty.
// Member is the node that OpJoin adds.
type Request struct {
	Op     string     `json:"op"`
	Node   string     `json:"node,omitempty"`
	Member fsm.Member `json:"member"`
}

// Admin runs an operation on the leader, from any node, and returns once it is committed.
func (m *Manager) Admin(ctx context.Context, req Request) error {
	if m.host.Leading() {
		return m.AdminAsLeader(ctx, req)
	}
	leader, known := m.cfg.RPC.Leader()
	if !known {
		return command.ErrLeaderUnknown
	}
	return m.cfg.RPC.CallJSON(ctx, leader, peerrpc.MethodAdmin, req, nil)
}

// Call is the request of peerrpc.MethodAdmin.
type Call struct {
	Request
	// WantsFailure asks for a leadership.Failure as the response, in place of an error.
	WantsFailure bool `json:"wants_failure,omitempty"`
}

// HandleAdmin serves peerrpc.MethodAdmin. The response to a success is empty.
func (m *Manager) HandleAdmin(_ transport.Identity, body []byte) ([]byte, error) {
	var call Call
	if err := json.Unmarshal(body, &call); err != nil {
		return nil, err
	}
	err := m.adminForPeer(call.Request)
	if err != nil && call.WantsFailure {
		return json.Marshal(leadership.FailureOf(err))
	}
	return nil, err
}

func (m *Manager) adminForPeer(req Request) error {
	if !m.host.Leading() {
		return command.ErrNotLeader // never forward twice, or two nodes with stale leaders could loop
	}
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	return m.AdminAsLeader(ctx, req)
}

// AdminAsLeader is Admin without forwarding. It translates Raft's errors, because a client decides by the text whether
// to try again.
func (m *Manager) AdminAsLeader(ctx context.Context, req Request) error {
	if err := m.Lock(ctx); err != nil {
		return err
	}
	defer m.Unlock()
	m.cfg.Probes.All(ctx, m.cfg.Profile.Suspicion)
	_, err := api.OutcomeOf(m.perform(ctx, req))
	return err
}

func (m *Manager) perform(ctx context.Context, req Request) error {
	switch req.Op {
	case OpJoin:
		return m.join(ctx, req.Member)
	case OpRemove:
		return m.remove(ctx, req.Node)
	case OpPromote:
		return m.promote(ctx, req.Node)
	case OpDemote:
		return m.demote(ctx, req.Node)
	case OpTransfer:
		if req.Node == m.cfg.Self.ID {
			return m.host.ConfirmRead() // A leader that is cut off may have a successor already.
		}
		return m.cfg.Transfers.Transfer(ctx, req.Node)
	case OpDrain:
		return m.drain(ctx, req.Node, true)
	case OpUndrain:
		return m.drain(ctx, req.Node, false)
	}
	return fmt.Errorf("%w: unknown operation %q", api.ErrRefusedOp, req.Op)
}

// addNonvoter adds a node, which the reconciler promotes once it has caught up. For an existing member it only updates
// the addresses.
func (m *Manager) addNonvoter(ctx context.Context, rec fsm.Member) error {
	old, known := m.cfg.State.Member(rec.ID)
	if err := m.checkRecord(rec, old); err != nil {
		return err
	}
	if instance := m.instanceOf(rec.ID); instance != "" && instance != rec.Instance {
		return m.refuseOtherData(rec, old)
	}
	if err := m.cfg.Admission.CheckCapacity(rec); err != nil && !known {
		return fmt.Errorf("%w: %w", api.ErrRefusedOp, err)
	}
	if err := m.takeAddress(ctx, rec); err != nil {
		return err
	}
	if !known {
		if err := m.checkPeerPort(ctx, rec); err != nil {
			return err
		}
	}
	m.cfg.Book.Set(rec.ID, rec.RaftAddr)
	if s, in := m.cfg.Raft.Server(rec.ID); !in || string(s.Address) != rec.RaftAddr {
		if err := m.SetServer(s, in, rec); err != nil {
			return err
		}
	}
	// This goes by the record, because an attempt that an election has interrupted may have changed Raft's address.
	if known && old.RaftAddr != rec.RaftAddr {
		m.cfg.Logger.Info("a node moved", "member", rec.ID, "raft_addr", rec.RaftAddr)
	}
	return m.recordMember(rec)
}

// refuseOtherData tells a node that has a member's ID, but not its data, what to do. If the member runs elsewhere, the
// node's configuration is a copy of the member's, and removing that one would be the worst cure.
func (m *Manager) refuseOtherData(rec, old fsm.Member) error {
	runsElsewhere := old.RaftAddr != rec.RaftAddr && m.cfg.Probes.Alive(rec.ID)
	if rec.ID == m.cfg.Self.ID || runsElsewhere {
		return fmt.Errorf("%w: the node-id %s is taken by the member that runs at %s, which has other data; give the "+
			"joining node a node-id of its own, and empty the joining node's data directory",
			api.ErrRefusedOp, rec.ID, old.RespAddr)
	}
	return fmt.Errorf("%w: node %s is a member with other data; if the joining node is to take its place, remove it "+
		"first (redoubt cluster remove %[2]s), or wait: the setting join and redoubt cluster join repeat the request, and "+
		"the member is replaced once it has been silent for %[3]s; if not, stop the joining node now, and give it a "+
		"node-id of its own and an empty data directory",
		api.ErrRefusedOp, rec.ID, replaceAfter)
}

// SetServer adds a non-voter, or changes the address of a server of either kind. It logs no record.
func (m *Manager) SetServer(old raft.Server, in bool, rec fsm.Member) error {
	id, addr := m.serverID(raft.ServerID(rec.ID)), raft.ServerAddress(rec.RaftAddr)
	if offered := rec.At(m.cfg.State.Level()).ServerID; !in && offered != "" {
		id = raft.ServerID(offered)
	}
	if in && old.Suffrage == raft.Voter {
		return m.wait(m.cfg.Changes().AddVoter(id, addr, 0, m.cfg.OpTimeout()))
	}
	return m.wait(m.cfg.Changes().AddNonvoter(id, addr, 0, m.cfg.OpTimeout()))
}

// recordMember logs a member's record, preserving the flags that operators have set.
func (m *Manager) recordMember(rec fsm.Member) error {
	old, known := m.cfg.State.Member(rec.ID)
	s, _ := m.cfg.Raft.Server(rec.ID)
	if serverid.IsPlain(m.serverID(s.ID)) { // The node has offered an id that was not taken.
		rec.ServerID = ""
	}
	// Only its first record can make a node a standby, and only before it votes. From then on an operator decides.
	joining := !known && s.Suffrage != raft.Voter
	newStandby := joining && m.joinsAsStandby(rec)
	rec.Standby = old.Standby || newStandby
	rec.Drained = old.Drained
	if rec = rec.At(m.cfg.State.Level()); rec == old {
		return nil
	}
	return m.logMember(rec)
}

// updateMember logs a change to a member's record.
func (m *Manager) updateMember(id string, edit func(*fsm.Member)) error {
	rec, ok := m.cfg.State.Member(id)
	if !ok {
		return fmt.Errorf("%w: %s", api.ErrNoSuchNode, id)
	}
	edit(&rec)
	return m.logMember(rec)
}

func (m *Manager) promote(ctx context.Context, id string) error {
	s, in := m.cfg.Raft.Server(id)
	if !in {
		return fmt.Errorf("%w: %s", api.ErrNoSuchNode, id)
	}
	if err := m.updateMember(id, func(rec *fsm.Member) { rec.Standby = false }); err != nil {
		return err
	}
	if s.Suffrage == raft.Voter {
		return nil
	}
	if !m.caughtUp(id) {
		return fmt.Errorf("%w: node %s has not caught up; it will be promoted automatically once it has",
			api.ErrRefusedOp, id)
	}
	return m.giveVote(ctx, s)
}

// giveVote makes a non-voter a voter, if it answers now. Its last probe may be two seconds old, and a dead voter may
// cost the cluster its majority, and with it the power to undo the promotion.
func (m *Manager) giveVote(ctx context.Context, s raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, probe.AliveWithin)
	defer cancel()
	if _, err := m.cfg.RPC.Call(ctx, m.cfg.RPC.Target(s), peerrpc.MethodProbe, probe.Request(0)); err != nil {
		return fmt.Errorf("%w: node %s does not answer: %w", api.ErrRefusedOp, s.ID, err)
	}
	return m.wait(m.cfg.Changes().AddVoter(m.serverID(s.ID), s.Address, 0, m.cfg.OpTimeout()))
}

func (m *Manager) demote(ctx context.Context, id string) error {
	s, in := m.cfg.Raft.Server(id)
	if !in {
		return fmt.Errorf("%w: %s", api.ErrNoSuchNode, id)
	}
	if s.Suffrage != raft.Voter {
		return m.updateMember(id, func(rec *fsm.Member) { rec.Standby = true })
	}
	if err := m.checkQuorumWithout(ctx, id); err != nil {
		return err
	}
	if id == m.cfg.Self.ID {
		return m.transferThen(ctx, Request{Op: OpDemote, Node: id})
	}
	if err := m.updateMember(id, func(rec *fsm.Member) { rec.Standby = true }); err != nil {
		return err
	}
	return m.wait(m.cfg.Changes().DemoteVoter(m.serverID(s.ID), 0, m.cfg.OpTimeout()))
}

func (m *Manager) remove(ctx context.Context, id string) error {
	s, in := m.cfg.Raft.Server(id)
	if _, recorded := m.cfg.State.Member(id); !in && recorded {
		return m.forgetRemoved() // finish an interrupted removal
	}
	if !in {
		return fmt.Errorf("%w: %s", api.ErrNoSuchNode, id)
	}
	if s.Suffrage == raft.Voter {
		if err := m.checkQuorumWithout(ctx, id); err != nil {
			return err
		}
	}
	if id == m.cfg.Self.ID {
		return m.transferThen(ctx, Request{Op: OpRemove, Node: id})
	}
	undoDismissal := m.host.Dismiss(ctx, s)
	defer undoDismissal()
	gone, instance := m.cfg.RPC.Target(s), cmp.Or(m.instanceOf(id), unknownInstance(id))
	if err := m.wait(m.cfg.Changes().RemoveServer(m.serverID(s.ID), 0, m.cfg.OpTimeout())); err != nil {
		return err
	}
	// Forgetting a record retires its instance. Without one, the node's next announcement would pass for a lost join
	// and bring it back, just as the operator wipes it.
	if _, recorded := m.cfg.State.Member(id); !recorded {
		if err := m.logMember(fsm.Member{ID: id, RaftAddr: gone.Addr, Instance: instance}); err != nil {
			return err
		}
	}
	if err := m.host.Log(fsm.EntryForget, []byte(id)); err != nil {
		return err
	}
	m.cfg.Book.Delete(id)
	m.cfg.Probes.Drop(id)
	// If the node is unreachable now, it finds out when it next announces itself. So a silent one must not keep this
	// operation and those behind it waiting.
	ctx, cancel := context.WithTimeout(ctx, probe.AliveWithin)
	defer cancel()
	if _, err := m.cfg.RPC.Call(ctx, gone, peerrpc.MethodRemoved, nil); err != nil {
		m.cfg.Logger.Info("failed to notify a removed node", "removed", id, "err", err)
	}
	return nil
}

// transferThen transfers leadership and asks the new leader to run an operation on this node.
func (m *Manager) transferThen(ctx context.Context, req Request) error {
	if err := m.host.TransferLeadership(ctx, ""); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, api.AdminTimeout)
	defer cancel()
	var err error
	for {
		if leader, known := m.cfg.RPC.Leader(); known && !m.host.Leading() {
			if err = m.cfg.RPC.CallJSON(ctx, leader, peerrpc.MethodAdmin, req, nil); err == nil {
				return nil
			}
		}
		if !m.cfg.Life.Sleep(ctx, m.cfg.Profile.Suspicion/4) {
			return errors.Join(cmp.Or(ctx.Err(), command.ErrClosed), err)
		}
	}
}

// checkQuorumWithout refuses to give up a voter if no reachable quorum would remain. It probes afresh, because a node
// that has just died would still look alive.
func (m *Manager) checkQuorumWithout(ctx context.Context, id string) error {
	asked := m.cfg.Clock.Now()
	m.cfg.Probes.All(ctx, probe.AliveWithin)
	voters, alive := 0, 0
	for _, s := range m.cfg.Raft.Servers() {
		if s.Suffrage != raft.Voter || string(s.ID) == id {
			continue
		}
		voters++
		seen, ok := m.cfg.Probes.Get(string(s.ID))
		justAnswered := ok && !seen.At.Before(asked)
		if string(s.ID) == m.cfg.Self.ID || justAnswered {
			alive++
		}
	}
	switch {
	case voters == 0:
		return fmt.Errorf("%w: node %s is the last voter", api.ErrRefusedOp, id)
	case m.dataVoters(id) == 0 && !m.IsWitness(id):
		return fmt.Errorf("%w: without node %s only witnesses would vote, and no node could serve clients",
			api.ErrRefusedOp, id)
	case alive < voters/2+1:
		return fmt.Errorf("%w: without node %s only %d of %d voters would be reachable, which is not a majority",
			api.ErrRefusedOp, id, alive, voters)
	}
	return nil
}

// caughtUpEntries is how far behind a node may be and still count as caught up.
const caughtUpEntries = 64

func (m *Manager) caughtUp(id string) bool {
	s, ok := m.cfg.Probes.Get(id)
	rec, _ := m.cfg.State.Member(id)
	return ok && s.Instance == rec.Instance && m.cfg.Probes.Alive(id) && s.Applied+caughtUpEntries >= s.CommitAtSend &&
		s.Term == m.cfg.Raft.CurrentTerm()
}

func (m *Manager) drain(ctx context.Context, id string, on bool) error {
	if id == "" {
		id = m.cfg.Self.ID
	}
	if on && id == m.cfg.Self.ID {
		if _, ok := m.cfg.Transfers.BestTarget(); !ok {
			return fmt.Errorf("%w: no other voter could become the leader", api.ErrRefusedOp)
		}
	}
	if err := m.updateMember(id, func(rec *fsm.Member) { rec.Drained = on }); err != nil {
		return err
	}
	if on && id == m.cfg.Self.ID {
		return m.host.TransferLeadership(ctx, "")
	}
	return nil
}

// dataVoters counts the voters that are not witnesses, leaving out the node except.
func (m *Manager) dataVoters(except string) int {
	count := 0
	for _, s := range m.cfg.Raft.Servers() {
		if s.Suffrage == raft.Voter && string(s.ID) != except && !m.IsWitness(string(s.ID)) {
			count++
		}
	}
	return count
}
