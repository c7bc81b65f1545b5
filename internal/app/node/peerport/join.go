package peerport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/transport"
)

// Request is the argument of REDOUBT ADMIN join.
type Request struct {
	fsm.Member
	// Route is nil if the two nodes are on one machine.
	Route *Route `json:"route,omitempty"`
	// Dialed is the member's client address, as the joining node has it.
	Dialed string `json:"dialed,omitempty"`
}

// Route has the two ends of the joining node's connection to the member, as the joining node sees them.
type Route struct {
	From netip.Addr `json:"from"`
	To   netip.Addr `json:"to"`
}

// reachTimeout is how long another machine has to take a connection. It allows for one lost packet.
const reachTimeout = 3 * time.Second

// Approach returns this node's request to join the member at a client address. It first opens the port if that member
// is on another machine. If it may not, advice says why. The request is still worth sending, because the member adds
// its own advice, and because a tunnel may lead to the port.
func (p *Port) Approach(ctx context.Context, memberAddr string) (req Request, advice string, err error) {
	route := p.findRoute(ctx, memberAddr)
	if route != nil && isHidden(p.transport.Addr(), route.From) && !p.cfg.Fixed {
		host, changes := p.plan(route.From)
		if len(changes) > 0 {
			advice = adviceFor(route.From, "the joining node", changes)
		} else if err := p.open(host); err != nil {
			return req, "", err
		}
	}
	return Request{Member: p.node.Self(), Route: route, Dialed: memberAddr}, advice, nil
}

