package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/clusteradmin"
)

// ZoneOptions configures the recovery of a cluster from the running nodes of a zone.
type ZoneOptions struct {
	Zone string
	// Archive replaces the nodes' archive-url, and Identities are files with its private keys.
	Archive    string
	Identities []string
	NoArchive  bool
	// Patience is how long the nodes may take to restart and catch up.
	Patience time.Duration
}

// ZonePlan is the recovery of one shard. Shard is empty in a cluster without others.
type ZonePlan struct {
	Shard     string `json:"shard,omitempty"`
	ClusterID string `json:"cluster_id"`
	// Led is set if the zone has the leader already, so that at most a switch is left to do.
	Led      bool         `json:"led,omitempty"`
	Members  []ZoneMember `json:"members"`
	Survivor string       `json:"survivor,omitempty"`
	Archive  *ArchiveTail `json:"archive,omitempty"`
	// LastIndex and LastMillis are the last entry that is kept. Writes that were acknowledged after it are lost.
	LastIndex  uint64 `json:"last_index,omitempty"`
	LastMillis int64  `json:"last_time_ms,omitempty"`
	// Leader is set once the recovery is done.
	Leader string `json:"leader,omitempty"`

	admin *clusterclient.Admin
}

// ZoneMember is a member of the lost cluster. Log is nil if it does not answer.
type ZoneMember struct {
	ID       string          `json:"id"`
	Zone     string          `json:"zone"`
	Voter    bool            `json:"voter"`
	RespAddr string          `json:"resp_addr"`
	Log      *cluster.LogEnd `json:"log,omitempty"`

	witness bool
}

// PlanZone examines every shard, and changes nothing.
func PlanZone(ctx context.Context, a *clusterclient.Admin, o ZoneOptions) ([]*ZonePlan, error) {
	all, err := clusterclient.Shards(ctx, a)
	if err != nil {
		return nil, err
	}
	plans, errs := make([]*ZonePlan, len(all.Shards)), make([]error, len(all.Shards))
	var examined sync.WaitGroup
	for i, s := range all.Shards {
		p := &ZonePlan{admin: a}
		if plans[i] = p; all.Cluster != "" {
			p.Shard, p.admin = s.Shard, a.ForShard(&s)
		}
		examined.Go(func() { errs[i] = clusteradmin.InShard(p.Shard, p.examine(ctx, o)) })
	}
	examined.Wait()
	return plans, errors.Join(errs...)
}

// views is what the nodes say themselves, by the address at which each was asked.
type views map[string]*cluster.ClusterStatus

// ask asks the addresses that have not answered yet, all at once. It fails if a node runs but will not tell.
func (v views) ask(ctx context.Context, a *clusterclient.Admin, addrs []string) (refusal error) {
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, addr := range slices.DeleteFunc(addrs, func(addr string) bool { return addr == "" || v[addr] != nil }) {
		asked.Go(func() {
			st, err := a.QuickStatus(ctx, addr)
			mu.Lock()
			defer mu.Unlock()
			_, refused := errors.AsType[*clusterclient.Refusal](err)
			if refused || errors.Is(err, clusterclient.ErrPassword) || errors.As(err, new(clusterclient.LoginError)) {
				refusal = fmt.Errorf("the node at %s runs, but does not report its status: %w", addr, err)
			} else if err == nil && len(st.Members) > 0 {
				v[addr] = st
			}
		})
	}
	asked.Wait()
	return refusal
}

// newest returns the view of the node that has the latest generation and the most advanced log.
func (v views) newest() (best *cluster.ClusterStatus) {
	for _, st := range v {
		if best == nil || cluster.Supersedes(st.ClusterID, best.ClusterID) ||
			st.ClusterID == best.ClusterID && compareLogs(own(st).Log, own(best).Log) > 0 {
			best = st
		}
	}
	return best
}

// of returns a member's own view, or nil if it has not answered as a member of that cluster.
func (v views) of(clusterID, id string) (addr string, _ *cluster.ClusterStatus) {
	for addr, st := range v {
		if st.NodeID == id && st.ClusterID == clusterID {
			return addr, st
		}
	}
	return "", nil
}

func own(st *cluster.ClusterStatus) cluster.MemberStatus {
	m, _ := st.Member(st.NodeID)
	return m
}

