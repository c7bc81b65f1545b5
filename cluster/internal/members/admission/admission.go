// Package admission decides which peers may connect, and which names a new member may have. It has no state, and any
// goroutine may call it.
package admission

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// Members is what the applied log says of the members.
type Members interface {
	Member(id string) (fsm.Member, bool)
	// Retired reports whether a data directory has been replaced by another of the same node.
	Retired(instance string) bool
}

// CheckPeer rejects a peer with this node's name, and a data directory that the log has replaced by another. The caller
// has rejected the nodes of other clusters.
//
// Both hold however old this node's log is, and nothing else does: a peer that has another instance than the log says
// may be a leader that has joined since. So it is the sender of a message who checks the instance (package roster).
func CheckPeer(members Members, self string, peer transport.Identity) error {
	switch m, known := members.Member(peer.NodeID); {
	case peer.NodeID == self:
		return fmt.Errorf("node id %s is taken by this node", peer.NodeID)
	case known && m.Instance != peer.Instance && members.Retired(peer.Instance):
		return transport.RefuseRetired(peer)
	}
	return nil
}

// Any authenticated client can choose the ID and addresses of a joining node. They are validated because they end up in
// operators' shells, terminals and scripts.

const addressChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=@+[]%"

var (
	errID       = errors.New("a new node's id must not have control characters")
	errInstance = errors.New("a new node's id must not end in # and 32 hexadecimal digits")
	errAddress  = errors.New("the address must be host:port")
)

// CheckID validates the ID of a new node. Existing members keep their IDs even if they would fail.
func CheckID(id string) error {
	if id == "" || strings.ContainsFunc(id, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%q: %w", id, errID)
	}
	if serverid.Name(id) != id {
		return fmt.Errorf("%q: %w", id, errInstance)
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
	if err == nil && m.ServerID != "" && m.ServerID != string(serverid.New(m.ID, m.Instance)) {
		err = fmt.Errorf("the server id %q is not made of the node's id and instance", m.ServerID)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", api.ErrRefusedOp, err)
	}
	return nil
}
