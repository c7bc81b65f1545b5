package clusterclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Purpose says what a command needs of the node that is chosen from a list (ADR 83). The zero value is that of one that
// reads data: it takes the first member that is in touch with a leader, and waits through an election.
type Purpose struct {
	// FirstNode takes the first address that answers. It is for one node, or for a cluster that has no leader.
	FirstNode bool
	// NoWait does not wait for a leader.
	NoWait bool
	// OneShard keeps to the shard of the first node that answers, because the command means that shard.
	OneShard bool
	// Changes refuses a list that spans two clusters. Other commands get a warning.
	Changes bool
	// OneCluster refuses such a list too. It is for a command whose exit status vouches for a cluster.
	OneCluster bool
	// Surveys looks at all addresses even for the FirstNode, so that a list that spans two clusters gets its warning.
	// An address that is merely silent gets none.
	Surveys bool
	// NeedsFinal refuses a cluster whose upgrade to 1.2.0 is not final. It is not for the commands that an operator may
	// need in order to make it final, such as the removal of a dead member.
	NeedsFinal bool
	// Joining has addresses of clusters that the list may span, because they are about to become shards.
	Joining []string
}

func (p Purpose) needsStatus() bool { return !p.FirstNode || p.Changes || p.Surveys }

const (
	pingTimeout = 2 * time.Second // for an address that would be preferred to the chosen one
	// laterTimeout is for the addresses after the chosen one, which matter only if they are of another cluster.
	laterTimeout = time.Second
	// limitedTimeout lets a better member hear of a new leader, before a limited one is taken.
	limitedTimeout = time.Second
	decidePause    = 50 * time.Millisecond
)

// ErrTwoClusters refuses a list of addresses that leaves open which cluster is meant.
var ErrTwoClusters = errors.New("the addresses span two clusters")

// ChooseAddr adds the default port to Addr. If Addr is a list, it picks one address for the Purpose.
func (a *Admin) ChooseAddr() error {
	a.Options.TLSPorts = new(TLSPorts)
	addrs, err := SplitAddrs(a.Addr)
	if err != nil {
		return fmt.Errorf("--addr %w", err)
	}
	a.Options.Given = addrs
	if len(addrs) == 1 {
		a.Addr = addrs[0]
		return nil
	}
	a.given = addrs
	return a.ChooseAgain(terminal.WithWaits(context.Background(), a.Waits))
}

// ChooseAgain repeats the choice of ChooseAddr, for a command that outlasts the node that it got. After a failure Addr
// is unchanged.
func (a *Admin) ChooseAgain(ctx context.Context) error {
	if len(a.given) < 2 {
		return nil
	}
	asker := &Admin{Options: a.Options, Purpose: a.Purpose, SpareUser: a.SpareUser, SparePassword: a.SparePassword}
	asker.Purpose.NeedsFinal = false // The command itself refuses the node that is chosen, and says why.
	c := &choice{Purpose: a.Purpose, admin: asker, start: time.Now()}
	chosen, err := c.await(ctx, a.given)
	if err != nil {
		return err
	}
	if strangers := c.strangers(ctx, chosen); len(strangers) > 0 {
		if err := a.refuseOrWarn(describeSpan(chosen, strangers), chosen); err != nil {
			return err
		}
		a.forget(strangers)
	}
	if otherSide, spans := c.twins(ctx, chosen); spans != nil {
		if err := a.refuseOrWarn(spans, chosen); err != nil {
			return err
		}
		a.forget(otherSide)
	}
	if unknown := c.unknownBefore(chosen); len(unknown) > 0 && a.Warn != nil && !a.Purpose.Surveys {
		a.Warn(fmt.Sprintf("%s does not answer, and is no member of cluster %s, whose node %s is used",
			unknown[0], chosen.clusterID, chosen.addr))
	}
	a.forget(c.unrelated(chosen))
	a.Addr = chosen.addr
	return nil
}

// refuseOrWarn does what the Purpose asks for if the list spans two clusters.
func (a *Admin) refuseOrWarn(spans error, chosen sighting) error {
	switch {
	case a.Purpose.Changes:
		return fmt.Errorf("%w; name the nodes of only one; nothing was changed", spans)
	case a.Purpose.OneCluster:
		return fmt.Errorf("%w; name the nodes of only one", spans)
	case a.Warn != nil:
		a.Warn(fmt.Sprintf("%v; %s is used", spans, chosen.addr))
	}
	return nil
}

