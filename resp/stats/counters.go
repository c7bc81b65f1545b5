package stats

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Counters are the counters that INFO prints and CONFIG RESETSTAT clears.
type Counters struct {
	Connections, Rejected      atomic.Int64
	ProtocolErrors, QueryLimit atomic.Int64
	OutputLimit                atomic.Int64
	EvictedClients             atomic.Int64
	BytesIn, BytesOut          atomic.Int64
	Commands, Errors           atomic.Int64
	Reads, Writes              atomic.Int64 // of sockets
	ReplOut                    atomic.Int64 // the part of BytesOut sent to external replicas
	// These count full syncs, partial resyncs, and refused partial resyncs, which also count as full syncs.
	SyncFull, SyncPartial, SyncRefused atomic.Int64
	ImportedBase                       atomic.Int64 // what the backend had counted at the last reset

	// Keys reads the state machine's counters. They cannot be cleared, so Reset saves them in keysBase.
	Keys     func() KeyCounters
	tracking config.Live // latency-tracking

	// byCmd is copied under mu when a command is first called, so that counting needs no lock.
	byCmd atomic.Pointer[map[*command.Spec]*cmdStats]

	mu     sync.Mutex
	byCode map[string]int64
	// keysBase is under mu.
	keysBase KeyCounters
}

// cmdStats are one command's counters. micros and latency count the time until the reply, of which a pipelined command
// gets an equal share.
type cmdStats struct {
	calls, failed, rejected atomic.Int64
	micros, executionNanos  atomic.Int64
	latency                 Histogram
}

// errorCodesMax bounds errorstats: scripts can make up codes.
const errorCodesMax = 128

// NewCounters returns counters at zero. keys reads those of the state machine, and tracking is latency-tracking.
func NewCounters(keys func() KeyCounters, tracking config.Live) *Counters {
	s := &Counters{byCode: make(map[string]int64), Keys: keys, tracking: tracking}
	s.byCmd.Store(&map[*command.Spec]*cmdStats{})
	return s
}

// KeyCounters are the state machine's counters since the last reset.
func (s *Counters) KeyCounters() KeyCounters {
	s.mu.Lock()
	base := s.keysBase
	s.mu.Unlock()
	now := s.Keys()
	return KeyCounters{
		Hits: now.Hits - base.Hits, Misses: now.Misses - base.Misses,
		Expired: now.Expired - base.Expired, Evicted: now.Evicted - base.Evicted,
		ExpiredFields: now.ExpiredFields - base.ExpiredFields, EvictedScripts: now.EvictedScripts - base.EvictedScripts,
	}
}

func (s *Counters) of(spec *command.Spec) *cmdStats {
	if c := (*s.byCmd.Load())[spec]; c != nil {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all := maps.Clone(*s.byCmd.Load())
	c := all[spec]
	if c == nil {
		c = &cmdStats{}
		all[spec] = c
		s.byCmd.Store(&all)
	}
	return c
}

// RecordCall counts an executed call. code is its error code, or "" if it succeeded.
func (s *Counters) RecordCall(spec *command.Spec, took time.Duration, code string) {
	s.RecordResult(spec, took, wire.CallResult{Code: code, Execution: took})
}

// RecordResult counts an executed call whose client has waited for took.
func (s *Counters) RecordResult(spec *command.Spec, took time.Duration, result wire.CallResult) {
	c := s.of(spec)
	c.executionNanos.Add(int64(result.Execution))
	s.Commands.Add(1)
	c.calls.Add(1)
	c.micros.Add(took.Microseconds())
	if s.tracking.Bool() {
		c.latency.Record(took)
	}
	if code := result.Code; code != "" {
		c.failed.Add(1)
		if code != wire.CodeRepeated {
			s.countErrors(code, 1)
		}
	}
}

// RecordRejected counts a call that was rejected before execution.
func (s *Counters) RecordRejected(spec *command.Spec, code string) {
	if spec != nil {
		s.of(spec).rejected.Add(1)
	}
	s.countErrors(code, 1)
}

func (s *Counters) countErrors(code string, n int64) {
	s.Errors.Add(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byCode[code]; known || len(s.byCode) < errorCodesMax {
		s.byCode[code] += n
	}
}

// Reset clears what CONFIG RESETSTAT clears.
func (s *Counters) Reset() {
	for _, c := range []*atomic.Int64{&s.Connections, &s.Rejected, &s.ProtocolErrors, &s.QueryLimit, &s.OutputLimit, &s.EvictedClients,
		&s.BytesIn, &s.BytesOut, &s.ReplOut, &s.SyncFull, &s.SyncPartial, &s.SyncRefused, &s.Reads, &s.Writes, &s.Commands, &s.Errors} {
		c.Store(0)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keysBase = s.Keys()
	s.byCmd.Store(&map[*command.Spec]*cmdStats{})
	clear(s.byCode)
}

// CommandLine is one line of INFO commandstats.
type CommandLine struct {
	Spec                            *command.Spec
	Name                            string
	Calls, Micros, Failed, Rejected int64
	Latency                         *Histogram
	// Execution is the part of Micros in which the calls ran.
	Execution time.Duration
}

// CommandLines returns the counters of each command that was called, sorted by name.
func (s *Counters) CommandLines() []CommandLine {
	byCmd := *s.byCmd.Load()
	out := make([]CommandLine, 0, len(byCmd))
	for spec, c := range byCmd {
		out = append(out, CommandLine{
			Spec: spec, Name: spec.Name, Calls: c.calls.Load(), Micros: c.micros.Load(), Failed: c.failed.Load(),
			Rejected: c.rejected.Load(), Latency: &c.latency, Execution: time.Duration(c.executionNanos.Load()),
		})
	}
	slices.SortFunc(out, func(a, b CommandLine) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// ErrorCounts returns a copy of the number of error replies by code.
func (s *Counters) ErrorCounts() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.byCode)
}

// KeyCounters are INFO's keyspace_hits, keyspace_misses, expired_keys, evicted_keys, expired_subkeys and
// evicted_scripts.
type KeyCounters struct{ Hits, Misses, Expired, Evicted, ExpiredFields, EvictedScripts uint64 }

// RecordScriptCall counts calls by scripts. They have no duration, because the state machine has no clock.
func (s *Counters) RecordScriptCall(c *wire.ScriptCall) {
	if c.Spec != nil {
		of := s.of(c.Spec)
		if c.Rejected {
			of.rejected.Add(c.Calls)
		} else {
			s.Commands.Add(c.Calls)
			of.calls.Add(c.Calls)
		}
		if c.Code != "" && !c.Rejected {
			of.failed.Add(c.Calls)
		}
	}
	if c.Code != "" {
		s.countErrors(c.Code, c.Calls)
	}
}
