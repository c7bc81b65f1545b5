package cluster

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// VerifyPeer is called by the transport for every inbound and outbound connection. It rejects nodes of other clusters,
// and nodes that lost their data and returned under their old ID, so that neither can vote.
//
// The local state may be stale. This node may have missed that the peer rejoined with new data, and that peer may be
// the leader that it must catch up from. A follower therefore accepts any peer that has stored this cluster's ID, which
// only an admitted node can learn. Two checks hold however stale the state is: a voter without a cluster ID has lost
// its data, and an instance that the log has retired is obsolete.
func (n *Node) VerifyPeer(peer transport.Identity) error {
	if err := n.verifyMember(peer); err != nil {
		return err
	}
	return n.checkProcess(peer)
}

func (n *Node) verifyMember(peer transport.Identity) error {
	own := n.cfg.Storage.ClusterID()
	if own == "" {
		n.observeCluster(peer.ClusterID)
	}
	m, known := n.machine.Member(peer.NodeID)
	switch {
	case own != "" && peer.ClusterID != "" && own != peer.ClusterID:
		return n.rejectForeignPeer(peer, own)
	case peer.NodeID == n.cfg.NodeID:
		return fmt.Errorf("node id %s is taken by this node", peer.NodeID)
	case known && m.Instance == peer.Instance:
		return nil
	case known && n.machine.Retired(peer.Instance):
		return fmt.Errorf("node %s was removed and has since rejoined with other data: the data directory of instance %s is out of date", peer.NodeID, peer.Instance)
	case own != "" && peer.ClusterID == own && !n.Leading():
		return nil
	case known, own != "" && peer.ClusterID == "" && n.Voters()[peer.NodeID]:
		return fmt.Errorf("node %s is known with other data: its data directory was lost or replaced; remove it from the cluster and join it again", peer.NodeID)
	}
	return nil
}

// Any authenticated client can choose the ID and addresses of a joining node. They are validated because they end up in
// operators' shells, terminals and scripts.

const addressChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=@+[]%"

var (
	errID      = errors.New("a new node's id must not have control characters")
	errAddress = errors.New("the address must be host:port")
)

// CheckID validates the ID of a new node. Existing members keep their IDs even if they would fail.
func CheckID(id string) error {
	if id == "" || strings.ContainsFunc(id, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%q: %w", id, errID)
	}
	return nil
}

// CheckAddress validates a node's address.
func CheckAddress(addr string) error {
	if addr == "" || addr[0] == '-' || strings.Trim(addr, addressChars) != "" {
		return fmt.Errorf("%q: %w", addr, errAddress)
	}
	return nil
}

// checkNames validates the ID and addresses of m that differ from its logged record old.
func (n *Node) checkNames(m, old fsm.Member) error {
	var err error
	if m.RaftAddr != old.RaftAddr {
		err = CheckAddress(m.RaftAddr)
	}
	if err == nil && m.RespAddr != old.RespAddr {
		err = CheckAddress(m.RespAddr)
	}
	if err == nil && old.ID == "" && m.ID != n.cfg.NodeID {
		err = CheckID(m.ID)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefusedOp, err)
	}
	return nil
}
