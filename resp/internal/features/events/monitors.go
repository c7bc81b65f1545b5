package events

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Monitor is a client in MONITOR mode.
type Monitor interface {
	output.Receiver
	// CloseOnOverflow closes the client because a single push exceeds its limit. It must not block.
	CloseOnOverflow()
}

// Monitors see the commands of this node's clients after execution, except blocking commands and scripts, which they
// see before.
type Monitors struct {
	active atomic.Bool // checked for every command
	cfg    *config.Config

	// mu is taken under the state machine's lock, so Router.Subscribe must not be called under it.
	mu      sync.Mutex
	clients map[*session.Session]Monitor
}

// StartMonitor is MONITOR, for the owner of s.
func (r *Router) StartMonitor(s *session.Session, client Monitor) {
	s.Shared.Monitoring.Store(true)
	r.Monitors.set(s, client)
	r.Subscribe()
}

// EndMonitor ends MONITOR, if s is in that mode. Nothing more is queued for it once it returns.
func (r *Router) EndMonitor(s *session.Session) {
	if s.Shared.Monitoring.Load() {
		r.Monitors.set(s, nil)
		s.Shared.Monitoring.Store(false)
		r.Subscribe()
	}
}

// set adds a monitor, or removes it if client is nil.
func (m *Monitors) set(s *session.Session, client Monitor) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.clients == nil {
		m.clients = make(map[*session.Session]Monitor)
	}
	m.clients[s] = client
	if client == nil {
		delete(m.clients, s)
	}
	m.active.Store(len(m.clients) > 0)
}

// Active reports whether there is a monitor.
func (m *Monitors) Active() bool { return m.active.Load() }

// Show shows a client's command to all monitors, unless it is administrative.
func (m *Monitors) Show(from *session.Session, db int, spec *command.Spec, args [][]byte) {
	if !spec.Is(command.Admin) {
		m.feed(db, from.Addr.String(), args)
	}
}

// feed shows a command to all monitors. client is an address, or "lua" for a script.
func (m *Monitors) feed(db int, client string, args [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := m.cfg.OutputLimit(config.PubSubClient)
	if limit.HardBytes > 0 && writes.CallBytes(args) > int(limit.HardBytes) {
		for _, to := range m.clients {
			to.CloseOnOverflow()
		}
		return
	}
	now := time.Now()
	p := output.Push{Kind: output.LineKind, Text: monitorLine(now, db, client, stats.Redact(args))}
	for _, to := range m.clients {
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

// HasMonitors reports whether a client has sent MONITOR.
func (r *Router) HasMonitors() bool { return r.Monitors.active.Load() }
