package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Retire removes the shards whose nodes have host names in the given domains, and ends the rules of shards if one is
// left. A domain is a name that resolves to the nodes of one shard, with an optional client port. A deployment deletes
// the nodes' volumes once it has succeeded, so it fails unless it is sure that they hold no keys. It can be repeated.
func (o *Operation) Retire(ctx context.Context, domains []string) (string, error) {
	addrs, err := o.checkRetirement(ctx, domains)
	if err != nil {
		return "", err
	}
	for i, addr := range addrs {
		if err := o.retire(ctx, addr); err != nil {
			return "", fmt.Errorf("%s: %w", domains[i], err)
		}
	}
	st, err := o.awaitCurrentStatus(ctx)
	if err == nil && len(st.Shards) == 1 {
		return o.Unshard(ctx)
	} else if err != nil {
		return "", err
	}
	return fmt.Sprintf("The cluster has %d shards.", len(st.Shards)), nil
}

// checkRetirement looks at all domains before the first is emptied, which is where a dry run ends. It returns their
// addresses.
func (o *Operation) checkRetirement(ctx context.Context, domains []string) (addrs []string, _ error) {
	st, err := o.awaitCurrentStatus(ctx)
	if err != nil {
		return nil, err
	}
	var leaving []string
	for _, domain := range domains {
		addr, err := clusterclient.WithPort(domain)
		found := shardsAt(st, addr)
		if err == nil && len(found) == 0 {
			err = o.checkEmpty(ctx, addr)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", domain, err)
		}
		addrs, leaving = append(addrs, addr), append(leaving, found...)
	}
	if len(leaving) < 2 {
		return addrs, nil
	}
	v, err := o.survey(ctx, slots.All(), everyShard)
	if err != nil {
		return nil, err
	}
	moves, err := v.checkRemovals(leaving)
	if err != nil {
		return nil, err
	}
	return addrs, o.checkNothingStays(ctx, moves)
}

// checkRemovals plans the removal of one shard after the other, and returns all the moves.
func (v *survey) checkRemovals(ids []string) (moves []Move, _ error) {
	rest := *v
	rest.Status = &slots.Status{Shards: slices.Clone(v.Shards)}
	for _, id := range ids {
		i := rest.index(id)
		if i < 0 {
			continue
		} else if len(rest.Shards) == 1 {
			return nil, errLastShard
		}
		next := rest.layout.without(i)
		moves = append(moves, rest.moves(next)...)
		rest.Shards, rest.layout, rest.running = slices.Delete(rest.Shards, i, i+1), slices.Delete(next, i, i+1), nil
	}
	return moves, cmp.Or(v.checkMemory(moves), v.checkTimes(moves))
}

// shardsAt returns the ids of the shards in the domain of an address.
func shardsAt(st *slots.Status, addr string) (ids []string) {
	domain, _, _ := net.SplitHostPort(addr)
	for _, s := range st.Shards {
		if inDomain(&s, domain) {
			ids = append(ids, s.Shard)
		}
	}
	return ids
}

func (o *Operation) retire(ctx context.Context, addr string) error {
	for {
		st, err := o.awaitCurrentStatus(ctx)
		if err != nil {
			return err
		}
		found := shardsAt(st, addr)
		if len(found) == 0 {
			return o.checkEmpty(ctx, addr)
		}
		o.Plan.Shards = append(o.Plan.Shards, found[0])
		result, err := o.remove(ctx, found[0])
		if errors.Is(err, errGone) { // The last request of a run that was killed may have removed it just now.
			continue
		} else if err != nil {
			return err
		}
		o.printf("%s", result)
	}
}

// awaitCurrentStatus returns a status in which every shard has answered and every slot has an owner. No shard with
// keys can be missing from it.
func (o *Operation) awaitCurrentStatus(ctx context.Context) (*slots.Status, error) {
	return o.awaitStatus(ctx, func(st *slots.Status) error {
		owned := 0
		for _, s := range st.Shards {
			if _, err := ledShard(st, s.Shard); err != nil {
				return err
			}
			owned += s.Owned.Len()
		}
		if owned != slots.Count {
			return notYetf("the shards own %d of %d slots", owned, slots.Count)
		}
		if st.Cluster == "" { // A node that replays its log may not have come to the shards yet.
			return checkStarted(ctx, o.Admin)
		}
		return nil
	})
}

func inDomain(s *slots.ShardStatus, domain string) bool {
	return slices.ContainsFunc(s.Nodes, func(n slots.Node) bool {
		host, _, _ := net.SplitHostPort(n.RaftAddr)
		return strings.HasSuffix("."+host, "."+domain)
	})
}

// checkEmpty refuses a cluster that is not a shard but has keys, which a client may have written before it could join.
// One that does not answer passes, since its nodes may never have started.
func (o *Operation) checkEmpty(ctx context.Context, addr string) error {
	st, err := clusterclient.Shards(ctx, &clusterclient.Admin{Addr: addr, Options: o.Options})
	if errors.As(err, new(*net.OpError)) {
		return nil
	} else if err != nil {
		return err
	}
	if s := clusterclient.FindShard(st, st.Self); s != nil && s.Keys > 0 {
		return fmt.Errorf("it is none of this cluster's shards, but has %s", terminal.Count(s.Keys, "key"))
	}
	return nil
}
