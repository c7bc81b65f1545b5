package shards

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/cutoff"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestConfigSetIsCutOff(t *testing.T) {
	testenv.FullOnly(t, "the tests of cmd/redoubt")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Password: "old"})
	set := []string{"cluster", "config", "set", "--addr", c.Followers()[0].RespAddr, "--password", "old"}
	var conns []*respclient.Conn // They stay logged in, whatever the password is.
	for _, n := range c.Nodes {
		conns = append(conns, n.Dial())
	}
	reset := func() {
		for _, conn := range conns {
			talk.SendAll(t, conn, []string{"CONFIG", "SET", "requirepass", "old", "maxmemory", "0"})
		}
	}
	defer reset()
	allHave := func(want string) error {
		for i, conn := range conns {
			got := talk.MustDo(t, conn, "CONFIG", "GET", "requirepass", "maxmemory").Fields()
			if got["requirepass"]+" "+got["maxmemory"] != want {
				return fmt.Errorf("node %d has %v", i+1, got)
			}
		}
		return nil
	}
	operator.MustRun(t, append(set, "maxmemory", "1g", "--dry-run")...)
	for args, why := range map[string]string{
		"maxmemory 1": "OOM", "maxmemory much": "memory value", "maxmemroy 1": "no setting", "databases 3": "immutable",
		"maxmemory 1g --rewrite": "without a configuration file",
	} {
		operator.MustFail(t, why, append(set, strings.Fields(args+" --dry-run")...)...)
	}
	// A value that is refused must not be on any node at any time, or a kill would leave it there.
	harmful := append(set, "maxmemory", "1")
	for i := range (cutoff.Cut{}).Run(t, harmful...).Requests {
		cutoff.Cut{After: i + 1, Signal: syscall.SIGKILL}.Run(t, harmful...)
		testenv.Must(t, allHave("old 0"))
	}
	cutoff.Sweep{
		First: 20, Later: 10,
		Prepare: func() []string {
			reset()
			return append(set, "maxmemory", "1g")
		},
		Check: func(last cutoff.Result) error { return errors.Join(cutoff.Succeeded(last), allHave("old 1000000000")) },
	}.Run(t)
	// Failed logins are delayed, so a change of the password is repeated from one point only: after the node at --addr.
	c.Followers()[0].Do("CONFIG", "SET", "requirepass", "new")
	operator.MustRun(t, append(set, "requirepass", "new")...)
	testenv.Must(t, allHave("new 1000000000"))
}

// movingKeys are counters in all parts of the range of slots.
const movingKeys = 50

func startWithMovingKeys(t *testing.T, shards int) *testcluster.Shards {
	s := testcluster.StartShards(t, 1, testcluster.Options{Nodes: 1})
	for i := range movingKeys {
		s.All[0].Do("INCR", fmt.Sprint("k", i))
	}
	for range shards - 1 {
		s.Add(testcluster.Start(t, testcluster.Options{Nodes: 1}))
	}
	return s
}

// checkLayout compares the numbers of the shards' slots, in ascending order, and counts the keys.
func checkLayout(s *testcluster.Shards, want ...int) error {
	var got []int
	var keys int64
	for _, shard := range s.AwaitIdle().Shards {
		if !shard.Removed {
			got, keys = append(got, shard.Owned.Len()), keys+shard.Keys
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) || keys != movingKeys {
		return fmt.Errorf("the shards have %v slots and %d keys", got, keys)
	}
	return nil
}

func shardsCommand(s *testcluster.Shards, args ...string) []string {
	return append([]string{"cluster", "--addr", s.All[0].Leader().RespAddr}, append(args, "--yes")...)
}

func TestMovesAreCutOff(t *testing.T) {
	testenv.FullOnly(t, "the tests of cmd/redoubt")
	t.Parallel()
	for command, want := range map[string][]int{"rebalance": {5461, 5461, 5462}, "move-slots": {0, 6384, 10000}} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			s := startWithMovingKeys(t, 3)
			cutoff.Sweep{
				First: 25, Later: 8,
				Prepare: func() []string {
					operator.MustRun(t, shardsCommand(s, "move-slots", "0-16383", "--to", s.All[0].ID)...)
					if command == "rebalance" {
						return shardsCommand(s, command)
					}
					return shardsCommand(s, command, "0-9999", "--to", s.All[1].ID)
				},
				Check: func(last cutoff.Result) error { return errors.Join(cutoff.Succeeded(last), checkLayout(s, want...)) },
			}.Run(t)
		})
	}
}

func TestChangesOfShardsAreCutOff(t *testing.T) {
	testenv.FullOnly(t, "the tests of cmd/redoubt")
	t.Parallel()
	for _, command := range []string{"add-shard", "remove-shard", "retire-shards"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			s := startWithMovingKeys(t, 1)
			var other *testcluster.Cluster
			var addr string
			prepare := func() []string {
				other = testcluster.Start(t, testcluster.Options{Nodes: 1, Unchecked: true, Prepare: advertiseLocalhost})
				addr = other.Leader().RespAddr
				if command != "add-shard" {
					operator.MustRun(t, shardsCommand(s, "add-shard", addr)...)
					operator.MustRun(t, shardsCommand(s, "rebalance")...)
				}
				if command == "retire-shards" {
					addr = strings.Replace(addr, "127.0.0.1", "localhost", 1)
				}
				return shardsCommand(s, command, addr)
			}
			check := func(last cutoff.Result) error {
				defer other.KillAll()
				if command == "add-shard" {
					defer operator.MustRun(t, shardsCommand(s, "remove-shard", addr)...)
					s.All = append(s.All, &testcluster.Shard{Cluster: other})
					defer func() { s.All = s.All[:1] }()
					return errors.Join(cutoff.Succeeded(last), checkLayout(s, 0, slots.Count))
				}
				if command == "remove-shard" && strings.Contains(last.Output, "no shard has the id or address") {
					return checkLayout(s, slots.Count)
				}
				return errors.Join(cutoff.Succeeded(last), checkLayout(s, slots.Count))
			}
			cutoff.Sweep{First: 4, Later: 12, Prepare: prepare, Check: check}.Run(t)
		})
	}
}

// advertiseLocalhost puts a node into a domain of its own.
func advertiseLocalhost(n *testcluster.Node) {
	n.Flags = append(n.Flags, "--raft-advertise", strings.Replace(n.RaftAddr, "127.0.0.1", "localhost", 1))
}

func TestPlanOfAMoveKnowsTheMemoryLimit(t *testing.T) {
	testenv.FullOnly(t, "the tests of shardadmin, for maxmemory")
	t.Parallel()
	s := testcluster.StartShards(t, 1, testcluster.Options{Nodes: 1})
	for i := range 70 {
		s.All[0].Do("SETRANGE", fmt.Sprint("k", i), "1000000", "x")
	}
	limited := func(n *testcluster.Node) { n.Wrapper = []string{"env", "GOMEMLIMIT=128MiB"} }
	small := s.Add(testcluster.Start(t, testcluster.Options{Nodes: 1, Prepare: limited}))
	small.Await("it has a budget", func() bool { return small.Leader().InfoInt("memory", "maxmemory_budget") > 0 })
	operator.MustFail(t, "the budget within its nodes' memory", shardsCommand(s, "move-slots", "0-16383", "--to", small.ID, "--dry-run")...)
	operator.MustRun(t, shardsCommand(s, "move-slots", "0-999", "--to", small.ID)...)
}
