package peerport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/node/ownaddr"
	"github.com/redoubtdb/redoubt/transport"
)

// memberTimeout is how long a member has to say whether an address is its own.
const memberTimeout = time.Second

// refusalTimeout is how long a refused connection may take to show.
const refusalTimeout = 250 * time.Millisecond

func (p *Port) answerBinds(_ transport.Identity, req []byte) ([]byte, error) {
	if at, err := netip.ParseAddrPort(string(req)); err == nil && p.binds(at) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

func (p *Port) binds(at netip.AddrPort) bool {
	ports := []int64{p.settings.Int("port"), p.settings.Int("tls-port")}
	return at.Port() != 0 && slices.Contains(ports, int64(at.Port())) && ownaddr.Binds(p.settings.Words("bind"), at.Addr())
}

func (p *Port) askBinds(ctx context.Context, to transport.Target, req []byte) (bool, error) {
	resp, err := p.call(ctx, to, methodBinds, req, reachTimeout)
	return len(resp) == 1 && resp[0] == 1, err
}

// FindMember returns the one of members that an operator means by a client address. That is the member that announces
// the address or, unless exactly one does, the member that a client on this machine would reach there.
func (p *Port) FindMember(ctx context.Context, members []fsm.Member, addr string) (fsm.Member, bool) {
	host, port, _ := net.SplitHostPort(addr)
	announcers := announcing(members, addr)
	if len(announcers) == 1 {
		return announcers[0], true
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return fsm.Member{}, false
	}
	for _, ip := range ownaddr.Addrs(host) {
		at := netip.AddrPortFrom(ip, uint16(number))
		found := announcing(members, at.String())
		if len(found) != 1 {
			found = p.binding(ctx, members, at)
		}
		if len(found) == 1 {
			return found[0], true
		}
	}
	return fsm.Member{}, false
}

func announcing(members []fsm.Member, addr string) []fsm.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m fsm.Member) bool { return m.RespAddr != addr })
}

// binding returns the members that serve clients at an address. It asks them all at once.
func (p *Port) binding(ctx context.Context, members []fsm.Member, at netip.AddrPort) (found []fsm.Member) {
	self := p.node.Self()
	if p.binds(at) {
		return []fsm.Member{self}
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	binds := make([]bool, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if m.ID != self.ID {
			asked.Go(func() { binds[i] = p.memberBinds(ctx, m, at) })
		}
	}
	asked.Wait()
	for i, m := range members {
		if binds[i] {
			found = append(found, m)
		}
	}
	return found
}

func (p *Port) memberBinds(ctx context.Context, m fsm.Member, at netip.AddrPort) bool {
	peerHost, _, _ := net.SplitHostPort(m.RaftAddr)
	peerIPs := ownaddr.Addrs(peerHost)
	if p.cfg.IsLocal(at.Addr()) && !slices.ContainsFunc(peerIPs, p.cfg.IsLocal) {
		return false // Its machine may have this address too, as all have 127.0.0.1.
	}
	binds, err := p.askBinds(ctx, transport.Target{NodeID: m.ID, Instance: m.Instance, Addr: m.RaftAddr}, []byte(at.String()))
	if err == nil {
		return binds
	}
	// A member that is down, or of an earlier release, is taken to serve clients at the host of its peer port.
	_, port, _ := net.SplitHostPort(m.RespAddr)
	hasPort := port == strconv.Itoa(int(at.Port())) || m.TLSPort != 0 && m.TLSPort == int(at.Port())
	return hasPort && slices.Contains(peerIPs, at.Addr())
}

// HasEnded reports whether a member's process is known to be gone, because its connection is refused or has broken.
func (p *Port) HasEnded(ctx context.Context, id string) bool {
	for _, member := range p.node.OtherMembers() {
		if member.NodeID == id {
			_, err := p.call(ctx, member, methodBinds, nil, refusalTimeout)
			return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, transport.ErrLost)
		}
	}
	return false
}
