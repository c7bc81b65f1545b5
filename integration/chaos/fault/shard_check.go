package fault

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// awaitStatus waits for a status that all leaders have contributed to and that check accepts.
func (s *Shards) awaitStatus(ctx context.Context, what string, check func(*slots.Status) error) error {
	return retry(ctx, AwaitTimeout, what, func() error {
		st, via, err := s.status()
		if err != nil {
			return err
		}
		for _, shard := range st.Shards {
			if shard.Error != "" {
				return fmt.Errorf("%s gets no status of shard %s: %s", via.ID, shard.Shard, shard.Error)
			}
		}
		return check(&st)
	})
}

// pending describes the migrations and releases that have not ended, by a name that stays the same meanwhile.
func pending(st *slots.Status) map[string]string {
	out := map[string]string{}
	for _, shard := range st.Shards {
		for _, m := range shard.Migrations {
			if !m.Phase.Ended() {
				out["migration "+m.ID] = fmt.Sprintf("%+v", m)
			}
		}
		for _, r := range shard.Releases {
			out[fmt.Sprintf("release %d of %s", r.Version, r.Source)] = fmt.Sprintf("%+v", r.Move)
		}
	}
	return out
}

// awaitPending waits for the end of everything that is pending now, while new migrations go on. A check at the end of
// the run alone would miss a move that hangs until the next change of leader.
func (s *Shards) awaitPending(ctx context.Context) error {
	var first map[string]string
	return s.awaitStatus(ctx, "the pending migrations end", func(st *slots.Status) error {
		now := pending(st)
		if first == nil {
			first = now
		}
		for name := range first {
			if state, still := now[name]; still {
				return fmt.Errorf("%s hangs: %s", name, state)
			}
		}
		return nil
	})
}

// awaitIdle waits until no shard has work left and each slot has one owner. The leaders do not answer at the same
// instant, so a single status may show a slot twice although it never had two owners.
func (s *Shards) awaitIdle(ctx context.Context) error {
	return s.awaitStatus(ctx, "the shards are idle", func(st *slots.Status) error {
		s.final = *st
		return checkIdle(st, slices.ContainsFunc(s.clusters, func(c *Cluster) bool { return c.recovered }))
	})
}

// checkIdle allows a shard to have been fenced only after a recovery.
func checkIdle(st *slots.Status, recovered bool) error {
	var owned slots.Set
	for _, shard := range st.Shards {
		switch {
		case shard.Busy:
			return fmt.Errorf("shard %s is busy; pending: %v", shard.Shard, pending(st))
		case shard.Incarnation != 0 && !recovered:
			return fmt.Errorf("shard %s has fenced itself, although no fault loses committed entries", shard.Shard)
		case owned.Overlaps(shard.Owned):
			return fmt.Errorf("slots %s have two owners", owned.Intersect(shard.Owned))
		}
		owned = owned.Union(shard.Owned)
	}
	if owned != slots.All() {
		return fmt.Errorf("slots %s have no owner", slots.All().Minus(owned))
	}
	return nil
}

// Check checks the final state, after the clients and Migrate have stopped. The replicas of each shard must be equal.
// Each slot must have one owner, to which all nodes redirect.
func (s *Shards) Check(ctx context.Context) error {
	var errs []error
	if s.sharded() {
		if err := s.awaitIdle(ctx); err != nil {
			return err
		}
		errs = append(errs, retry(ctx, AwaitTimeout, "all nodes lead to the cargo", func() error {
			return s.checkCargo(ctx)
		}))
	}
	errs = append(errs, s.each(ctx, (*Cluster).CheckDigests))
	return errors.Join(append(errs, s.each(ctx, (*Cluster).checkArchive))...)
}

// CheckKeys follows Check, and requires that each key is only at its owner. No feed may be left, because its memory
// belongs to no slot.
func (s *Shards) CheckKeys(ctx context.Context) error {
	if !s.sharded() {
		return nil
	}
	return s.each(ctx, (*Cluster).checkKeys)
}

// owner returns the cluster that has a key's slot in the final status, or nil.
func (s *Shards) owner(key string) *Cluster {
	for i := range s.final.Shards {
		if shard := &s.final.Shards[i]; shard.Owned.Has(slots.Of([]byte(key))) {
			return s.byID(shard.Shard)
		}
	}
	return nil
}

