// Package health collects the status of all members, and tells an operator what is wrong with them and with the
// cluster. It only observes. All methods of Collector are safe for concurrent use.
package health

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/status/progress"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that is asked.
type Host interface {
	progress.Host
	// LocalStatus returns the node's own status, with its dashboard data if detail is set.
	LocalStatus(detail bool) api.NodeStatus
	// Sharded reports whether the cluster is a shard of a larger one.
	Sharded() bool
	// LogTimeAhead is how far log time is ahead of the clocks of a majority, and TimeAhead how far t is.
	LogTimeAhead() time.Duration
	TimeAhead(t time.Time) time.Duration
	// ClockSpread is how far apart the closest majority of clocks is, or zero if that is unknown.
	ClockSpread() time.Duration
	// MemoryBottleneck names the members that hold the memory budget below what the others allow, or returns "".
	MemoryBottleneck() string
}

// State is the applied log. *fsm.Machine implements it.
type State interface {
	Member(id string) (fsm.Member, bool)
	Level() fsm.Level
}

// Probes remembers how far the members had come when they last responded. *probe.Table implements it.
type Probes interface {
	RecordApplied(id string, applied uint64)
	LastKnown(id string) (applied uint64, at time.Time, ok bool)
}

// Config configures a Collector. All fields are required.
type Config struct {
	ID      string
	Level   fsm.Level // the highest that this build supports
	Profile api.Profile
	// Explain, which is optional, is that of cluster.Directory.
	Explain func() (state, why string)
	// Obstacle is cluster.Node.Obstacle, or nil.
	Obstacle func() string
	// MayBeCopy is that of progress.Config.
	MayBeCopy func(id string) bool
	// SavedRespAddr returns a member's client address from the address book, or "".
	SavedRespAddr func(id string) string

	Raft   *raftview.View
	State  State
	Probes Probes
	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Clock  api.Clock
	Logger *slog.Logger
}

// Collector builds the status of the cluster.
type Collector struct {
	Conflicts ConflictBoard
	Progress  *progress.Watcher

	cfg        Config
	host       Host
	discovered atomic.Pointer[[]string]
	stopping   atomic.Value // an api.StopStage
	endpoints  endpointMemory
}

// New returns a collector. Its owner registers the handlers with the transport, and runs Progress.
func New(cfg Config, host Host) *Collector {
	watcher := progress.New(progress.Config{
		Raft: cfg.Raft, RPC: cfg.RPC, Life: cfg.Life, Logger: cfg.Logger, MayBeCopy: cfg.MayBeCopy,
	}, host)
	return &Collector{Conflicts: ConflictBoard{Logger: cfg.Logger}, Progress: watcher, cfg: cfg, host: host}
}

// SetDiscovered sets the other waiting nodes that the status lists while this node has no cluster.
func (c *Collector) SetDiscovered(ids []string) { c.discovered.Store(&ids) }

// SetStopping sets the stage that Stopping returns.
func (c *Collector) SetStopping(stage api.StopStage) { c.stopping.Store(stage) }

// Stopping returns how far this node's stop is.
func (c *Collector) Stopping() api.StopStage {
	stage, _ := c.stopping.Load().(api.StopStage)
	return stage
}

// HandleStatus serves peerrpc.MethodStatus.
func (c *Collector) HandleStatus(_ transport.Identity, req []byte) ([]byte, error) {
	return json.Marshal(c.host.LocalStatus(string(req) == "true"))
}

// Collect asks every member for its status, and for its dashboard data if detail is set. Those that do not respond in
// time are shown as unreachable, with their last known progress.
func (c *Collector) Collect(ctx context.Context, detail bool) api.ClusterStatus {
	own := c.host.LocalStatus(detail)
	if !catchesUp(own) || len(c.cfg.Raft.Servers()) == 0 {
		return c.ownView(ctx, own, detail)
	}
	// Both are asked for at once, so that a leader that is silent leaves time for the other.
	fallback := make(chan api.ClusterStatus, 1)
	c.cfg.Life.Go(func() { fallback <- c.ownView(ctx, own, detail) })
	if st, ok := c.leaderView(ctx, detail); ok {
		return st
	}
	return <-fallback
}

