package nodesim

import (
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// write is an acknowledged SET of a key that nothing else writes.
type write struct {
	key       string
	machine   *machine
	clusterID string
	term      uint64
	index     uint64 // the leader had applied this much before the write
	at        time.Time
}

const clientPeriod = 400 * time.Millisecond

// runClient uses a machine whenever its node says that it leads. Each machine has such a client, so that a second
// leader cannot go unnoticed.
func (w *world) runClient(m *machine) {
	for round := 0; tick.Wait(w.ctx, clientPeriod); round++ {
		n := w.nodeOf(m)
		if n == nil {
			continue
		}
		w.noteCaughtUp(m, n)
		if n.Leading() && !w.isSpare(m.shard) {
			w.writeKeys(m, 1)
			w.useRegister(m, n, round)
		}
	}
}

// writeKeys writes up to count new keys, and stops at the first failure.
func (w *world) writeKeys(m *machine, count int) {
	n := w.nodeOf(m)
	c, err := clusterclient.Dial(w.ctx, m.respAddr(), w.admin(m).Options)
	if err != nil {
		return
	}
	defer c.Close()
	for moved := 0; n != nil && count > 0 && moved < 8; {
		before, newest := n.Machine().Cluster(), w.newestWrite(m.shard)
		wr := &write{key: w.nextKey(), machine: m, clusterID: before.ID, term: before.LeadTerm, index: n.Machine().Index()}
		reply, err := c.Do("SET", wr.key, "v")
		if strings.HasPrefix(reply.Str, "MOVED") { // Another key may be of this shard.
			moved++
			continue
		}
		if err != nil || reply.IsError() {
			return
		}
		count--
		wr.at = time.Now()
		w.acknowledge(wr, n, newest)
	}
}

func (w *world) isSpare(s *shard) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ledger.spare == s
}

func (w *world) nextKey() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ledger.keysMade++
	return fmt.Sprintf("w:%05d", w.ledger.keysMade)
}

func (w *world) newestWrite(s *shard) *write {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.newest
}

// useRegister reads or writes a register. Each cluster id has its own, because a recovery may go back in time.
func (w *world) useRegister(m *machine, n *cluster.Node, round int) {
	const period = 20 * time.Second // Short histories are cheap to check.
	key := fmt.Sprintf("r:%s:%d", n.Machine().Cluster().ID, time.Since(w.began)/period)
	c, err := clusterclient.Dial(w.ctx, m.respAddr(), w.admin(m).Options)
	if err != nil {
		return
	}
	defer c.Close()
	if w.nodeOf(m) != n {
		return
	}
	call := w.history.Begin()
	if round%2 == 0 {
		if reply, err := c.Do("GET", key); err == nil && !reply.IsError() {
			w.history.Read(m.number, key, reply.Str, call)
		}
		return
	}
	value := fmt.Sprint(m, ".", round)
	reply, err := c.Do("SET", key, value)
	if unknown := err != nil || strings.HasPrefix(reply.Str, "UNKNOWN"); unknown || !reply.IsError() {
		w.history.Wrote(m.number, key, value, call, unknown)
	}
}

// readKeys returns the clients' keys that a machine's node serves.
func (w *world) readKeys(m *machine) (keys []string, err error) {
	var reply respclient.Value
	reply, err = w.admin(m).Do(w.ctx, m.respAddr(), "KEYS", "w:*")
	for _, e := range reply.Elems {
		keys = append(keys, e.Str)
	}
	return keys, err
}
