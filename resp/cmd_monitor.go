package resp

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/splitargs"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/output"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// monitors are the clients in MONITOR mode. They see the commands of this node's clients after execution, except
// blocking commands and scripts, which they see before.
type monitors struct {
	active atomic.Bool // checked for every command

	mu    sync.Mutex
	conns map[*conn]struct{}
}

// monitor does not reply to a client that is already monitoring, as in Redis.
func monitor(c *conn, _ [][]byte) {
	switch {
	case c.Executing:
		c.w.Error("ERR MONITOR isn't allowed for DENY BLOCKING client")
	case !c.Shared.Monitoring.Load():
		c.Shared.Monitoring.Store(true)
		c.srv.monitors.change(func(conns map[*conn]struct{}) { conns[c] = struct{}{} })
		c.srv.events.subscribe()
		c.w.Simple("OK")
	}
}

// change updates the set of monitors. f must not call events.subscribe, because feed takes mu under the state machine's
// lock.
func (m *monitors) change(f func(conns map[*conn]struct{})) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.conns == nil {
		m.conns = make(map[*conn]struct{})
	}
	f(m.conns)
	m.active.Store(len(m.conns) > 0)
}

// leaveMonitor ends MONITOR. Nothing more is queued for it once it returns.
func (c *conn) leaveMonitor() {
	if !c.Shared.Monitoring.Load() {
		return
	}
	c.srv.monitors.change(func(conns map[*conn]struct{}) { delete(conns, c) })
	c.Shared.Monitoring.Store(false)
	c.srv.events.subscribe()
}

// feed shows a command to all monitors. client is an address, or "lua" for a script.
func (m *monitors) feed(cfg *config.Config, db int, client string, args [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := cfg.OutputLimit(config.PubSubClient)
	if limit.HardBytes > 0 && writes.CallBytes(args) > int(limit.HardBytes) {
		for to := range m.conns {
			to.closeOnOverflow()
		}
		return
	}
	now := time.Now()
	p := output.Push{Kind: output.LineKind, Text: monitorLine(now, db, client, stats.Redact(args))}
	for to := range m.conns {
		to.Receive(p, limit, now)
	}
}

func monitorLine(now time.Time, db int, client string, args [][]byte) string {
	micros := strconv.Itoa(1e6 + now.Nanosecond()/1000)[1:]
	line := strconv.FormatInt(now.Unix(), 10) + "." + micros + " [" + strconv.Itoa(db) + " " + client + "]"
	b := []byte(line)
	for _, a := range args {
		b = splitargs.AppendQuoted(append(b, ' '), a)
	}
	return string(b)
}

// monitorTxn shows the commands of an executed transaction. EXEC itself is shown after them.
func (c *conn) monitorTxn(t *txn) {
	if !c.srv.monitors.active.Load() {
		return
	}
	for i, q := range t.queue {
		c.feedMonitors(q.Spec, q.Args, t.dbs[i])
	}
}
