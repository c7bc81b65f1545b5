package peerport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// The calls of its cluster tell a node that it has lost its data, or runs on an old copy of them (docs/adr/0055). But
// such a node has also forgotten that it once opened its port, and would go on as a second master. So if a member's
// machine refuses connections at the peer port, the others call it at its client port.

// OpCall names such a call. A node without a secret sends it as an operation of REDOUBT ADMIN, which needs a login,
// and whose argument is the caller's Request.
const OpCall = "call-member"

const (
	// silentAfter leaves time for a call to arrive while an empty node listens, even if that has restarted at once.
	silentAfter = 500 * time.Millisecond
	// refusedCallPause keeps a node that will not open its port from having its audit trail flooded.
	refusedCallPause = 5 * time.Second
	callTimeout      = 3 * reachTimeout
)

// CallMembers calls the members whose peer ports are closed, and seeks those that may have moved, until ctx ends.
func (p *Port) CallMembers(ctx context.Context) {
	var seeking sync.WaitGroup
	defer seeking.Wait()
	if p.MayBeCalled() {
		seeking.Go(func() { p.seekMembers(ctx) })
	}
	var calls jobs
	defer calls.wait()
	for tick.Wait(ctx, tick.Idle) {
		for _, member := range p.silentMembers() {
			calls.start(member.NodeID, func() {
				if refused := p.callIfClosed(ctx, member); refused {
					p.pauseCalls(ctx, member)
				}
			})
		}
	}
}

// pauseCalls ends early once the member is back. A node that is just restarting refuses a call too, and if it then came
// back empty during the pause, it would hear of no cluster and begin another.
func (p *Port) pauseCalls(ctx context.Context, member transport.Target) {
	ctx, cancel := context.WithTimeout(ctx, refusedCallPause)
	defer cancel()
	for tick.Wait(ctx, tick.Idle) {
		if !slices.Contains(p.silentMembers(), member) {
			return
		}
	}
}

// silentMembers returns the members that may be silent, and whose peer address may be one that a join has opened. A
// follower that hears its leader leaves the calls to that.
func (p *Port) silentMembers() (silent []transport.Target) {
	if hasLeader, ago := p.node.LinkUp(); hasLeader && ago < silentAfter && !p.node.Leading() {
		return nil
	}
	for _, member := range p.node.OtherMembers() {
		at, err := netip.ParseAddrPort(member.Addr)
		hasDefaultPort := err == nil && member.Addr == addrAt(at.Addr())
		if hasDefaultPort && !p.answers(member.NodeID) && !p.cfg.IsLocal(at.Addr()) {
			silent = append(silent, member)
		}
	}
	return silent
}

func (p *Port) answers(id string) bool {
	return slices.ContainsFunc(p.node.Replicas(), func(r cluster.Replica) bool {
		return r.ID == id && r.Online && r.Lag < silentAfter
	})
}

// callIfClosed reports whether the member runs, but has refused the call.
func (p *Port) callIfClosed(ctx context.Context, member transport.Target) (refused bool) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := p.askBinds(ctx, member, nil); !errors.Is(err, syscall.ECONNREFUSED) {
		return false
	}
	addr := p.cfg.Book.State().Nodes[member.NodeID].Resp
	route := p.findRoute(ctx, addr)
	if route == nil {
		return false
	}
	reply, err := p.sendCall(ctx, addr, Request{Member: p.node.Self(), Route: route})
	if reply.IsError() {
		p.cfg.Logger.Warn("a server runs at a member's client address, but its peer port is closed", "member", member.NodeID,
			"addr", addr, "err", err)
	}
	return reply.IsError()
}

func (p *Port) sendCall(ctx context.Context, addr string, req Request) (respclient.Value, error) {
	reply, err := p.sendProven(ctx, addr, OpCall, req)
	if !errors.Is(err, nodeproof.ErrUnavailable) {
		return reply, err
	}
	text, err := json.Marshal(req)
	if err != nil {
		return reply, err
	}
	return p.cfg.Ask(ctx, addr, "", "REDOUBT", "ADMIN", OpCall, string(text))
}

// AnswerCall serves OpCall. It connects to the caller, whose identity is thus checked as if it had called at the peer
// port. It then opens that port on the same terms as for a join.
func (p *Port) AnswerCall(ctx context.Context, req Request) error {
	if req.Route == nil || !isHidden(p.transport.Addr(), req.Route.To) {
		return fmt.Errorf("this node's peer port is at %s", p.transport.Addr())
	}
	err := p.reach(ctx, req)
	hasSecret := err == nil || errors.Is(err, transport.ErrRefused) // Only an authenticated node can refuse.
	host, changes := p.planAsMember(*req.Route)
	switch {
	case len(changes) > 0:
		return hiddenError(req.Route.To, p.transport.Addr(), []string{adviceFor(req.Route.To, "which is called", changes)})
	case !hasSecret:
		return unreachedError(req, err)
	}
	return p.open(host)
}

// MayBeCalled reports whether a cluster on other machines could count on this node, although its port is closed.
func (p *Port) MayBeCalled() bool {
	return !p.isFixed() && p.settings.String("masterauth") != "" && !ownaddr.BindsOnlyLoopback(p.settings.Words("bind"))
}
