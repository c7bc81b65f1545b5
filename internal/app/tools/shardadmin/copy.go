package shardadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
)

// profiles reads the profiles of the leaders of some shards.
func (o *Operation) profiles(ctx context.Context, ids []string) (all map[string]*profile, st *slots.Status, err error) {
	all = map[string]*profile{}
	st, err = o.awaitStatus(ctx, func(st *slots.Status) error {
		for _, id := range ids {
			if all[id] != nil {
				continue
			}
			s, err := ledShard(st, id)
			if err == nil {
				all[id], err = readProfile(ctx, o.ForShard(s))
			}
			if err != nil {
				return fmt.Errorf("shard %s: %w", Name(id), err)
			}
		}
		return nil
	})
	return all, st, err
}

// checkNothingStays makes for a whole plan, before it begins, the check that each target makes for one migration.
func (o *Operation) checkNothingStays(ctx context.Context, moves []Move) error {
	if o.IgnoreDifferences {
		return nil
	}
	var ids []string
	for _, m := range moves {
		ids = append(ids, m.Source, m.Target)
	}
	profiles, _, err := o.profiles(ctx, ids)
	if clusterclient.IsUnavailable(err) { // This user may not read them, or the commands are renamed.
		if slices.ContainsFunc(moves, func(m Move) bool { return m.Slots.Empty() }) { // No target will check in our place.
			return fmt.Errorf("nothing was changed: the shard may have the only copy of a user or function, and those "+
				"could not be compared: %w; --ignore-differences goes on without", err)
		}
		o.printf("Warning: users and functions were not compared: %v.", err)
		return nil
	} else if err != nil {
		return err
	}
	for _, m := range moves {
		source, target := profiles[m.Source].definitions(), profiles[m.Target].definitions()
		if err := definitions.CheckMove(m.Source, m.Target, source, target); err != nil {
			return fmt.Errorf("nothing was changed: %w, and --ignore-differences goes on without", err)
		}
	}
	return nil
}

// CopyUsersAndFunctions gives all other shards the users and function libraries of one. Additional ones stay.
func (o *Operation) CopyUsersAndFunctions(ctx context.Context, from string) (string, error) {
	st, source, err := o.find(ctx, from)
	if err != nil {
		return "", err
	}
	var ids []string
	for i := range st.Shards {
		ids = append(ids, st.Shards[i].Shard)
	}
	profiles, _, err := o.profiles(ctx, ids)
	if err != nil {
		return "", err
	}
	want := profiles[source.Shard]
	for _, id := range ids {
		if missing := profiles[id].definitions().Lacks(want.definitions()); len(missing) > 0 {
			if err := profiles[id].checkFits(want); err != nil {
				return "", fmt.Errorf("shard %s: %w", Name(id), err)
			}
			o.Plan.Shards = append(o.Plan.Shards, id)
			o.printf("Shard %s gets %s.", Name(id), strings.Join(missing, ", "))
		}
	}
	if len(o.Plan.Shards) == 0 {
		return "Nothing to copy.", nil
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	for _, id := range o.Plan.Shards {
		_, err := o.awaitStatus(ctx, func(st *slots.Status) error {
			s, err := ledShard(st, id)
			if err != nil {
				return err
			}
			return profiles[id].copyTo(ctx, o.ForShard(s), want, nil)
		})
		if err != nil {
			return "", fmt.Errorf("shard %s: %w", Name(id), err)
		}
	}
	return fmt.Sprintf("All shards have the users and functions of shard %s.", Name(source.Shard)), nil
}

// copyTo sends the copyCommands to the leader at a.Addr, whose profile is p. It may be repeated. It uses one
// connection, because the password with which it has logged in may be replaced on the way.
func (p *profile) copyTo(ctx context.Context, a *clusterclient.Admin, want *profile, toDelete []string) error {
	conn, err := clusterclient.Dial(ctx, a.Addr, a.Options)
	if err != nil {
		return fmt.Errorf("node at %s: %w", a.Addr, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	conn.Timeout = clusterclient.ReplyTimeout
	for _, words := range p.copyCommands(want, cmp.Or(a.Options.User, acl.DefaultName), toDelete) {
		reply, err := conn.Do(words...)
		if err == nil {
			err = clusterclient.NodeError(reply)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", strings.Join(words[:min(3, len(words))], " "), err)
		}
	}
	return nil
}
