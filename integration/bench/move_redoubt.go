//go:build linux

package main

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// redoubtPair is two shards of -nodes nodes each.
type redoubtPair struct {
	*bench
	cluster        *testcluster.Shards
	source, target *testcluster.Shard

	termsBefore uint64
	migration   slots.Migration
}

func (b *bench) startRedoubtPair(o testcluster.Options) *redoubtPair {
	b.Logf("starting two shards of %d Redoubt nodes", b.nodes)
	s := testcluster.StartShards(b, 2, o)
	return &redoubtPair{bench: b, cluster: s, source: s.All[0], target: s.All[1]}
}

func (p *redoubtPair) addrs() (source, target []string) { return p.source.Addrs(), p.target.Addrs() }

func (p *redoubtPair) terms() uint64 {
	return p.source.Leader().InfoInt("raft", "raft_term") + p.target.Leader().InfoInt("raft", "raft_term")
}

func (p *redoubtPair) migrate() {
	p.termsBefore = p.terms()
	p.migration = slots.Migration{ID: p.cluster.Migrate(p.source, p.target, slots.Range(0, p.move.slots-1))}
	for p.observe(); p.migration.Phase != slots.Done; p.observe() {
		p.pause(movePoll)
	}
}

// observe waits for an answer from both leaders, and records the state of the migration.
func (p *redoubtPair) observe() {
	st := p.cluster.AwaitStatus("both leaders answer", func(st *slots.Status) bool {
		p.endIfInterrupted()
		return !slices.ContainsFunc(st.Shards, func(s slots.ShardStatus) bool { return s.Error != "" || s.Leader() == nil })
	})
	target := &st.Shards[1]
	if target.Shard != p.target.ID {
		target = &st.Shards[0]
	}
	for _, m := range target.Migrations {
		if m.ID == p.migration.ID {
			p.migration = m
		}
	}
	switch m := &p.migration; {
	case m.Phase == slots.Done:
	case m.Phase.Ended():
		p.Fatalf("the migration ended as %s: %s", m.Phase, m.Error)
	case time.Since(time.UnixMilli(m.UpdatedAt)) > moveStallMax || time.Since(time.UnixMilli(m.CreatedAt)) > loadMax:
		p.Fatalf("the migration hangs: %+v", *m)
	}
}

func (p *redoubtPair) finish() (source, target int) {
	p.cluster.AwaitIdle()
	p.table.add("attempts", redoubt, float64(p.migration.Attempts))
	p.table.add("elections", redoubt, float64(p.terms()-p.termsBefore))
	p.table.add("MiB sent, changes included", redoubt, float64(p.migration.Bytes)/(1<<20))
	return int(p.source.Do("DBSIZE").Int), int(p.target.Do("DBSIZE").Int)
}
