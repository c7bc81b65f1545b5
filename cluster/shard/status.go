package shard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// catchUpTimeout limits the waits that only make the next answer more current.
const catchUpTimeout = time.Second

// catchUp tries to apply what the leader has committed, so that a follower knows of a shard that was just added.
func (m *Manager) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return m.node.ConfirmFollowerRead(ctx) == nil
}

// Status asks the leaders of all shards. It waits for an election, but no more than a few seconds for a shard that is
// down. A cluster without other shards is described by this node.
func (m *Manager) Status(ctx context.Context) slots.Status {
	current := m.catchUp(ctx)
	st := slots.Status{Cluster: m.dir.clusterID(), Self: m.node.ShardID()}
	if st.Cluster == "" || current && m.machine.Slots() == nil || m.machine.FormerSlots() != nil {
		return slots.Status{Self: st.Self, Shards: []slots.ShardStatus{m.localStatus()}}
	}
	ids := append(m.dir.others(st.Self), st.Self)
	slices.Sort(ids)
	st.Shards = make([]slots.ShardStatus, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { st.Shards[i] = m.statusOf(ctx, id) })
	}
	wg.Wait()
	st.Shards = slices.DeleteFunc(st.Shards, func(s slots.ShardStatus) bool { return s.Removed && s.Shard != st.Self })
	return st
}

func (m *Manager) statusOf(ctx context.Context, shard string) (st slots.ShardStatus) {
	patience := unreachableAfter
	if _, unreachable := m.dir.summary(); slices.Contains(unreachable, shard) {
		patience = catchUpTimeout / 2
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var asked int64
	err := m.retry(ctx, func() error {
		asked = m.node.UpcomingLogTime()
		return m.ask(ctx, shardRequest{shard, methodStatus, nil, &st})
	})
	if st.Time != 0 {
		st.TimeOffset = timeOffset(st.Time, asked, m.node.UpcomingLogTime())
	}
	if err != nil {
		st = slots.ShardStatus{ShardInfo: *cmp.Or(m.dir.info(shard), &slots.ShardInfo{Shard: shard}), Error: err.Error()}
		st.Unreachable, st.Foreign = true, m.dir.foreignAddrs().hide(&st.ShardInfo).Foreign
	}
	return st
}

func (m *Manager) handleStatus(context.Context, request[struct{}]) (slots.ShardStatus, error) {
	if m.machine.FormerSlots() != nil {
		return slots.ShardStatus{}, transient{errors.New("it is a cluster without shards again")}
	}
	if m.machine.Slots() == nil {
		return slots.ShardStatus{}, transient{errors.New("the shard's log has lost the record of its slots")}
	}
	return m.localStatus(), nil
}

func (m *Manager) localStatus() slots.ShardStatus {
	s := m.machine.Slots()
	if s == nil {
		s = &slots.State{Joined: true}
		s.Shard, s.Owned = m.node.ShardID(), slots.All()
	}
	st := slots.ShardStatus{
		ShardInfo: *m.describe(&s.Report), Memory: m.machine.Memory(), MaxMemory: m.node.MaxMemory(),
		IndexMemory: m.machine.IndexMemory(), FeedMemory: m.machine.FeedMemory(),
		Busy:       migrating(s) || s.Import != nil || len(s.Releases) > 0 || !s.Garbage.Empty() || s.Fenced || !s.Joined,
		Follows:    m.machine.KeptSettings().Follows(),
		Migrations: slices.Clone(s.Migrations), WaitingFor: s.WaitingFor(), Lost: s.Lost, Time: m.node.UpcomingLogTime(),
	}
	st.FarSiteLacks = m.checkFarSite(m.machine.Slots())
	st.AwaitsFarSite = !st.FarSiteLacks.Empty()
	if m.cfg.WriteRefusal != nil {
		st.WriteRefusal = m.cfg.WriteRefusal()
	}
	st.EvictsAnyKey = m.machine.EvictsAnyKey()
	if written := m.dir.info(s.Shard); written != nil {
		st.Serial = written.Serial
	}
	for _, keyspace := range m.machine.Keyspaces() {
		st.Keys += int64(keyspace.Keys)
	}
	for i := range st.Migrations {
		if migration := &st.Migrations[i]; migration.Phase == slots.Queued {
			migration.Error = cmp.Or(m.mover.waitReason(migration.ID), migration.Error)
		}
	}
	return st
}

// migrating reports whether the shard is the target of a migration that has not ended.
func migrating(s *slots.State) bool {
	return slices.ContainsFunc(s.Migrations, func(m slots.Migration) bool { return !m.Phase.Ended() })
}
