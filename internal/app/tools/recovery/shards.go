package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// census is what the nodes that are left know of the shards. No single node will do, because each is behind by its own
// amount: one may not have heard of a shard, or may not even know that its own cluster has become one.
type census struct {
	cluster string                      // empty if no node knows of other shards
	infos   map[string]*slots.ShardInfo // the newest of each shard
	addrs   map[string][]string         // by shard, every client address that any node has named
	logEnds map[string]*slots.LogEnd    // by the address of the node
}

// answer is what one node has said.
type answer struct {
	addr    string
	shards  *slots.Status
	members []string // the client addresses of its own shard
	err     error
}

// takeCensus asks the nodes at the given addresses, and then all that they name. It fails if the first does not answer.
func takeCensus(ctx context.Context, a *clusterclient.Admin) (*census, error) {
	c := &census{infos: map[string]*slots.ShardInfo{}, addrs: map[string][]string{}, logEnds: map[string]*slots.LogEnd{}}
	asked := map[string]bool{"": true}
	var all []answer
	for next := a.Given(); len(next) > 0; {
		answers := askAll(ctx, a.Options, next, asked)
		if len(all) == 0 && len(answers) > 0 && answers[0].err != nil {
			return nil, answers[0].err
		}
		all, next = append(all, answers...), nil
		// A node that has been passed over may be of a shard that another one has named in the meantime.
		for range 2 {
			for i, ans := range all {
				if ans.err == nil && (i == 0 || c.concerns(ans.shards)) {
					c.add(ans)
				}
			}
		}
		for _, addrs := range c.addrs {
			next = append(next, slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return asked[addr] })...)
		}
	}
	return c, ctx.Err()
}

// askAll asks the addresses that have not been asked yet, all at once.
func askAll(ctx context.Context, o clusterclient.Options, addrs []string, asked map[string]bool) (answers []answer) {
	for _, addr := range addrs {
		if !asked[addr] {
			asked[addr], answers = true, append(answers, answer{addr: addr})
		}
	}
	var wg sync.WaitGroup
	for i := range answers {
		wg.Go(func() { answers[i].fetch(ctx, &clusterclient.Admin{Addr: answers[i].addr, Options: o}) })
	}
	wg.Wait()
	return answers
}

func (ans *answer) fetch(ctx context.Context, a *clusterclient.Admin) {
	st, err := a.QuickStatus(ctx, a.Addr)
	if err != nil {
		ans.err = err
		return
	}
	for _, m := range st.Members {
		ans.members = append(ans.members, m.RespAddr)
	}
	if ans.shards, ans.err = clusterclient.Shards(ctx, a); ans.err == nil {
		ans.shards.Self = slots.ShardID(st.ClusterID)
	}
}

// concerns reports whether a status is of this cluster. Another one may answer at the address of a lost node.
func (c *census) concerns(st *slots.Status) bool {
	if c.cluster != "" && st.Cluster != "" {
		return st.Cluster == c.cluster
	}
	return c.addrs[st.Self] != nil || slices.ContainsFunc(st.Shards, func(s slots.ShardStatus) bool { return c.addrs[s.Shard] != nil })
}

func (c *census) add(ans answer) {
	st := ans.shards
	c.cluster, c.logEnds[ans.addr] = cmp.Or(c.cluster, st.Cluster), st.LogEnd
	c.addAddrs(st.Self, append([]string{ans.addr}, ans.members...)...)
	if st.Cluster == "" {
		return
	}
	for _, s := range st.Shards {
		if old := c.infos[s.Shard]; old == nil || s.Compare(old.Revision) > 0 {
			c.infos[s.Shard] = &s.ShardInfo
		}
		c.addAddrs(s.Shard)
		for _, n := range s.Nodes {
			c.addAddrs(s.Shard, n.RespAddr)
		}
	}
}

func (c *census) addAddrs(shard string, addrs ...string) {
	known := append([]string{}, c.addrs[shard]...)
	for _, addr := range addrs {
		if addr != "" && !slices.Contains(known, addr) {
			known = append(known, addr)
		}
	}
	c.addrs[shard] = known
}

// logEnd returns what the node at addr has said of its log, or nil. c may be nil.
func (c *census) logEnd(addr string) *slots.LogEnd {
	if c == nil {
		return nil
	}
	return c.logEnds[addr]
}

// checkHeard fails if a member runs and has not listed the shards, because it may be the only one that knows of any.
func (c *census) checkHeard(members []Member) error {
	for _, m := range members {
		if _, heard := c.logEnds[m.RespAddr]; m.Log != nil && !heard {
			return fmt.Errorf("node %s runs, but has not said which shards it knows: run the command again", m.ID)
		}
	}
	return nil
}

// plans returns a plan for each shard, yet to be examined.
func (c *census) plans(a *clusterclient.Admin) (plans []*Plan) {
	if c.cluster == "" {
		return []*Plan{{admin: a}}
	}
	for _, id := range slices.Sorted(maps.Keys(c.addrs)) {
		s := slots.ShardStatus{ShardInfo: slots.ShardInfo{Shard: id}}
		for _, addr := range c.addrs[id] {
			s.Nodes = append(s.Nodes, slots.Node{RespAddr: addr})
		}
		plans = append(plans, &Plan{Shard: id, admin: a.ForShard(&s), census: c})
	}
	return plans
}

// held returns the slots whose keys a shard will have after its recovery, in any state of a move.
func (p *Plan) held() slots.Set {
	switch end := p.slotsAtEnd; {
	case p.Unrecoverable != "":
		return slots.Set{}
	case end == nil: // The shard has a leader, or its version cannot say what its log holds.
		info := cmp.Or(p.census.infos[p.Shard], new(slots.ShardInfo))
		return info.Owned.Union((&slots.Report{Releases: info.Releases}).Releasing())
	case end.State == nil && p.Shard == p.census.cluster: // The log ends before the first shard was added to it.
		return slots.All()
	case end.State == nil:
		return slots.Set{}
	}
	s := p.slotsAtEnd.State
	held := s.Owned.Union(s.Releasing()).Union(s.Copied())
	if s.Import != nil && s.Import.Last.Synced {
		held = held.Union(s.Import.Slots)
	}
	return held
}

// SlotLoss names the slots that lose more than the latest writes of their shard.
type SlotLoss struct {
	// Empty are those whose keys no node that is left has.
	Empty slots.Set `json:"empty_slots,omitzero"`
	// MovedBack are those whose last known owner lacks them. They return as they were when they left an earlier owner.
	MovedBack slots.Set `json:"moved_back_slots,omitzero"`
}

// LostSlots foresees what the plans of PlanZone cost together.
func LostSlots(plans []*Plan) (loss SlotLoss) {
	if len(plans) == 0 || plans[0].census == nil {
		return loss
	}
	c := plans[0].census
	table := slots.NewRoutingTable(c.cluster, "", slices.Collect(maps.Values(c.infos)), nil)
	routes := map[string]slots.Set{}
	for i, routed := range table.Routes() {
		routes[table.Shards[i].Shard] = routed
	}
	loss.Empty = slots.All()
	for _, p := range plans {
		held := p.held()
		loss.Empty, loss.MovedBack = loss.Empty.Minus(held), loss.MovedBack.Union(routes[p.Shard].Minus(held))
	}
	loss.MovedBack = loss.MovedBack.Minus(loss.Empty)
	return loss
}
