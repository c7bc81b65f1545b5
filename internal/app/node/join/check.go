package join

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/transport"
)

// successorTimeout is how long a starting node waits for its peers to report their cluster's generation.
const successorTimeout = 500 * time.Millisecond

// NotePeer must be given every peer that the transport meets before the Raft node is open. Check goes by them.
func (m *Member) NotePeer(peer transport.Identity) {
	if cluster.Supersedes(peer.ClusterID, m.dir.Identity().ClusterID) {
		m.successor.CompareAndSwap(nil, &peer.ClusterID)
	}
}

// Check decides whether Raft may start, and reports whether it must take the data for an old copy. It must precede the
// node's first call to a peer.
func (m *Member) Check(host Host, book *cluster.AddressBook) (oldCopy bool, err error) {
	m.host, m.book, m.began = host, book, time.Now()
	f := &m.facts
	m.observeStart()
	if err := m.remember(life.Verdict{}); err != nil {
		return false, err
	}
	if f.Directory.Contents != life.Empty {
		m.askAtStart()
	}
	v := life.Decide(f)
	m.logVerdict(v)
	switch {
	case v.Action == life.StartOver:
		return false, ErrLeavesUnused
	case v.State == life.Copy:
		return false, fmt.Errorf("%s: %w", m.dir.Path(), &cluster.CopyError{Why: v.Why})
	case v.State == life.Superseded:
		err := &cluster.SupersededError{By: f.Successor()}
		m.RecordFailure(err)
		return false, err
	}
	m.logIgnoredSettings()
	f.Directory.MetSuccessor = f.Successor()
	f.Others = life.Others{}
	f.Raft.Held = life.StartsHeld(f)
	f.Raft.AwaitsOthers = life.StartsAwaitingOthers(f)
	m.publish()
	return f.Settings.OldCopy || v.Action == life.StartAsOldCopy, nil
}

func (m *Member) logIgnoredSettings() {
	f := &m.facts
	if f.Directory.Contents != life.Empty && f.Settings.Bootstrap {
		m.log.Info("this node has state: bootstrap is ignored")
	}
	if f.Directory.Contents == life.Used && f.Settings.HasAddrs {
		m.log.Info("this node has state, so it does not join again; the join addresses are used only to find its cluster")
	}
}

func (m *Member) observeStart() {
	s, known := &m.facts.Settings, m.book.State().Nodes
	m.observeDirectory()
	s.NamesOthers = len(m.withoutSelf(m.cfg.Addrs)) > 0
	s.NamesOnlyItself = len(m.cfg.Addrs) > 0 && !s.NamesOthers
	s.CalledAtClientPort = m.host.MayBeCalled()
	if own := known[s.NodeID]; m.facts.Memory.Address == (life.Address{}) { // A release before 1.2.0 has run last.
		m.facts.Memory.Address = life.Address{Peer: own.Logged, Client: own.Resp}
	}
	if last := m.facts.Memory.Join; last != 0 && last != s.JoinDigest {
		ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
		defer cancel()
		members := m.resolve(ctx, m.peerRespAddrs(m.book.State()))
		s.JoinNamesMember = slices.ContainsFunc(m.withoutSelf(m.resolve(ctx, m.cfg.Addrs)), func(addr string) bool {
			return slices.Contains(members, addr)
		})
	}
}

// askAtStart asks the members that the node knows for their generation, and the join addresses if a rule needs them.
func (m *Member) askAtStart() {
	f := &m.facts
	ctx, cancel := context.WithTimeout(context.Background(), successorTimeout)
	defer cancel()
	var greeted sync.WaitGroup
	for id, e := range m.book.State().Nodes {
		if id != f.Settings.NodeID {
			greeted.Go(func() { _ = m.host.Handshake(ctx, e.Addr) }) // It passes the peer's identity to NotePeer.
		}
	}
	var answers []life.Answer
	if f.Directory.Contents == life.Unused {
		answers = m.askAll(context.Background(), m.withoutSelf(m.cfg.Addrs), startTimeout)
	} else if f.Settings.Rejoin {
		answers = m.askAll(ctx, m.withoutSelf(m.cfg.Addrs), successorTimeout)
	}
	greeted.Wait()
	if met := m.successor.Load(); met != nil {
		f.Directory.MetSuccessor = *met
	}
	m.hear(m.self(), answers)
	if f.Successor() != "" {
		members := m.askAll(context.Background(), m.peerRespAddrs(m.book.State()), 2*successorTimeout)
		f.Others.OwnLed = f.Others.OwnLed || life.Hear(m.self(), members).OwnLed
	}
}
