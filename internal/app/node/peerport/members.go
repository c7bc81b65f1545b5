package peerport

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/transport"
)

// memberTimeout is how long a member has to say whether an address is its own.
const memberTimeout = time.Second

// challengeBytesMax limits what a foreign server can make this node send to the members.
const challengeBytesMax = 256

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
	m, found := p.findByAddr(ctx, members, addr)
	if found || p.cfg.Fixed || len(members) == 0 {
		return m, found
	}
	return p.findByChallenge(ctx, members, addr)
}

// findByChallenge finds a member behind any port or tunnel. It takes a challenge from the server at addr, and asks the
// members at their peer ports whose that is. So it needs no login, and tells a foreign server nothing.
func (p *Port) findByChallenge(ctx context.Context, members []fsm.Member, addr string) (fsm.Member, bool) {
	nonce := rand.Text()
	challenge, err := p.fetchChallenge(ctx, addr, nonce, p.expectsTLS())
	if err != nil && !errors.Is(err, nodeproof.ErrUnavailable) && p.settings.String("tls-cert-file") != "" {
		challenge, err = p.fetchChallenge(ctx, addr, nonce, !p.expectsTLS()) // A node may have ports of both kinds.
	}
	if err != nil || len(challenge) > challengeBytesMax {
		return fsm.Member{}, false
	}
	if p.hasIssued(nonce, challenge) {
		return p.node.Self(), true
	}
	found := p.filterOthers(ctx, members, func(ctx context.Context, m fsm.Member) bool {
		resp, err := p.call(ctx, Request{Member: m}.target(), methodIssued, []byte(nonce+" "+challenge), memberTimeout)
		return err == nil && slices.Equal(resp, []byte{1})
	})
	if len(found) != 1 {
		return fsm.Member{}, false
	}
	return found[0], true
}

func (p *Port) fetchChallenge(ctx context.Context, addr, nonce string, useTLS bool) (challenge string, err error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	err = p.cfg.Talk(ctx, addr, useTLS, func(c *respclient.Conn) (err error) {
		challenge, err = nodeproof.AskChallenge(c, nonce)
		return err
	})
	return challenge, err
}

func (p *Port) answerIssued(_ transport.Identity, req []byte) ([]byte, error) {
	if nonce, challenge, _ := strings.Cut(string(req), " "); p.hasIssued(nonce, challenge) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

func (p *Port) findByAddr(ctx context.Context, members []fsm.Member, addr string) (fsm.Member, bool) {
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

// binding returns the members that serve clients at an address.
func (p *Port) binding(ctx context.Context, members []fsm.Member, at netip.AddrPort) []fsm.Member {
	if p.binds(at) {
		return []fsm.Member{p.node.Self()}
	}
	return p.filterOthers(ctx, members, func(ctx context.Context, m fsm.Member) bool { return p.memberBinds(ctx, m, at) })
}

// filterOthers asks the other members all at once, and returns those that say yes.
func (p *Port) filterOthers(
	ctx context.Context, members []fsm.Member, ask func(context.Context, fsm.Member) bool,
) (found []fsm.Member) {
	self := p.node.Self()
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	agrees := make([]bool, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if m.ID != self.ID {
			asked.Go(func() { agrees[i] = ask(ctx, m) })
		}
	}
	asked.Wait()
	for i, m := range members {
		if agrees[i] {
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
	// A member that is down is taken to serve clients at the host of its peer port.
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
