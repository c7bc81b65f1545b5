package infocmd

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Reporter collects the figures of a server. Any goroutine may call its methods, once the exported fields are set.
type Reporter struct {
	Backend Backend
	Roles   Roles
	Clients Clients
	Saves   interface {
		Info() info.Saves
		Failure() error
	}
	Failover interface{ Phase() leadership.Phase }
	Config   *config.Config
	Counters *stats.Counters
	SlowLog  *stats.CommandLog
	ACLLog   *auth.Log
	Events   *events.Router
	Backlog  *replication.Backlog
	Modules  []command.ModuleInfo
	RunID    string
	Started  time.Time
	Now      func() time.Time
	// HTTPDropped counts the messages that were withheld from subscribers of the HTTP API. It may be nil.
	HTTPDropped func() int64

	// Samples are INFO's rates and peaks, and Recent is the console's history. The server's cron feeds both.
	Samples info.Sampler
	Recent  info.History
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	NodeInfo() info.Node
	LeaderAddr() string
	Loading() bool
	Slots() *slots.State
	KeyspaceInfo() []info.Keyspace
	MemoryInfo() info.Dataset
	ScriptStats() info.Scripts
	ImportedBytes() int64
	ReportedVersion() string
	BlockingKeys() (keys, onDelete int)
	LinkStats() link.Stats
	IndexStats(clock int64) command.IndexStats
	FeedStatus(clock int64) []changefeed.Status
	LoadingProgress() (p loading.Progress, ok bool)
}

// Roles is what the family asks of role.View.
type Roles interface {
	Role() info.Role
	Topology() *topology.View
	ClientAddr(announced string) string
	ClusterMode() bool
	SlotsUnknown() bool
	NoteAsked(*session.Session)
	NoteMentioned(*session.Session)
}

// Clients describes the server's connections.
type Clients interface {
	Summary() info.Clients
	// Bytes estimates the memory of all of them.
	Bytes() int64
}

// Memory returns the current use of memory, and records its peak.
func (r *Reporter) Memory() info.Memory { return r.Samples.SampleMemory(r.Backend.MemoryInfo()) }

// ImportedBytes returns the bytes received from import sources since CONFIG RESETSTAT.
func (r *Reporter) ImportedBytes() int64 {
	return r.Backend.ImportedBytes() - r.Counters.ImportedBase.Load()
}

// Stats returns the current metrics. It delays commands no more than INFO does.
func (r *Reporter) Stats() info.Stats {
	st := r.Counters
	memory := r.Backend.MemoryInfo()
	return info.Stats{
		Clients: r.Clients.Summary(), Errors: st.ErrorCounts(),
		Keys: st.KeyCounters(), Keyspace: r.Backend.KeyspaceInfo(),
		Connections: st.Connections.Load(), Rejected: st.Rejected.Load(), ProtocolErrors: st.ProtocolErrors.Load(),
		QueryLimitClosed: st.QueryLimit.Load(), OutputLimitClosed: st.OutputLimit.Load(),
		BytesIn: st.BytesIn.Load(), BytesOut: st.BytesOut.Load(),
		Memory: memory.Used, MaxMemory: r.Config.Bytes("maxmemory"), RSS: sysinfo.ProcessRSS(),
		ClientBytes: r.Clients.Bytes(), SlowLogLength: r.SlowLog.Len(), Commands: info.Commands(st),
		CacheMemory: memory.Cache.Bytes,
	}
}

// Dashboard returns the current workload. It is empty before Serve, because other nodes may ask while the backend is
// still opening.
func (r *Reporter) Dashboard() info.Dashboard {
	samples := r.Recent.Samples()
	if len(samples) == 0 {
		return info.Dashboard{Recent: samples, Slow: []info.SlowCall{}}
	}
	rates := r.Samples.Rates()
	clients := r.Clients.Summary()
	p := info.Dashboard{
		OpsPerSecond: rates.Ops, InPerSecond: rates.In, OutPerSecond: rates.Out,
		Clients: clients.Connected, Blocked: clients.Blocked,
		Memory: r.Backend.MemoryInfo().Used, MaxMemory: r.Config.Bytes("maxmemory"), Resident: sysinfo.ProcessRSS(),
		RecentSeconds: int(info.HistoryPeriod / time.Second), Recent: samples, Slow: info.SlowCalls(r.SlowLog),
		MasterName: r.Config.String("sentinel-master-name"), TLS: r.Config.Int("port") == 0,
		ElapsedMillis: r.Recent.ElapsedMillis(),
	}
	for _, k := range r.Backend.KeyspaceInfo() {
		p.Keys, p.Expiring = p.Keys+k.Keys, p.Expiring+k.Expires
	}
	return p
}
