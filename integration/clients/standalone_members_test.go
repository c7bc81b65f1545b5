package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func dialMain(t *testing.T, n *testcluster.Node) standalone.Client {
	return standalone.Client{Conn: talk.Dial(t, n.RespAddr), T: t}
}

// subscribeEverywhere gives each node a subscriber of "all" and of a channel with the node's name, and returns their ids.
func subscribeEverywhere(t *testing.T, c *testcluster.Cluster) (ids []string) {
	for _, n := range c.Nodes {
		s := standalone.Dial(t, n)
		ids = append(ids, s.Text("CLIENT ID"))
		s.Expect("SUBSCRIBE all", "subscribe all 1")
		s.Expect("SUBSCRIBE "+n.ID, "subscribe "+n.ID+" 2")
		s.Expect("PSUBSCRIBE p*", "psubscribe p* 3")
		s.Expect("PSUBSCRIBE q"+n.ID, "psubscribe q"+n.ID+" 4")
		s.Expect("SSUBSCRIBE shard", "ssubscribe shard 1")
	}
	return ids
}

func TestStandaloneIsOneServer(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	ids := subscribeEverywhere(t, c)
	t.Run("subscriptions", func(t *testing.T) { testClusterSubscriptions(t, c, ids) })
	t.Run("receivers", func(t *testing.T) { testPublishCountsAllNodes(t, c) })
	t.Run("order of messages", func(t *testing.T) { testSubscriptionsFollowPublish(t, c) })
	t.Run("ids", func(t *testing.T) { testClusterIDs(t, c) })
	t.Run("logins", func(t *testing.T) { testClusterLogins(t, c) })
}

// A subscriber at a follower gets exactly the messages that were published between its SUBSCRIBE and UNSUBSCRIBE.
func testSubscriptionsFollowPublish(t *testing.T, c *testcluster.Cluster) {
	publisher := standalone.Dial(t, c.Leader())
	for _, n := range c.Nodes {
		s := standalone.Dial(t, n)
		for range 20 {
			publisher.Text("PUBLISH news before")
			s.Expect("SUBSCRIBE news", "subscribe news 1")
			publisher.Text("PUBLISH news during")
			s.Expect("UNSUBSCRIBE", "message news during")
			s.Next("unsubscribe news 0")
		}
	}
}

func testPublishCountsAllNodes(t *testing.T, c *testcluster.Cluster) {
	for _, n := range c.Nodes {
		a := standalone.Dial(t, n)
		// These were the last subscriptions of each node.
		c.Await(n.ID+" knows all subscribers", func() bool { return a.Text("SPUBLISH shard m") == "3" })
		a.Expect("PUBLISH all m", "3")
		a.Expect("PUBLISH n2 m", "1")
		a.Expect("PUBLISH pattern m", "3")
		a.Expect("PUBLISH none m", "0")
		a.ExpectScript("return redis.call('publish', 'all', 'm')", "3")
		a.ExpectScript("return redis.call('publish', string.lower('QN3'), 'm')", "1")
		a.ExpectScript("return redis.call('spublish', 'shard', 'm')", "3")
		a.Expect("MULTI", "OK")
		a.Expect("PUBLISH all m", "QUEUED")
		a.Expect("EXEC", "3")
		dialMain(t, n).Expect("PUBLISH all m", "1")
	}
}

