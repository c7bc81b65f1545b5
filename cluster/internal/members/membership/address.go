package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft's configuration cannot hold an address twice. When a node takes over another member's address, because it
// replaces that member or the two have swapped, the other member gets a placeholder until it announces a new address.

// takeAddress frees rec's address if another member holds it in the configuration.
func (m *Manager) takeAddress(ctx context.Context, rec fsm.Member) error {
	for _, s := range m.cfg.Raft.Servers() {
		if string(s.ID) != rec.ID && string(s.Address) == rec.RaftAddr {
			return m.takeAddressFrom(ctx, s, rec)
		}
	}
	return nil
}

func (m *Manager) takeAddressFrom(ctx context.Context, owner raft.Server, rec fsm.Member) error {
	id := string(owner.ID)
	ask := func(id string) error {
		_, err := m.cfg.RPC.Call(ctx, transport.Target{NodeID: id, Addr: rec.RaftAddr}, peerrpc.MethodProbe, nil)
		return err
	}
	if rec.ID != m.cfg.Self.ID {
		if ask(id) == nil {
			return fmt.Errorf("%w: node %s answers at %s, the address that node %s advertises", api.ErrRefusedOp, id,
				rec.RaftAddr, rec.ID)
		}
		if err := ask(rec.ID); err != nil {
			return fmt.Errorf("%w: the address %s belongs to node %s, and node %s does not answer there: %w",
				api.ErrRefusedOp, rec.RaftAddr, id, rec.ID, err)
		}
	}
	m.cfg.Logger.Warn("a node has taken over another member's address", "member", rec.ID, "raft_addr", rec.RaftAddr,
		"previous_owner", id)
	if old, recorded := m.cfg.State.Member(id); recorded {
		old.RaftAddr = addrbook.Placeholder(id)
		if old.RespAddr == rec.RespAddr {
			old.RespAddr = ""
		}
		if err := m.logMember(old); err != nil {
			return err
		}
	}
	return m.SetServer(owner, true, fsm.Member{ID: id, RaftAddr: addrbook.Placeholder(id)})
}

// checkMove keeps a join from moving a member that still answers at its address. The clone of a node that was waiting
// to join asks for that, at the client port, where nothing tells it from the original.
func (m *Manager) checkMove(ctx context.Context, rec fsm.Member) error {
	from := m.cfg.Book.Addr(rec.ID)
	if from == "" || from == rec.RaftAddr {
		return nil
	}
	answersAt := func(addr string) bool {
		ctx, cancel := context.WithTimeout(ctx, probe.AliveWithin)
		defer cancel()
		_, err := m.cfg.RPC.Call(ctx, transport.Target{NodeID: rec.ID, Instance: rec.Instance, Addr: addr}, peerrpc.MethodProbe, nil)
		return err == nil
	}
	// One process may have both addresses. A second process fails the handshake (package clones).
	if rec.ID == m.cfg.Self.ID || answersAt(from) && !answersAt(rec.RaftAddr) {
		return fmt.Errorf("%w: node %s runs at %s; if the joining node is a copy of it, give that an empty data directory "+
			"and a node-id of its own", api.ErrRefusedOp, rec.ID, from)
	}
	return nil
}

// mayBeReplaced reports whether a voter has lost its address and has not answered since a given time, but does not
// count as unreachable yet. A promotion waits for that, or a node that was replaced within seconds would keep its vote.
func (m *Manager) mayBeReplaced(since time.Time) bool {
	return slices.ContainsFunc(m.cfg.Raft.Servers(), func(s raft.Server) bool {
		seen, _ := m.cfg.Probes.Get(string(s.ID))
		return isDisplacedVoter(s) && m.cfg.Probes.Alive(string(s.ID)) && seen.At.Before(since)
	})
}

func isDisplacedVoter(s raft.Server) bool {
	return s.Suffrage == raft.Voter && string(s.Address) == addrbook.Placeholder(string(s.ID))
}

// demoteReplaced demotes unreachable voters whose address another node has taken, so that promoting the replacement
// does not enlarge the quorum. A demoted member that returns is promoted like any other.
func (m *Manager) demoteReplaced() error {
	for _, s := range m.cfg.Raft.Servers() {
		if id := string(s.ID); isDisplacedVoter(s) && !m.cfg.Probes.Alive(id) {
			if err := m.wait(m.cfg.Changes().DemoteVoter(m.serverID(s.ID), 0, m.cfg.OpTimeout())); err != nil {
				return err
			}
			m.cfg.Logger.Warn("another node has the address of an unreachable voter, which will vote again once it "+
				"is back", "member", id)
		}
	}
	return nil
}