// forget takes nodes out of the list, so that a command does not fall back on them when the chosen one fails.
func (a *Admin) forget(nodes []sighting) {
	a.given = slices.DeleteFunc(slices.Clone(a.given), func(addr string) bool {
		return slices.ContainsFunc(nodes, func(s sighting) bool { return s.addr == addr })
	})
}

// unrelated returns the nodes that are plainly of another cluster than the chosen one, living or not.
func (c *choice) unrelated(chosen sighting) []sighting {
	if chosen.clusterID == "" || chosen.retired {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.seen), func(s sighting) bool {
		return s.clusterID == "" || s.sharded || s.shard() == chosen.shard()
	})
}

// unknownBefore returns the silent addresses ahead of the chosen one that its cluster does not list, and which may
// thus be of another. The list tells nothing of other shards, or if the members go by other names than those given.
func (c *choice) unknownBefore(chosen sighting) (addrs []string) {
	if chosen.sharded || !slices.Contains(chosen.members, chosen.addr) {
		return nil
	}
	for _, s := range c.seen {
		if s.addr == chosen.addr {
			break
		}
		if !s.answers() && !slices.Contains(chosen.members, s.addr) {
			addrs = append(addrs, s.addr)
		}
	}
	return addrs
}

// describeSpan names one node of each cluster.
func describeSpan(chosen sighting, strangers []sighting) error {
	text := fmt.Sprintf("%s is in %s", chosen.addr, chosen.clusterID)
	named := map[string]bool{}
	for _, s := range strangers {
		if !named[s.clusterID] {
			text += fmt.Sprintf(", but %s in %s", s.addr, s.clusterID)
		}
		named[s.clusterID] = true
	}
	return fmt.Errorf("%w: %s", ErrTwoClusters, text)
}

// choice is one look at all addresses of a list at once.
type choice struct {
	Purpose
	admin *Admin // shared by the watchers, which only read it
	start time.Time
	seen  []sighting // in the order of the list
	// limitedAt is when a limited member was first the best one.
	limitedAt time.Time
	shards    map[string]*slots.Status // by the shard that was asked; nil if it did not tell
}

func (c *choice) await(ctx context.Context, addrs []string) (sighting, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type update struct {
		position int
		sighting
	}
	updates := make(chan update, len(addrs))
	for i, addr := range addrs {
		c.seen = append(c.seen, sighting{addr: addr})
		go c.admin.watch(ctx, addr, func(s sighting) {
			select {
			case updates <- update{i, s}:
			case <-ctx.Done():
			}
		})
	}
	for {
		select {
		case u := <-updates:
			c.seen[u.position] = u.sighting
		case <-time.After(decidePause):
		case <-ctx.Done():
			return sighting{}, context.Cause(ctx)
		}
		if !slices.ContainsFunc(c.seen, func(s sighting) bool { return s.standing != silent }) {
			return sighting{}, c.failure()
		}
		if i := c.pick(ctx); i >= 0 && c.heardEnough(i) {
			return c.seen[i], nil
		}
		terminal.Waiting(ctx, c.start, "some of the addresses do not answer, or know no leader")
	}
}

func (c *choice) failure() error {
	var errs []error
	for _, s := range c.seen {
		errs = append(errs, fmt.Errorf("node at %s: %w", s.addr, s.err))
	}
	return errors.Join(errs...)
}

// heardEnough reports whether all addresses that could overturn a pick have had their time.
func (c *choice) heardEnough(picked int) bool {
	for i, s := range c.seen {
		timeout := pingTimeout
		if i > picked && !c.needsStatus() {
			break
		} else if i > picked && (c.FirstNode || c.seen[picked].standing == serving) {
			timeout = laterTimeout
		}
		if s.standing == answering || s.standing == unheard && time.Since(c.start) < timeout {
			return false
		}
	}
	return true
}

