// Package callstats enters each executed command into a node's statistics: INFO's counters, the command logs, the
// latency monitor, HOTKEYS and CLUSTER SLOT-STATS. Any goroutine may use a Recorder.
package callstats

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/observe/hotkeys"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotstats"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// The command logs. The slow one is also SLOWLOG.
const (
	SlowLog = iota
	LargeRequestLog
	LargeReplyLog
)

var logTypes = [...]struct{ name, maxLenSetting string }{
	SlowLog:         {"slow", "slowlog-max-len"},
	LargeRequestLog: {"large-request", "commandlog-large-request-max-len"},
	LargeReplyLog:   {"large-reply", "commandlog-large-reply-max-len"},
}

// SlotStatsSetting is the setting after whose change ResetSlotStats must be called.
const SlotStatsSetting = "cluster-slot-stats-enabled"

// Recorder holds the statistics that keep more of a call than its count.
type Recorder struct {
	Logs      [len(logTypes)]stats.CommandLog
	Latency   stats.LatencyMonitor
	HotKeys   hotkeys.Tracker
	SlotStats atomic.Pointer[slotstats.Counters] // nil while they are off
	// Audit is set by the server, and called by connections, because it needs to know more of a call than Record does.
	Audit *audit.Trail
	// Writes must be set before Stalled is called.
	Writes func() *writetime.Tracker

	counters                                         *stats.Counters
	cfg                                              *config.Config
	now                                              func() time.Time
	slowerThan, largeRequest, largeReply, latencyMin config.Live
}

// NewRecorder returns a Recorder that also counts in counters.
func NewRecorder(counters *stats.Counters, cfg *config.Config, now func() time.Time) *Recorder {
	r := &Recorder{
		counters: counters, cfg: cfg, now: now,
		slowerThan: cfg.Live("slowlog-log-slower-than"), largeRequest: cfg.Live("commandlog-request-larger-than"),
		largeReply: cfg.Live("commandlog-reply-larger-than"), latencyMin: cfg.Live("latency-monitor-threshold"),
	}
	r.HotKeys.Clock = func() hotkeys.Times {
		u := sysinfo.ResourceUsage()
		return hotkeys.Times{Wall: now(), User: u.User, Sys: u.Sys}
	}
	return r
}

// Stalled returns for how long slow entries have locked the state machine so far.
func (r *Recorder) Stalled() time.Duration { return r.Writes().Stalled() }

// Record enters one call into all statistics. Each of them that is switched off costs one comparison. Latencies count
// took, for which the client has waited. Whatever names the cause of a load counts the call's execution alone.
//
// The calls of the console and of Prometheus are left out, because they would show as the load that they measure.
func (r *Recorder) Record(
	s *session.Session, spec *command.Spec, args [][]byte, took time.Duration, result wire.CallResult,
) {
	if s.InProcess {
		return
	}
	r.counters.RecordResult(spec, took, result)
	s.Shared.Commands.Add(1)
	if limit := r.slowerThan.Int(); limit >= 0 && result.Execution.Microseconds() >= limit {
		r.logCommand(s, SlowLog, spec, args, result.Execution.Microseconds())
	}
	if limit := r.largeRequest.Int(); limit >= 0 && wire.RequestBytes(args) >= limit {
		r.logCommand(s, LargeRequestLog, spec, args, wire.RequestBytes(args))
	}
	if limit := r.largeReply.Int(); limit >= 0 && int64(result.Bytes) >= limit {
		r.logCommand(s, LargeReplyLog, spec, args, int64(result.Bytes))
	}
	if limit := r.latencyMin.Int(); limit > 0 && took.Milliseconds() >= limit {
		r.Latency.Add(stats.LatencyEvent(spec), took, r.now())
	}
	if r.HotKeys.Active() || r.SlotStats.Load() != nil {
		r.recordKeys(spec, args, result.Execution, result.Bytes)
	}
}

// recordKeys charges a call to its keys for HOTKEYS, and to the slot of the first one for CLUSTER SLOT-STATS.
func (r *Recorder) recordKeys(spec *command.Spec, args [][]byte, took time.Duration, replyBytes int) {
	refs, err := spec.FindKeys(args)
	if err != nil || len(refs) == 0 {
		return
	}
	slot, in, out := slots.Of(args[refs[0].Pos]), wire.RequestBytes(args), int64(replyBytes)
	if t := r.SlotStats.Load(); t != nil {
		t.Add(slot, took, in, out)
	}
	if r.HotKeys.Active() {
		r.HotKeys.Record(args, refs, slot, hotkeys.Cost{Time: took, Bytes: in + out})
	}
}

// logCommand enters a call that has passed the threshold of a command log.
func (r *Recorder) logCommand(s *session.Session, log int, spec *command.Spec, args [][]byte, value int64) {
	if spec.Is(command.SkipSlowlog) {
		return
	}
	e := stats.LogEntry{At: r.now(), Value: value, Client: s.Addr.String()}
	s.Shared.Mu.Lock()
	e.Name = s.Shared.Name
	e.ProxySaysClient = s.Shared.ProxyFor.Addr
	s.Shared.Mu.Unlock()
	r.Logs[log].Add(e, args, int(r.cfg.Int(logTypes[log].maxLenSetting)))
}

// Log returns the command log of a type, or nil if there is no such type.
func (r *Recorder) Log(name []byte) *stats.CommandLog {
	for i, t := range logTypes {
		if command.IsWord(name, t.name) {
			return &r.Logs[i]
		}
	}
	return nil
}

// ResetSlotStats begins to count anew, if the setting asks for it and the node is in cluster mode.
func (r *Recorder) ResetSlotStats(clusterMode bool) {
	words := r.cfg.Words(SlotStatsSetting)
	on := func(metric string) bool { return slices.Contains(words, "yes") || slices.Contains(words, metric) }
	var t *slotstats.Counters
	if (on("cpu") || on("net")) && clusterMode {
		t = &slotstats.Counters{CPU: on("cpu"), Net: on("net")}
	}
	r.SlotStats.Store(t)
}
