package join

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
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
	if life.PartsFromOriginals(f) { // This comes first, because only one start finds the join edited.
		if err := m.forgetOtherShards(); err != nil {
			return false, err
		}
	}
	if err := m.remember(life.Verdict{}); err != nil {
		return false, err
	}
	if f.Directory.Contents != life.Empty {
		m.askAtStart()
	}
	v := life.Decide(f)
	switch v.Action {
	case life.StartOver:
		m.logVerdict(v)
		return false, ErrLeavesUnused
	case life.Exit:
		return false, fmt.Errorf("%s: %w", m.dir.Path(), &cluster.CopyError{Why: v.Why})
	}
	if err := m.checkSuccessor(); err != nil {
		return false, err
	}
	m.logVerdict(v)
	m.logIgnoredSettings()
	f.Others = life.Others{}
	f.Raft.Held = life.StartsHeld(f)
	f.Raft.AwaitsOthers = life.StartsAwaitingOthers(f)
	m.publish()
	return f.Settings.OldCopy || v.Action == life.StartAsOldCopy, nil
}

// forgetOtherShards takes the addresses out of the saved routing table. A table that cannot be read is not used either.
func (m *Member) forgetOtherShards() error {
	saved, _ := m.dir.LoadShards()
	table := shard.WithoutAddresses(saved)
	if table == nil {
		return nil
	}
	m.log.Warn("this node may be a clone, so it forgets where the other shards are",
		"cure", `once the shards run, connect them with "redoubt cluster add-shard"`)
	if err := m.dir.SaveShards(table); err != nil {
		return fmt.Errorf("forget the addresses of the other shards: %w", err)
	}
	return nil
}

// checkSuccessor fails if a recovery has superseded the node. It does not wait for Raft, because several nodes that
// were down during the recovery could elect a leader, and run the old cluster beside the new one.
func (m *Member) checkSuccessor() error {
	f, successor := &m.facts, ""
	if met := m.successor.Load(); met != nil {
		successor = *met
	} else if f.Settings.Rejoin { // The recovered cluster may run at addresses that only join has.
		successor = f.Others.Successor
	}
	if successor == "" || f.Directory.Contents == life.Empty {
		return nil
	}
	f.Directory.BesideSuccessor = true
	err := cluster.JudgeSuccessor(successor, m.dir.Identity().NotSuccessor, func() bool {
		members := m.askAll(context.Background(), m.peerRespAddrs(m.book.State()), 2*successorTimeout)
		return f.Others.OwnLed || life.Hear(m.self(), members).OwnLed
	})
	m.RecordFailure(err)
	return err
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
	s.JoinIsNew = m.facts.Memory.Join != s.JoinDigest
	if s.JoinIsNew && m.facts.Memory.Join != 0 {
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
	m.hear(m.self(), answers)
}
