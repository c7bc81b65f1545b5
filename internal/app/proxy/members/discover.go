package members

import (
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// Names are resolved, and the members listed, every refreshPause. While that fails, or leaves the leader unknown,
	// the pause begins at retryPause and doubles.
	refreshPause = 10 * time.Second
	retryPause   = 100 * time.Millisecond
)

// discover keeps the members in the Directory. Those that are down are not listed, so they are kept for a while.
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
	n, _ := d.await(d.ctx, func(now time.Time) *Node { return cmp.Or(d.informant(now), d.nextContender(now)) })
	return n
}

func (d *Directory) informant(now time.Time) *Node {
	tells := func(n *Node) bool { return n.answers(now) && n.info.ID != "" }
	if i := slices.IndexFunc(d.nodes, tells); i >= 0 {
		return cmp.Or(d.newestView(now), d.nodes[i])
	}
	return nil
}

// listMembers adds the members that a node lists. It must be told their shard unless that is its own.
func (d *Directory) listMembers(from *Node, shard ...string) error {
	side := sideConn{node: from, ctx: d.ctx}
	defer side.close()
	var members []link.Member
	if err := side.ask(&members, append([]string{"MEMBERS"}, shard...)...); err != nil {
		return err
	}
	d.review(func() {
		for _, m := range members {
			addr := m.Addr
			if d.cfg.Dial.TLS {
				addr = m.TLSAddr
			}
			if addr != "" {
				d.addMember(m.ID, addr)
			}
		}
		d.dropSources(func(s *source) bool { return s.member != "" && time.Since(s.listed) > forgetAfter })
	})
	return nil
}
