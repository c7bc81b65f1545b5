package shardadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// survey is the state of the cluster that a plan starts from.
type survey struct {
	*slots.Status
	// layout has the slots of each of Shards as they will be after the running migrations.
	layout  layout
	running []slots.Migration
	usage   usage
	// budgeted has the shards whose MaxMemory is their memory budget. unknownBudget says why one could not be read.
	budgeted      []string
	unknownBudget error
	// caches has the bytes that maxmemory-evict-keys names, for each shard that evicts by that setting.
	caches map[string]int64
}

// Move is one line of a plan.
type Move struct {
	Source string    `json:"source"`
	Target string    `json:"target"`
	Slots  slots.Set `json:"slots"`
	Keys   int64     `json:"keys"`
	Bytes  int64     `json:"bytes"`
	// Migration is set if the move was queued before the plan was made.
	Migration string `json:"migration,omitempty"`
}

// survey waits until the slots in scope can move, and measures them. It needs their owners and the shards for which
// needed returns true. Others may be down.
func (o *Operation) survey(ctx context.Context, scope slots.Set, needed func(id string) bool) (v *survey, err error) {
	_, err = o.awaitStatus(ctx, func(st *slots.Status) error {
		v = newSurvey(st, scope)
		for i := range st.Shards {
			s := &st.Shards[i]
			if err := checkUnfenced(s); err != nil {
				return err
			}
			if needed(s.Shard) || s.Owned.Overlaps(scope) {
				if err := v.measure(ctx, o.Admin, s); err != nil {
					return err
				}
			}
		}
		return v.checkOwners(scope)
	})
	return v, err
}

func everyShard(string) bool { return true }

func newSurvey(st *slots.Status, scope slots.Set) *survey {
	v := &survey{Status: st}
	for i := range st.Shards {
		v.layout = append(v.layout, st.Shards[i].Owned)
	}
	for _, m := range pending(st) {
		if target := v.index(m.Target); target >= 0 && m.Slots.Overlaps(scope) {
			v.running, v.layout = append(v.running, m), v.layout.assign(m.Slots, target)
		}
	}
	return v
}

func (v *survey) index(id string) int {
	return slices.IndexFunc(v.Shards, func(s slots.ShardStatus) bool { return s.Shard == id })
}

func (v *survey) measure(ctx context.Context, a *clusterclient.Admin, s *slots.ShardStatus) error {
	if err := checkAnswers(v.Status, s.Shard); err != nil || v.Cluster == "" {
		return err
	}
	reply, err := a.Inspect(ctx, a.ForShard(s).Addr, "REDOUBT", "SHARDS", "USAGE")
	var sizes []slots.Usage
	if err == nil {
		err = json.Unmarshal([]byte(reply.Str), &sizes)
	}
	if err != nil {
		return fmt.Errorf("measure shard %s: %w", Name(s.Shard), err)
	}
	for _, u := range sizes {
		if u.Slot < 0 || u.Slot >= slots.Count || u.Bytes < 0 {
			return fmt.Errorf("shard %s reports %d bytes in slot %d", Name(s.Shard), u.Bytes, u.Slot)
		}
		v.usage[u.Slot] = u
	}
	// A cluster that has just become a shard reports only the keys that it has indexed by slot so far. The margin is
	// for keys that were deleted since the status.
	if keys, _ := v.usage.sum(s.Owned); keys < s.Keys-s.Keys/100 {
		return notYetf("shard %s is still indexing its keys by slot", Name(s.Shard))
	}
	return v.applyBudget(ctx, a, s)
}

// applyBudget lowers a shard's MaxMemory to what the memory limit of its nodes allows, where a move would fail too.
func (v *survey) applyBudget(ctx context.Context, a *clusterclient.Admin, s *slots.ShardStatus) error {
	info, err := a.Info(ctx, a.ForShard(s).Addr, "memory")
	if clusterclient.IsUnavailable(err) {
		v.unknownBudget = err
		return nil
	}
	if err := v.noteCache(s, info); err != nil {
		return err
	}
	budget, _ := strconv.ParseInt(info["maxmemory_budget"], 10, 64) // It is 0 if there is no budget.
	if budget > 0 && (s.MaxMemory == 0 || budget < s.MaxMemory) {
		s.EvictsAnyKey = s.EvictsAnyKey && s.MaxMemory > 0 // The budget alone evicts nothing.
		s.MaxMemory = budget
		v.budgeted = append(v.budgeted, s.Shard)
	}
	return err
}

// checkOwners returns an error unless each slot in scope has one owner. The shards answer at different moments, so a
// slot that has just moved may seem to have two or none.
func (v *survey) checkOwners(scope slots.Set) error {
	var seen slots.Set
	for _, owned := range v.layout {
		if both := seen.Intersect(owned); !both.Empty() {
			return notYetf("two shards claim slots %s", Ranges(both))
		}
		seen = seen.Union(owned.Intersect(scope))
	}
	if seen != scope {
		return notYetf(`no shard owns slots %s; if that lasts, "redoubt cluster shards" says what to do`, Ranges(scope.Minus(seen)))
	}
	return nil
}

