package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// subscriber is a subscriber that records its messages.
type subscriber struct {
	node *testcluster.Node
	conn *respclient.Conn

	mu       sync.Mutex
	messages []string
	ended    chan struct{}
}

// subscribe subscribes to one channel or pattern on a node.
func subscribe(t *testing.T, n *testcluster.Node, args ...string) *subscriber {
	t.Helper()
	l := &subscriber{node: n, conn: n.Dial(), ended: make(chan struct{})}
	testenv.Must(t, l.conn.Send(args...))
	if v, err := l.conn.Receive(); err != nil || v.IsError() || !strings.EqualFold(v.Elems[0].Str, args[0]) {
		t.Fatal(v, err)
	}
	l.conn.Timeout = time.Hour // the reader ends when either side closes the connection
	go func() {
		defer close(l.ended)
		for {
			v, err := l.conn.Receive()
			if err != nil {
				return
			}
			m := v.Strings()
			l.mu.Lock()
			l.messages = append(l.messages, strings.Join(m[1:], " "))
			l.mu.Unlock()
		}
	}()
	t.Cleanup(l.stop)
	return l
}

func (l *subscriber) stop() {
	_ = l.conn.Close()
	<-l.ended
}

func (l *subscriber) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.messages)
}

// await waits until the given message has arrived.
func (l *subscriber) await(c *testcluster.Cluster, message string) {
	c.Await(l.node.ID+" hears "+message, func() bool { return slices.Contains(l.all(), message) })
}

// TestPubSub checks that subscribers on all nodes receive all messages in the same order, wherever they are published,
// and can then read the publisher's earlier writes.
func TestPubSub(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	var subscribers []*subscriber
	for _, n := range c.Nodes {
		subscribers = append(subscribers, subscribe(t, n, "SUBSCRIBE", "ch"), subscribe(t, n, "PSUBSCRIBE", "c?"))
	}
	each := pace.Scaled(100)
	var publishers sync.WaitGroup
	for i, n := range c.Nodes {
		conn := n.Dial()
		publishers.Go(func() {
			for k := range each {
				if v, err := conn.Do("PUBLISH", "ch", fmt.Sprintf("%d:%d", i, k)); err != nil || v.Int != 2 {
					t.Errorf("%s: %+v, %v", n.ID, v, err)
					return
				}
			}
		})
	}
	publishers.Wait()
	c.Leader().Do("PUBLISH", "ch", "end")
	var want []string
	for i, l := range subscribers {
		var got []string
		c.Await(l.node.ID+" hears the end", func() bool {
			got = l.all()
			return len(got) > 0 && strings.HasSuffix(got[len(got)-1], "ch end")
		})
		for k := range got {
			got[k] = strings.TrimPrefix(got[k], "c? ")
		}
		if i == 0 {
			want = got
		}
		if !slices.Equal(got, want) || len(got) != len(c.Nodes)*each+1 {
			t.Errorf("a listener on %s heard %d messages, not in the order of the first", l.node.ID, len(got))
		}
	}

	t.Log("a read behind a message")
	lead, follower := c.Leader(), c.Followers()[0]
	reader := follower.Dial()
	for k := range pace.Scaled(50) {
		lead.Do("SET", "k", fmt.Sprint(k))
		message := fmt.Sprintf("ch read %d", k)
		lead.Do("PUBLISH", "ch", fmt.Sprintf("read %d", k))
		subscribers[2*slices.Index(c.Nodes, follower)].await(c, message)
		if v, err := reader.Do("GET", "k"); err != nil || v.Str != fmt.Sprint(k) {
			t.Fatalf("after message %d the follower reads %+v, %v", k, v, err)
		}
	}
}

