package peerport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// A node that binds all addresses and has lost that of its peer port must choose another. The route to where a member
// used to be is no guide: if that member has moved too, it is the default route, which may be public. So the node waits
// until it has found a member, or a member has found it.

// opSeek asks a member for its peer address, and has it choose one if it has lost its own.
const opSeek = "seek-member"

const seekPeriod = 500 * time.Millisecond

// hasLostAddr reports whether the port is advertised at an address at which other machines cannot reach it.
func (p *Port) hasLostAddr() bool {
	host := p.host.Load()
	return p.unbound.Load() || host != nil && ownaddr.BindsAll(p.settings.Words("bind")) && !p.cfg.IsLocal(*host)
}

// seekMembers looks for the members while this node or another may have moved, until ctx ends.
func (p *Port) seekMembers(ctx context.Context) {
	var seeking jobs
	defer seeking.wait()
	for tick.Wait(ctx, seekPeriod) {
		var clientAddrs, peerAddrs []string
		switch {
		case p.hasLostAddr():
			clientAddrs, peerAddrs = p.formerAddrs()
		case p.host.Load() == nil || len(p.silentMembers()) == 0:
			continue
		}
		for _, addr := range peerAddrs {
			seeking.start(addr, func() { p.tryPeerPort(ctx, addr) })
		}
		for _, addr := range append(clientAddrs, p.settings.JoinAddrs()...) {
			seeking.start(addr, func() { p.tryClientPort(ctx, addr) })
		}
	}
}

// formerAddrs pairs each known host with each known client port, since members may have swapped their addresses.
func (p *Port) formerAddrs() (clientAddrs, peerAddrs []string) {
	known := p.cfg.Book.State().Nodes
	for _, node := range known {
		host, _, err := net.SplitHostPort(node.Addr)
		if err != nil {
			continue // Another member has taken its address.
		}
		peerAddrs = append(peerAddrs, node.Addr)
		for _, other := range known {
			if _, port, err := net.SplitHostPort(other.Resp); err == nil {
				clientAddrs = append(clientAddrs, net.JoinHostPort(host, port))
			}
		}
	}
	slices.Sort(clientAddrs)
	return slices.Compact(clientAddrs), peerAddrs
}

func (p *Port) tryClientPort(ctx context.Context, addr string) {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	route := p.findRoute(limited, addr)
	if route == nil {
		return
	}
	reply, err := p.sendProven(limited, addr, opSeek, Request{Member: p.node.Self(), Route: route})
	if err == nil {
		p.tryPeerPort(ctx, reply.Text())
	} else if errors.Is(err, nodeproof.ErrUnavailable) {
		p.tryPeerPort(ctx, addrAt(route.To))
	}
	if reply.IsError() || !p.hasLostAddr() {
		tick.Sleep(ctx, refusedCallPause)
	}
}

// tryPeerPort gives the port a new address, if it needs one and a node of this cluster answers at addr.
func (p *Port) tryPeerPort(ctx context.Context, addr string) {
	if !p.hasLostAddr() {
		return
	}
	host, port, _ := net.SplitHostPort(addr)
	for _, ip := range slices.DeleteFunc(ownaddr.Addrs(host), p.cfg.IsLocal) {
		at := net.JoinHostPort(ip.String(), port)
		a := p.exchange(ctx, transport.Target{Addr: at}, methodBinds, nil, reachTimeout)
		if a.err != nil || a.peer.ClusterID == "" { // The handshake refuses other clusters.
			continue
		}
		if err := p.reopenToward(ip); err != nil {
			p.cfg.Logger.Warn("failed to give the peer port a new address", "err", err)
			tick.Sleep(ctx, refusedCallPause)
			return
		}
		p.node.AnnounceTo(at)
	}
}

func (p *Port) answerSeek(m message) error {
	if m.Cluster == "" || m.Cluster != p.cfg.ClusterID() {
		return errors.New("this node is not in the caller's cluster")
	}
	if err := p.reopenToward(m.From.Route.From); err != nil {
		return err
	}
	// An old copy may have forgotten that it opened its port. The members would record its loopback address, and then
	// never call it at its client port.
	if !isHidden(p.node.Self().RaftAddr, m.From.Route.To) {
		p.node.AnnounceTo(m.From.RaftAddr)
	}
	return nil
}

// reopenToward opens the port at the address that routes to another machine, if it has lost its own.
func (p *Port) reopenToward(machine netip.Addr) error {
	if !p.hasLostAddr() {
		return nil
	}
	host, found := p.hostToward(machine)
	if !found {
		return fmt.Errorf("no address of bind routes to %s", machine)
	}
	return p.open(host)
}

// hostToward returns the address from which this machine reaches another one, if bind has it.
func (p *Port) hostToward(machine netip.Addr) (host netip.Addr, found bool) {
	host, found = p.cfg.Source(machine)
	return host, found && !p.cfg.IsLocal(machine) && ownaddr.Binds(p.settings.Words("bind"), host)
}

// jobs runs at most one goroutine for each name, so that a machine that does not answer delays no other.
type jobs struct {
	running sync.WaitGroup
	names   sync.Map
}

func (j *jobs) start(name string, run func()) {
	if _, busy := j.names.LoadOrStore(name, true); busy {
		return
	}
	j.running.Go(func() {
		defer j.names.Delete(name)
		run()
	})
}

func (j *jobs) wait() { j.running.Wait() }