// ownView returns the status of the members that this node knows. own is its own.
func (c *Collector) ownView(ctx context.Context, own api.NodeStatus, detail bool) api.ClusterStatus {
	ctx, cancel := context.WithTimeout(ctx, api.StatusTimeout(c.cfg.Profile))
	defer cancel()
	var want any
	if detail {
		want = true
	}
	servers := c.cfg.Raft.Servers()
	answers, failures := make([]*api.NodeStatus, len(servers)), make([]error, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if string(s.ID) == c.cfg.ID {
			answers[i] = &own
			continue
		}
		wg.Add(1)
		c.cfg.Life.Go(func() {
			defer wg.Done()
			var st api.NodeStatus
			failures[i] = c.cfg.RPC.CallJSON(ctx, c.cfg.RPC.Target(s), peerrpc.MethodStatus, want, &st)
			if failures[i] == nil {
				answers[i] = &st
				c.cfg.Probes.RecordApplied(st.ID, st.AppliedIndex)
			}
		})
	}
	wg.Wait()
	out := c.buildClusterStatus(own, servers, answers, failures)
	for i, s := range servers {
		m := &out.Members[slices.IndexFunc(out.Members, func(m api.MemberStatus) bool { return m.ID == string(s.ID) })]
		// A node that has found no leader since its start has not applied the members' records. A recovery must be able
		// to ask them all the same.
		if m.RespAddr == "" {
			m.RespAddr = c.cfg.SavedRespAddr(m.ID)
		}
		if detail := explain(answers[i], failures[i]); detail != "" {
			m.Problems = append(m.Problems, detail)
		}
	}
	c.endpoints.complete(out.Members)
	return out
}

// explain returns what a member's answer or its refusal adds to a problem that it has anyway, or "".
func explain(a *api.NodeStatus, failure error) string {
	mismatch, isMismatch := errors.AsType[x509.HostnameError](failure)
	switch {
	case isMismatch:
		return fmt.Sprintf("it announces %s, which the certificate there does not cover (%v): "+
			"its log says what to change", mismatch.Host, mismatch)
	case errors.Is(failure, transport.ErrOtherInstance):
		return "a node of its name runs on another data directory, which has no vote; if the " +
			"member's volume is only missing, stop that node, mount the volume, and then start the node again"
	case errors.Is(failure, transport.ErrStranger):
		return "a node that is not of this cluster runs at its address: it has another masterauth, or, if there is none, " +
			"cannot read the members' data directories"
	case transport.Cure(failure) != "": // It is the problem itself.
		return ""
	case errors.Is(failure, transport.ErrAuth):
		_, cause, _ := strings.Cut(failure.Error(), transport.ErrAuth.Error())
		return "the handshake with it fails" + cause
	case errors.Is(failure, transport.ErrStarting):
		return "a node at its address is starting; its log and its INFO show how far it has loaded its data"
	case a == nil, a.Parked != nil, a.Stuck != nil:
		return ""
	}
	catchingUp := a.Loading || a.State == nodestate.Candidate // An elected node serves only once it has applied its log.
	if catchingUp && a.CommitIndex > a.AppliedIndex+healthyLagMax {
		return fmt.Sprintf("it has applied its log up to entry %d of %d", a.AppliedIndex, a.CommitIndex)
	}
	return ""
}