// TestPubSubFailover checks that across a failover the subscribers on surviving nodes receive every acknowledged
// message and no refused one, in the same order. A restarted node must not replay old messages.
//
//test:core
func TestPubSubFailover(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	old := c.Leader()
	stay := c.Followers()
	var subscribers []*subscriber
	for _, n := range stay {
		subscribers = append(subscribers, subscribe(t, n, "SUBSCRIBE", "ch"))
	}
	var mu sync.Mutex
	acked, refused := map[string]bool{}, map[string]bool{}
	conns := []*respclient.Conn{stay[0].Dial(), stay[1].Dial()}
	stop := pace.StartWorkers(t, len(conns), func(ctx context.Context, i int) {
		for k := 0; pace.Next(ctx); k++ {
			text := fmt.Sprintf("%d:%d", i, k)
			v, err := conns[i].Do("PUBLISH", "ch", text)
			if err != nil {
				t.Errorf("%s: %v", stay[i].ID, err)
				return
			}
			mu.Lock()
			switch {
			case !v.IsError():
				acked["ch "+text] = true
			case !strings.HasPrefix(v.Str, "UNKNOWN"):
				refused["ch "+text] = true
			}
			mu.Unlock()
		}
	})
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acked)
	}
	awaitMore := func() {
		from := count()
		c.Await("more messages are acknowledged", func() bool { return count() >= from+pace.Scaled(100) })
	}
	awaitMore()
	old.Kill9()
	awaitMore()
	old.Launch()
	late := subscribeWhenUp(t, c, old)
	awaitMore()
	stop()
	c.AwaitVoters(3)
	c.Do("PUBLISH", "ch", "end")
	for _, l := range append(subscribers, late) {
		l.await(c, "ch end")
	}
	first, second, third := subscribers[0].all(), subscribers[1].all(), late.all()
	if !slices.Equal(first, second) {
		t.Errorf("%d and %d messages, not in one order", len(first), len(second))
	}
	if n := len(third); n > len(first) || !slices.Equal(third, first[len(first)-n:]) {
		t.Errorf("the node that came back told %d messages that are not the last of %d", n, len(first))
	}
	received := map[string]int{}
	for _, m := range first {
		received[m]++
	}
	for m := range acked {
		if received[m] != 1 {
			t.Errorf("%q was acknowledged and heard %d times", m, received[m])
		}
	}
	for m := range refused {
		if received[m] > 0 {
			t.Errorf("%q was refused and heard", m)
		}
	}
	t.Logf("%d acknowledged, %d refused, %d heard, %d of them on the node that came back", len(acked), len(refused), len(first), len(third))
}

// subscribeWhenUp subscribes as soon as a node has loaded its snapshot, which may be before it has replayed its log.
func subscribeWhenUp(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) *subscriber {
	t.Helper()
	c.Await(n.ID+" takes connections", func() bool {
		_, err := testcluster.Ask(n.RespAddr, "SELECT", "0")
		return err == nil
	})
	return subscribe(t, n, "SUBSCRIBE", "ch")
}

// TestKeyspaceNotifications checks that every node delivers keyspace events to its clients in the same order.
func TestKeyspaceNotifications(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--notify-keyspace-events", "EA"}})
	var subscribers []*subscriber
	for _, n := range c.Nodes {
		subscribers = append(subscribers, subscribe(t, n, "PSUBSCRIBE", "__keyevent@*__:*"))
	}
	lead := c.Leader()
	for _, words := range []string{"SET a 1", "INCR a", "HSET h f v", "RENAME a b", "SET x 1 PX 20", "HDEL h f", "EXPIRE b 100", "GETDEL b"} {
		lead.Do(strings.Fields(words)...)
	}
	for _, l := range subscribers {
		l.await(c, "__keyevent@*__:* __keyevent@0__:expired x")
	}
	lead.Do("SET", "end", "1")
	for i, l := range subscribers {
		l.await(c, "__keyevent@*__:* __keyevent@0__:set end")
		if got, want := l.all(), subscribers[0].all(); !slices.Equal(got, want) || len(got) != 13 {
			t.Errorf("listener %d heard %q, the first %q", i, got, want)
		}
	}
	t.Log("a change at run time holds for all nodes")
	c.Followers()[0].Do("CONFIG", "SET", "notify-keyspace-events", "")
	lead.Do("SET", "quiet", "1")
	c.Leader().Do("PUBLISH", "__keyevent@0__:mark", "x")
	for _, l := range subscribers {
		l.await(c, "__keyevent@*__:* __keyevent@0__:mark x")
		if slices.Contains(l.all(), "__keyevent@*__:* __keyevent@0__:set quiet") {
			t.Errorf("%s still sends events", l.node.ID)
		}
	}
}
