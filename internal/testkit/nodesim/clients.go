package nodesim

import (
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// write is an acknowledged INCR of a key that nothing else writes, so the key's value says how often it was applied.
type write struct {
	key       string
	machine   *machine
	clusterID string
	term      uint64
	index     uint64 // the node had applied this much before the write
	forwarded bool   // the node may not have been the leader
	at        time.Time
}

const (
	clientPeriod = 400 * time.Millisecond
	// followerPeriod is longer, because there are more followers.
	followerPeriod = 1300 * time.Millisecond
)

// runClient uses a machine whenever its node says that it leads. Each machine has such a client, so that a second
// leader cannot go unnoticed.
func (w *world) runClient(m *machine) {
	for round := 0; tick.Wait(w.ctx, clientPeriod); round++ {
		n := w.nodeOf(m)
		if n == nil {
			continue
		}
		w.noteCaughtUp(m, n)
		w.noteCall(m, n)
		w.watchSoleVoter(m, n)
		if n.Leading() && !w.isSpare(m.shard) {
			w.writeKeys(m, 1)
			w.useRegister(m, m.respAddr(), n, round%2 == 1)
		}
	}
}

// runFollowerClient uses a machine whenever its node does not lead. The node forwards the writes or refuses them, as
// its settings and the port say, and its reads must be linearizable.
func (w *world) runFollowerClient(m *machine) {
	ports := []string{m.respAddr(), m.standaloneAddr()}
	for round := 0; tick.Wait(w.ctx, followerPeriod); round++ {
		if n := w.nodeOf(m); n != nil && !n.Leading() && w.newestWrite(m.shard) != nil {
			addr := ports[round%len(ports)]
			w.writeKeysAt(m, addr, 1)
			w.useRegister(m, addr, n, false)
		}
	}
}

// dial connects to a machine, and returns the node that answers. The connection is nil if there is none.
func (w *world) dial(m *machine) (*respclient.Conn, *cluster.Node) { return w.dialAt(m, m.respAddr()) }

func (w *world) dialAt(m *machine, addr string) (*respclient.Conn, *cluster.Node) {
	n := w.nodeOf(m)
	c, err := clusterclient.Dial(w.ctx, addr, w.admin(m).Options)
	if err != nil {
		return nil, nil
	}
	if n == nil || w.nodeOf(m) != n {
		_ = c.Close()
		return nil, nil
	}
	return c, n
}

func isUnknown(reply respclient.Value, err error) bool {
	return err != nil || strings.HasPrefix(reply.Str, "UNKNOWN")
}

// writeKeys writes up to count new keys, and stops at the first failure.
func (w *world) writeKeys(m *machine, count int) { w.writeKeysAt(m, m.respAddr(), count) }

func (w *world) writeKeysAt(m *machine, addr string, count int) {
	c, n := w.dialAt(m, addr)
	if c == nil {
		return
	}
	defer c.Close()
	for moved := 0; count > 0 && moved < 8; {
		before, newest := n.Machine().Cluster(), w.newestWrite(m.shard)
		wr := &write{key: w.nextKey(), machine: m, clusterID: before.ID, term: before.LeadTerm, index: n.Machine().Index()}
		led := n.Leading()
		reply, err := c.Do("INCR", wr.key)
		if isUnknown(reply, err) {
			return
		}
		if reply.IsError() {
			w.noteRefusal(wr.key, reply.Str)
			if !led || !strings.HasPrefix(reply.Str, "MOVED") {
				return
			}
			moved++ // Another key may be of this shard.
			continue
		}
		w.checkAppliedOnce(wr.key, reply.Text())
		count--
		wr.at = time.Now()
		wr.forwarded = !led || !n.Leading()
		w.acknowledge(wr, n, newest)
	}
}

// writeLargeValue reports whether a leader has committed an entry that does not fit into one packet.
func (w *world) writeLargeValue(lead *machine) bool {
	value := strings.Repeat("x", 2*packetBytesMax)
	for i := range 8 { // Some keys are of another shard.
		if _, err := w.admin(lead).Do(w.ctx, lead.respAddr(), "SET", fmt.Sprint("large:", i), value); err == nil {
			return true
		}
	}
	return false
}

func (w *world) checkAppliedOnce(key, value string) {
	if value != "1" {
		w.violatef("applied twice: one INCR has set %s to %s", key, value)
	}
}

func (w *world) noteRefusal(key, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ledger.refused[key] = text
}

func (w *world) isSpare(s *shard) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.spare
}

