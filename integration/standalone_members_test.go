package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// text returns the reply to a command, whose words are separated by spaces.
func (c standaloneClient) text(line string) string {
	c.t.Helper()
	c.send(line)
	v, err := c.Receive()
	testenv.Must(c.t, err)
	return flatText(v)
}

func (c standaloneClient) expectScript(source, want string) {
	c.t.Helper()
	testenv.Must(c.t, c.Send("EVAL", source, "0"))
	c.next(want)
}

// listedIDs returns the ids that CLIENT LIST shows for some filters.
func (c standaloneClient) listedIDs(filters string) string {
	c.t.Helper()
	var ids []string
	for field := range strings.FieldsSeq(c.text("CLIENT LIST " + filters)) {
		if id, ok := strings.CutPrefix(field, "id="); ok {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, " ")
}

func dialMain(t *testing.T, n *testcluster.Node) standaloneClient {
	return standaloneClient{dial(t, n.RespAddr), t}
}

// subscribeEverywhere gives each node a subscriber of "all" and of a channel with the node's name, and returns their ids.
func subscribeEverywhere(t *testing.T, c *testcluster.Cluster) (ids []string) {
	for _, n := range c.Nodes {
		s := dialStandalone(t, n)
		ids = append(ids, s.text("CLIENT ID"))
		s.expect("SUBSCRIBE all", "subscribe all 1")
		s.expect("SUBSCRIBE "+n.ID, "subscribe "+n.ID+" 2")
		s.expect("PSUBSCRIBE p*", "psubscribe p* 3")
		s.expect("PSUBSCRIBE q"+n.ID, "psubscribe q"+n.ID+" 4")
		s.expect("SSUBSCRIBE shard", "ssubscribe shard 1")
	}
	return ids
}

func TestStandaloneIsOneServer(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	ids := subscribeEverywhere(t, c)
	t.Run("subscriptions", func(t *testing.T) { testClusterSubscriptions(t, c, ids) })
	t.Run("order of messages", func(t *testing.T) { testSubscriptionsFollowPublish(t, c) })
	t.Run("ids", func(t *testing.T) { testClusterIDs(t, c) })
	t.Run("logins", func(t *testing.T) { testClusterLogins(t, c) })
}

// A subscriber at a follower gets exactly the messages that were published between its SUBSCRIBE and UNSUBSCRIBE.
func testSubscriptionsFollowPublish(t *testing.T, c *testcluster.Cluster) {
	publisher := dialStandalone(t, c.Leader())
	for _, n := range c.Nodes {
		s := dialStandalone(t, n)
		for range 20 {
			publisher.text("PUBLISH news before")
			s.expect("SUBSCRIBE news", "subscribe news 1")
			publisher.text("PUBLISH news during")
			s.expect("UNSUBSCRIBE", "message news during")
			s.next("unsubscribe news 0")
		}
	}
}

func testClusterSubscriptions(t *testing.T, c *testcluster.Cluster, ids []string) {
	for _, n := range c.Nodes {
		a := dialStandalone(t, n)
		a.expect("PUBSUB NUMSUB all n2 none all", "all 3 n2 1 none 0 all 3")
		a.expect("PUBSUB CHANNELS", "all n1 n2 n3")
		a.expect("PUBSUB CHANNELS n[13]", "n1 n3")
		a.expect("PUBSUB NUMPAT", "4")
		a.expect("PUBSUB SHARDCHANNELS", "shard")
		a.expect("PUBSUB SHARDNUMSUB shard all", "shard 3 all 0")
		a.expectScript("return redis.call('pubsub', 'numsub', 'all')", "all 3")
		a.expectScript("redis.call('set', 'k', 1) return redis.call('pubsub', 'numsub', 'all')", "all 3")
		a.expectScript("redis.call('set', 'k', 1) return redis.call('pubsub', 'numpat')", "4")
		a.expect("MULTI", "OK")
		a.expect("SET k 2", "QUEUED")
		a.expect("PUBSUB NUMSUB all", "QUEUED")
		a.expect("EXEC", "OK all 3")
		if listed := a.listedIDs("TYPE pubsub"); len(strings.Fields(listed)) != 3 {
			t.Errorf("%s lists the subscribers %s of %s", n.ID, listed, ids)
		}
		if asked := ids[2] + " " + ids[0] + " " + ids[1]; a.listedIDs("ID "+asked) != asked {
			t.Errorf("%s lists %s for %s", n.ID, a.listedIDs("ID "+asked), asked)
		}

		atMain := dialMain(t, n)
		atMain.expect("PUBSUB NUMSUB all", "all 1")
		atMain.expect("PUBSUB CHANNELS", "all "+n.ID)
		if listed := atMain.listedIDs("TYPE pubsub"); len(strings.Fields(listed)) != 1 {
			t.Errorf("the main port of %s lists the subscribers %s", n.ID, listed)
		}
	}
}

func testClusterIDs(t *testing.T, c *testcluster.Cluster) {
	here, there, atMain := dialStandalone(t, c.Nodes[0]), dialStandalone(t, c.Nodes[1]), dialMain(t, c.Nodes[0])
	id, serial := there.text("CLIENT ID"), atMain.text("CLIENT ID")
	testenv.Contains(t, there.text("HELLO"), " id "+id+" ")
	if n, _ := strconv.ParseInt(id, 10, 64); n >= 1<<53 || len(serial) > 6 {
		t.Errorf("the ids are %s at the standalone port and %s at the main port", id, serial)
	}
	here.expect("CLIENT TRACKING ON REDIRECT "+id, "ERR The client ID you want redirect to does not exist")
	here.expect("CLIENT KILL ID "+serial, "0")
	atMain.expect("CLIENT KILL ID "+id, "0")

	there.send("BLPOP empty 0")
	c.Await("the client blocks", func() bool { return here.listedIDs("FLAGS b") == id })
	here.expect("CLIENT UNBLOCK "+id+" ERROR", "1")
	there.next("UNBLOCKED...")

	atMain.expect("CLIENT SETNAME main", "OK")
	there.expect("CLIENT KILL ID "+there.listedIDs("NAME main"), "1")
	atMain.expectClosed()
	here.expect("CLIENT KILL ID "+id, "1")
	there.expectClosed()
}

func testClusterLogins(t *testing.T, c *testcluster.Cluster) {
	var at []standaloneClient
	for _, n := range c.Nodes {
		at = append(at, dialStandalone(t, n))
	}
	for i := range 30 { // A follower that went by its own state would lag in some rounds.
		admin, next := at[i%3], c.Nodes[(i+1)%3]
		user, name := dialStandalone(t, next), fmt.Sprint("app", i)
		admin.expect("ACL SETUSER "+name+" on >old +ping", "OK")
		user.expect("AUTH "+name+" old", "OK")
		user.expect("CLIENT LIST", "NOPERM...")
		user.expect("PUBSUB CHANNELS", "NOPERM...")
		admin.expect("ACL SETUSER "+name+" resetpass >new", "OK")
		user.expect("HELLO 2 AUTH "+name+" new", "server redis...")
		admin.expect("ACL SETUSER brief", "OK")
		at[(i+2)%3].expect("ACL DELUSER brief", "1")

		admin.expect("ACL SETUSER default >secret", "OK")
		dialStandalone(t, next).expect("PING", "NOAUTH...")
		admin.expect("ACL SETUSER default nopass", "OK")
		dialStandalone(t, next).expect("PING", "PONG")
	}
}

func TestStandaloneWithMembersDown(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	subscribeEverywhere(t, c)
	leader, followers := c.Leader(), c.Followers()
	a := dialStandalone(t, followers[0])
	a.expect("ACL SETUSER app on >secret +@all", "OK")
	counts := func(want string) func() bool { return func() bool { return a.text("PUBSUB NUMSUB all") == want } }

	followers[1].Pause()
	c.Await("the frozen member is left out", counts("all 2"))
	followers[1].Continue()
	c.Await("the member counts again", counts("all 3"))

	former := dialStandalone(t, followers[1]).text("CLIENT ID")
	followers[1].Kill9()
	followers[1].Restart()
	for range 100 { // The new process gives out the serial numbers of the former one.
		dialStandalone(t, followers[1]).expect("CLIENT KILL ID "+former+" SKIPME no", "0")
	}

	followers[1].Kill9()
	leader.Kill9()
	late := dialStandalone(t, followers[0])
	late.expect("AUTH app guess", "WRONGPASS...")
	late.expect("AUTH app secret", "OK")
	followers[1].Restart()
	leader.Restart()
}

const eventsSetting = "notify-keyspace-events"

func expectEventsSetting(t *testing.T, n *testcluster.Node, want string) {
	t.Helper()
	dialStandalone(t, n).expect("CONFIG GET "+eventsSetting, strings.TrimSpace(eventsSetting+" "+want))
}

func TestStandaloneKeyspaceEvents(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Flags: []string{
		"--" + eventsSetting, "Kl", "--trailing-logs", "1",
	}})
	followers := c.Followers()
	a, listener := dialStandalone(t, followers[0]), dialStandalone(t, followers[1])
	listener.expect("PSUBSCRIBE __key*", "psubscribe __key* 1")
	for range 10 { // The value holds from its entry on, even if a follower applies both writes at once.
		a.expect("CONFIG SET "+eventsSetting+" E$", "OK")
		a.expect("SET k 1", "OK")
		listener.next("pmessage __key* __keyevent@0__:set k")
		a.expect("CONFIG SET "+eventsSetting+" Kg", "OK")
		a.expect("SET k 2", "OK")
		a.expect("LPUSH list 1", "...")
		a.expect("DEL k", "1")
		listener.next("pmessage __key* __keyspace@0__:k del")
	}

	a.expect("CONFIG SET timeout 77 "+eventsSetting+" ?", "ERR CONFIG SET failed...")
	a.expect("CONFIG SET timeout x "+eventsSetting+" KEA", "ERR CONFIG SET failed...")
	a.expect("CONFIG GET timeout", "timeout 0")
	expectEventsSetting(t, followers[1], "gK")
	a.expect("CONFIG SET timeout 77 "+eventsSetting+" Egx", "OK")
	dialStandalone(t, followers[1]).expect("CONFIG GET timeout", "timeout 0")
	expectEventsSetting(t, followers[1], "gxE")

	dialMain(t, followers[1]).expect("CONFIG SET "+eventsSetting+" Kl", "OK")
	expectEventsSetting(t, followers[1], "lK")
	expectEventsSetting(t, followers[0], "gxE")

	for _, n := range c.Nodes {
		n.Do("SAVE")
	}
	followers[1].Kill9()
	followers[1].Restart()
	joined := c.Join(c.Leader())
	joined.AwaitCaughtUp()
	expectEventsSetting(t, followers[1], "gxE")
	expectEventsSetting(t, joined, "gxE")

	dialMain(t, c.Leader()).expect("CONFIG SET "+eventsSetting+" default", "OK")
	for _, n := range c.Nodes {
		expectEventsSetting(t, n, "lK")
	}
}

func TestStandaloneKeyspaceEventsRewrite(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redoubt.conf")
	testenv.Must(t, os.WriteFile(file, []byte(eventsSetting+" Kl\n"), 0o600))
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, StandalonePorts: true, Flags: []string{"--config", file}})
	a := dialStandalone(t, c.Leader())
	a.expect("CONFIG SET "+eventsSetting+" Ex", "OK")
	a.expect("CONFIG REWRITE", "OK")
	text, err := os.ReadFile(file)
	testenv.Must(t, err)
	testenv.Contains(t, string(text), "xE")
}
