package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A node that was removed comes back as a new member if its settings say that the cluster wants it
// (docs/adr/0055). Otherwise a removal is final, and survives a reboot of the machine.

// ErrComeback ends a node that is to start again as a new member, after Joiner.StartOver.
var ErrComeback = errors.New("this node was removed from its cluster, and joins it again as a new member")

const (
	comebackInterval = time.Second
	// formerSelfPeriod is how long after a node has replaced its former self a removal is taken to mean that one. A
	// script may start the empty node first and remove the old member next.
	formerSelfPeriod = 5 * time.Minute
)

// AwaitComeback returns true once this node was removed, should come back, and can safely give up its data. It returns
// false when ctx ends. loading reports that this process has not had the cluster's data yet.
func (m *Member) AwaitComeback(ctx context.Context, loading func() bool) bool {
	var logged string
	for tick.Wait(ctx, comebackInterval) {
		if !m.node.Removed() {
			continue
		}
		always := m.cfg.Size() > 0 || time.Since(time.Unix(m.replacedAt.Load(), 0)) < formerSelfPeriod
		// Under bootstrap-expect, a removal while the node runs is final. One that it learns of at its start is not.
		ifRoom := m.cfg.Expect > 0 && loading()
		if !always && !ifRoom {
			continue
		}
		err := m.checkComeback(ctx, always)
		if err == nil {
			return true
		}
		if err.Error() != logged {
			logged = err.Error()
			m.log.Warn("this removed node does not join again yet", "reason", err)
		}
	}
	return false
}

// checkComeback asks the leader. Unless always is set, the cluster must have fewer members than bootstrap-expect.
func (m *Member) checkComeback(ctx context.Context, always bool) error {
	own := m.node.Status()
	for a := range m.queryStatuses(ctx, m.resolve(ctx, m.cfg.Addrs)) {
		if a.err != nil {
			continue
		}
		if _, led := a.st.Leader(); !led || a.st.NodeID == own.ID {
			continue
		}
		if !always && len(a.st.Members) >= m.cfg.Expect {
			return fmt.Errorf("the cluster has the %d members of bootstrap-expect", m.cfg.Expect)
		}
		if err := checkObsolete(own, a.st); err != nil {
			return err
		}
		return m.checkRejoinSpace(m.cfg.Dir)
	}
	return errors.New("no address of join knows a leader")
}

// checkObsolete returns nil if a cluster that has a leader has all that a removed node's data could tell it.
func checkObsolete(own cluster.NodeStatus, st *cluster.ClusterStatus) error {
	leader, _ := st.Leader()
	switch m, in := st.Member(own.ID); {
	case own.ClusterID != "" && own.ClusterID != st.ClusterID:
		return fmt.Errorf("join names cluster %s, but the data belong to cluster %s", st.ClusterID, own.ClusterID)
	case in && m.State != cluster.StateUnreachable:
		return fmt.Errorf("node %s runs elsewhere, at %s", own.ID, m.RespAddr)
	case leader.AppliedIndex < own.CommitIndex:
		return errors.New("the node's log is longer than the leader's: was the cluster put back from a copy?")
	}
	return nil
}

// ErrServerID ends a node that is to start again under another server id.
var ErrServerID = errors.New("the cluster has added this node under another server id, so it restarts under that one")

// AwaitServerID waits until the cluster has added this node, or ctx ends. If the node has another id there, it stores
// that and returns ErrServerID. A cluster whose upgrade is not final adds a node by its name alone. Release 0.4.0 could
// also store the name by mistake, which left the node without its vote.
func (m *Member) AwaitServerID(ctx context.Context) error {
	for tick.Wait(ctx, tick.Idle) {
		switch configured := m.node.ConfiguredID(); configured {
		case "":
		case string(m.dir.Identity().RaftID()):
			return nil
		default:
			return cmp.Or(m.dir.SetServerID(configured), ErrServerID)
		}
	}
	return nil
}

// StartOver turns the files of a node that is no member any more into former data, so that it starts empty.
func (j *Joiner) StartOver() error {
	if err := j.quarantine(); err != nil {
		return fmt.Errorf("rejoin: %w", err)
	}
	j.log.Warn("this node's data is set aside until it has copied the cluster's", "in", j.formerPath())
	return nil
}

// quarantine sets the files aside, unless others have taken their place while the node asked its peers or stopped.
func (j *Joiner) quarantine() error {
	return storage.QuarantineIf(j.cfg.CheckDir, j.cfg.Dir, j.cfg.IgnoredFiles...)
}

// noteFormerSelf reports whether the cluster that this node is about to join lists it as a member already.
func (m *Member) noteFormerSelf(st *cluster.ClusterStatus) bool {
	_, listed := st.Member(m.cfg.NodeID)
	if listed {
		m.replacedAt.Store(time.Now().Unix())
	}
	return listed
}