func (w *world) nextKey() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ledger.keysMade++
	return keyName(w.ledger.keysMade)
}

func keyName(number int) string { return fmt.Sprintf("w:%05d", number) }

func (w *world) newestWrite(s *shard) *write {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.newest
}

// historyAt names the history that a node serves, within which time never goes back. It returns "" if that is unclear.
func (w *world) historyAt(m *machine, n *cluster.Node) string {
	clusterID := n.Machine().Cluster().ID
	known := clusterID != "" && clusterID == n.Status().ClusterID // They differ until it has applied a recovery.
	w.mu.Lock()
	defer w.mu.Unlock()
	if !known || m.shard.excuse != nil {
		return ""
	}
	return w.historyLocked(clusterID)
}

func (w *world) historyLocked(clusterID string) string {
	return fmt.Sprint(clusterID, ":", w.ledger.epoch)
}

// useRegister reads or writes a register. Each history has its own.
func (w *world) useRegister(m *machine, addr string, n *cluster.Node, writes bool) {
	const period = 20 * time.Second // Short histories are cheap to check.
	c, answers := w.dialAt(m, addr)
	if c == nil {
		return
	}
	defer c.Close()
	history := w.historyAt(m, n)
	if answers != n || history == "" {
		return
	}
	key := fmt.Sprintf("r:%s:%d", history, time.Since(w.began)/period)
	call := w.history.Begin()
	if !writes {
		if reply, err := c.Do("GET", key); err == nil && !reply.IsError() && w.historyAt(m, n) == history {
			w.history.Read(m.number, key, reply.Str, call)
		}
		return
	}
	value := fmt.Sprint(m, "@", time.Since(w.began))
	reply, err := c.Do("SET", key, value)
	if unknown := isUnknown(reply, err); unknown || !reply.IsError() {
		w.history.Wrote(m.number, key, value, call, unknown || w.historyAt(m, n) != history)
	}
}

// readCluster returns the clients' keys that the shards serve, and whether all of them do.
func (w *world) readCluster() (served keySet, serves bool) {
	served, serves = make(keySet), true
	for _, s := range w.shards {
		serves = w.readShard(s, served) && serves
	}
	return served, serves
}

// readShard adds the keys that a shard serves, and reports whether it does. Each must have been written once, by a
// write that was not refused.
func (w *world) readShard(s *shard, served keySet) bool {
	const idleMax = 5 * time.Second // A fenced shard has a leader, but takes no writes and lists no keys.
	lead := w.leader(s)
	if lead == nil || time.Since(w.newestWrite(s).at) > idleMax {
		return false
	}
	c, _ := w.dial(lead)
	if c == nil {
		return false
	}
	defer c.Close()
	reply, err := respclient.Check(c.Do("KEYS", "w:*"))
	if err != nil {
		return false
	}
	keys := reply.Strings()
	var requests []byte
	for _, key := range keys {
		served[key] = true
		requests = respclient.AppendCommand(requests, "GET", key)
		w.checkNotRefused(key)
	}
	if c.SendRaw(requests) != nil {
		return false
	}
	for _, key := range keys {
		value, err := c.Receive()
		if err != nil {
			return false
		}
		if !value.IsError() && !value.IsNull() { // Its slot may have moved since.
			w.checkAppliedOnce(key, value.Str)
		}
	}
	return true
}

func (w *world) checkNotRefused(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if text, refused := w.ledger.refused[key]; refused {
		w.violatef("applied though refused: %s is served, but its write got %q", key, text)
	}
}
