package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Attach supplies the Raft node.
func (m *Member) Attach(node Node) {
	m.node, m.ledAt = node, time.Now()
	m.facts.Stage = life.Running
	if s := &m.facts.Settings; s.Expect > 0 || s.Bootstrap { // The list tells others that the node may begin a cluster.
		node.SetDiscovered([]string{s.NodeID})
	}
	m.observe()
	m.publish()
	m.Review() // The node may have begun to lead already.
}

// Settle carries out the verdicts for which a start waits: a node with bootstrap begins its cluster, and a sole voter
// asks whether it may lead. Clients wait meanwhile, unless the node has to answer others at its client port.
func (m *Member) Settle(servesClients bool) error {
	s := &m.facts.Settings
	needsClientPort := m.Held() || s.CalledAtClientPort && !s.Force
	if needsClientPort != servesClients {
		return nil
	}
	if servesClients {
		m.began = time.Now()
	}
	for m.observe(); life.Decide(&m.facts).Provisional; {
		v := m.decide(context.Background(), startTimeout)
		if v.Action == life.AskToJoin { // A join may take long, so the goroutine of Start makes it.
			m.publish()
			return nil
		}
		if err := m.carryOut(context.Background(), v); err != nil || !v.Provisional {
			return err
		}
		time.Sleep(v.Pause)
	}
	return nil
}

// Start starts the goroutine that decides from now on.
func (m *Member) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.running.Go(func() {
		if err := m.run(ctx); ctx.Err() == nil {
			m.host.Fail(err)
		} else {
			m.rememberRemoval()
		}
	})
}

// rememberRemoval stores a removal that has come after the last look at the facts. An operator stops a node right after
// removing it.
func (m *Member) rememberRemoval() {
	if m.facts.Memory.Removed || !m.node.Removed() {
		return
	}
	m.observe()
	if err := m.remember(life.Decide(&m.facts)); err != nil {
		m.log.Warn("the next start will not know that this node was removed", "err", err)
	}
}

// Close stops the goroutine of Start and waits for it. It may be called more than once.
func (m *Member) Close() {
	m.stop()
	m.running.Wait()
}

// run acts whenever the State changes or its pause has passed. It returns the error that must stop the node.
func (m *Member) run(ctx context.Context) error {
	var last life.Verdict
	var pause time.Duration
	var due time.Time
	for {
		m.observe()
		m.keepMark()
		v := life.Decide(&m.facts)
		if v.State != last.State || !time.Now().Before(due) {
			v = m.decide(ctx, statusTimeout)
			if ctx.Err() != nil { // The silence of the others is then no fact.
				return nil
			}
			if err := m.carryOut(ctx, v); err != nil {
				return err
			}
			pause = max(min(2*pause, v.PauseMax), v.Pause)
			if v.State != last.State {
				pause = v.Pause
			}
			last, due = v, time.Now().Add(pause)
		}
		if !m.await(ctx, due) {
			return nil
		}
	}
}

