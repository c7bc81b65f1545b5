package peerport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/transport"
)

// checkTunnels is Admit for a node that has found this member at an address of its own machine. That may be the near
// end of a tunnel, which is all that a Redis replica needs.
func (p *Port) checkTunnels(ctx context.Context, req Request) error {
	own := p.transport.Addr()
	if req.RaftAddr == own && isLoopback(own) {
		return tunnelError(fmt.Sprintf("both nodes have their peer port at %s", own),
			fmt.Sprintf(`Give the joining node a "raft-addr" with another port, add a tunnel to that from the member's `+
				"machine, and add one to %s from the joining node's machine", own))
	}
	if !p.suspectsTunnel(req) {
		return nil
	}
	err := p.reach(ctx, req)
	if errors.Is(err, transport.ErrDial) || errors.Is(err, transport.ErrTimeout) {
		return tunnelError(fmt.Sprintf("the member does not reach the joining node's peer port (%v)", err),
			fmt.Sprintf("Add a tunnel to %s from the member's machine, besides one to %s from the joining node's machine",
				req.RaftAddr, own))
	}
	if failure := p.askCallBack(ctx, req); failure != "" {
		return tunnelError(fmt.Sprintf("the joining node does not reach the member's peer port (%s)", failure),
			fmt.Sprintf("Add a tunnel to %s from the joining node's machine", own))
	}
	return nil
}

// suspectsTunnel reports whether a node has dialed a port that is not this one's, or does not listen on this machine.
func (p *Port) suspectsTunnel(req Request) bool {
	_, dialed, err := net.SplitHostPort(req.Dialed)
	if err != nil || !isLoopback(req.RaftAddr) && !isLoopback(p.transport.Addr()) {
		return false
	}
	_, announced, _ := net.SplitHostPort(p.node.Self().RespAddr)
	ports := []string{announced, fmt.Sprint(p.settings.Int("port")), fmt.Sprint(p.settings.Int("tls-port"))}
	return !slices.Contains(ports, dialed) ||
		errors.Is(p.transport.CheckListening(req.RaftAddr, refusalTimeout), syscall.ECONNREFUSED)
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return ownaddr.IsLoopback(host)
}

func tunnelError(cause, cure string) error {
	return fmt.Errorf("%s. A tunnel to the client port is not enough, because Raft needs a way back: each node connects "+
		`to the other's peer port. %s. Such a tunnel has the same address at both ends. Or use "node-tls" in place of `+
		"tunnels; see docs/start/TWO_SERVERS.md", cause, cure)
}
