package cluster

import "github.com/redoubtdb/redoubt/cluster/internal/api"

type (
	// Profile is a set of timeouts. All nodes of a cluster should use the same one.
	Profile = api.Profile
	// Clock is a node's source of time. The wall clock decides expiry; elapsed time never runs backwards.
	Clock = api.Clock
	// NodeStatus is a node's report about itself.
	NodeStatus = api.NodeStatus
	// ClusterStatus is the state of all members, as seen from one of them.
	ClusterStatus = api.ClusterStatus
	// MemberStatus is one node's row in a ClusterStatus.
	MemberStatus = api.MemberStatus
	// Certificate describes a TLS certificate that a node uses.
	Certificate = api.Certificate
	// StopStage says how far a node is that was told to stop and first looks after the majority.
	StopStage = api.StopStage
)

// StateUnreachable is the State of a member that has not responded.
const StateUnreachable = api.StateUnreachable

// The stages of a stop.
const (
	StopWaiting = api.StopWaiting // the node keeps running, because the cluster needs it
	StopLeaving = api.StopLeaving // it may be gone at any moment
)
