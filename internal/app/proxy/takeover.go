package proxy

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/handover"
	"github.com/redoubtdb/redoubt/resp/listen"
)

// takeOverWait is how long a new proxy looks for its cluster before it leaves the old one in place.
const takeOverWait = 10 * time.Second

// shardsWait is how long it then looks for the other shards.
const shardsWait = 3 * time.Second

// loginWait is how long it then looks for a node that takes its login. Nodes differ while their password is changed.
const loginWait = time.Second

// openSockets opens all addresses, or takes them over. If it fails, a proxy that has them goes on as before.
func (p *Proxy) openSockets() error {
	openAll := func() error { return errors.Join(p.openListeners(), p.serveHTTP(), p.openAPI()) }
	if p.cfg.Handover == "" {
		return openAll()
	}
	var successors net.Listener
	err := p.sockets.TakeOver(p.cfg.Handover, p.checkCluster, func() (err error) {
		successors, err = p.sockets.Listen(p.cfg.Handover, func() (net.Listener, error) {
			return listenAtPath(p.cfg.Handover, 0o600)
		})
		return errors.Join(err, openAll())
	})
	if err != nil {
		return fmt.Errorf("start with --handover %s: %w", p.cfg.Handover, err)
	}
	p.wg.Go(func() { listen.Accept(successors, p.cfg.Log, p.handOver) })
	return nil
}

// checkCluster waits until this proxy can serve the cluster that the running one follows.
func (p *Proxy) checkCluster(theirs handover.Label) error {
	if !poll(p.running, takeOverWait, p.Ready) {
		return errors.New("this proxy reaches no node with a leader, so the running one stays")
	}
	follows := func() bool {
		return p.countShards(func(s *shard) bool { return s.Status().Cluster == theirs.Cluster }) > 0
	}
	if view := p.atlas.Seeds().View(); view == nil || view.Sharded { // The two may have begun at different shards.
		poll(p.running, shardsWait, follows)
	}
	if !follows() {
		return fmt.Errorf("the running proxy follows the cluster %q and this one %q; to change the cluster, stop it first",
			theirs.Cluster, p.status().Cluster)
	}
	return p.checkLogin(theirs)
}

// checkLogin lets a proxy without a login take over only if it was given none, and the running one does without too.
func (p *Proxy) checkLogin(theirs handover.Label) error {
	hasPassword := p.cfg.Dial.Password != ""
	switch {
	case !hasPassword && !theirs.LoggedIn, poll(p.running, loginWait, func() bool { return p.status().LoggedIn }):
		return nil
	case hasPassword:
		return errors.New("the nodes refuse this proxy's user or password, so the running one stays")
	}
	return errors.New("the nodes ask for a login, and this proxy has no password, so the running one stays")
}

func (p *Proxy) handOver(successor net.Conn) {
	status := p.status()
	label := handover.Label{Cluster: status.Cluster, LoggedIn: status.LoggedIn}
	if err := p.sockets.HandOver(p.accepting, successor, label); err != nil {
		p.cfg.Log.Warn("another proxy has not taken over, so this one goes on", "err", err)
		return
	}
	p.cfg.Log.Info("another proxy has taken over")
	close(p.replaced)
}
