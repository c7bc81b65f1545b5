package clusterclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
)

// knownShards lets an Admin outlive the node at its Addr.
type knownShards struct {
	cluster string
	addrs   []string // of the nodes of all shards, in the order in which they are asked
}

// Shards returns the status of all shards. A cluster without other shards has an empty Cluster and one shard that owns
// all slots, even if its version does not know shards. Once a call has succeeded, later ones ask other nodes if the one
// at a.Addr is down.
func Shards(ctx context.Context, a *Admin) (*slots.Status, error) {
	var first error
	for _, addr := range a.shardAddrs() {
		st, err := a.shardsAt(ctx, addr)
		if err == nil && a.shards.cluster != "" && (st.Cluster != a.shards.cluster || FindShard(st, st.Self) == nil) {
			// The node is still replaying its log, or its shard was removed.
			err = fmt.Errorf("the node at %s does not know the current shards", addr)
		}
		if err == nil {
			a.shards.remember(st, addr)
			return st, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// remember prefers the node at addr, which has answered, unless it is cut off from its own leader.
func (k *knownShards) remember(st *slots.Status, addr string) {
	k.cluster, k.addrs = st.Cluster, nil
	for i := range st.Shards {
		k.addrs = append(k.addrs, clientAddrs(&st.Shards[i])...)
	}
	k.addrs = slices.DeleteFunc(k.addrs, func(s string) bool { return s == addr })
	position := 0
	if own := FindShard(st, st.Self); own != nil && own.Error != "" {
		position = len(k.addrs)
	}
	k.addrs = slices.Insert(k.addrs, position, addr)
}

func (a *Admin) shardAddrs() []string {
	if len(a.shards.addrs) == 0 {
		return a.Addrs()
	}
	return a.shards.addrs
}

func (a *Admin) shardsAt(ctx context.Context, addr string) (*slots.Status, error) {
	v, err := a.Inspect(ctx, addr, "REDOUBT", "SHARDS", "STATUS")
	if IsUnavailable(err) {
		// The user may lack the permission, or the server may be no Redoubt.
		st, statusErr := a.Status(ctx, addr)
		switch {
		case IsUnavailable(statusErr), statusErr == nil && !st.Sharded:
			return &slots.Status{Shards: []slots.ShardStatus{{ShardInfo: slots.ShardInfo{Owned: slots.All()}}}}, nil
		case statusErr != nil:
			return nil, statusErr
		}
	}
	if err != nil {
		return nil, err
	}
	st := new(slots.Status)
	if err := json.Unmarshal([]byte(v.Str), st); err != nil {
		return nil, fmt.Errorf("node at %s: shards: %w", addr, err)
	}
	st.Shards = slices.DeleteFunc(st.Shards, func(s slots.ShardStatus) bool { return s.Removed })
	if len(st.Shards) == 1 && len(st.Shards[0].Nodes) == 1 {
		only := &st.Shards[0].Nodes[0]
		only.RespAddr = reachedAt(addr, only.RespAddr)
	}
	for _, s := range st.Shards {
		for _, n := range s.Nodes {
			a.Options.TLSPorts.note(n.RespAddr, n.TLSPort)
		}
	}
	return st, nil
}

// IsUnavailable reports whether a node does not know a command, or does not allow it to this user.
func IsUnavailable(err error) bool {
	return errcode.Is(err, errcode.UnknownAnything, errcode.NoPerm)
}

// FindShard returns the shard with the given id, or nil.
func FindShard(st *slots.Status, id string) *slots.ShardStatus {
	for i := range st.Shards {
		if st.Shards[i].Shard == id {
			return &st.Shards[i]
		}
	}
	return nil
}

// ForShard returns an Admin for one shard, with the same credentials. Its Addr is the shard's last known leader, and
// its LeaderAddr finds the current one through any of the shard's nodes.
func (a *Admin) ForShard(s *slots.ShardStatus) *Admin {
	addrs := clientAddrs(s)
	if s.Shard == "" { // The server does not know shards.
		addrs = a.Addrs()
	}
	b := &Admin{Options: a.Options, Purpose: Purpose{NeedsFinal: a.Purpose.NeedsFinal}, reached: true, shard: s.Shard}
	if len(addrs) > 0 {
		b.Addr, b.members = addrs[0], addrs[1:]
	}
	return b
}

// Addrs returns Addr, followed by the addresses of the other known members of its Raft cluster.
func (a *Admin) Addrs() []string { return append([]string{a.Addr}, a.members...) }

// clientAddrs returns the addresses at which a shard serves clients, with its leader first.
func clientAddrs(s *slots.ShardStatus) (addrs []string) {
	for _, n := range s.Nodes {
		switch {
		case n.RespAddr == "" || n.Witness:
		case n.Leader:
			addrs = slices.Insert(addrs, 0, n.RespAddr)
		default:
			addrs = append(addrs, n.RespAddr)
		}
	}
	return addrs
}

// ChangeShards sends a request, once, to the node that Shards would ask next.
func (a *Admin) ChangeShards(ctx context.Context, req slots.Request) error {
	b, err := json.Marshal(req)
	if err == nil {
		_, err = a.Do(ctx, a.shardAddrs()[0], "REDOUBT", "SHARDS", "ADMIN", string(b))
	}
	return err
}
