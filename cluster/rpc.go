package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	methodProbe     = peerrpc.MethodProbe
	methodAnnounce  = peerrpc.MethodAnnounce
	methodAdmin     = peerrpc.MethodAdmin
	methodStatus    = peerrpc.MethodStatus
	methodReadIndex = peerrpc.MethodReadIndex
	methodRemoved   = peerrpc.MethodRemoved
	methodPropose   = peerrpc.MethodPropose
	methodForward   = peerrpc.MethodForward
	methodUnblock   = peerrpc.MethodUnblock
	methodPresence  = peerrpc.MethodPresence
	methodDigest    = peerrpc.MethodDigest
	methodAsk       = peerrpc.MethodAsk
	methodPutBack   = peerrpc.MethodPutBack
	methodPopUnseen = peerrpc.MethodPopUnseen
	methodParked    = peerrpc.MethodParked
	methodProgress  = peerrpc.MethodProgress
	callTimeout     = peerrpc.Timeout
)

var errMalformed = peerrpc.ErrMalformed

func (n *Node) newRPCClient() *peerrpc.Client {
	return &peerrpc.Client{
		Network: n.cfg.Peers, Self: n.cfg.NodeID, Now: n.cfg.Clock.Now, Resolve: n.cfg.Book.Resolve,
		LeaderWithID: func() (raft.ServerAddress, raft.ServerID) { return n.raft.LeaderWithID() },
		Closing:      n.life.Closing(),
	}
}

func (n *Node) target(s raft.Server) transport.Target { return n.rpc.Target(s) }

func (n *Node) leaderTarget() (transport.Target, bool) { return n.rpc.Leader() }

func (n *Node) call(ctx context.Context, to transport.Target, method byte, req []byte) ([]byte, error) {
	return n.rpc.Call(ctx, to, method, req)
}

func (n *Node) callUntil(ctx context.Context, deadline time.Time, to transport.Target, method byte, req []byte) ([]byte, transport.Identity, error) {
	return n.rpc.CallUntil(ctx, deadline, to, method, req)
}

func (n *Node) callJSON(ctx context.Context, to transport.Target, method byte, req, resp any) error {
	return n.rpc.CallJSON(ctx, to, method, req, resp)
}
