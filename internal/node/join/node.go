package join

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/node/peerport"
)

// Node is the part of cluster.Node that a Member uses. Any goroutine may call it.
type Node interface {
	Self() fsm.Member
	Status() cluster.NodeStatus
	Suffrage() (voters, nonVoters int)
	Leader() (id, respAddr string)
	Removed() bool
	ConfiguredID() string
	Machine() *fsm.Machine

	// These bring the node into a cluster, or back to its members.
	SetDiscovered(ids []string)
	Bootstrap() error
	AnnounceTo(raftAddr string)

	// These give the proof that permits the deletion of former data.
	ConfirmFollowerRead(ctx context.Context) error
	CheckHeld(ctx context.Context, d cluster.FormerDirectory) error
}

// Port is the part of peerport.Port that Join uses.
type Port interface {
	Approach(ctx context.Context, memberAddr string) (req peerport.Request, advice string, err error)
}

// Peers is the part of transport.Transport that Check uses.
type Peers interface {
	// Handshake connects to a peer port. The peer's identity goes to Member.NotePeer. Calls may overlap.
	Handshake(ctx context.Context, addr string) error
}