// compareLogs orders logs as an election does.
func compareLogs(a, b *cluster.LogEnd) int {
	a, b = cmp.Or(a, new(cluster.LogEnd)), cmp.Or(b, new(cluster.LogEnd))
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
}

func (p *ZonePlan) look(ctx context.Context) (views, error) {
	v := make(views)
	if err := v.ask(ctx, p.admin, p.admin.Addrs()); err != nil || len(v) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("no member of a cluster answers at %s", strings.Join(p.admin.Addrs(), ", ")))
	}
	var rest []string
	for _, m := range v.newest().Members {
		if !slices.Contains(p.admin.Addrs(), m.RespAddr) {
			rest = append(rest, m.RespAddr)
		}
	}
	return v, v.ask(ctx, p.admin, rest)
}

var errRecentLeader = errors.New("has just heard from a leader, so the cluster is not lost")

func (p *ZonePlan) examine(ctx context.Context, o ZoneOptions) error {
	for tries := 2; ; tries-- {
		v, err := p.look(ctx)
		if err != nil {
			return err
		}
		// The site may have gone only a moment ago.
		if err = p.decide(v, o.Zone); errors.Is(err, errRecentLeader) && tries > 1 &&
			tick.Sleep(ctx, clusterclient.LeaderSilenceMin) {
			continue
		}
		if err != nil || p.Led {
			return err
		}
		return p.planArchive(ctx, v.newest(), o)
	}
}

// decide chooses the survivor, or says why the cluster must not be recovered.
func (p *ZonePlan) decide(v views, zone string) error {
	st := v.newest()
	p.ClusterID, p.Members = st.ClusterID, nil
	for addr, view := range v {
		if lead, led := view.Leader(); led && view.ClusterID == st.ClusterID && lead.Zone == zone {
			p.Led, p.admin.Addr = true, addr
			return nil
		} else if led {
			return fmt.Errorf("node %s leads, so the cluster is not lost: move it with redoubt cluster switch-zone %s",
				lead.ID, zone)
		}
	}
	var voters []string
	for _, m := range st.Members {
		addr, view := v.of(st.ClusterID, m.ID)
		if view == nil && m.State != "unreachable" {
			return fmt.Errorf("node %s runs, but this command cannot reach it at %s", m.ID, m.RespAddr)
		}
		member := ZoneMember{ID: m.ID, Zone: m.Zone, Voter: m.Voter, RespAddr: m.RespAddr, witness: m.Witness}
		if view != nil {
			self := own(view)
			if self.Log == nil {
				return fmt.Errorf("node %s runs a version that cannot be recovered while it runs", m.ID)
			}
			if ago := self.LastContactMillis; ago >= 0 && ago < clusterclient.LeaderSilenceMin.Milliseconds() {
				return fmt.Errorf("node %s %w", m.ID, errRecentLeader)
			}
			if member.Zone, member.RespAddr, member.Log = self.Zone, addr, self.Log; m.Voter {
				voters = append(voters, m.ID)
			}
		}
		p.Members = append(p.Members, member)
	}
	if len(voters) >= st.Quorum {
		return fmt.Errorf("%s answer, a majority of the voters: the cluster is not lost", strings.Join(voters, " and "))
	}
	if !slices.ContainsFunc(p.Members, func(m ZoneMember) bool { return m.votesIn(zone) && !m.witness }) {
		return fmt.Errorf("no node of zone %s answers that could serve clients", zone)
	}
	best := slices.MaxFunc(p.Members, func(a, b ZoneMember) int {
		return cmp.Or(compareLogs(a.Log, b.Log), cmp.Compare(a.suitsToLead(zone), b.suitsToLead(zone)))
	})
	p.Survivor, p.LastIndex, p.LastMillis = best.ID, best.Log.Index, best.Log.TimeMillis
	return nil
}

func (m ZoneMember) votesIn(zone string) bool { return m.Zone == zone && m.Log != nil }

func (m ZoneMember) suitsToLead(zone string) int {
	if m.votesIn(zone) && !m.witness {
		return 1
	}
	return 0
}

func (p *ZonePlan) survivor() ZoneMember {
	return p.Members[slices.IndexFunc(p.Members, func(m ZoneMember) bool { return m.ID == p.Survivor })]
}