func testClusterSubscriptions(t *testing.T, c *testcluster.Cluster, ids []string) {
	for _, n := range c.Nodes {
		a := standalone.Dial(t, n)
		a.Expect("PUBSUB NUMSUB all n2 none all", "all 3 n2 1 none 0 all 3")
		a.Expect("PUBSUB CHANNELS", "all n1 n2 n3")
		a.Expect("PUBSUB CHANNELS n[13]", "n1 n3")
		a.Expect("PUBSUB NUMPAT", "4")
		a.Expect("PUBSUB SHARDCHANNELS", "shard")
		a.Expect("PUBSUB SHARDNUMSUB shard all", "shard 3 all 0")
		a.ExpectScript("return redis.call('pubsub', 'numsub', 'all')", "all 3")
		a.ExpectScript("redis.call('set', 'k', 1) return redis.call('pubsub', 'numsub', 'all')", "all 3")
		a.ExpectScript("redis.call('set', 'k', 1) return redis.call('pubsub', 'numpat')", "4")
		a.Expect("MULTI", "OK")
		a.Expect("SET k 2", "QUEUED")
		a.Expect("PUBSUB NUMSUB all", "QUEUED")
		a.Expect("EXEC", "OK all 3")
		if listed := a.ListedIDs("TYPE pubsub"); len(strings.Fields(listed)) != 3 {
			t.Errorf("%s lists the subscribers %s of %s", n.ID, listed, ids)
		}
		if asked := ids[2] + " " + ids[0] + " " + ids[1]; a.ListedIDs("ID "+asked) != asked {
			t.Errorf("%s lists %s for %s", n.ID, a.ListedIDs("ID "+asked), asked)
		}

		atMain := dialMain(t, n)
		atMain.Expect("PUBSUB NUMSUB all", "all 1")
		atMain.Expect("PUBSUB CHANNELS", "all "+n.ID)
		if listed := atMain.ListedIDs("TYPE pubsub"); len(strings.Fields(listed)) != 1 {
			t.Errorf("the main port of %s lists the subscribers %s", n.ID, listed)
		}
	}
}

func testClusterIDs(t *testing.T, c *testcluster.Cluster) {
	here, there, atMain := standalone.Dial(t, c.Nodes[0]), standalone.Dial(t, c.Nodes[1]), dialMain(t, c.Nodes[0])
	id, serial := there.Text("CLIENT ID"), atMain.Text("CLIENT ID")
	testenv.Contains(t, there.Text("HELLO"), " id "+id+" ")
	if n, _ := strconv.ParseInt(id, 10, 64); n >= 1<<53 || len(serial) > 6 {
		t.Errorf("the ids are %s at the standalone port and %s at the main port", id, serial)
	}
	here.Expect("CLIENT TRACKING ON REDIRECT "+id, "ERR The client ID you want redirect to does not exist")
	here.Expect("CLIENT KILL ID "+serial, "0")
	atMain.Expect("CLIENT KILL ID "+id, "0")

	there.SendLine("BLPOP empty 0")
	c.Await("the client blocks", func() bool { return here.ListedIDs("FLAGS b") == id })
	here.Expect("CLIENT UNBLOCK "+id+" ERROR", "1")
	there.Next("UNBLOCKED...")

	atMain.Expect("CLIENT SETNAME main", "OK")
	there.Expect("CLIENT KILL ID "+there.ListedIDs("NAME main"), "1")
	atMain.ExpectClosed()
	here.Expect("CLIENT KILL ID "+id, "1")
	there.ExpectClosed()
}

func testClusterLogins(t *testing.T, c *testcluster.Cluster) {
	var at []standalone.Client
	for _, n := range c.Nodes {
		admin := standalone.Dial(t, n)
		admin.Expect("AUTH default any", "OK") // This login outlasts a password that another node sets a moment later.
		at = append(at, admin)
	}
	for i := range 30 { // A follower that went by its own state would lag in some rounds.
		admin, next := at[i%3], c.Nodes[(i+1)%3]
		user, name := standalone.Dial(t, next), fmt.Sprint("app", i)
		admin.Expect("ACL SETUSER "+name+" on >old +ping", "OK")
		user.Expect("AUTH "+name+" old", "OK")
		user.Expect("CLIENT LIST", "NOPERM...")
		user.Expect("PUBSUB CHANNELS", "NOPERM...")
		admin.Expect("ACL SETUSER "+name+" resetpass >new", "OK")
		user.Expect("HELLO 2 AUTH "+name+" new", "server redis...")
		admin.Expect("ACL SETUSER brief", "OK")
		at[(i+2)%3].Expect("ACL DELUSER brief", "1")

		admin.Expect("ACL SETUSER default >secret", "OK")
		standalone.Dial(t, next).Expect("PING", "NOAUTH...")
		admin.Expect("ACL SETUSER default nopass", "OK")
		standalone.Dial(t, next).Expect("PING", "PONG")
	}
}

