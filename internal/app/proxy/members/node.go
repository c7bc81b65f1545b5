package members

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/proxy/readquorum"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

const (
	// callTimeout bounds a dial, a probe, or a question for the members.
	callTimeout = 2 * time.Second
	// spareProbeAfter leaves a second probe the time to be answered before the node counts as silent.
	spareProbeAfter = 300 * time.Millisecond
	// verdictTimeout bounds the probe that tells why a connection has ended.
	verdictTimeout = 500 * time.Millisecond
	// loginPause is the time between two attempts with a wrong password.
	loginPause = 30 * time.Second
)

// Node is an address at which there is, or was, a node.
type Node struct {
	dir       *Directory
	addr      string
	dial      clusterclient.Options
	probeSoon chan struct{}
	probes    atomic.Uint64 // counts those that have begun
	offer     atomic.Pointer[readquorum.Offer]

	// dir.mu guards the rest.
	seed   bool
	member string    // is the id of the member that has announced the address, if one has
	probed uint64    // is the number of the last probe that has ended
	heard  time.Time // is when a probe was last answered
	// replaced is when the node last came back, or a load balancer passed the probe to another.
	replaced    time.Time
	up          bool
	info        link.Info   // is the zero value if the node does not tell
	view        *link.Table // is nil if it does not tell
	refuses     bool        // It answers with an error that applications would get too.
	needsLogin  bool        // It tells nothing, because the proxy is not logged in.
	trouble     string      // is the last problem that was logged
	behindSince time.Time   // is zero unless others know a newer leader
	// dismissedAt is when the node was last seen to have closed subscribers whom it could not serve any more.
	dismissedAt time.Time
	cutOffAt    time.Time // is when it last closed all clients because it had no leader
	asked       time.Time // is when nextContender last chose it
	trips       probeTimes
	identity    identity
	foreign     bool // It has told of a cluster that is not the one that is followed, or of none.
	stint       stint
	suspicion   suspicion
	withheld    bool // It gets no clients, because it is or may be on the side of a twin.
	// noStandalone says why this client port leads to no standalone port. It is nil at any other address.
	noStandalone error
	// listeners are those of the users that cannot move.
	users, listeners map[User]struct{}
}

// probeTimes sums up how long the probes of a node take.
type probeTimes struct {
	usual    readquorum.Distance
	shortest shortestTrip
}

// User is a connection to a Node.
type User interface {
	// Abandon is called on a goroutine of its own when the node has become unfit.
	Abandon()
}

// Addr returns the node's address.
func (n *Node) Addr() string { return n.addr }

// Attach registers a connection until Detach, or until it is abandoned.
func (n *Node) Attach(u User) {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	n.users[u] = struct{}{}
}

// Detach ends a registration.
func (n *Node) Detach(u User) {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	delete(n.users, u)
	delete(n.listeners, u)
}

func (n *Node) abandon(why string) {
	if len(n.users) > 0 {
		n.dir.cfg.Log.Warn(why, "addr", n.addr, "connections", len(n.users))
		n.dismiss(n.users)
	}
}

func (n *Node) dismiss(set map[User]struct{}) {
	users := slices.Collect(maps.Keys(set))
	for _, u := range users {
		delete(n.users, u)
		delete(n.listeners, u)
	}
	n.dir.wg.Go(func() {
		for _, u := range users {
			u.Abandon()
		}
	})
}

// answers reports whether the node responds and may be used.
func (n *Node) answers(now time.Time) bool { return n.responds(now) && !n.withheld }

func (n *Node) responds(now time.Time) bool {
	return n.up && !n.foreign && now.Sub(n.heard) < silentAfter
}

// compare notes whether the node lacks the leader that the newest view has.
func (n *Node) compare(now time.Time, newest *Node) {
	behind := newest != nil && n.info.ID != "" && (n.info.Term < newest.info.Term || n.info.Leader == "")
	// The followers of a leader that has just died still name it, so a view counts only if its leader is there.
	if !behind || n.dir.leader.Load() == nil {
		n.behindSince = time.Time{}
	} else if n.behindSince.IsZero() {
		n.behindSince = now
	}
}

func (n *Node) cutOff() bool {
	return !n.behindSince.IsZero() && n.heard.Sub(n.behindSince) >= behindTimeMax
}

// The ranks of nodes that answer, the best first.
const (
	rankLed = iota
	rankUntold
	rankLeaderless
	rankRefusing
)

func (n *Node) rank() int {
	switch {
	case n.refuses, n.info.Stopping:
		return rankRefusing
	case n.info.ID == "":
		return rankUntold
	case n.info.Leader == "":
		return rankLeaderless
	}
	return rankLed
}

// Dial opens a connection that is not logged in.
func (n *Node) Dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	nc, err := network.Dial(ctx, n.dial.Network, new(net.Dialer), n.addr)
	sockio.ProbeOften(nc)
	if err != nil || !n.dial.TLS {
		return sockio.Wrap(nc), err
	}
	conf, err := n.dial.TLSConfig(n.addr)
	if err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	secure := sockio.Wrap(tls.Client(sockio.UnderTLS(nc), conf))
	if _, err := sockio.Handshake(ctx, secure); err != nil {
		_ = nc.Close() // A cancelled handshake has closed it already.
		return nil, err
	}
	return secure, nil
}

