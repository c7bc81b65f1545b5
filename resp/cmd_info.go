package resp

import (
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/sysinfo"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/callstats"
)

var infoCommands = []entry{
	serverEntry("info [section...]", -1, anyTime, "1.0.0", infoCommand, "Describes the server, by sections.").
		withCategories("dangerous").
		withTips("nondeterministic_output", "request_policy:all_shards", "response_policy:special"),
}

// sectionUse says when a section of INFO is shown.
type sectionUse uint8

const (
	byDefault  sectionUse = 1 << iota // to a data client
	onRequest                         // to a data client that names it, or asks for all
	toSentinel                        // to a client that takes this node for a Sentinel
)

func infoCommand(c *conn, args [][]byte) {
	c.w.Verbatim("txt", c.srv.infoText(c.AnswersAsSentinel(), stringsOf(args[1:])...))
}

// infoText returns the sections that the arguments of INFO select. They are in Redis 7.0's order, followed by Redoubt's
// own.
func (s *Server) infoText(asSentinel bool, words ...string) string {
	t, b, mode, shown := new(info.Text), s.backend, s.mode(), byDefault|onRequest
	if asSentinel {
		mode, shown = "sentinel", toSentinel
	}
	has := func(word string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, word) })
	}
	all, defaults := has("all") || has("everything"), len(words) == 0 || has("default")
	section := func(title string, use sectionUse, write func()) {
		if use&shown != 0 && (all || has(title) || defaults && use != onRequest) {
			t.Section(title)
			write()
		}
	}
	section("Server", byDefault|toSentinel, func() {
		t.Server(info.Process{Version: b.NodeInfo().Version, Mode: mode, RunID: s.runID, Started: s.started, Now: s.now()}, s.cfg)
	})
	section("Clients", byDefault|toSentinel, func() { t.Clients(s.clients()) })
	section("Memory", byDefault, func() { t.Memory(s.memory(), s.clientBytes(), b.ScriptStats(), s.cfg) })
	section("Persistence", byDefault, func() { t.Persistence(b.NodeInfo(), s.saveInfo(), b.Loading()) })
	section("Stats", byDefault|toSentinel, func() { t.Stats(s.stats, s.samples.Rates(), s.importedBytes(), s.hub, s.events.Tracker) })
	section("Replication", byDefault, func() {
		t.Replication(s.roles.Role(), s.failoverPhase().String(), s.cfg)
		s.backlog.Info(t.Field)
	})
	section("CPU", byDefault|toSentinel, t.CPU)
	section("Modules", byDefault, func() {})
	section("Commandstats", onRequest, func() { t.CommandStats(s.stats) })
	section("Errorstats", byDefault, func() { t.ErrorStats(s.stats) })
	section("Latencystats", onRequest, func() { t.LatencyStats(s.stats, s.cfg) })
	section("Cluster", byDefault, func() {
		st := b.Slots()
		if s.roles.SlotsUnknown() {
			st = nil
		}
		t.Cluster(s.roles.ClusterMode(), st)
	})
	section("Keyspace", byDefault, func() { t.Keyspace(b.KeyspaceInfo()) })
	section("Raft", byDefault, func() { t.Raft(b.NodeInfo(), b.LeaderAddr()) })
	if all || defaults || has("tls") {
		if certificates := b.NodeInfo().Certificates; len(certificates) > 0 {
			section("TLS", byDefault, func() { t.TLS(certificates) })
		}
	}
	section("Sentinel", toSentinel, func() { t.Sentinel(s.masterName(), s.roles.Topology()) })
	return t.String()
}

func (s *Server) clients() info.Clients {
	v := info.Clients{Tracking: s.events.Tracker.Stats().Clients, Max: int(s.live.maxclients.Int())}
	s.forEachConn(func(c *conn) {
		if c.hidden() {
			return // It is closing, and CLIENT LIST omits it too.
		}
		v.Connected++
		if c.Shared.Blocked.Load() {
			v.Blocked++
		}
		if c.Shared.Timed.Load() {
			v.Timed++
		}
		v.QueryMax = max(v.QueryMax, c.Shared.Buffers.QueryCap.Load())
		v.ReplyMax = max(v.ReplyMax, c.Shared.Buffers.Peak.Load(), c.out.Bytes.Load()+c.pushes.Bytes.Load())
	})
	v.Blocked += int(s.pauses.Held())
	return v
}

// clientBytes estimates the memory of all connections.
func (s *Server) clientBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.conns))*connBaseBytes + s.clientBuffers.Load()
}

// mode returns the server mode that INFO and HELLO report.
func (s *Server) mode() string {
	if s.roles.ClusterMode() {
		return "cluster"
	}
	return "standalone"
}

// Stats returns the current metrics. It delays commands no more than INFO does.
func (s *Server) Stats() info.Stats {
	st := s.stats
	return info.Stats{
		Clients: s.clients(), Errors: st.ErrorCounts(), Keys: st.KeyCounters(), Keyspace: s.backend.KeyspaceInfo(),
		Connections: st.Connections.Load(), Rejected: st.Rejected.Load(), ProtocolErrors: st.ProtocolErrors.Load(),
		QueryLimitClosed: st.QueryLimit.Load(), OutputLimitClosed: st.OutputLimit.Load(),
		BytesIn: st.BytesIn.Load(), BytesOut: st.BytesOut.Load(),
		Memory: s.backend.MemoryInfo().Used, MaxMemory: s.cfg.Bytes("maxmemory"), RSS: sysinfo.ProcessRSS(), ClientBytes: s.clientBytes(),
		SlowLogLength: s.calls.Logs[callstats.SlowLog].Len(), Commands: info.Commands(st),
	}
}

// Dashboard returns the current workload. It is empty before Serve, because other nodes may ask while the backend is
// still opening.
func (s *Server) Dashboard() info.Dashboard {
	samples := s.recent.Samples()
	if len(samples) == 0 {
		return info.Dashboard{Recent: samples, Slow: []info.SlowCall{}}
	}
	rates := s.samples.Rates()
	clients := s.clients()
	p := info.Dashboard{
		OpsPerSecond: rates.Ops, InPerSecond: rates.In, OutPerSecond: rates.Out, Clients: clients.Connected, Blocked: clients.Blocked,
		Memory: s.backend.MemoryInfo().Used, MaxMemory: s.cfg.Bytes("maxmemory"), Resident: sysinfo.ProcessRSS(), RecentSeconds: int(info.HistoryPeriod / time.Second),
		Recent: samples, Slow: info.SlowCalls(&s.calls.Logs[callstats.SlowLog]), MasterName: s.cfg.String("sentinel-master-name"), TLS: s.cfg.Int("port") == 0,
		ElapsedMillis: s.recent.ElapsedMillis(),
	}
	for _, k := range s.backend.KeyspaceInfo() {
		p.Keys, p.Expiring = p.Keys+k.Keys, p.Expiring+k.Expires
	}
	return p
}
