package main

import (
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// abandonWrite pauses a shard, which keeps a write to the key a outside its log, and hangs up on that write. The result
// ends the pause, and returns when the proxy has finished with the write.
func abandonWrite(t *testing.T, p *testcluster.Proxy, owner *testcluster.Shard) (resume func()) {
	nc := bothways.Dial(t, p.Addr)
	c := wrap(t, nc, nil)
	c.expect("SET a first,", "OK")
	batches := p.Metric("batches_total")
	owner.Do("CLIENT", "PAUSE", "600000", "WRITE")
	c.send("APPEND a abandoned,")
	owner.Await("the write is in flight", func() bool { return p.Metric("batches_total") > batches })
	testenv.Must(t, nc.CloseWrite())
	owner.Await("the hang-up is counted", func() bool { return p.Metric("writes_hung_up_total") == 1 })
	return func() {
		owner.Do("CLIENT", "UNPAUSE")
		for err := error(nil); err == nil; {
			_, err = c.Receive()
		}
	}
}

func TestAbandonedWriteIsCancelledAtItsShard(t *testing.T) {
	testenv.FullOnly(t, "TestAbandonedWriteIsCancelledWhereverItsSlotGoes")
	s := startShards(t, 2)
	p := s.All[0].StartProxy()
	resume := abandonWrite(t, p, s.All[1])
	batches, later := p.Metric("batches_total"), dial(t, p.Addr)
	later.send("APPEND a later")
	s.All[1].Await("the later write is in flight", func() bool { return p.Metric("batches_total") > batches })
	resume()
	later.next("11")
	later.expect("GET a", "first,later")
}

// The slot comes back before the pause ends, so nothing but the cancellation keeps the shard from running the write.
func TestAbandonedWriteIsCancelledWhereverItsSlotGoes(t *testing.T) {
	s := startShards(t, 2)
	other, owner := s.All[0], s.All[1]
	p := other.StartProxy()
	resume := abandonWrite(t, p, owner)
	s.Move(owner, other, slotOf("a"))
	later := dial(t, p.Addr)
	later.expect("GET a; APPEND a later", "first,; 11")
	s.Move(other, owner, slotOf("a"))
	resume()
	later.expect("GET a", "first,later")
}

func TestCancellationAfterAChangeOfThePassword(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy()
	block := func(user string) client {
		c.Do("ACL", "SETUSER", user, "on", ">old", "~*", "+@all")
		worker := dial(t, p.Addr)
		worker.expect("AUTH "+user+" old; BLPOP q 0", "OK")
		awaitBlocked(t, c.Nodes[0], 1)
		c.Do("ACL", "SETUSER", user, "<old", ">new")
		return worker
	}

	worker := block("ann")
	dial(t, p.Addr).expect("AUTH ann new", "OK")
	testenv.Must(t, worker.Close())
	c.Await("the newer login cancels the pop", func() bool { return p.Metric("batches_fenced_total") == 1 })
	awaitBlocked(t, c.Nodes[0], 0)

	testenv.Must(t, block("bob").Close())
	c.Await("no password works", func() bool { return p.Metric("batches_unfenced_total") == 1 })
	dial(t, p.Addr).expect("AUTH bob new; RPUSH q job; LLEN q", "OK; 1; 1")
	if p.Metric("batches_fenced_total") != 2 {
		t.Error("the first write with the new password has not waited for the cancellation")
	}
}