// Explain probes the node to tell why it has closed a connection that was opened at that time. Many callers share one
// probe.
func (n *Node) Explain(ctx context.Context, opened time.Time) relay.Loss {
	ctx, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	earlier := n.probes.Load()
	signal(n.probeSoon)
	loss := relay.Closed
	_, _ = n.dir.await(ctx, func(time.Time) *Node {
		switch {
		case n.probed <= earlier:
			return nil
		case !n.up, n.replaced.After(opened):
			loss = relay.Died
		case n.rank() <= rankUntold && !n.cutOffAt.After(opened):
			loss = relay.Dismissed
		}
		return n
	})
	return loss
}

// watch probes the node until it is forgotten.
func (n *Node) watch() {
	side := &sideConn{node: n}
	defer side.close()
	for forgotten := false; !forgotten; {
		number := n.probes.Add(1)
		began := time.Now()
		info, err := n.probe(side)
		took := time.Since(began)
		standalone, noStandalone := n.findStandalone(n.dir.ctx, err)
		if n.dir.ctx.Err() != nil {
			return
		}
		n.dir.review(func() {
			if standalone != "" {
				n.yieldTo(standalone)
				if forgotten = n.forgetIfUnlisted(); forgotten {
					return
				}
			}
			n.noStandalone = noStandalone
			if !side.identity.told.IsZero() {
				n.identify(side.identity)
			}
			n.view = side.view
			n.record(number, info, err)
			if n.replaced.After(began) {
				n.trips.shortest = shortestTrip{}
			}
			if err == nil {
				n.trips.shortest.note(began, took)
			}
			n.recordStint(side.identity, began)
			n.recordOffer(info.ReadQuorum, took)
			n.recordCutOff(info.CutOffMillis, began)
			forgotten = n.forgetIfUnlisted()
		})
		if side.view != nil && side.view.Removed { // Its operator waits until no proxy has a connection there.
			side.close()
		}
		select {
		case <-time.After(n.dir.probePause()):
		case <-n.probeSoon:
		case <-n.dir.ctx.Done():
			return
		}
	}
}

// probe tries a second connection if the first is slow to answer, and keeps the one that does. Otherwise the loss of
// this one connection would make all clients leave a healthy node.
func (n *Node) probe(side *sideConn) (link.Info, error) {
	ctx, cancel := context.WithCancel(n.dir.ctx)
	defer cancel()
	if side.conn == nil {
		return side.probe(ctx)
	}
	spare := &sideConn{node: n, wrongPass: side.wrongPass}
	var spareInfo link.Info
	var spareErr error
	done := make(chan struct{})
	timer := time.AfterFunc(spareProbeAfter, func() {
		defer close(done)
		spareInfo, spareErr = spare.probe(ctx)
		if spare.conn != nil {
			cancel()
		}
	})
	info, err := side.probe(ctx)
	if timer.Stop() {
		return info, err
	}
	if side.conn != nil {
		cancel()
	}
	<-done
	if side.conn == nil && spare.conn != nil {
		*side = *spare
		return spareInfo, spareErr
	}
	spare.close()
	return info, err
}

// DismissesListeners reports whether the node may just have closed all its subscribers, and not only one that is slow
// or was killed. A node tells only a proxy that has a login.
func (n *Node) DismissesListeners() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return n.info.ListenerEpoch == 0 || time.Since(n.dismissedAt) < callTimeout || n.view != nil && n.view.Removed
}

// HasDismissedListeners reports whether the node has said that it has just closed all its subscribers and caches.
func (n *Node) HasDismissedListeners() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return time.Since(n.dismissedAt) < callTimeout
}

// record takes the result of a probe.
func (n *Node) record(number uint64, info link.Info, err error) {
	_, isReply := errors.AsType[respclient.ReplyError](err)
	needsLogin := isReplyOf(err, "NOAUTH ")
	if !n.up || info.ID != n.info.ID {
		n.replaced = time.Now()
	}
	if n.info.ListenerEpoch != 0 && info.ListenerEpoch != n.info.ListenerEpoch {
		n.dismissedAt = time.Now()
	}
	n.probed = number
	n.up = err == nil || isReply
	if n.up {
		n.heard = time.Now()
		n.info = info
		n.needsLogin = needsLogin
		n.refuses = err != nil && !needsLogin
	}
	switch {
	case err == errForeign && n.identity.unfit != "":
		n.warn(n.identity.unfit)
	case err == errForeign, n.up && n.foreign:
	case n.isStranger(time.Now()): // It has just died. The two warnings would take turns until its word is old.
	case err == nil:
		n.trouble = ""
		n.noteLinks()
	case n.noStandalone != nil:
		n.warn("the proxy cannot serve through this node", "err", n.noStandalone)
	case needsLogin:
		n.warn("the proxy needs a login of its own to find the leader, the members and any shards, and to leave a node that is cut off", "err", err)
	case n.up:
		n.warn("a node refuses the proxy", "err", err)
	default:
		n.warn("a node does not answer", "err", clusterclient.Explain(err, clusterclient.Proxy))
	}
}

func (n *Node) noteLinks() {
	if n.info.Links {
		n.dir.cfg.NoteLinks()
	}
}

// recordCutOff counts back from the start of the probe. The result is then never too late, which would make a newer
// connection survive CLIENT KILL.
func (n *Node) recordCutOff(millis int64, began time.Time) {
	if at := began.Add(-time.Duration(millis) * time.Millisecond); millis > 0 && at.After(n.cutOffAt) {
		n.cutOffAt = at
	}
}

// warn logs a problem once, until there is another or none.
func (n *Node) warn(trouble string, details ...any) {
	if n.trouble != trouble {
		n.trouble = trouble
		n.dir.cfg.Log.Warn(trouble, append([]any{"addr", n.addr}, details...)...)
	}
}
