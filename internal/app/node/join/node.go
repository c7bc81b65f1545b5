package join

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
)

// Node is the part of cluster.Node that a Member uses. Any goroutine may call it.
type Node interface {
	// These supply facts.
	Status() cluster.NodeStatus
	Suffrage() (voters, nonVoters int)
	IsSoleVoter() bool
	Leadership() (self, leader string, term uint64)
	Removed() bool
	Failed() error
	ConfiguredID() string
	ForgottenMember() string
	Machine() *fsm.Machine
	// These give the proof that permits the deletion of former data.
	ConfirmFollowerRead(ctx context.Context) error
	CheckHeld(ctx context.Context, d cluster.FormerDirectory) error

	// These carry out verdicts.
	SetDiscovered(ids []string)
	Bootstrap() error
	AnnounceTo(raftAddr string)
	ReviewHold() error
	StopServing(why error)
	NoteConflict(text string)
}

// Host is the rest of the server. Any goroutine may call it.
type Host interface {
	// Address returns where the node runs now. It repeats last.Machine if the machine still has that address.
	Address(last life.Address) life.Address
	// Loading reports that this process has not had the cluster's data yet.
	Loading() bool
	// Handshake connects to a peer port. The peer's identity goes to Member.NotePeer. Calls may overlap.
	Handshake(ctx context.Context, addr string) error
	// IsOfOwnCluster, MayBeCalled and Approach are those of peerport.Port.
	IsOfOwnCluster(ctx context.Context, addr string) (bool, error)
	MayBeCalled() bool
	Approach(ctx context.Context, memberAddr string) (req peerport.Request, advice string, err error)
	// ShardRemoved reports whether there is proof that a missing shard was removed.
	ShardRemoved(ctx context.Context, v shard.Vacancy) bool
	// Fail stops the node.
	Fail(err error)
}
