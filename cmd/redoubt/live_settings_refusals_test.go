package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These are the trials of the settings that refuse commands or clients.

// connect returns a connection that has been accepted, and lasts until the trial ends.
func (tr *trial) connect(n *bedNode) *respclient.Conn {
	tr.Helper()
	c, err := n.dial()
	testenv.Must(tr, err)
	tr.Cleanup(func() { c.Close() })
	_, err = respclient.Check(c.Do("PING"))
	testenv.Must(tr, err)
	return c
}

func tryMinReplicas(tr *trial) {
	n := tr.start()
	tr.set(n, "1")
	testenv.Contains(tr, n.ask("SET", "k", "v"), "NOREPLICAS")
	tr.set(n, "0")
	n.expect("OK", "SET", "k", "v")
}

func tryReplicaLag(tr *trial) {
	nodes := tr.form(3, "--min-replicas-to-write", "2")
	leader := nodes[0]
	leader.awaitReply("OK", "SET", "k", "v")
	nodes[2].Freeze(time.Minute)
	time.Sleep(1200 * time.Millisecond)
	leader.expect("OK", "SET", "k", "v")
	tr.set(leader, "0")
	testenv.Contains(tr, leader.ask("SET", "k", "v"), "NOREPLICAS")
}

func tryStaleData(tr *trial) {
	nodes := tr.form(2)
	leader, follower := nodes[0], nodes[1]
	leader.expect("OK", "SET", "k", "v")
	follower.awaitReply("v", "GET", "k")
	leader.Kill()
	follower.await("the follower misses its leader", func() bool { return infoField(follower, "master_link_status") == "down" })
	tr.set(follower, "yes")
	follower.expect("v", "GET", "k")
	tr.set(follower, "no")
	testenv.Contains(tr, follower.ask("GET", "k"), "MASTERDOWN")
}

func tryFollowerWrites(tr *trial) {
	follower := tr.form(2)[1]
	tr.set(follower, "forward")
	follower.expect("OK", "SET", "k", "v")
	tr.set(follower, "refuse")
	testenv.Contains(tr, follower.ask("SET", "k", "v"), "READONLY")
}

func tryEnforcedSlots(tr *trial) {
	n := tr.start()
	tr.set(n, "yes")
	testenv.Contains(tr, n.ask("MSET", "a", "1", "b", "2"), "CROSSSLOT")
	tr.set(n, "no")
	n.expect("OK", "MSET", "a", "1", "b", "2")
}

func tryScriptSteps(tr *trial) {
	// A search through a string is charged by its length, and takes far less time than other work of as many steps.
	const script = `local s = string.rep('x', 1e6)
		for i = 1, 8000 do string.find(s, 'y', 1, true) end
		return redis.call('SET', 'k', 'v')`
	n := tr.start()
	testenv.Contains(tr, n.ask("EVAL", script, "0"), "more than 100000000 steps")
	tr.set(n, "200000000")
	time.Sleep(5 * time.Second) // The leader logs the limit.
	n.expect("OK", "EVAL", script, "0")
}

// expectLargeWriteRefused lowers a limit on requests to a megabyte.
func (tr *trial) expectLargeWriteRefused() {
	n := tr.start()
	large := strings.Repeat("x", 2<<20)
	n.expect("OK", "SET", "before", large)
	tr.set(n, "1mb")
	if n.ask("SET", "after", large) == "OK" {
		tr.Error("a write of two megabytes was accepted")
	}
	n.expect("before", "KEYS", "*")
}

func tryBulkLimit(tr *trial)  { tr.expectLargeWriteRefused() }
func tryQueryLimit(tr *trial) { tr.expectLargeWriteRefused() }

func tryOutputLimit(tr *trial) {
	n := tr.start()
	large := strings.Repeat("x", 2<<20)
	n.expect("OK", "SET", "k", large)
	isServed := func() bool { return n.ask("GET", "k") == large }
	if !isServed() {
		tr.Fatal("a large reply is refused without a limit")
	}
	tr.set(n, "normal 1mb 0 0")
	if isServed() {
		tr.Error("a reply of two megabytes was sent")
	}
}

func tryClientMemory(tr *trial) {
	n := tr.start()
	queueLargeWrite := func() string {
		c := tr.connect(n)
		replyText(c.Do("MULTI"))
		return replyText(c.Do("SET", "k", strings.Repeat("x", 2<<20)))
	}
	if reply := queueLargeWrite(); reply != "QUEUED" {
		tr.Fatal(reply)
	}
	tr.set(n, "1mb")
	queueLargeWrite()
	n.await("both clients are evicted", func() bool { return strings.Contains(n.ask("INFO", "stats"), "\nevicted_clients:2\r") })
}

func tryMaxClients(tr *trial) {
	n := tr.start()
	operator := tr.connect(n)
	replyText(operator.Do("CONFIG", "SET", tr.setting, "1"))
	// The node sends its refusal unasked and then closes the connection. A command could meet that close and fail
	// with a broken pipe, so this client only reads.
	refused, err := n.dial()
	testenv.Must(tr, err)
	defer refused.Close()
	testenv.Contains(tr, replyText(refused.Receive()), "max number of clients")
	replyText(operator.Do("CONFIG", "SET", tr.setting, "100"))
	n.expect("OK", "SET", "k", "v")
}

func tryIdleTimeout(tr *trial) {
	n := tr.start()
	tr.set(n, "1")
	idle := tr.connect(n)
	time.Sleep(5 * time.Second)
	if _, err := idle.Do("PING"); err == nil {
		tr.Error("an idle client is still connected")
	}
}

func tryPassword(tr *trial) {
	n := tr.start()
	tr.set(n, "a-long-secret")
	testenv.Contains(tr, n.ask("SET", "k", "v"), "NOAUTH")
	n.expect("OK", "AUTH", "a-long-secret")
}

// A key that the node stops tracking must leave the client's cache, or the client would keep a stale value.
func tryTrackedKeys(tr *trial) {
	n := tr.start()
	c := tr.connect(n)
	replyText(c.Do("HELLO", "3"))
	replyText(c.Do("CLIENT", "TRACKING", "ON"))
	for i := range 10 {
		replyText(c.Do("GET", strconv.Itoa(i)))
	}
	tr.set(n, "1")
	n.await("the client is told to forget keys", func() bool {
		replyText(c.Do("PING"))
		return len(c.Pushes()) > 0
	})
}

func tryChannelsDefault(tr *trial) {
	n := tr.start()
	tr.set(n, "allchannels")
	n.expect("OK", "ACL", "SETUSER", "earlier", "+publish")
	n.expect("OK", "ACL", "DRYRUN", "earlier", "PUBLISH", "news", "x")
	tr.set(n, "resetchannels")
	n.expect("OK", "ACL", "SETUSER", "later", "+publish")
	testenv.Contains(tr, n.ask("ACL", "DRYRUN", "later", "PUBLISH", "news", "x"), "no permissions")
}

func tryRedisVersion(tr *trial) {
	n := tr.start()
	tr.set(n, "7.2.4")
	n.await("INFO has the version", func() bool { return infoField(n, "redis_version") == "7.2.4" })
}

func tryMasterName(tr *trial) {
	n := tr.start()
	tr.set(n, "orders")
	testenv.Contains(tr, n.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "orders"), n.hostPort())
}
