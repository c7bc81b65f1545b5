package metrics

import "github.com/redoubtdb/redoubt/fsm/slots"

// shardFamilies lists the metrics that only the nodes of a shard export. They come from the node's own state and
// routing table, so a scrape never waits for another shard.
var shardFamilies = []family{
	scalar("redoubt_shards", Gauge, "shards that this node knows, including its own", func(p *snapshot) float64 { return float64(1 + len(p.shard.Others())) }),
	scalar("redoubt_shards_unreachable", Gauge, "other shards whose leader this shard cannot reach", unreachableShards),
	scalar("redoubt_shard_fenced", Gauge, "1 while this shard serves no keys because it waits for the others after a recovery",
		func(p *snapshot) float64 { return boolValue(p.shard.Fenced) }),

	scalar("redoubt_slots_owned", Gauge, "slots that this shard serves", func(p *snapshot) float64 { return float64(p.shard.Owned.Len()) }),
	scalar("redoubt_slots_unrouted", Gauge, "slots for which this node knows no shard to redirect clients to", unroutedSlots),
	scalar("redoubt_slots_unserved", Gauge, "slots that no reachable shard owns, as far as this node knows", unservedSlots),
	scalar("redoubt_slots_in_doubt", Gauge, "slots that this shard has released without knowing yet whether the target took them",
		func(p *snapshot) float64 { return float64(p.shard.Releasing().Len()) }),
	scalar("redoubt_slots_garbage", Gauge, "slots whose leftover keys this shard has yet to delete", func(p *snapshot) float64 { return float64(p.shard.Garbage.Len()) }),
	scalar("redoubt_slots_lost", Gauge, "slots that this shard took over without their keys, until an operator fences it",
		func(p *snapshot) float64 { return float64(p.shard.Lost.Len()) }),

	{Name: "redoubt_migrations", Type: Gauge, Help: "recent migrations to this shard, by phase", Labels: []string{"phase"}, write: migrationsByPhase},
	scalar("redoubt_migration_keys", Gauge, "keys that the running migration has to copy",
		highest(running, func(m *slots.Migration) int64 { return m.TotalKeys })),
	scalar("redoubt_migration_copied_keys", Gauge, "keys that the running migration has copied",
		highest(running, func(m *slots.Migration) int64 { return m.Keys })),
	scalar("redoubt_migration_received_bytes", Gauge, "data that the running migration has received, including changes",
		highest(running, func(m *slots.Migration) int64 { return m.Bytes })),
	scalar("redoubt_migration_attempts", Gauge, "highest number of attempts among the migrations that have not ended",
		highest(pending, func(m *slots.Migration) int64 { return int64(m.Attempts) })),
	scalar("redoubt_migration_updated_timestamp_seconds", Gauge, "when a migration that has not ended last changed; 0 if there is none",
		highest(pending, updatedSeconds)),
	scalar("redoubt_migration_failed_timestamp_seconds", Gauge, "when a recent migration last failed for good; 0 if none has",
		highest(failed, updatedSeconds)),
}

func unreachableShards(p *snapshot) (n float64) {
	for _, id := range p.shard.Others() {
		info := p.table.Shard(id)
		n += boolValue(info == nil || info.Unreachable)
	}
	return n
}

func unroutedSlots(p *snapshot) (n float64) {
	for slot := range slots.Count {
		n += boolValue(p.table.Owner(slot) == nil)
	}
	return n
}

// unservedSlots goes by what the shards own, because a slot keeps its last route when it loses its owner.
func unservedSlots(p *snapshot) float64 {
	rest := slots.All()
	for _, info := range p.table.Shards {
		if !info.Unreachable {
			rest = rest.Minus(info.Owned)
		}
	}
	return float64(rest.Len())
}

func migrationsByPhase(p *snapshot, put func(float64, ...string)) {
	counts := map[slots.Phase]float64{slots.Queued: 0, slots.Copying: 0, slots.CatchingUp: 0, slots.Done: 0, slots.Canceled: 0, slots.Failed: 0}
	for i := range p.shard.Migrations {
		counts[p.shard.Migrations[i].Phase]++
	}
	for phase, n := range counts {
		put(n, string(phase))
	}
}

// highest reports the largest value among the migrations in some phases, or 0. A label for the migration would create
// new series without end.
func highest(in func(slots.Phase) bool, value func(*slots.Migration) int64) func(*snapshot) float64 {
	return func(p *snapshot) (top float64) {
		for i := range p.shard.Migrations {
			if m := &p.shard.Migrations[i]; in(m.Phase) {
				top = max(top, float64(value(m)))
			}
		}
		return top
	}
}

func pending(p slots.Phase) bool { return !p.Ended() }
func running(p slots.Phase) bool { return pending(p) && p != slots.Queued }
func failed(p slots.Phase) bool  { return p == slots.Failed }

func updatedSeconds(m *slots.Migration) int64 { return m.UpdatedAt / 1000 }