// await waits for the next look at the facts. It returns false when ctx ends.
func (m *Member) await(ctx context.Context, due time.Time) bool {
	wait := tick.Until(tick.Idle)
	if left := time.Until(due); left > 0 {
		wait = min(wait, left)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-m.wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// lookSoon makes the goroutine look at the facts without a pause.
func (m *Member) lookSoon() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// decide returns a verdict that rests on no answers but those of this moment.
func (m *Member) decide(ctx context.Context, timeout time.Duration) life.Verdict {
	m.observe()
	if life.Decide(&m.facts).Asks {
		m.askOthers(ctx, timeout)
		m.observe()
		return life.Decide(&m.facts)
	}
	m.facts.Others, m.answers = life.Others{}, nil
	return life.Decide(&m.facts)
}

// carryOut acts on a verdict. It returns an error if the node must stop.
func (m *Member) carryOut(ctx context.Context, v life.Verdict) error {
	if err := m.remember(v); err != nil {
		return err
	}
	m.logVerdict(v)
	m.former.refreshKept()
	if m.facts.Raft.Held && !v.Holds {
		m.facts.Raft.Held = false
		if err := m.release(); err != nil {
			return err
		}
	}
	switch v.Action {
	case life.StartOver:
		if m.facts.Raft.Removed {
			return ErrComeback
		}
		return ErrLeavesUnused
	case life.AdoptServerID:
		return cmp.Or(m.dir.SetServerID(m.facts.Raft.OtherServerID), ErrServerID)
	case life.Begin:
		return m.begin()
	case life.AskToJoin:
		m.joinNext(ctx)
	case life.Announce, life.CallSuccessor:
		m.announce(v.Action == life.Announce)
	case life.StandDown:
		if m.facts.Raft.Held {
			m.announce(true)
		} else {
			m.stopServing(v)
		}
	case life.ReportTwin:
		m.node.NoteConflict(v.Text())
	case life.TrustCopy:
		m.facts.Raft.AwaitsOthers = false
		m.publish()
	case life.ClearCopyMark:
		return m.dir.SetCopy("")
	case life.Prove:
		m.prove(ctx)
	case life.Delete, life.Keep:
		m.disposeOfFormer(ctx, v.Action == life.Delete)
	}
	return nil
}

// Review implements cluster.Directory.Review. The goroutine that decides may be waiting for answers, and the node would
// acknowledge writes meanwhile. So the verdict is carried out on the caller's goroutine.
func (m *Member) Review() {
	f := *m.published.Load()
	if f.Stage != life.Running {
		return
	}
	f.Raft.Forgotten = m.node.ForgottenMember()
	if v := life.Decide(&f); v.Action == life.StandDown && !f.Raft.Held {
		m.stopServing(v)
	}
}

func (m *Member) stopServing(v life.Verdict) {
	m.node.StopServing(fmt.Errorf("%w: %s", cluster.ErrOldCopy, v.Text()))
}

// release lets Raft see that the node is no longer held.
func (m *Member) release() error {
	m.publish()
	if err := m.node.ReviewHold(); err != nil {
		return fmt.Errorf("let this node lead: %w", err)
	}
	return nil
}

// begin is the only place where a node begins a cluster.
func (m *Member) begin() error {
	err := m.node.Bootstrap()
	if errors.Is(err, cluster.ErrRefusedOp) { // A cluster has just added the node.
		return nil
	}
	if err == nil && m.facts.Settings.Expect < 2 {
		m.log.Info("this cluster has one node", "hint", cluster.SingleNodeWarning)
	}
	return err
}

// announce calls the peer ports of the nodes that have answered.
func (m *Member) announce(toOwnCluster bool) {
	own := m.facts.Directory.ClusterID
	for _, a := range m.answers {
		if a.Status == nil {
			continue
		}
		peer, listed := a.Status.Member(a.Status.NodeID)
		ofOwn := toOwnCluster && cmp.Or(own, a.Status.ClusterID) == a.Status.ClusterID && !m.awaitsCallFrom(peer)
		ofSuccessor := m.facts.CallsSuccessor() && cluster.Supersedes(a.Status.ClusterID, own)
		if listed && peer.ID != m.facts.Settings.NodeID && (ofOwn || ofSuccessor) {
			m.node.AnnounceTo(peer.RaftAddr)
		}
	}
}

// awaitsCallFrom reports whether this node is a copy from a time when it was alone and had not opened its peer port to
// a member. That member would record the loopback address, and then never call this node at its client port
// (docs/adr/0082).
func (m *Member) awaitsCallFrom(peer cluster.MemberStatus) bool {
	return m.facts.Raft.Members == 1 && isLoopback(m.facts.Settings.Address.Peer) && !isLoopback(peer.RaftAddr)
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return ownaddr.IsLoopback(host)
}
