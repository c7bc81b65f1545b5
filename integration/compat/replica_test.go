package compat

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// redisReplica is a redis-server that replicates from a Redoubt node.
type redisReplica struct {
	t    *testing.T
	c    *testcluster.Cluster
	node *testcluster.Node
	addr string
	conn *respclient.Conn
}

func followNode(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, more ...string) *redisReplica {
	t.Helper()
	r := &redisReplica{t: t, c: c, node: n}
	r.addr = oracle.StartRedis(t, append([]string{"--enable-debug-command", "yes"}, more...)...)
	r.conn = talk.Dial(t, r.addr)
	r.replicaOf(n)
	return r
}

func (r *redisReplica) replicaOf(n *testcluster.Node) {
	r.t.Helper()
	host, port := talk.SplitAddr(r.t, n.RespAddr)
	r.node = n
	talk.SendAll(r.t, r.conn, []string{"REPLICAOF", host, port})
}

func (r *redisReplica) info(section, field string) string {
	r.t.Helper()
	return respclient.ParseInfo(talk.MustDo(r.t, r.conn, "INFO", section).Str)[field]
}

func (r *redisReplica) awaitLink() {
	r.t.Helper()
	r.c.Await("the redis-server is a replica", func() bool { return r.info("replication", "master_link_status") == "up" })
}

// awaitAll waits until the replica has reached its node's offset. The cluster must be idle.
func (r *redisReplica) awaitAll() {
	r.t.Helper()
	r.awaitLink()
	r.c.Await("the redis-server has everything", func() bool {
		return r.info("replication", "slave_repl_offset") == r.node.Info("replication", "redis_repl_offset")
	})
}

// promoteAndCompare promotes the replica, as a migration back to Redis would, and compares its data with the node's.
func (r *redisReplica) promoteAndCompare() {
	r.t.Helper()
	r.awaitAll()
	// The node hides the field that writeRandomly lets expire before it removes it and propagates the removal.
	r.c.Await("the replica has removed the expired field", func() bool { return talk.MustDo(r.t, r.conn, "HLEN", "fields").Int == 2 })
	if n := r.info("stats", "unexpected_error_replies"); n != "0" {
		r.t.Errorf("the replica of %s has refused %s commands", r.node.ID, n)
	}
	talk.SendAll(r.t, r.conn, []string{"REPLICAOF", "NO", "ONE"}, []string{"SET", "after", "1"}, []string{"DEL", "after"})
	redoubt := r.node.Dial()
	if n := dataset.Same(r.t, r.conn, redoubt); n == 0 {
		r.t.Error("there was nothing to compare")
	}
}

// fullSyncs counts the full resynchronizations that a node has served.
func fullSyncs(n *testcluster.Node) string { return n.Info("stats", "sync_full") }

// writeRandomly sends random commands of all types and ignores the replies.
func writeRandomly(t *testing.T, c *testcluster.Cluster, seed uint64) {
	t.Helper()
	conn := c.Leader().Dial()
	defer conn.Close()
	types := &typeGenerator{rng: rand.New(rand.NewPCG(seed, 4))}
	logs := &streamGenerator{rng: rand.New(rand.NewPCG(seed, 5))}
	texts := &generator{rng: rand.New(rand.NewPCG(seed, 6))}
	for db, next := range []func() []string{types.next, logs.next, texts.next} {
		talk.SendAll(t, conn, []string{"SELECT", fmt.Sprint(5 + db)})
		for range pace.Scaled(20) {
			var batch [][]string
			for range 50 {
				if args := next(); !excluded(args[0]) {
					batch = append(batch, args)
				}
			}
			talk.Pipeline(t, conn, batch)
		}
	}
	for _, words := range [][]string{
		{"HSET", "fields", "a", "1", "b", "2"}, {"HPEXPIRE", "fields", "1", "FIELDS", "1", "a"}, {"HSETEX", "fields", "EX", "1000", "FIELDS", "1", "c", "3"},
		{"SET", "if", "1"}, {"SET", "if", "2", "IFEQ", "1"}, {"FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"},
	} {
		c.Do(words...)
	}
	c.Await("the field has expired", func() bool { return c.Do("HLEN", "fields").Int == 2 })
	c.Do("HPERSIST", "fields", "FIELDS", "1", "c") // Redis 7.0 cannot restore a hash with field TTLs
}

// excluded reports whether a command would block or affect other databases.
func excluded(name string) bool {
	switch strings.ToLower(name) {
	case "flushall", "swapdb", "select", "move", "blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax", "blmpop", "bzmpop":
		return true
	}
	return false
}

// TestRedisReplicas attaches Redis replicas to the leader and a follower. It runs random commands, breaks a replication
// link and kills the leader, and finally promotes the replicas and compares their data.
func TestRedisReplicas(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	for _, n := range c.Nodes {
		n.Do("CONFIG", "SET", "repl-lose-field-ttls", "yes", "repl-lose-stream-state", "yes")
	}
	leader, follower := c.Leader(), c.Followers()[0]
	writeRandomly(t, c, 1)
	a := followNode(t, c, leader, "--repl-diskless-load", "swapdb")
	b := followNode(t, c, follower)
	load := dataset.StartSourceLoad(t, leader.RespAddr)
	a.awaitLink()
	b.awaitLink()
	writeRandomly(t, c, 2)
	load.AwaitRounds(c, 20)
	before := fullSyncs(leader)
	if n := leader.Do("CLIENT", "KILL", "TYPE", "replica").Int; n != 1 {
		t.Errorf("%d replicas", n)
	}
	load.AwaitRounds(c, 20)
	c.Await("the replica has reconnected", func() bool { return leader.Info("replication", "redis_replicas") == "1" })
	a.awaitLink()
	if after := fullSyncs(leader); after != before || before == "0" {
		t.Errorf("the leader has sent all its data %s times, %s before the connection broke", after, before)
	}
	if info := leader.Fields("replication"); info["connected_slaves"] != "2" || info["redis_replicas"] != "1" {
		t.Errorf("INFO replication: %v", info)
	}
	load.Stop()
	leader.Kill9()
	writeRandomly(t, c, 3)
	leader.Restart()
	c.AwaitVoters(3)
	writeRandomly(t, c, 4)
	dataset.AwaitExpired(t, c.Leader().Dial())
	c.Await("expired keys are removed", func() bool { return allRemoved(t, c) })
	c.CheckDigests() // this waits until all nodes have applied everything
	a.promoteAndCompare()
	b.promoteAndCompare()
}

// allRemoved reports whether all expired keys have been removed.
func allRemoved(t *testing.T, c *testcluster.Cluster) bool {
	t.Helper()
	conn := c.Leader().Dial()
	defer conn.Close()
	for db := range 16 {
		talk.SendAll(t, conn, []string{"SELECT", fmt.Sprint(db)})
		if int(talk.MustDo(t, conn, "DBSIZE").Int) != len(talk.MustDo(t, conn, "KEYS", "*").Elems) {
			return false
		}
	}
	return true
}
