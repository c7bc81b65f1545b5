package main

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// trailingLogs is small, so that a follower soon needs a snapshot. Only that fault takes one.
	trailingLogs = 64
	// The writes that leave a follower behind must exceed what the leader has in flight to it, and trailingLogs.
	fillerWrites = 100
	fillerBytes  = 160_000
)

// cluster is three nodes behind a front.
type cluster struct {
	t      testcluster.T
	nodes  *fault.Cluster
	listen string
	// proxied is set if the front is "redoubt proxy", and not HAProxy.
	proxied bool
	// shelter is the only node behind the front, which no fault strikes. It is nil if the front has all nodes.
	shelter *fault.Node
}

func startCluster(t testcluster.T, o options, system string) *cluster {
	profile, _, _ := strings.Cut(system, "-")
	flags := []string{
		"--raft-profile", profile, "--snapshot-threshold", "1000000", "--trailing-logs", strconv.Itoa(trailingLogs),
	}
	disk := fault.Plain
	if fault.Inside() {
		disk = fault.Tmpfs
	}
	shards, err := fault.Start(context.Background(), fault.Options{
		Binary: o.binary, Dir: o.dir, Nodes: 3, Standalone: true, Isolated: fault.Inside(), Disk: disk,
		Flags: append(flags, strings.Fields(o.serverFlags)...),
	})
	must(t, err)
	t.Cleanup(func() {
		for _, exit := range shards.Exits() {
			t.Error(exit)
		}
		must(t, shards.Close())
	})
	var backends []backend
	for _, addr := range shards.Addrs() {
		backends = append(backends, backend{addr, shards.StandaloneAddr(addr)})
	}
	c := &cluster{t: t, nodes: shards.First(), proxied: isProxied(system)}
	if isSheltered(system) {
		c.shelter = c.nodes.Nodes()[2]
		backends = backends[2:]
	}
	if c.proxied {
		c.listen = startProxy(t, o, backends)
	} else {
		c.listen = startHAProxy(t, o, backends)
	}
	awaitAnswer(t, c.listen)
	return c
}

func (c *cluster) addr() string { return c.listen }

func (c *cluster) suffer(s scenario) []string {
	struck, spared := c.choose(s.victims)
	for _, n := range spared {
		c.do(n, "CONFIG", "RESETSTAT")
	}
	switch s.harm {
	case none:
		time.Sleep(s.lasts)
	case killed:
		c.hold(s, struck, kill, (*fault.Node).Launch)
	case frozen:
		c.hold(s, struck, (*fault.Node).Pause, (*fault.Node).Continue)
	case cutOff:
		c.hold(s, struck, (*fault.Node).CutOff, (*fault.Node).Reconnect)
	case diskFull:
		c.hold(s, struck, (*fault.Node).FillDisk, (*fault.Node).FreeDisk)
	case leftBehind:
		c.leaveBehind(s, struck[0], spared[0])
	case restarted:
		for _, n := range struck {
			c.hold(s, []*fault.Node{n}, (*fault.Node).Term, (*fault.Node).Launch)
			c.settle()
		}
	}
	c.settle()
	if c.proxied { // The nodes' errors are for the proxy. The taps see those that it passes on.
		return nil
	}
	return c.outageReplies(spared)
}

func kill(n *fault.Node) error {
	n.Kill9()
	return nil
}

// choose divides the nodes. A leader that is spared comes first.
func (c *cluster) choose(v victims) (struck, spared []*fault.Node) {
	leader := c.exposedLeader()
	// Earlier faults have driven the clients from some nodes, so the follower with more of them is the victim.
	followers := slices.DeleteFunc(c.nodes.Nodes(), func(n *fault.Node) bool { return n == leader })
	slices.SortFunc(followers, func(a, b *fault.Node) int {
		return cmp.Compare(c.number(b, "clients", "connected_clients"), c.number(a, "clients", "connected_clients"))
	})
	if followers[0] == c.shelter {
		slices.Reverse(followers)
	}
	struck = map[victims][]*fault.Node{
		theLeader:         {leader},
		aFollower:         {followers[0]},
		leaderAndFollower: {leader, followers[1]},
		bothFollowers:     followers,
		everyNode:         {followers[0], leader, followers[1]},
	}[v]
	struck = slices.DeleteFunc(struck, func(n *fault.Node) bool { return n == c.shelter })
	all := []*fault.Node{leader, followers[0], followers[1]}
	return struck, slices.DeleteFunc(all, func(n *fault.Node) bool { return slices.Contains(struck, n) })
}

