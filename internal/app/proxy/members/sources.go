package members

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// nodesMax limits the addresses that are watched.
	nodesMax = 128
	// forgetAfter is how long a member is kept that the others no longer list.
	forgetAfter = 10 * time.Minute
	// lookUpPause is the time between two look-ups of a name at which no node answers.
	lookUpPause = time.Second
)

// source is a seed, or the address that a member announces. Its name is resolved in the background, and Nodes have IP
// addresses, so no connection waits for the name server. Directory.mu guards the fields from listed on.
type source struct {
	addr   string
	member string // is empty for a seed
	cancel context.CancelFunc
	listed time.Time
	tried  bool
	// lookUpFails is set while the name server cannot say whether the name exists.
	lookUpFails bool
	nodes       []*Node
	// referrals has the addresses that have turned out to be client ports.
	referrals map[string]referred
}

func (d *Directory) addSource(addr, member string) {
	ctx, cancel := context.WithCancel(d.ctx)
	s := &source{addr: addr, member: member, cancel: cancel, listed: time.Now(), referrals: make(map[string]referred)}
	d.sources = append(d.sources, s)
	d.wg.Go(func() { d.resolve(ctx, s) })
}

func (d *Directory) addMember(id, addr string) {
	d.dropSources(func(s *source) bool { return s.member == id && s.addr != addr })
	if i := slices.IndexFunc(d.sources, func(s *source) bool { return s.member == id }); i >= 0 {
		d.sources[i].listed = time.Now()
	} else if len(d.sources) < nodesMax {
		d.addSource(addr, id)
	}
}

func (d *Directory) dropSources(unwanted func(*source) bool) {
	d.sources = slices.DeleteFunc(d.sources, func(s *source) bool {
		if !unwanted(s) {
			return false
		}
		s.cancel()
		return true
	})
}

// resolve keeps the addresses of a source in the Directory.
func (d *Directory) resolve(ctx context.Context, s *source) {
	host, port, _ := net.SplitHostPort(s.addr)
	for pause, failed := retryPause, false; ctx.Err() == nil; pause = min(2*pause, lookUpPause) {
		d.renewReferrals(ctx, s)
		ips, err := d.lookUp(ctx, host)
		if err != nil && !failed && ctx.Err() == nil {
			d.cfg.Log.Warn("a name of the nodes cannot be resolved", "err", err)
		}
		failed = err != nil
		dnsErr, _ := errors.AsType[*net.DNSError](err)
		d.review(func() {
			s.tried = true
			s.lookUpFails = err != nil && (dnsErr == nil || !dnsErr.IsNotFound)
			if err == nil || (s.member == "" && dnsErr != nil && dnsErr.IsNotFound) {
				s.nodes = nil
			}
			for _, ip := range ips {
				addr := net.JoinHostPort(ip, port)
				d.addNode(s, cmp.Or(s.referrals[addr].to, addr), host)
			}
			s.forgetReferrals()
		})
		refresh := time.Now().Add(Jitter(refreshPause))
		for tick.Sleep(ctx, Jitter(pause)) && time.Now().Before(refresh) && d.reaches(s) {
			pause = lookUpPause
		}
	}
}

func (d *Directory) reaches(s *source) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.answers(time.Now()) })
}

func (d *Directory) lookUp(ctx context.Context, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, refreshPause)
	defer cancel()
	switch {
	case d.cfg.LookUp != nil:
		return d.cfg.LookUp(ctx, host)
	case d.cfg.Dial.Network != nil:
		return []string{host}, nil
	}
	return net.DefaultResolver.LookupHost(ctx, host)
}

// addNode gives a source the Node of an address, which it begins to watch if it is new. With TLS an address is watched
// once for each name, because its certificate may have only one of them.
func (d *Directory) addNode(s *source, addr, name string) {
	dial := d.cfg.Dial
	dial.ServerName = cmp.Or(dial.ServerName, name)
	anyName := !dial.TLS || (s.member != "" && addr == s.addr)
	i := slices.IndexFunc(d.nodes, func(n *Node) bool {
		return n.addr == addr && (anyName || n.dial.ServerName == dial.ServerName)
	})
	if i < 0 && len(d.nodes) >= nodesMax {
		return
	}
	if i < 0 {
		i = len(d.nodes)
		d.nodes = append(d.nodes, &Node{
			dir: d, addr: addr, dial: dial, probeSoon: make(chan struct{}, 1),
			users: make(map[User]struct{}), listeners: make(map[User]struct{}),
		})
		d.wg.Go(d.nodes[i].watch)
	}
	n := d.nodes[i]
	n.seed = n.seed || s.member == ""
	n.member = cmp.Or(s.member, n.member)
	s.nodes = append(s.nodes, n)
}

// forgetIfUnlisted drops an address that no source has any more, unless a node of our cluster still answers there.
func (n *Node) forgetIfUnlisted() (forgotten bool) {
	d := n.dir
	listed := slices.ContainsFunc(d.sources, func(s *source) bool { return slices.Contains(s.nodes, n) })
	if listed || n.isRelated(time.Now()) {
		return false
	}
	d.nodes = slices.DeleteFunc(d.nodes, func(other *Node) bool { return other == n })
	n.abandon("leaving an address that is no longer listed")
	return true
}
