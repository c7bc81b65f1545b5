// Package admission decides whether a peer is the member that it claims to be, and which names a new member may have.
// It has no state, and any goroutine may call it.
package admission

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that a peer connects to.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// Voters maps each member of the latest configuration to whether it votes.
	Voters() map[string]bool
}

// Members is what the applied log says of the members.
type Members interface {
	Member(id string) (fsm.Member, bool)
	// Retired reports whether a data directory has been replaced by another of the same node.
	Retired(instance string) bool
}

// CheckPeer rejects a node that lost its data and returned under its old ID, so that it cannot vote. The caller has
// rejected the nodes of other clusters.
//
// The local state may be stale. This node may have missed that the peer rejoined with new data, and that peer may be
// the leader that it must catch up from. A follower therefore accepts any peer that has stored this cluster's ID, which
// only an admitted node can learn. Two checks hold however stale the state is: a voter without a cluster ID has lost
// its data, and an instance that the log has retired is obsolete.
func CheckPeer(h Host, members Members, self, peer transport.Identity) error {
	own := self.ClusterID
	m, known := members.Member(peer.NodeID)
	switch {
	case peer.NodeID == self.NodeID:
		return fmt.Errorf("node id %s is taken by this node", peer.NodeID)
	case known && m.Instance == peer.Instance:
		return nil
	case known && members.Retired(peer.Instance):
		return fmt.Errorf("node %s was removed and has since rejoined with other data: "+
			"the data directory of instance %s is out of date", peer.NodeID, peer.Instance)
	case own != "" && peer.ClusterID == own && !h.Leading():
		return nil
	case known, own != "" && peer.ClusterID == "" && h.Voters()[peer.NodeID]:
		return fmt.Errorf("node %s is known with other data: its data directory was lost or replaced; "+
			"it has to join as a new member", peer.NodeID)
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

// CheckNames validates the ID and addresses of m that differ from its logged record old. self is this node's ID.
func CheckNames(m, old fsm.Member, self string) error {
	var err error
	if m.RaftAddr != old.RaftAddr {
		err = CheckAddress(m.RaftAddr)
	}
	if err == nil && m.RespAddr != old.RespAddr {
		err = CheckAddress(m.RespAddr)
	}
	if err == nil && old.ID == "" && m.ID != self {
		err = CheckID(m.ID)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", api.ErrRefusedOp, err)
	}
	return nil
}
