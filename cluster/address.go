package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/addrbook"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft's configuration cannot hold an address twice. When a node takes over another member's address, because it
// replaces that member or the two have swapped, the other member gets a placeholder until it announces a new address.

// takeAddress frees m's address if another member holds it in the configuration.
func (n *Node) takeAddress(ctx context.Context, m fsm.Member) error {
	for _, s := range n.configuration().Servers {
		if string(s.ID) != m.ID && string(s.Address) == m.RaftAddr {
			return n.takeAddressFrom(ctx, s, m)
		}
	}
	return nil
}

func (n *Node) takeAddressFrom(ctx context.Context, owner raft.Server, m fsm.Member) error {
	id := string(owner.ID)
	ask := func(id string) error {
		_, err := n.call(ctx, transport.Target{NodeID: id, Addr: m.RaftAddr}, methodProbe, nil)
		return err
	}
	if m.ID != n.cfg.NodeID {
		if ask(id) == nil {
			return fmt.Errorf("%w: node %s answers at %s, the address that node %s advertises", ErrRefusedOp, id, m.RaftAddr, m.ID)
		}
		if err := ask(m.ID); err != nil {
			return fmt.Errorf("%w: the address %s belongs to node %s, and node %s does not answer there: %w", ErrRefusedOp, m.RaftAddr, id, m.ID, err)
		}
	}
	n.log.Warn("a node has taken over another member's address", "member", m.ID, "raft_addr", m.RaftAddr, "previous_owner", id)
	if old, recorded := n.machine.Member(id); recorded {
		old.RaftAddr = addrbook.Placeholder(id)
		if old.RespAddr == m.RespAddr {
			old.RespAddr = ""
		}
		if err := n.applyJSON(fsm.EntryMember, old); err != nil {
			return err
		}
	}
	return n.setServer(owner, true, fsm.Member{ID: id, RaftAddr: addrbook.Placeholder(id)})
}

// demoteReplaced demotes unreachable voters whose address another node has taken, so that promoting the replacement
// does not enlarge the quorum. A demoted member that returns is promoted like any other.
func (n *Node) demoteReplaced() error {
	for _, s := range n.configuration().Servers {
		if id := string(s.ID); s.Suffrage == raft.Voter && string(s.Address) == addrbook.Placeholder(id) && !n.alive(id) {
			if err := n.wait(n.raft.DemoteVoter(s.ID, 0, n.opTimeout())); err != nil {
				return err
			}
			n.log.Warn("another node has the address of an unreachable voter, which will vote again once it is back", "member", id)
		}
	}
	return nil
}

// AddressBook maps node IDs to Raft addresses. The caller shares one between a node and its transport.
type AddressBook = addrbook.Book

// BookState is the stored form of an AddressBook.
type BookState = addrbook.State

// NewAddressBook returns an empty address book.
func NewAddressBook() *AddressBook { return addrbook.New() }

// bookSavePeriod is the minimum time between two saves, so that gossip cannot keep the disk busy.
const bookSavePeriod = 100 * time.Millisecond

// saveBookLoop writes the address book to disk when it changes. The book only holds hints, so a failure is logged and
// the next change tries again.
func (n *Node) saveBookLoop() {
	for {
		select {
		case <-n.book.Changed():
			if err := n.cfg.SaveBook(n.book.State()); err != nil {
				n.log.Warn("failed to save the address book", "err", err)
			}
		case <-n.closing:
			return
		}
		if !sleep(bookSavePeriod, n.closing, nil) {
			return
		}
	}
}
