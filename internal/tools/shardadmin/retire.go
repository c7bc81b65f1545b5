package shardadmin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Retire removes the shards whose nodes have host names in the given domains, and ends the rules of shards if one is
// left. A domain is a name that resolves to the nodes of one shard, with an optional client port. A deployment deletes
// the nodes' volumes once it has succeeded, so it fails unless it is sure that they hold no keys. It can be repeated.
func (o *Operation) Retire(ctx context.Context, domains []string) (string, error) {
	for _, domain := range domains {
		addr, err := clusterclient.WithPort(domain)
		if err == nil {
			err = o.retire(ctx, addr)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", domain, err)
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

func (o *Operation) retire(ctx context.Context, addr string) error {
	domain, _, _ := net.SplitHostPort(addr)
	for {
		st, err := o.awaitCurrentStatus(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(st.Shards, func(s slots.ShardStatus) bool { return inDomain(&s, domain) })
		if i < 0 {
			return o.checkEmpty(ctx, addr)
		}
		o.Plan.Shards = append(o.Plan.Shards, st.Shards[i].Shard)
		result, err := o.remove(ctx, st.Shards[i].Shard)
		if err != nil {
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