func TestStandaloneWithMembersDown(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	subscribeEverywhere(t, c)
	leader, followers := c.Leader(), c.Followers()
	a := standalone.Dial(t, followers[0])
	a.Expect("ACL SETUSER app on >secret +@all", "OK")
	counts := func(want string) func() bool { return func() bool { return a.Text("PUBSUB NUMSUB all") == want } }

	followers[1].Pause()
	c.Await("the frozen member is left out", counts("all 2"))
	followers[1].Continue()
	c.Await("the member counts again", counts("all 3"))

	former := standalone.Dial(t, followers[1]).Text("CLIENT ID")
	followers[1].Kill9()
	followers[1].Restart()
	for range 100 { // The new process gives out the serial numbers of the former one.
		standalone.Dial(t, followers[1]).Expect("CLIENT KILL ID "+former+" SKIPME no", "0")
	}

	followers[1].Kill9()
	leader.Kill9()
	late := standalone.Dial(t, followers[0])
	late.Expect("AUTH app guess", "WRONGPASS...")
	late.Expect("AUTH app secret", "OK")
	followers[1].Restart()
	leader.Restart()
}

const eventsSetting = "notify-keyspace-events"

func expectEventsSetting(t *testing.T, n *testcluster.Node, want string) {
	t.Helper()
	standalone.Dial(t, n).Expect("CONFIG GET "+eventsSetting, strings.TrimSpace(eventsSetting+" "+want))
}

func TestStandaloneKeyspaceEvents(t *testing.T) {
	t.Parallel()
	launcher.Reserve(t, 4)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Flags: []string{
		"--" + eventsSetting, "Kl", "--trailing-logs", "1",
	}})
	followers := c.Followers()
	a, listener := standalone.Dial(t, followers[0]), standalone.Dial(t, followers[1])
	listener.Expect("PSUBSCRIBE __key*", "psubscribe __key* 1")
	for range 10 { // The value holds from its entry on, even if a follower applies both writes at once.
		a.Expect("CONFIG SET "+eventsSetting+" E$", "OK")
		a.Expect("SET k 1", "OK")
		listener.Next("pmessage __key* __keyevent@0__:set k")
		a.Expect("CONFIG SET "+eventsSetting+" Kg", "OK")
		a.Expect("SET k 2", "OK")
		a.Expect("LPUSH list 1", "...")
		a.Expect("DEL k", "1")
		listener.Next("pmessage __key* __keyspace@0__:k del")
	}

	a.Expect("CONFIG SET timeout 77 "+eventsSetting+" ?", "ERR CONFIG SET failed...")
	a.Expect("CONFIG SET timeout x "+eventsSetting+" KEA", "ERR CONFIG SET failed...")
	a.Expect("CONFIG GET timeout", "timeout 0")
	expectEventsSetting(t, followers[1], "gK")
	a.Expect("CONFIG SET timeout 77 "+eventsSetting+" Egx", "OK")
	standalone.Dial(t, followers[1]).Expect("CONFIG GET timeout", "timeout 77")
	expectEventsSetting(t, followers[1], "gxE")

	dialMain(t, followers[1]).Expect("CONFIG SET "+eventsSetting+" Kh", "OK")
	expectEventsSetting(t, followers[1], "hK")
	expectEventsSetting(t, followers[0], "hK")
	a.Expect("CONFIG SET "+eventsSetting+" Egx", "OK")

	for _, n := range c.Nodes {
		n.Do("SAVE")
	}
	followers[1].Kill9()
	followers[1].Restart()
	joined := c.Join(c.Leader())
	joined.AwaitCaughtUp()
	expectEventsSetting(t, followers[1], "gxE")
	expectEventsSetting(t, joined, "gxE")

	dialMain(t, c.Leader()).Expect("CONFIG SET "+eventsSetting+" default", "OK")
	for _, n := range c.Nodes {
		expectEventsSetting(t, n, "hK")
	}
}

func TestStandaloneKeyspaceEventsRewrite(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redoubt.conf")
	testenv.Must(t, os.WriteFile(file, []byte(eventsSetting+" Kl\n"), 0o600))
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, StandalonePorts: true, Flags: []string{"--config", file}})
	a := standalone.Dial(t, c.Leader())
	a.Expect("CONFIG SET "+eventsSetting+" Ex", "OK")
	a.Expect("CONFIG REWRITE", "OK")
	text, err := os.ReadFile(file)
	testenv.Must(t, err)
	testenv.Contains(t, string(text), "xE")
}