// exposedLeader returns the leader, after taking leadership away from the shelter.
func (c *cluster) exposedLeader() (leader *fault.Node) {
	testcluster.Await(c.t, "a node leads that faults may strike", func() bool {
		leader = c.nodes.Leader(context.Background())
		if leader != nil && leader == c.shelter {
			_, _ = c.nodes.Nodes()[0].Do("REPLICAOF", "NO", "ONE") // The next poll shows whether it has worked.
			c.settle()
			return false
		}
		return leader != nil
	})
	return leader
}

// hold begins a fault on the nodes, and ends it when its time is over.
func (c *cluster) hold(s scenario, nodes []*fault.Node, begin, end func(*fault.Node) error) {
	for _, n := range nodes {
		must(c.t, begin(n))
	}
	time.Sleep(s.lasts)
	for _, n := range nodes {
		must(c.t, end(n))
	}
}

// leaveBehind freezes a follower until the leader has dropped entries that it lacks.
func (c *cluster) leaveBehind(s scenario, follower, leader *fault.Node) {
	before := c.number(follower, "raft", "raft_snapshot_index")
	end := time.Now().Add(s.lasts)
	must(c.t, follower.Pause())
	filler := strings.Repeat("x", fillerBytes)
	for range fillerWrites {
		c.do(leader, "SET", "filler", filler)
	}
	c.do(leader, "SAVE")
	time.Sleep(time.Until(end))
	must(c.t, follower.Continue())
	testcluster.Await(c.t, "the follower has loaded a snapshot", func() bool {
		return c.number(follower, "raft", "raft_snapshot_index") > before
	})
}

// settle waits until the cluster is whole, and each node has what the leader has.
func (c *cluster) settle() {
	must(c.t, c.nodes.AwaitSettled(context.Background()))
	var committed int
	for _, n := range c.nodes.Nodes() {
		committed = max(committed, c.number(n, "raft", "raft_commit_index"))
	}
	for _, n := range c.nodes.Nodes() {
		testcluster.Await(c.t, n.ID+" has caught up", func() bool {
			return c.number(n, "raft", "raft_applied_index") >= committed && c.number(n, "raft", "raft_disk_short") == 0
		})
	}
}

// outageReplies returns a code for each error reply that the nodes have given since their statistics were reset. Only
// the nodes know which of them a client has reached.
func (c *cluster) outageReplies(nodes []*fault.Node) (codes []string) {
	for _, n := range nodes {
		for field, value := range respclient.ParseInfo(c.do(n, "INFO", "errorstats").Str) {
			code := strings.TrimPrefix(field, "errorstat_")
			if code == "ERR" || code == "NOSCRIPT" { // See tap.note.
				continue
			}
			count, err := strconv.Atoi(strings.TrimPrefix(value, "count="))
			must(c.t, err)
			codes = append(codes, slices.Repeat([]string{code}, count)...)
		}
	}
	return codes
}

// number returns a field of INFO.
func (c *cluster) number(n *fault.Node, section, field string) int {
	value, err := strconv.Atoi(respclient.ParseInfo(c.do(n, "INFO", section).Str)[field])
	must(c.t, err)
	return value
}

// do repeats a command until it succeeds, since a busy machine can delay any reply.
func (c *cluster) do(n *fault.Node, args ...string) (reply respclient.Value) {
	var err error
	testcluster.Await(c.t, n.ID+" carries out "+args[0], func() bool {
		reply, err = n.Do(args...)
		return err == nil
	}, func() string { return err.Error() })
	return reply
}
