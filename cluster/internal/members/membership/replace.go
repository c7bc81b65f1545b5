package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
)

// A node that has lost its data asks to join under its old ID, with a new instance. It must not inherit the member's
// vote, so the leader removes that member and adds the node like any other (docs/adr/0055). The removal
// commits only on a majority of the other voters, which then has every acknowledged write.

// replaceAfter is how long a node must have asked for a member's place while the member was silent. Two machines may
// have one ID by mistake, and a restart of the right one should not cost it its data.
const replaceAfter = 10 * time.Second

// claim is the first request of an instance for a member's place.
type claim struct {
	instance string
	term     uint64
	at       time.Time
}

// join serves OpJoin. The caller holds the membership lock.
func (m *Manager) join(ctx context.Context, rec fsm.Member) error {
	old, known := m.cfg.State.Member(rec.ID)
	old.Instance = m.instanceOf(rec.ID)
	if !known { // Its leader has died before it could log the record.
		old.Standby = rec.Standby
	}
	if old.Instance == rec.Instance {
		if err := m.checkMove(ctx, rec); err != nil {
			return err
		}
	}
	otherData := old.Instance != "" && old.Instance != rec.Instance
	// The leader itself is evidently not lost. addNonvoter refuses a node with other data that may not replace the member.
	if !otherData || rec.ID == m.cfg.Self.ID || !m.mayReplace(rec, old) {
		return m.addNonvoter(ctx, rec)
	}
	if err := m.checkSuccessor(ctx, rec, old); err != nil {
		return err
	}
	if err := m.remove(ctx, rec.ID); err != nil {
		return err
	}
	delete(m.claims, rec.ID)
	m.cfg.Logger.Warn("a node has lost its data, and joins as a new member", "member", rec.ID)
	rec.Standby = old.Standby // in its first record, so that the next leader cannot promote it
	if err := m.addNonvoter(ctx, rec); err != nil {
		return err
	}
	if now, _ := m.cfg.State.Member(rec.ID); now.Standby == old.Standby && !old.Drained {
		return nil
	}
	return m.updateMember(rec.ID, func(rec *fsm.Member) { rec.Standby, rec.Drained = old.Standby, old.Drained })
}

// mayReplace records a request for a member's place, and reports whether it has stood for long enough. There is no
// wait for a standby that this leader has never heard from, such as one of a site that was lost.
func (m *Manager) mayReplace(rec, old fsm.Member) bool {
	c := m.claims[rec.ID]
	now := claim{rec.Instance, m.cfg.Raft.CurrentTerm(), m.cfg.Clock.Now()}
	seen, answered := m.cfg.Probes.Get(rec.ID)
	if s, _ := m.cfg.Raft.Server(rec.ID); old.Standby && s.Suffrage != raft.Voter && !answered {
		return true
	}
	// The wait begins again for another claimant, after a time in which another node may have led and heard from the
	// member, and whenever the member answers.
	sameClaim := c.instance == now.instance && c.term == now.term
	answeredSince := answered && !seen.At.Before(c.at)
	if !sameClaim || answeredSince {
		m.claims[rec.ID] = now
		return false
	}
	return now.at.Sub(c.at) >= replaceAfter
}

// checkSuccessor keeps a member from being removed for a node that could not join.
func (m *Manager) checkSuccessor(ctx context.Context, rec, old fsm.Member) error {
	if err := m.checkRecord(rec, old); err != nil {
		return err
	}
	if err := m.cfg.Admission.CheckCapacity(rec); err != nil {
		return fmt.Errorf("%w: %w", api.ErrRefusedOp, err)
	}
	return m.checkPeerPort(ctx, rec)
}

func (m *Manager) checkRecord(rec, old fsm.Member) error {
	if rec.ID == "" || rec.RaftAddr == "" || rec.RespAddr == "" || rec.Instance == "" {
		return fmt.Errorf("%w: a joining node must send its id, addresses and instance", api.ErrRefusedOp)
	}
	return m.cfg.Admission.CheckMember(rec, old)
}
