package members

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/link/referral"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A seed may be a client port, which serves no proxy but names the node's standalone ports. One of those then takes the
// seed's place, and has its vote.

// referred is a client port, which is no longer watched, and the address that stands for it.
type referred struct {
	from *Node
	to   string
}

// askHello sends HELLO to an address of the node's host, without a login.
func (n *Node) askHello(ctx context.Context, addr string) (hello link.Hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	anonymous := n.dial
	anonymous.Password = ""
	conn, err := clusterclient.Dial(ctx, addr, anonymous)
	if err != nil {
		return hello, err
	}
	side := sideConn{node: n, conn: conn, ctx: ctx}
	defer side.close()
	err = side.decode(&hello, "HELLO")
	return hello, err
}

// findStandalone returns the address to which the reply to a HELLO refers, or "" if it is not that of a client port.
// Its error says what the operator must change.
func (n *Node) findStandalone(ctx context.Context, reply error) (string, error) {
	if !isReplyOf(reply, referral.Prefix) {
		return "", nil
	}
	r, ok := referral.Parse(reply.Error())
	if !ok {
		return "", errors.New(release.AdviceOlder)
	}
	setting, port := "standalone-port", r.Port
	if n.dial.TLS {
		setting, port = "tls-standalone-port", r.TLSPort
	}
	switch {
	case port == 0 && r.TLSPort != 0:
		return "", fmt.Errorf("the node has no standalone-port; set one, or use its tls-standalone-port %d with --tls", r.TLSPort)
	case port == 0:
		return "", fmt.Errorf("the node has no %s; set one on every node, and restart them one by one", setting)
	}
	host, _, _ := net.SplitHostPort(n.addr)
	addr := net.JoinHostPort(host, strconv.Itoa(int(port)))
	hello, err := n.askHello(ctx, addr)
	if err == nil && hello.Cluster != r.Cluster { // Where ports are mapped, that number may lead anywhere.
		err = errors.New("another cluster answers")
	}
	if err != nil {
		return "", fmt.Errorf("the node's %s is not reached at %s (%w); open that port, "+
			"or give --nodes the address that leads to it", setting, addr, err)
	}
	return addr, nil
}

// yieldTo puts a standalone port in the place of this client port, in each seed that has it.
func (n *Node) yieldTo(addr string) {
	for _, s := range n.dir.sources {
		if i := slices.Index(s.nodes, n); i >= 0 && s.member == "" {
			n.dir.cfg.Log.Info("using the standalone port of a node", "given", n.addr, "addr", addr)
			s.referrals[n.addr] = referred{from: n, to: addr}
			s.nodes = slices.Delete(s.nodes, i, i+1)
			n.dir.addNode(s, addr, n.dial.ServerName)
		}
	}
}

// renewReferrals asks the client ports again whose standalone ports do not answer, because a node may have been
// restarted with another one. A referral stays while its node is down, so that the node keeps its vote.
func (d *Directory) renewReferrals(ctx context.Context, s *source) {
	for _, r := range d.silentReferrals(s) {
		_, reply := r.from.askHello(ctx, r.from.addr)
		if reply != nil && !isReplyOf(reply, referral.Prefix) {
			continue
		}
		if addr, _ := r.from.findStandalone(ctx, reply); addr != r.to { // The next probe reports any error.
			d.review(func() { delete(s.referrals, r.from.addr) })
		}
	}
}

func (d *Directory) silentReferrals(s *source) []referred {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(s.referrals)), func(r referred) bool {
		return slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.addr == r.to && n.up })
	})
}

// forgetReferrals drops those of the addresses that the source's name has lost.
func (s *source) forgetReferrals() {
	maps.DeleteFunc(s.referrals, func(_ string, r referred) bool {
		return !slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.addr == r.to })
	})
}

// addressTrouble says what to change if only client ports or old releases answer, and is empty otherwise.
func (d *Directory) addressTrouble(now time.Time) (trouble string) {
	for _, n := range d.nodes {
		if n.noStandalone != nil {
			trouble = fmt.Sprintf("%s: %v", n.addr, n.noStandalone)
		} else if n.identity.unfit == unfitOlder && n.identity.current(now) {
			trouble = n.addr + ": " + release.AdviceOlder
		} else if n.answers(now) {
			return ""
		}
	}
	return trouble
}