// moves returns the moves that lead to a layout, beginning with those that are running.
func (v *survey) moves(next layout) (all []Move) {
	add := func(m Move) {
		m.Keys, m.Bytes = v.usage.sum(m.Slots)
		all = append(all, m)
	}
	for _, m := range v.running {
		add(Move{Source: m.Source, Target: m.Target, Slots: m.Slots, Migration: m.ID})
	}
	for from := range next {
		leaving := v.layout[from].Minus(next[from])
		for to := range next {
			if set := leaving.Intersect(next[to]); !set.Empty() {
				add(Move{Source: v.Shards[from].Shard, Target: v.Shards[to].Shard, Slots: set})
			}
		}
	}
	return all
}

// needs returns the memory that a shard needs for the moves, and whether they take it above its maxmemory. Slots that
// leave the shard do not count in its favor, because their keys are deleted only later.
func (v *survey) needs(s *slots.ShardStatus, moves []Move) (bytes int64, exceeds bool) {
	var more int64
	for _, m := range moves {
		if m.Target == s.Shard {
			more += v.withIndexes(m.Source, m.Bytes)
		}
	}
	used := s.Memory
	if s.Busy { // Memory includes a partial copy, or keys that are about to be deleted.
		_, used = v.usage.sum(s.Owned)
		used = v.withIndexes(s.Shard, used) + s.FeedMemory
	}
	return used + more, more > 0 && s.MaxMemory > 0 && used+more > s.MaxMemory
}

// withIndexes returns what keys of a shard take together with their share of its search indexes.
func (v *survey) withIndexes(shard string, bytes int64) int64 {
	for _, s := range v.Shards {
		if s.Shard == shard && s.IndexMemory > 0 {
			_, all := v.usage.sum(s.Owned)
			return bytes + int64(float64(s.IndexMemory)*float64(bytes)/float64(max(all, bytes, 1)))
		}
	}
	return bytes
}

// overflowing returns the shards that the moves take above their maxmemory.
func (v *survey) overflowing(moves []Move) (ids []string) {
	for i := range v.Shards {
		if _, exceeds := v.needs(&v.Shards[i], moves); exceeds {
			ids = append(ids, v.Shards[i].Shard)
		}
	}
	return ids
}

// checkMemory refuses moves that would take a shard above its maxmemory, unless it is a cache that makes room.
func (v *survey) checkMemory(moves []Move) error {
	for _, s := range v.Shards {
		if bytes, exceeds := v.needsBesideCache(&s, moves); exceeds && !s.EvictsAnyKey {
			limit := "its maxmemory"
			if slices.Contains(v.budgeted, s.Shard) {
				limit = "the budget within its nodes' memory"
			}
			return fmt.Errorf("nothing was changed: shard %s would need %s, but %s is %s; raise that, or move fewer slots to it with move-slots",
				Name(s.Shard), terminal.FormatBytes(bytes), limit, terminal.FormatBytes(s.MaxMemory))
		}
	}
	return nil
}

// checkTimes refuses the moves that their target would refuse, because they would change the lives of keys.
func (v *survey) checkTimes(moves []Move) error {
	for _, m := range moves {
		source, target := clusterclient.FindShard(v.Status, m.Source), clusterclient.FindShard(v.Status, m.Target)
		if source == nil || source.Time == 0 || target.Time == 0 {
			continue
		}
		later, earlier := target, source
		if later.TimeOffset < earlier.TimeOffset {
			later, earlier = earlier, later
		}
		if ahead := time.Duration(later.TimeOffset-earlier.TimeOffset) * time.Millisecond; ahead > slots.TimeTolerance {
			return fmt.Errorf("nothing was changed: the time of shard %s is %s ahead of shard %s's; set the clocks right",
				Name(later.Shard), ahead.Round(100*time.Millisecond), Name(earlier.Shard))
		}
	}
	return nil
}

func (v *survey) printPlan(w io.Writer, moves []Move, next layout) error {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "FROM\tTO\tSLOTS\tKEYS\tDATA\tRANGES")
	for _, m := range moves {
		ranges := Ranges(m.Slots)
		if m.Migration != "" {
			ranges += " (already started)"
		}
		terminal.PrintText(t, "%s\t%s\t%d\t%d\t%s\t%s\n", Name(m.Source), Name(m.Target), m.Slots.Len(), m.Keys, terminal.FormatBytes(m.Bytes), ranges)
	}
	fmt.Fprintln(t, "\nSHARD\tLEADER\tSLOTS\tDATA")
	for i, s := range v.Shards {
		if s.Owned != next[i] {
			_, before := v.usage.sum(s.Owned)
			_, after := v.usage.sum(next[i])
			terminal.PrintText(t, "%s\t%s\t%d -> %d\t%s -> %s\n", Name(s.Shard), leaderAddr(&s), s.Owned.Len(), next[i].Len(), terminal.FormatBytes(before), terminal.FormatBytes(after))
		}
	}
	return t.Flush()
}
