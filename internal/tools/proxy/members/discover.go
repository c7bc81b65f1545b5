package members

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

const (
	// Names are resolved, and the members listed, every refreshPause. While that fails, or leaves the leader unknown,
	// the pause begins at retryPause and doubles.
	refreshPause = 10 * time.Second
	retryPause   = 100 * time.Millisecond
	// nodesMax limits the addresses that are watched.
	nodesMax = 128
)

// resolve keeps the addresses of a seed's name in the Directory.
func (d *Directory) resolve(seed string) {
	host, port, _ := net.SplitHostPort(seed)
	for pause := retryPause; ; pause = min(2*pause, refreshPause) {
		addrs, err := d.lookUp(host)
		if err != nil && pause == retryPause {
			d.cfg.Log.Warn("a name of the nodes cannot be resolved", "err", err)
		}
		d.review(func() {
			for _, addr := range addrs {
				if n := d.add(net.JoinHostPort(addr, port), host); n != nil {
					n.seed = true
				}
			}
		})
		if d.Status().Ready {
			pause = refreshPause
		}
		if !tick.Sleep(d.ctx, Jitter(pause)) {
			return
		}
	}
}

func (d *Directory) lookUp(host string) ([]string, error) {
	if d.cfg.Dial.Network != nil {
		return []string{host}, nil
	}
	ctx, cancel := context.WithTimeout(d.ctx, refreshPause)
	defer cancel()
	return net.DefaultResolver.LookupHost(ctx, host)
}

// add returns the Node of an address, which it begins to watch if it is new. name is what its certificate must have.
func (d *Directory) add(addr, name string) *Node {
	i := slices.IndexFunc(d.nodes, func(n *Node) bool { return n.addr == addr })
	if i >= 0 {
		d.nodes[i].listed = time.Now()
		return d.nodes[i]
	}
	if len(d.nodes) >= nodesMax {
		return nil
	}
	n := &Node{
		dir: d, addr: addr, dial: d.cfg.Dial, probeSoon: make(chan struct{}, 1), listed: time.Now(),
		users: make(map[User]struct{}),
	}
	n.dial.ServerName = cmp.Or(n.dial.ServerName, name)
	d.nodes = append(d.nodes, n)
	d.wg.Go(n.watch)
	return n
}

// discover keeps the members in the Directory. Those that are down are not listed, so none is removed for that.
func (d *Directory) discover() {
	for pause := retryPause; ; pause = min(2*pause, refreshPause) {
		n := d.awaitInformant()
		if n == nil {
			return
		}
		err := d.listMembers(n)
		if !tick.Sleep(d.ctx, Jitter(pause)) {
			return
		}
		if err == nil && d.leader.Load() != nil {
			pause = retryPause / 2
			d.awaitRefresh()
		}
	}
}

func (d *Directory) awaitRefresh() {
	select {
	case <-time.After(Jitter(refreshPause)):
	case <-d.discoverSoon:
	case <-d.ctx.Done():
	}
}

// awaitInformant returns a node that can list the members, or nil when the Directory closes.
func (d *Directory) awaitInformant() *Node {
	n, _ := d.await(d.ctx, func(now time.Time) *Node {
		tells := func(n *Node) bool { return n.answers(now) && n.info.ID != "" }
		if i := slices.IndexFunc(d.nodes, tells); i >= 0 {
			return cmp.Or(d.newestView(now), d.nodes[i])
		}
		return nil
	})
	return n
}

func (d *Directory) listMembers(from *Node) error {
	side := sideConn{node: from}
	defer side.close()
	var members []link.Member
	if err := side.ask("MEMBERS", &members); err != nil {
		return err
	}
	d.review(func() {
		for _, m := range members {
			addr := m.Addr
			if d.cfg.Dial.TLS {
				addr = m.TLSAddr
			}
			if addr == "" {
				continue
			}
			if n := d.add(addr, ""); n != nil {
				n.member = m.ID
			}
		}
	})
	return nil
}
