package clients

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Every kind of command that is on its way to a leader which hangs gets its ordinary reply, at the default timeouts.
func TestHungLeaderIsOnlyAPause(t *testing.T) {
	bothways.Run(t, testHungLeaderIsOnlyAPause)
}

func testHungLeaderIsOnlyAPause(t *testing.T) {
	for _, profile := range []string{"lan", "wan"} {
		t.Run(profile, func(t *testing.T) {
			// The default timeouts leave a second for an election, which a crowded test run may not.
			testenv.FullOnly(t, "TestLeaderIsReplacedWithinTheStandaloneTimeout")
			c := testnode.StartEitherWay(t, testcluster.Options{
				Nodes: 3, StandalonePorts: true, DefaultTimeouts: true, Flags: []string{"--raft-profile", profile},
			})
			leader := c.Leader()
			var checks []func()
			var sends []func()
			for _, n := range c.Followers() {
				for _, call := range callsOfEveryKind(n.ID) {
					client := standalone.Dial(t, n)
					client.Expect("WAIT 0 0", "...")
					sends = append(sends, func() { client.SendAll(call.lines) })
					checks = append(checks, func() { client.NextAll(call.replies) })
				}
			}
			leader.Pause()
			for _, step := range append(sends, checks...) {
				step()
			}
			leader.Continue()
			c.AwaitVoters(len(c.Nodes))
			for _, n := range c.Nodes {
				if n != leader {
					standalone.Dial(t, n).Expect("MGET n"+n.ID+" txn"+n.ID+" script"+n.ID, "1 1 1")
				}
			}
		})
	}
}

// callsOfEveryKind returns pipelines and their replies, both separated by semicolons. Their keys end in id.
func callsOfEveryKind(id string) (calls []struct{ lines, replies string }) {
	for lines, replies := range map[string]string{
		"INCR n@":                                           "1",
		"GET absent":                                        "nil",
		"WATCH txn@; MULTI; INCR txn@; EXEC":                "OK; OK; QUEUED; 1",
		"MULTI; EXISTS absent; EXEC":                        "OK; QUEUED; 0",
		"SET waited@ v; WAIT 1 0":                           "OK; ...",
		"PUBLISH news hello":                                "0",
		"BRPOP absent 1":                                    "nil",
		"RPUSH jobs@ job; BLPOP jobs@ 0":                    "1; jobs@ job",
		"XREAD BLOCK 100 STREAMS absent $":                  "nil",
		"ACL SETUSER user@ on":                              "OK",
		"SCRIPT LOAD return(1)":                             "930269f31393d0be681588b6ab08dccee7d6bb67",
		"EVAL return(redis.call('INCR',KEYS[1])) 1 script@": "1",
		"EVAL redis.call('INFO');return(redis.call('INCR',KEYS[1])) 1 asked@": "1",
	} {
		calls = append(calls, struct{ lines, replies string }{
			strings.ReplaceAll(lines, "@", id), strings.ReplaceAll(replies, "@", id),
		})
	}
	return calls
}

// A client that has timed out sends its write again on a new connection, so the first one must not reach the next leader.
func TestAbandonedWriteIsNotRepeated(t *testing.T) {
	testenv.FullOnly(t, "TestOutdatedProposalGoesBackToItsSubmitter")
	bothways.RunParallel(t, testAbandonedWriteIsNotRepeated)
}

func testAbandonedWriteIsNotRepeated(t *testing.T) {
	t.Parallel()
	c := testnode.StartEitherWay(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	leader, n := c.Leader(), c.Followers()[0]
	first, second := standalone.Dial(t, n), standalone.Dial(t, n)
	leader.Pause()
	first.SendLine("INCR n")
	testenv.Must(t, first.Close())
	second.Expect("INCR n", "1")
	leader.Continue()
	c.AwaitVoters(len(c.Nodes))
	second.Expect("GET n", "1")
}

// Without a leader, what has not run gets no error reply, and is never applied.
func TestStandalonePortWithoutLeader(t *testing.T) {
	testenv.FullOnly(t, "TestPipelinesInAnOutage")
	bothways.RunParallel(t, testStandalonePortWithoutLeader)
}

func testStandalonePortWithoutLeader(t *testing.T) {
	t.Parallel()
	c := testnode.StartEitherWay(t, testcluster.Options{Nodes: 2, StandalonePorts: true, DefaultTimeouts: true})
	last := c.Followers()[0]
	c.Leader().Do("RPUSH", "jobs", "job")
	c.Leader().Kill9()
	c.Await("the node misses the leader", func() bool { return last.Info("raft", "raft_leader_id") == "" })
	var closed []standalone.Client
	for _, line := range []string{
		"SET k v", "GET k", "PUBLISH c m", "XREAD BLOCK 0 STREAMS s $", "BLPOP jobs 0", "ACL SETUSER u",
		"BLPOP jobs 1", // Nil would say that the list is empty.
	} {
		closed = append(closed, standalone.Dial(t, last))
		closed[len(closed)-1].SendLine(line)
	}
	for _, client := range closed {
		client.ExpectClosed()
	}
	c.LaunchAll()
	c.AwaitVoters(len(c.Nodes))
	standalone.Dial(t, last).Expect("GET k", "nil")
	standalone.Dial(t, last).Expect("LLEN jobs", "1")
}