// OwnerAddrs returns the RESP addresses of the shard that Check has found to own a key.
func (s *Shards) OwnerAddrs(key string) []string {
	if c := s.owner(key); c != nil {
		return c.Addrs()
	}
	return nil
}

// checkKeys checks that no node of a shard has a key of another shard. It retries, because followers may lag.
func (c *Cluster) checkKeys(ctx context.Context) error {
	return retry(ctx, AwaitTimeout, "each key is only at its owner", func() error {
		return inParallel(c.Nodes(), func(n *Node) error { return errors.Join(n.checkVisibleKeys(), CheckNothingHidden(n.ID, n.Do)) })
	})
}

func (n *Node) checkVisibleKeys() error {
	v, err := n.Do("KEYS", "*")
	for _, key := range v.Elems {
		if n.c.shards.owner(key.Str) != n.c {
			return fmt.Errorf("%s has the key %q of another shard", n.ID, key.Str)
		}
	}
	return err
}

// CheckNothingHidden finds the keys that no command shows by their memory, which is accounted to the byte. do sends a
// command to the node.
func CheckNothingHidden(node string, do func(...string) (respclient.Value, error)) error {
	var usage []slots.Usage
	info, err := do("INFO", "memory", "search")
	reply, usageErr := do("REDOUBT", "SHARDS", "USAGE")
	if err = cmp.Or(err, usageErr, json.Unmarshal([]byte(reply.Str), &usage)); err != nil {
		return err
	}
	fields := respclient.ParseInfo(info.Str)
	used, usedErr := strconv.ParseInt(fields["used_memory"], 10, 64)
	explained, emptyErr := strconv.ParseInt(fields["used_memory_startup"], 10, 64)
	indexes, _ := strconv.ParseInt(fields["search_used_memory_indexes"], 10, 64) // Older builds have none.
	feeds, _ := strconv.ParseInt(fields["mem_feeds"], 10, 64)
	explained += indexes + feeds
	for _, u := range usage {
		explained += u.Bytes
	}
	if used != explained {
		return fmt.Errorf("%s holds %d bytes that belong to none of its slots", node, used-explained)
	}
	return errors.Join(usedErr, emptyErr)
}

// Each moving slot carries cargo: keys that never change, and that make a move of a few slots take several batches.
const (
	cargoKeys  = 128
	cargoBytes = 1 << 10 // of each value
)

func cargo(tag string) (keys, values []string) {
	for i := range cargoKeys {
		key := tag + ":cargo:" + strconv.Itoa(i)
		keys, values = append(keys, key), append(values, strings.Repeat(key, cargoBytes/len(key)))
	}
	return keys, values
}

func (s *Shards) writeCargo(ctx context.Context) error {
	return inParallel(s.o.Tags, func(tag string) error {
		keys, values := cargo(tag)
		set := []string{"MSET"}
		for i, key := range keys {
			set = append(set, key, values[i])
		}
		return retry(ctx, AwaitTimeout, "the cargo is written", func() error {
			return s.owner(tag).doAnywhere(ctx, pollTimeout, set...)
		})
	})
}

// checkCargo checks that the leader of each moving slot has its cargo, and that all other nodes redirect there.
func (s *Shards) checkCargo(ctx context.Context) error {
	for _, tag := range s.o.Tags {
		leader := s.owner(tag).Leader(ctx)
		if leader == nil {
			return fmt.Errorf("the owner of %s has no leader", tag)
		}
		keys, values := cargo(tag)
		if v, err := leader.Do(append([]string{"MGET"}, keys...)...); err != nil || !slices.Equal(v.Strings(), values) {
			return errors.Join(err, fmt.Errorf("%s does not return the cargo of %s", leader.ID, tag))
		}
		want := fmt.Sprintf("MOVED %d %s", slots.Of([]byte(tag)), leader.RespAddr)
		for _, n := range others(s.nodes(), leader) {
			if v, err := n.Do("GET", keys[0]); v.Str != want {
				return errors.Join(err, fmt.Errorf("%s does not answer %s", n.ID, want))
			}
		}
	}
	return nil
}
