package server

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// raftLog forwards hashicorp/raft's log lines to slog. It is the only sink of raft's logger.
type raftLog struct {
	to       *slog.Logger
	minLevel atomic.Int32 // an hclog.Level
	limiter  *logLimiter
}

func newRaftLog(to *slog.Logger, now func() time.Time) (*raftLog, hclog.Logger) {
	r := &raftLog{to: to, limiter: &logLimiter{now: now, lastLogged: make(map[string]time.Time)}}
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})
	l.RegisterSink(r)
	return r, l
}

// routineWarnings lists warnings that raft emits on every normal start, stop or election. They are lowered to info,
// because the node itself logs leader changes and unreachable peers.
var routineWarnings = []string{
	"heartbeat timeout reached", "Election timeout reached", "no known peers", "not part of stable configuration", "new leader elected",
	"rejecting vote request", "rejecting pre-vote request", "duplicate requestVote", "failed to make requestVote RPC",
	"failed to contact", "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries", "failed to start pipeline replication",
	"peer has newer term", "appendEntries rejected", "failed to get previous log", "previous log term mis-match", "clearing log suffix",
	"unable to get address for server", "failed to decode incoming command", "failed to flush response",
}

// Accept implements hclog.SinkAdapter.
func (r *raftLog) Accept(_ string, from hclog.Level, msg string, args ...any) {
	if int32(from) < r.minLevel.Load() || r.limiter.repeated(from, msg, args) {
		return
	}
	level := slog.LevelDebug
	switch {
	case from >= hclog.Warn && isRoutine(msg), from == hclog.Info:
		level = slog.LevelInfo
	case from == hclog.Warn:
		level = slog.LevelWarn
	case from > hclog.Warn:
		level = slog.LevelError
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	r.to.Log(context.Background(), level, "raft: "+msg, args...)
}

func isRoutine(msg string) bool {
	return slices.ContainsFunc(routineWarnings, func(prefix string) bool { return strings.HasPrefix(msg, prefix) })
}

const (
	repeatInterval = time.Minute
	repeatsMax     = 256 // distinct messages remembered before the table is cleared
	repeatArgsUsed = 2   // the first key and value, usually the peer, are part of a message's identity
)

// logLimiter suppresses repeated warnings. A leader would otherwise log a dead peer about five times a second.
type logLimiter struct {
	now func() time.Time

	mu         sync.Mutex
	lastLogged map[string]time.Time
}

// repeated reports whether the warning was logged recently, and records it if not.
func (r *logLimiter) repeated(level hclog.Level, msg string, args []any) bool {
	if level < hclog.Warn {
		return false
	}
	key := msg + fmt.Sprint(args[:min(len(args), repeatArgsUsed)]...)
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.lastLogged[key]; ok && now.Sub(last) < repeatInterval {
		return true
	}
	if len(r.lastLogged) >= repeatsMax {
		clear(r.lastLogged)
	}
	r.lastLogged[key] = now
	return false
}