func (c *Collector) buildClusterStatus(
	own api.NodeStatus, servers []raft.Server, answers []*api.NodeStatus, failures []error,
) api.ClusterStatus {
	out := api.ClusterStatus{NodeID: own.ID, ClusterID: own.ClusterID, LeaderID: own.LeaderID, Term: own.Term}
	out.Sharded = c.host.Sharded()
	newest := uint64(0)
	for _, a := range answers {
		if a != nil {
			newest = max(newest, a.AppliedIndex)
		}
	}
	leader := answerOf(out.LeaderID, answers)
	for i, s := range servers {
		m := c.memberStatus(s, answers[i])
		m.Refuses = errors.Is(failures[i], transport.ErrAuth) && !errors.Is(failures[i], transport.ErrStranger)
		if m.Refuses {
			m.Cure = transport.Cure(failures[i])
		}
		m.Older = errors.Is(failures[i], transport.ErrOlder)
		m.Lag = max(newest, m.AppliedIndex) - m.AppliedIndex
		if m.State == api.StateUnreachable && m.StaleMillis == 0 {
			m.Lag = 0
		}
		if answers[i] != nil {
			c.evaluateProgress(&m, answers[i], leader)
		}
		if m.ID == out.LeaderID {
			m.Role = "leader"
		}
		out.Members = append(out.Members, m)
	}
	out.Quorum = api.CountVoters(servers)/2 + 1
	slices.SortFunc(out.Members, func(a, b api.MemberStatus) int { return cmp.Compare(a.ID, b.ID) })
	c.evaluateHealth(&out, own.State, answers)
	evaluateMisplaced(&out, answers)
	evaluateArchive(&out, answers)
	evaluateFeeds(&out, answers)
	evaluateFindings(&out, answers)
	evaluateZones(&out, answers)
	if g := c.discovered.Load(); g != nil && len(servers) == 0 {
		out.Discovered = *g
	}
	return out
}

// memberStatus builds a member's row from its response or, if a is nil, from the log and earlier responses.
func (c *Collector) memberStatus(s raft.Server, a *api.NodeStatus) api.MemberStatus {
	id := string(s.ID)
	m := api.MemberStatus{
		ID: id, RaftAddr: c.cfg.RPC.Resolve(s), Role: "follower", Voter: s.Suffrage == raft.Voter,
		State:             api.StateUnreachable,
		Instance:          c.cfg.RPC.Target(s).Instance,
		LastContactMillis: -1,
	}
	if mem, ok := c.cfg.State.Member(id); ok {
		m.RespAddr, m.Drained, m.Standby, m.Version = mem.RespAddr, mem.Drained, mem.Standby, mem.Version
		m.Witness, m.Level, m.Zone = mem.Witness, uint32(mem.Level), mem.Zone
		m.TLSPort = mem.TLSPort
	}
	if a != nil {
		// After a change of ports, the log has the old ones until a leader records the new. A node of an earlier release
		// does not report its TLS port, so the log's still counts if the address is the same.
		if a.TLSPort != 0 || a.RespAddr != m.RespAddr {
			m.TLSPort = a.TLSPort
		}
		m.State, m.LastContactMillis, m.AppliedIndex, m.Version = a.State, a.LastContactMillis, a.AppliedIndex,
			a.Version
		m.RespAddr, m.RaftAddr, m.DiskLow, m.UptimeSeconds = a.RespAddr, a.RaftAddr, a.DiskLow, a.UptimeSeconds
		m.Parked, m.Stopping = a.Parked, a.Stopping
		m.Loading, m.Indexing, m.Conflicts, m.Kept = a.Loading, a.Indexing, a.Conflicts, a.Kept
		m.Forked, m.Outvoted = a.Forked, a.Outvoted
		m.Failover = a.Failover
		m.Endpoints = a.Endpoints
		m.Bootstraps = a.Bootstraps
		m.Stuck = a.Stuck
		m.Failure = a.Failure
		m.Damaged = a.Damaged
		m.Level = a.Level // an older leader may have left it out of the log
		m.PeerTraffic, m.Certificates, m.IgnoredSettings = a.PeerTraffic, a.Certificates, a.IgnoredSettings
		m.Diverged, m.Dashboard, m.LogSync = a.Diverged, a.Dashboard, a.LogSync
		m.DiskSlow, m.DiskStallMillis = a.DiskSlow, a.DiskStallMillis
		m.StartedMillis, m.DiskFreeBytes, m.OldCopy = a.StartedMillis, a.DiskFreeBytes, a.OldCopy
		m.Awaits = a.Awaits
		if a.Site != nil {
			m.Zone, m.Log = a.Site.Zone, &a.Site.Log
		}
	} else if applied, at, ok := c.cfg.Probes.LastKnown(id); ok {
		m.AppliedIndex = applied
		m.StaleMillis = max(1, c.cfg.Clock.Now().Sub(at).Milliseconds())
	}
	return m
}