// pick returns the position of the best address, or -1 if it is worth waiting for a better one.
func (c *choice) pick(ctx context.Context) int {
	first := slices.IndexFunc(c.seen, sighting.answers)
	if c.FirstNode || first < 0 {
		return first
	}
	meant := c.meant()
	find := func(want standing, anyCluster bool) int {
		return slices.IndexFunc(c.seen, func(s sighting) bool {
			return s.standing == want && !c.isRetired(s) && (anyCluster || c.standsIn(ctx, s, meant))
		})
	}
	if i := find(serving, false); i >= 0 {
		return i
	}
	waits := !c.NoWait && time.Since(c.start) < LeaderTimeout && find(leaderless, false) >= 0
	if i := find(limited, false); i >= 0 {
		if c.limitedAt.IsZero() {
			c.limitedAt = time.Now()
		}
		if waits && time.Since(c.limitedAt) < limitedTimeout {
			return -1
		}
		return i
	}
	if waits {
		return -1
	}
	if find(serving, true) >= 0 { // Only another cluster has a leader, which is no reason to leave the one that is meant.
		return slices.IndexFunc(c.seen, func(s sighting) bool { return s.addr == meant.addr })
	}
	return first
}

// isRetired reports whether a node is of a removed shard, which still has a leader but no longer speaks for the
// cluster.
func (c *choice) isRetired(s sighting) bool { return s.retired && !c.OneShard }

// meant returns the first node that names its cluster. The command is taken to mean that cluster.
func (c *choice) meant() sighting {
	for _, s := range c.seen {
		if s.clusterID != "" && !c.isRetired(s) {
			return s
		}
	}
	return sighting{}
}

// standsIn reports whether a command that means one node may go to s without a word.
func (c *choice) standsIn(ctx context.Context, s, meant sighting) bool {
	if s.clusterID == "" || s.clusterID == meant.clusterID || cluster.Supersedes(s.clusterID, meant.clusterID) {
		return true
	}
	return !c.OneShard && c.areShardsOfOne(ctx, s, meant)
}

// areShardsOfOne reports whether two nodes are in different shards of one cluster. If s does not tell, any two
// shards are taken to be.
func (c *choice) areShardsOfOne(ctx context.Context, s, other sighting) bool {
	if !s.sharded || s.shard() == other.shard() {
		return false
	}
	st, asked := c.shards[s.shard()]
	if !asked {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(quickTimeout, cancel).Stop()
		st, _ = s.asker.shardsAt(ctx, s.addr)
		if c.shards == nil {
			c.shards = map[string]*slots.Status{}
		}
		c.shards[s.shard()] = st
	}
	if st == nil || st.Cluster == "" {
		return other.sharded
	}
	return FindShard(st, other.shard()) != nil
}

// strangers returns the nodes that make it doubtful which cluster is meant: those of another living one, and the first
// of the list if the choice has left its cluster. A command for the first node minds them only if its own lives.
// Two generations of a shard count as two clusters.
func (c *choice) strangers(ctx context.Context, chosen sighting) (strangers []sighting) {
	if chosen.clusterID == "" || chosen.retired {
		return nil
	}
	meant := c.meant()
	for _, s := range c.seen {
		left := s.addr == meant.addr && !cluster.Supersedes(chosen.clusterID, s.clusterID)
		rivals := s.living && (chosen.living || !c.FirstNode && !cluster.Supersedes(s.clusterID, chosen.clusterID))
		if s.clusterID == "" || s.clusterID == chosen.clusterID || s.retired || !left && !rivals {
			continue
		}
		if c.hasRivalGeneration(s) || !c.areShardsOfOne(ctx, chosen, s) && !c.isJoining(ctx, s) {
			strangers = append(strangers, s)
		}
	}
	return strangers
}

// hasRivalGeneration reports whether the list has two living generations of a node's shard.
func (c *choice) hasRivalGeneration(s sighting) bool {
	return s.living && slices.ContainsFunc(c.seen, func(other sighting) bool {
		return other.living && other.shard() == s.shard() && other.clusterID != s.clusterID
	})
}

func (c *choice) isJoining(ctx context.Context, s sighting) bool {
	return slices.ContainsFunc(c.Joining, func(word string) bool {
		addrs, _ := SplitAddrs(word) // The command itself explains a wrong address.
		return slices.ContainsFunc(addrs, func(addr string) bool { return c.admin.look(ctx, addr).clusterID == s.clusterID })
	})
}
