package join

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// observe brings the facts up to date that the node knows without asking anybody.
func (m *Member) observe() {
	f, now := &m.facts, time.Now()
	m.observeDirectory()
	f.Settings.Size = m.cfg.Size()
	f.Listened = now.Sub(m.began)

	r := &f.Raft
	voters, nonVoters := m.node.Suffrage()
	_, leader, _ := m.node.Leadership()
	r.Members, r.Sole = voters+nonVoters, m.node.IsSoleVoter()
	r.Removed, r.Loading = m.node.Removed(), m.host.Loading()
	r.Withdrawn, r.Forgotten = errors.Is(m.node.Failed(), cluster.ErrOldCopy), m.node.ForgottenMember()
	if r.Led = leader != ""; r.Led || r.Members == 0 {
		m.ledAt = now
	}
	r.Leaderless = now.Sub(m.ledAt)
	if r.AwaitsOthers || f.Directory.CopyOf != "" { // The status is too costly for every member's every look.
		r.Behind = m.node.Status().OldCopy != ""
	}
	if f.Directory.Contents == life.Unused && f.Settings.Replica && !f.Directory.Written {
		f.Directory.Written = r.Members > 1 || len(m.node.Machine().Keyspaces()) > 0
	}
	if r.Led {
		m.joins.noteContact()
	}
	f.Join, _ = m.joins.facts()
	m.observeServerID()
}

func (m *Member) observeDirectory() {
	f, id := &m.facts, m.dir.Identity()
	d := &f.Directory
	d.ClusterID, d.CopyOf = id.ClusterID, id.CopyOf
	d.BesideSuccessor = d.BesideSuccessor || id.NotSuccessor != ""
	d.CalledBy, d.Marked = m.CalledBy(), m.mark.awaited() != ""
	f.Memory.Shunned = m.stored.Load().Shunned
	f.Settings.Address = m.host.Address(f.Memory.Address)
	book := m.book.State()
	d.Replayed = d.Replayed || m.node != nil && m.node.Machine().Index() >= book.Index
	var addrs []string
	for _, e := range book.Nodes { // The node's own entry leads to its original.
		addrs = append(addrs, e.Addr, e.Logged, e.Resp)
	}
	if own := f.Settings.Address; len(book.Nodes) == 1 { // A single node takes its loopback addresses along to a new host.
		addrs = slices.DeleteFunc(addrs, func(addr string) bool {
			return (addr == own.Client || addr == own.Peer) && finding.Announcement{Addr: addr}.IsLoopback()
		})
	}
	d.MemberAddrs, d.ClientAddrs = digestsOf(addrs), digestsOf(m.peerRespAddrs(book))
}

// observeServerID looks until the cluster has added the node under its own id.
func (m *Member) observeServerID() {
	if m.idConfirmed {
		return
	}
	configured := m.node.ConfiguredID()
	if m.idConfirmed = configured == string(m.dir.Identity().RaftID()); !m.idConfirmed {
		m.facts.Raft.OtherServerID = configured
	}
}

// askOthers makes one round of questions, and gathers the facts that cost too much for every look.
func (m *Member) askOthers(ctx context.Context, timeout time.Duration) {
	f := &m.facts
	addrs := m.joinAddrs()
	if _, acceptedBy := m.joins.facts(); acceptedBy != "" && f.Raft.Members == 0 {
		addrs = append(slices.Clone(addrs), acceptedBy)
	}
	if f.Raft.Members > 0 || f.Settings.Bootstrap { // A founder's own answer shows whether two nodes have one id.
		addrs = m.withoutSelf(addrs)
	}
	wasSole := m.node.IsSoleVoter()
	var formerAnswers []life.Answer
	var asked sync.WaitGroup
	if wasSole && f.Raft.Held {
		asked.Go(func() { formerAnswers = m.askFormer(ctx, timeout) })
	}
	answers := m.askAll(ctx, addrs, timeout)
	asked.Wait()
	answers = append(answers, formerAnswers...)
	self, own := m.self(), m.node.Status()
	self.StartedMillis, self.CommitIndex, self.LastIndex = own.StartedMillis, own.CommitIndex, own.LastIndex
	self.Sole = wasSole && m.node.IsSoleVoter()
	m.hear(self, answers)
	switch {
	case f.Raft.Removed:
		f.Directory.NoRoom = m.lackOfRoom()
	case f.Raft.Members == 0 && f.Settings.Expect > 0: // A node with bootstrap waits for nobody, so it lists only itself.
		m.node.SetDiscovered(f.Others.Founders)
	}
	m.checkVacancies(ctx)
}

// askFormer asks at the addresses that the node has left. A stranger may have got one of them, so the node shows its
// password only to a server that knows its cluster id.
func (m *Member) askFormer(ctx context.Context, timeout time.Duration) []life.Answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs := m.facts.FormerAddrs()
	answers := make([]life.Answer, len(addrs))
	var asked sync.WaitGroup
	for i, addr := range addrs {
		asked.Go(func() {
			a := life.Answer{Addr: addr, Former: true}
			a.OfOwnCluster, a.Err = m.host.IsOfOwnCluster(ctx, addr)
			a.Stopped = !a.OfOwnCluster && (a.Err == nil || errors.Is(a.Err, syscall.ECONNREFUSED))
			if a.OfOwnCluster {
				a.Status, a.Err = m.askStatus(ctx, addr)
			}
			answers[i] = a
		})
	}
	asked.Wait()
	return answers
}

func (m *Member) self() life.Self {
	id := m.dir.Identity()
	return life.Self{
		NodeID: id.NodeID, Instance: id.Instance, ClusterID: id.ClusterID, Process: m.process,
		Abandoned: m.callers.isAbandoned, Memory: m.facts.Memory,
	}
}

// hear takes the answers of a round. It remembers their clusters, which may be stopped before this node has joined.
func (m *Member) hear(self life.Self, answers []life.Answer) {
	m.answers = answers
	m.facts.Others = life.Hear(self, answers)
	for _, a := range answers {
		if a.Status != nil && len(a.Status.Members) > 0 && (m.cfg.Settings.Expect > 0 || m.cfg.Settings.Bootstrap) {
			m.noteCaller(caller{Cluster: a.Status.ClusterID, Node: a.Status.NodeID})
		}
	}
}