// findRoute returns nil if the member is on this machine, or does not take a connection. The request then fails too,
// or is judged by the leader alone.
func (p *Port) findRoute(ctx context.Context, memberAddr string) *Route {
	if to, err := netip.ParseAddrPort(memberAddr); err == nil && p.cfg.IsLocal(to.Addr()) {
		return nil
	}
	conn, err := network.Dial(ctx, p.cfg.Network, &net.Dialer{Timeout: reachTimeout}, memberAddr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	route := &Route{From: ipOf(conn.LocalAddr()), To: ipOf(conn.RemoteAddr())}
	if p.cfg.IsLocal(route.To) {
		return nil
	}
	return route
}

func ipOf(addr net.Addr) netip.Addr { return addr.(*net.TCPAddr).AddrPort().Addr().Unmap() }

// isHidden reports whether a peer address is a loopback address, and so leads nowhere from another machine. That does
// not hold for the very address by which that machine is connected, since Linux can route loopback addresses too.
func isHidden(peerAddr string, connected netip.Addr) bool {
	host, _, _ := net.SplitHostPort(peerAddr)
	return ownaddr.IsLoopback(host) && host != connected.String()
}

// Admit makes sure that this member and a joining node can reach each other's peer ports, and opens its own if need
// be. It changes no membership. Its error names the lines that are to be changed.
func (p *Port) Admit(ctx context.Context, req Request) error {
	if req.Route == nil {
		return p.checkTunnels(ctx, req)
	}
	if err := p.openFor(ctx, req); err != nil {
		return err
	}
	return p.checkWayBack(ctx, req)
}

// openFor opens the port for a joining node on another machine, if that is needed and allowed.
func (p *Port) openFor(ctx context.Context, req Request) error {
	if p.hasLostAddr() && p.reach(ctx, req) == nil {
		return p.reopenToward(req.Route.From)
	}
	ownHidden, theirsHidden := isHidden(p.transport.Addr(), req.Route.To), isHidden(req.RaftAddr, req.Route.From)
	if !ownHidden && !theirsHidden {
		return nil
	}
	unreached := p.reach(ctx, req)
	if theirsHidden && unreached == nil {
		return nil // The operator has joined the loopback addresses by tunnels.
	}
	var host netip.Addr
	var changes, advice []string
	if ownHidden {
		host, changes = p.planAsMember(*req.Route)
	}
	if len(changes) > 0 {
		advice = append(advice, adviceFor(req.Route.To, "the node that is joined", changes))
	}
	if req.ID == p.node.Self().ID {
		advice = append(advice, fmt.Sprintf(`Both nodes are called %s, so on %s, the joining node, set a "node-id" of its `+
			"own", req.ID, req.Route.From))
	}
	switch {
	case theirsHidden:
		return hiddenError(req.Route.From, req.RaftAddr, advice)
	case len(changes) > 0:
		return hiddenError(req.Route.To, p.transport.Addr(), advice)
	case len(advice) > 0:
		return errors.New(advice[0])
	case unreached != nil:
		return unreachedError(req, unreached)
	}
	return p.open(host)
}

// checkWayBack has the joining node connect to this one. It would otherwise get a vote, and never finish its start. A
// node that does not answer at all passes, because it may be up in a moment, and gets no vote until it is.
func (p *Port) checkWayBack(ctx context.Context, req Request) error {
	own := p.transport.Addr()
	if isHidden(own, req.Route.To) {
		return nil // Only the operator knows where its tunnel begins.
	}
	failure := p.askCallBack(ctx, req)
	if failure == "" {
		return nil
	}
	return fmt.Errorf("%s does not reach the peer port at %s, so open that port in the firewall of %s: %s",
		req.Route.From, own, req.Route.To, failure)
}

// askCallBack returns why a joining node says that it cannot reach this one, or "".
func (p *Port) askCallBack(ctx context.Context, req Request) string {
	failure, err := p.call(ctx, req.target(), methodCallBack, []byte(p.transport.Addr()), 2*reachTimeout)
	if err != nil {
		return ""
	}
	return string(failure)
}

func (p *Port) answerCallBack(peer transport.Identity, addr []byte) ([]byte, error) {
	_, err := p.askBinds(context.Background(), transport.Target{NodeID: peer.NodeID, Addr: string(addr)}, nil)
	if errors.Is(err, transport.ErrDial) || errors.Is(err, transport.ErrTimeout) {
		return []byte(err.Error()), nil
	}
	return nil, nil
}

func (r Request) target() transport.Target {
	return transport.Target{NodeID: r.ID, Instance: r.Instance, Addr: r.RaftAddr}
}

// reach connects to the peer port of the node that has sent a request.
func (p *Port) reach(ctx context.Context, req Request) error {
	if req.RaftAddr == p.transport.Addr() {
		return fmt.Errorf("%s is this node's own address", req.RaftAddr)
	}
	_, err := p.askBinds(ctx, req.target(), nil)
	return err
}

// planAsMember is plan for the node that is joined.
func (p *Port) planAsMember(route Route) (host netip.Addr, changes []string) {
	if p.cfg.Fixed {
		return host, []string{`run "redoubt server", since no node can join one that has the name redis-server`}
	}
	if len(p.node.OtherMembers()) > 0 { // The others would stay out of the joining node's reach.
		return host, []string{`give every member a "raft-addr" that other machines can reach, and one "masterauth"`}
	}
	host, changes = p.plan(route.To)
	if !ownaddr.Binds(p.settings.Words("bind"), route.To) {
		return host, []string{fmt.Sprintf(`set "raft-addr" to an address of its own, "raft-advertise" to the one that %s `+
			`forwards to that, and "masterauth"`, route.To)}
	}
	// The dialed address may float between machines. The kernel sends from the machine's own.
	if own, found := p.hostToward(route.From); found {
		host = own
	}
	return host, changes
}

func adviceFor(machine netip.Addr, role string, changes []string) string {
	return fmt.Sprintf("On %s, %s, %s, then restart it", machine, role, strings.Join(changes, ", and "))
}

func hiddenError(machine netip.Addr, peerAddr string, advice []string) error {
	cause := fmt.Sprintf("the peer port (raft-addr) of %s is at %s, which other machines cannot reach", machine, peerAddr)
	return errors.New(strings.Join(append([]string{cause}, advice...), ". "))
}

func unreachedError(req Request, cause error) error {
	if cure := transport.Cure(cause); cure != "" {
		return fmt.Errorf("%s cannot talk to %s; %s", req.Route.To, req.Route.From, cure)
	}
	if errors.Is(cause, transport.ErrAuth) || errors.Is(cause, transport.ErrProtocol) {
		return fmt.Errorf(`%s and %s do not accept each other at their peer ports, so give both the same lines `+
			`"masterauth" and "node-tls": %w`, req.Route.To, req.Route.From, cause)
	}
	return fmt.Errorf("%s does not reach the peer port at %s, so open that port in the firewalls of "+
		"both machines: %w", req.Route.To, req.RaftAddr, cause)
}
