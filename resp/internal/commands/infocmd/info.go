// Package infocmd is INFO, and the subcommands of MEMORY that describe the process. Its Reporter also supplies the same
// figures to the metrics and the console. It only reads, and describes this node only.
package infocmd

import (
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	*Reporter
	// PortRoles is the node's role at the client's port.
	PortRoles Roles
}

// Commands is the table of INFO.
var Commands = []commands.Entry[Env]{
	commands.Server("info [section...]", -1, commands.AnyTime, "1.0.0", Env.info, "Describes the server, by sections.").
		WithCategories("dangerous").
		WithTips(commands.Nondeterministic, "request_policy:all_shards", "response_policy:special").As(effect.Query),
}

// sectionUse says when a section of INFO is shown.
type sectionUse uint8

const (
	byDefault  sectionUse = 1 << iota // to a data client
	onRequest                         // to a data client that names it, or asks for all
	toSentinel                        // to a client that takes this node for a Sentinel
)

func (e Env) info(w *wire.Writer, args [][]byte) {
	to := reader{roles: e.PortRoles, asSentinel: e.Session.AnswersAsSentinel(), modern: w.Modern()}
	to.hidesKeys, to.secure = !e.Session.SeesAllKeys(), e.Session.Secure
	if a, ok := e.Session.LAddr.(*net.TCPAddr); ok && e.Session.Port != session.DataPort {
		to.port = a.Port
	}
	switch has := func(word string) bool { return command.HasWord(args[1:], word) }; {
	case to.asSentinel:
	case has("replication"):
		e.PortRoles.NoteAsked(e.Session)
	case len(args) == 1, has("default"), has("all"), has("everything"):
		e.PortRoles.NoteMentioned(e.Session)
	}
	w.Verbatim("txt", e.text(to, commands.Strings(args[1:])))
}

// reader is what INFO depends on of the client that asks.
type reader struct {
	roles      Roles
	asSentinel bool
	modern     bool // see command.IsModern
	hidesKeys  bool // see info.Text.HidesKeys
	secure     bool // the client uses TLS
	port       int  // see info.Process.Port
}

// Text returns the sections that the arguments of INFO select. They are in Redis 7.0's order, followed by Redoubt's
// own.
func (r *Reporter) Text(asSentinel bool, words ...string) string {
	return r.text(reader{roles: r.Roles, asSentinel: asSentinel}, words)
}

// DefaultText returns the default sections of a data server's INFO, with the addresses that the client can use.
func (e Env) DefaultText() string { return e.text(reader{roles: e.PortRoles}, nil) }

// usualBytes is enough room for the default sections, unless many databases or errors are listed.
const usualBytes = 8 << 10

func (r *Reporter) text(to reader, words []string) string {
	t, b, shown := &info.Text{Modern: to.modern, HidesKeys: to.hidesKeys}, r.Backend, byDefault|onRequest
	if to.asSentinel {
		shown = toSentinel
	}
	has := func(word string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, word) })
	}
	all, defaults := has("all") || has("everything"), len(words) == 0 || has("default")
	if all || defaults {
		t.Grow(usualBytes)
	}
	node := sync.OnceValue(b.NodeInfo) // Five sections need the node's status, which is costly to collect.
	section := func(title string, use sectionUse, write func()) {
		if use&shown != 0 && (all || has(title) || defaults && use != onRequest) {
			t.Section(title)
			write()
		}
	}
	section("Server", byDefault|toSentinel, func() {
		t.Server(info.Process{
			Version: node().Version, Mode: commands.Mode(to.asSentinel, to.roles.ClusterMode()), Port: to.port,
			RunID: r.RunID, Started: r.Started, Now: r.Now(), RedisVersion: b.ReportedVersion(),
		}, r.Config)
	})
	section("Clients", byDefault|toSentinel, func() {
		t.Clients(r.Clients.Summary())
		if !to.asSentinel {
			keys, onDelete := b.BlockingKeys()
			t.Field("total_blocking_keys", keys)
			t.Field("total_blocking_keys_on_nokey", onDelete)
		}
	})
	section("Memory", byDefault, func() {
		t.Memory(r.Memory(), r.Clients.Bytes(), b.ScriptStats(), r.Config)
	})
	section("Persistence", byDefault, func() {
		t.Persistence(node(), r.Saves.Info(), b.Loading())
		if err := r.Saves.Failure(); err != nil {
			t.Field("rdb_last_bgsave_error", strings.Join(strings.Fields(err.Error()), " "))
		}
		if progress, starting := b.LoadingProgress(); starting {
			progress.Info(t.Field)
		}
	})
	section("Stats", byDefault|toSentinel, func() {
		t.Stats(r.Counters, r.Samples.Rates(), r.ImportedBytes(), r.Events.Hub, r.Events.Tracker)
		t.Field("acl_access_denied_auth", r.ACLLog.Denials(acl.ByPassword))
		t.Field("acl_access_denied_cmd", r.ACLLog.Denials(acl.ByCommand))
		t.Field("acl_access_denied_key", r.ACLLog.Denials(acl.ByKey))
		t.Field("acl_access_denied_channel", r.ACLLog.Denials(acl.ByChannel))
		t.Field("acl_access_denied_tls_cert", r.ACLLog.Denials(acl.ByCertificate))
		t.Field("acl_access_denied_db", r.ACLLog.Denials(acl.ByDatabase))
		if r.HTTPDropped != nil {
			t.Field("http_api_messages_dropped", r.HTTPDropped())
		}
		writeLinks(t, b.LinkStats())
	})
	section("Replication", byDefault, func() {
		t.Replication(to.roles.Role(), string(r.Failover.Phase()), r.Config)
		r.Backlog.Info(t.Field)
	})
	section("CPU", byDefault|toSentinel, t.CPU)
	section("Modules", byDefault, func() { t.Modules(r.Modules) })
	section("Search", byDefault, func() { t.Search(b.IndexStats(r.Now().UnixMilli())) })
	// As with the archive, a cluster without feeds shows the section only to those who name it.
	if has("feeds") || b.MemoryInfo().Feeds > 0 {
		section("Feeds", byDefault, func() { t.Feeds(b.FeedStatus(r.Now().UnixMilli())) })
	}
	section("Commandstats", onRequest, func() { t.CommandStats(r.Counters) })
	section("Errorstats", byDefault, func() { t.ErrorStats(r.Counters) })
	section("Latencystats", onRequest, func() { t.LatencyStats(r.Counters, r.Config) })
	section("Cluster", byDefault, func() {
		st := b.Slots()
		if r.Roles.SlotsUnknown() {
			st = nil
		}
		t.Cluster(to.roles.ClusterMode(), st)
	})
	section("Keyspace", byDefault, func() { t.Keyspace(b.KeyspaceInfo()) })
	section("Raft", byDefault, func() { t.Raft(node(), to.roles.ClientAddr(b.LeaderAddr())) })
	if all || defaults || has("archive") {
		if a := node().Archive; a != nil || has("archive") {
			section("Archive", byDefault, func() { t.Archive(a) })
		}
	}
	if all || defaults || has("tls") {
		if certificates := node().Certificates; len(certificates) > 0 {
			section("TLS", byDefault, func() { t.TLS(certificates) })
		}
	}
	section("Sentinel", toSentinel, func() {
		t.Sentinel(r.Config.String("sentinel-master-name"), r.Roles.Topology().ForClient(to.secure))
	})
	return t.String()
}
