package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Shard is the status of a shard and the way to reach it. Its id is empty in a cluster without other shards.
type Shard struct {
	slots.ShardInfo
	// Error, Follows and Busy are those of slots.ShardStatus.
	Error, Follows string
	Busy           bool
	Admin          *Admin
	// Asked is set for the shard of the node that supplied the map.
	Asked bool
}

// SlotMap lists the shards of a cluster with their slots. A cluster without other shards is one shard that owns them
// all. A SlotMap does not change, but each shard's Admin belongs to one goroutine at a time.
type SlotMap []*Shard

// FetchSlotMap asks the cluster for its shards.
func FetchSlotMap(ctx context.Context, a *Admin) (SlotMap, error) {
	st, err := Shards(ctx, a)
	if err != nil {
		return nil, err
	}
	if st.Cluster == "" && len(st.Shards) == 1 {
		only := &Shard{Admin: a.ForShard(&st.Shards[0]), Asked: true}
		only.Owned = slots.All()
		if only.Admin.Addr == "" { // The node knows no members yet.
			only.Admin.Addr = a.Addr
		}
		return SlotMap{only}, nil
	}
	var m SlotMap
	for i := range st.Shards {
		s := &st.Shards[i]
		m = append(m, &Shard{
			ShardInfo: s.ShardInfo, Error: s.Error, Follows: s.Follows, Busy: s.Busy, Admin: a.ForShard(s), Asked: s.Shard == st.Self,
		})
	}
	if len(m) == 0 {
		return nil, fmt.Errorf("the node at %s knows no shards", a.Addr)
	}
	return m, nil
}

// awaitTimeout covers an election, or the hand-over and sweep of a small move.
const awaitTimeout = time.Minute

// AwaitSlotMap fetches the map until check accepts it, and returns the last error if it never does.
func AwaitSlotMap(ctx context.Context, a *Admin, check func(SlotMap) error) (m SlotMap, _ error) {
	loop := retry.Loop{Patience: awaitTimeout, Pause: PollInterval, Idempotent: true}
	err := loop.Run(ctx, func() (err error) {
		if m, err = FetchSlotMap(ctx, a); err == nil {
			err = check(m)
		}
		return retry.NotYet(err)
	})
	return m, err
}

// Sharded reports whether the rules of a cluster of shards apply.
func (m SlotMap) Sharded() bool { return m[0].Shard != "" }

// WithOwnUsers leaves out the shards that copy their users and their password from another shard of the map. A change
// must not be sent to those too, because it may have ended the sender's login or taken its permissions there.
func (m SlotMap) WithOwnUsers() SlotMap {
	return slices.DeleteFunc(slices.Clone(m), func(s *Shard) bool {
		return s.Follows != "" && slices.ContainsFunc(m, func(first *Shard) bool { return first.ClusterID == s.Follows })
	})
}

// CheckAnswered fails if the leader of a shard did not answer, so that its slots may be outdated.
func (m SlotMap) CheckAnswered() error {
	for _, s := range m {
		if s.Error != "" {
			return s.Wrap(errors.New(s.Error))
		}
	}
	return nil
}

// CheckCovered fails unless each slot has exactly one owner.
func (m SlotMap) CheckCovered() error {
	var owned slots.Set
	for _, s := range m {
		if twice := owned.Intersect(s.Owned); !twice.Empty() {
			return fmt.Errorf("two shards claim slots %s", twice)
		}
		owned = owned.Union(s.Owned)
	}
	if rest := slots.All().Minus(owned); !rest.Empty() {
		return fmt.Errorf("no shard owns slots %s", rest)
	}
	return nil
}

// CheckIdle fails unless all shards have answered and none takes part in a move or a recovery.
func (m SlotMap) CheckIdle() error {
	for _, s := range m {
		if s.Busy {
			return fmt.Errorf(`shard %s is moving slots or being recovered; see "redoubt cluster shards"`, s.Shard)
		}
	}
	return m.CheckAnswered()
}

// Unchanged reports whether the shards of m have neither gained nor lost a slot up to a later map. The epoch reveals a
// slot that has left and returned.
func (m SlotMap) Unchanged(later SlotMap) bool {
	return !slices.ContainsFunc(m, func(s *Shard) bool {
		return !slices.ContainsFunc(later, func(l *Shard) bool {
			return l.Shard == s.Shard && l.Epoch == s.Epoch && l.Owned == s.Owned
		})
	})
}

// Each calls do for all shards at once, and joins their errors.
func (m SlotMap) Each(do func(i int, s *Shard) error) error {
	errs := make([]error, len(m))
	var all sync.WaitGroup
	for i, s := range m {
		all.Go(func() { errs[i] = s.Wrap(do(i, s)) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Wrap adds the shard's id to an error, which may be nil.
func (s *Shard) Wrap(err error) error {
	if err == nil || s.Shard == "" {
		return err
	}
	return fmt.Errorf("shard %s: %w", s.Shard, err)
}

// Keyspace describes the non-empty databases of all shards, in indented lines that are safe to print. It returns "" if
// there are no keys.
func (m SlotMap) Keyspace(ctx context.Context) (text string, err error) {
	for _, s := range m {
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return "", s.Wrap(err)
		}
		dbs, err := s.Admin.Info(ctx, leader, "keyspace")
		if err != nil {
			return "", s.Wrap(err)
		}
		if len(dbs) > 0 && m.Sharded() {
			text += fmt.Sprintf(" shard %q\n", s.Shard)
		}
		for _, db := range slices.Sorted(maps.Keys(dbs)) {
			text += "  " + terminal.Sanitize(db+":"+dbs[db]) + "\n"
		}
	}
	return text, nil
}
