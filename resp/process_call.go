package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/hotkeys"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// execute runs a connection or server command.
func (c *conn) execute(spec *command.Spec, args [][]byte, start time.Time) {
	mark := c.w.Len()
	c.w.BeginCall()
	handlers[spec](c, args)
	c.w.EndCall()
	c.pending = append(c.pending, pendingCall{spec: spec, args: args})
	c.recordCalls(c.srv.now().Sub(start))
	c.clearPending()
	if !changesSubscriptions(spec) || len(c.results) > 0 && c.results[0].Code != "" {
		c.dropMuted(mark)
	}
	c.publishSession()
}

// recordCalls enters the pending calls into the statistics, each with an equal share of took, and feeds monitors.
func (c *conn) recordCalls(took time.Duration) {
	c.results = c.w.TakeCalls(c.results[:0])
	c.recordScriptCalls()
	if len(c.pending) == 0 {
		return
	}
	each := took / time.Duration(len(c.pending))
	for i := range c.pending {
		p := &c.pending[i]
		var result wire.CallResult
		if i < len(c.results) {
			result = c.results[i]
		}
		if result.Code == "MOVED" && c.srv.backend.Sharded() { // The slot left before the call could run.
			c.srv.stats.RecordRejected(p.spec, result.Code)
			continue
		}
		c.recordStats(p.spec, p.args, each, result)
		if !p.monitored {
			c.feedMonitors(p.spec, p.args, c.DB)
		}
	}
}

// recordStats enters one call into all statistics. Each of them that is switched off costs one comparison.
func (c *conn) recordStats(spec *command.Spec, args [][]byte, took time.Duration, result wire.CallResult) {
	s := c.srv
	s.stats.RecordCall(spec, took, result.Code)
	if limit := s.live.slowerThan.Int(); limit >= 0 && took.Microseconds() >= limit {
		c.logCommand(slowLog, spec, args, took.Microseconds())
	}
	if limit := s.live.largeRequest.Int(); limit >= 0 && wire.RequestBytes(args) >= limit {
		c.logCommand(largeRequestLog, spec, args, wire.RequestBytes(args))
	}
	if limit := s.live.largeReply.Int(); limit >= 0 && int64(result.Bytes) >= limit {
		c.logCommand(largeReplyLog, spec, args, int64(result.Bytes))
	}
	if limit := s.live.latencyMin.Int(); limit > 0 && took.Milliseconds() >= limit {
		s.latency.Add(stats.LatencyEvent(spec), took, s.now())
	}
	if s.hotKeys.Active() || s.slotStats.Load() != nil {
		s.recordKeys(spec, args, took, result.Bytes)
	}
}

// recordKeys charges a call to its keys for HOTKEYS, and to the slot of the first one for CLUSTER SLOT-STATS.
func (s *Server) recordKeys(spec *command.Spec, args [][]byte, took time.Duration, replyBytes int) {
	refs, err := spec.FindKeys(args)
	if err != nil || len(refs) == 0 {
		return
	}
	if spec.Is(command.Blocking) {
		took = 0 // Time spent blocked is not load.
	}
	slot, in, out := slots.Of(args[refs[0].Pos]), wire.RequestBytes(args), int64(replyBytes)
	if t := s.slotStats.Load(); t != nil {
		t.Add(slot, took, in, out)
	}
	if s.hotKeys.Active() {
		s.hotKeys.Record(args, refs, slot, hotkeys.Cost{Time: took, Bytes: in + out})
	}
}

// monitored reports whether a command is to be shown. Administrative commands never are.
func (m *monitors) monitored(spec *command.Spec) bool {
	return m.active.Load() && !spec.Is(command.Admin)
}

// feedMonitors shows a command of this connection to all monitors.
func (c *conn) feedMonitors(spec *command.Spec, args [][]byte, db int) {
	if m := &c.srv.monitors; m.monitored(spec) {
		m.feed(c.srv.cfg, db, c.Addr.String(), args)
	}
}

// monitorPending shows the last of the calls in pending to monitors before it is executed.
func (c *conn) monitorPending() {
	p := &c.pending[len(c.pending)-1]
	p.monitored = true
	c.feedMonitors(p.spec, p.args, c.DB)
}

// monitorScripts shows a batch that contains scripts before it runs, so that each script precedes the commands it
// calls.
func (c *conn) monitorScripts() {
	isScript := func(p pendingCall) bool { return p.spec.Is(command.SkipMonitor) }
	if !c.srv.monitors.active.Load() || !slices.ContainsFunc(c.pending, isScript) {
		return
	}
	for i := range c.pending {
		if p := &c.pending[i]; !p.monitored {
			p.monitored = true
			c.feedMonitors(p.spec, p.args, c.DB)
		}
	}
}

// dropMuted discards the replies from mark on if CLIENT REPLY has turned them off.
func (c *conn) dropMuted(mark int) {
	if c.Muted() {
		c.w.Truncate(mark)
	}
}

// recordScriptCalls records the commands that scripts have called, and their ACL denials.
func (c *conn) recordScriptCalls() {
	for _, d := range c.w.Denials() {
		c.logDenial(d, c.Account.User.Name, "lua")
	}
	c.w.TakeScriptCalls(func(call *wire.ScriptCall) {
		if call.Spec != nil {
			call.Spec = c.srv.table.Get(call.Spec.Name) // the state machine has a table of its own
		}
		c.srv.stats.RecordScriptCall(call)
	})
}

func (c *conn) clearPending() {
	clear(c.pending)
	c.pending = c.pending[:0]
}
