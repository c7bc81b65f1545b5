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
