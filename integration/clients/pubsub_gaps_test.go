package clients

import (
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// audience is one connection of each kind that a node must close rather than leave a gap in, at both of its ports, and
// those that it must keep.
type audience struct {
	t         *testing.T
	listeners map[string]standalone.Client
	// sentinel, monitor and plain are at the main port.
	sentinel, monitor, plain standalone.Client
}

func gatherAudience(t *testing.T, n *testcluster.Node) audience {
	a := audience{t: t, listeners: map[string]standalone.Client{}}
	open := func(addr string, lines ...string) standalone.Client {
		c := standalone.Client{Conn: talk.Dial(t, addr), T: t}
		for _, line := range lines {
			c.Expect(line, "...")
		}
		return c
	}
	for port, addr := range map[string]string{"main": n.RespAddr, "standalone": n.StandaloneAddr} {
		target := open(addr, "HELLO 3")
		id := talk.MustDo(t, target.Conn, "CLIENT", "ID").Text()
		a.listeners["the target of REDIRECT at the "+port+" port"] = target
		for _, lines := range [][]string{
			{"SUBSCRIBE news"}, {"PSUBSCRIBE n*"}, {"SSUBSCRIBE news"}, {"SUBSCRIBE __keyevent@0__:set"},
			{"HELLO 3", "SUBSCRIBE news"},
			{"HELLO 3", "CLIENT TRACKING ON", "GET price"},
			{"HELLO 3", "CLIENT TRACKING ON BCAST PREFIX price"},
			{"CLIENT TRACKING ON REDIRECT " + id, "GET price"},
		} {
			a.listeners[strings.Join(lines, ", ")+" at the "+port+" port"] = open(addr, lines...)
		}
	}
	a.sentinel = open(n.RespAddr, "HELLO 3", "CLIENT TRACKING ON OPTIN", "SUBSCRIBE +switch-master")
	a.monitor = open(n.RespAddr, "MONITOR")
	a.plain = open(n.RespAddr, "PING")
	return a
}

// expectClosed checks that the listeners are closed without having heard the message "after", and the others are not.
func (a audience) expectClosed() {
	a.t.Helper()
	for name, c := range a.listeners {
		v, err := c.Receive()
		for ; err == nil; v, err = c.Receive() {
			if strings.HasSuffix(talk.FlatText(v), "after") {
				a.t.Errorf("%s: got %q behind a gap", name, talk.FlatText(v))
			}
		}
		if !errors.Is(err, io.EOF) {
			a.t.Fatalf("%s: %v, want the end of the connection", name, err)
		}
	}
	a.plain.Expect("PING", "PONG")
	a.monitor.Next("...")
	talk.MustDo(a.t, a.sentinel.Conn, "PING")
}

func TestSnapshotClosesListeners(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Flags: []string{"--trailing-logs", "64"}})
	behind := c.Followers()[0]
	lead := c.Leader()
	leader := lead.Dial()
	a := gatherAudience(t, behind)
	behind.Pause()
	// What fits into the sockets' buffers still reaches the follower.
	filler := strings.Repeat("x", 1<<20)
	for range 32 {
		talk.MustDo(t, leader, "SET", "filler", filler)
	}
	reach := lead.InfoInt("raft", "raft_applied_index") + 1
	c.Await("the leader drops what the follower needs", func() bool {
		for i := range 300 {
			talk.MustDo(t, leader, "PUBLISH", "news", strconv.Itoa(i))
		}
		talk.MustDo(t, leader, "SAVE")
		return lead.InfoInt("raft", "raft_first_index") > reach
	})
	behind.Continue()
	behind.AwaitCaughtUp()
	// INFO shows the index as soon as the state is loaded, which is a moment before the node logs that.
	c.Await("the follower has caught up by a snapshot", func() bool {
		return strings.Contains(behind.Log(), "a snapshot has replaced")
	})
	again := subscribe(t, behind, "SUBSCRIBE", "news")
	talk.MustDo(t, leader, "PUBLISH", "news", "after")
	again.await(c, "news after")
	a.expectClosed()
}

// A node that reaches nobody cannot know what it misses. A subscription that it gets then waits for the others.
func TestCutOffNodeClosesListeners(t *testing.T) {
	testenv.FullOnly(t, "TestSnapshotClosesListeners")
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, StandalonePorts: true, DefaultTimeouts: true})
	alone, leader := c.Followers()[0], c.Leader()
	a := gatherAudience(t, alone)
	leader.Pause()
	a.expectClosed()
	late := standalone.Client{Conn: talk.Dial(t, alone.RespAddr), T: t}
	late.Expect("SUBSCRIBE +sdown", "subscribe +sdown 1")
	late = standalone.Client{Conn: talk.Dial(t, alone.RespAddr), T: t}
	late.SendLine("SUBSCRIBE news")
	late.ExpectClosed()
	leader.Continue()
	c.AwaitVoters(2)
	again := subscribe(t, alone, "SUBSCRIBE", "news")
	c.Do("PUBLISH", "news", "after")
	again.await(c, "news after")
}

func TestNodeThatLeavesClosesListeners(t *testing.T) {
	testenv.FullOnly(t, "TestSnapshotClosesListeners")
	t.Parallel()
	for name, leave := range map[string]func(*testing.T, *testcluster.Cluster, *testcluster.Node){
		"removed": func(_ *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
			c.Do("REDOUBT", "ADMIN", "remove", n.ID)
		},
		"its directory was swapped": func(t *testing.T, _ *testcluster.Cluster, n *testcluster.Node) {
			testenv.Must(t, os.Rename(n.Dir, n.Dir+".old"))
			testenv.Must(t, os.Mkdir(n.Dir, 0o700))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Unchecked: true})
			n := c.Followers()[0]
			a := gatherAudience(t, n)
			leave(t, c, n)
			a.expectClosed()
		})
	}
}

func TestTransferClosesNoSubscriber(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	former, successor := c.Leader(), c.Followers()[0]
	subscriber, writer := dialMain(t, former), dialMain(t, former)
	subscriber.Expect("HELLO 3", "...")
	subscriber.Expect("SUBSCRIBE news", "subscribe news 1")
	writer.Expect("SET k v", "OK")
	successor.Promote()
	writer.ExpectClosed()
	successor.Do("PUBLISH", "news", "after")
	subscriber.Next("message news after")
}
