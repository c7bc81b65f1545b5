package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Options configures the recovery of a cluster from its running nodes.
type Options struct {
	// Zone is the site that takes over. Without one, the nodes that run keep their roles and the others are removed.
	Zone string
	// Force goes on although an earlier recovery has chosen a survivor that no longer answers, or although
	// something at a member's address refuses our secret, password or certificate.
	Force bool
	// Archive replaces the nodes' archive-url, and Identities are files with its private keys.
	Archive    string
	Identities []string
	NoArchive  bool
	// LoseWritesBehindGap and LoseSlots accept what CheckLosses would refuse.
	LoseWritesBehindGap, LoseSlots bool
	// Patience is how long the nodes may take to restart and catch up.
	Patience time.Duration
}

// Plan is the recovery of one shard. Shard is empty in a cluster without others.
type Plan struct {
	Shard     string `json:"shard,omitempty"`
	ClusterID string `json:"cluster_id"`
	// Led is set if the zone has the leader already, so that at most a switch is left to do.
	Led      bool         `json:"led,omitempty"`
	Members  []Member     `json:"members"`
	Survivor string       `json:"survivor,omitempty"`
	Archive  *ArchiveTail `json:"archive,omitempty"`
	// LastIndex and LastMillis are the last entry that is kept. Writes that were acknowledged after it are lost.
	LastIndex  uint64 `json:"last_index,omitempty"`
	LastMillis int64  `json:"last_time_ms,omitempty"`
	// Leader is set once the recovery is done.
	Leader string `json:"leader,omitempty"`
	// AwaitsServer is then set if only witnesses are left, so that no client is served until another node has joined.
	AwaitsServer bool `json:"awaits_server,omitempty"`
	// Overtaken is set if another recovery came first, so that this one has changed nothing.
	Overtaken bool `json:"overtaken,omitempty"`
	// Unrecoverable says why the zone cannot take over this shard, and Intact is set if it has outlived the lost site.
	// Either way it is left alone.
	Unrecoverable string `json:"unrecoverable,omitempty"`
	Intact        bool   `json:"intact,omitempty"`

	admin      *clusterclient.Admin
	census     *census       // nil without other shards
	slotsAtEnd *slots.LogEnd // after the last entry that is kept; nil if that is unknown
}

// TakesOver reports whether the plan makes a new cluster, and so may lose writes.
func (p *Plan) TakesOver() bool {
	return !p.Led && !p.Intact && p.Unrecoverable == "" && !p.Overtaken
}

// Member is a member of the lost cluster. Log is nil if it does not answer.
type Member struct {
	ID       string          `json:"id"`
	Zone     string          `json:"zone"`
	Voter    bool            `json:"voter"`
	RespAddr string          `json:"resp_addr"`
	Log      *cluster.LogEnd `json:"log,omitempty"`
	// CanVote is set if it answers and counts toward a majority.
	CanVote bool `json:"can_vote"`

	forked   []string
	witness  bool
	outvoted bool
}

// PlanMajority examines the cluster or shard of the node at a.Addr, which has lost its majority. It changes nothing.
func PlanMajority(ctx context.Context, a *clusterclient.Admin, o Options) (*Plan, error) {
	p := &Plan{admin: a}
	return p, p.examine(ctx, o)
}

// PlanZone examines every shard that any node knows of, and changes nothing. It fails if no shard can be recovered, or
// if one shows that the site is not lost. Other shards that cannot be recovered, or need not be, are marked in their
// plans.
func PlanZone(ctx context.Context, a *clusterclient.Admin, o Options) ([]*Plan, error) {
	c, err := takeCensus(ctx, a)
	if err != nil {
		return nil, err
	}
	plans, err := examineAll(ctx, c.plans(a), o)
	if err != nil || c.cluster != "" || !plans[0].TakesOver() {
		return plans, err
	}
	// The nodes know of no other shard, but they may all have been away since before the first was added.
	tick.Sleep(ctx, reminderTime)
	if c, err = takeCensus(ctx, a); err != nil {
		return nil, err
	}
	if c.cluster != "" {
		return examineAll(ctx, c.plans(a), o)
	}
	return plans, c.checkHeard(plans[0].Members)
}

// reminderTime is how long the nodes of other shards may take to tell a node that it is a shard's, after they have lost
// their leaders or it has started (cluster/shard/remind.go).
const reminderTime = 2 * time.Second

func examineAll(ctx context.Context, plans []*Plan, o Options) ([]*Plan, error) {
	errs := make([]error, len(plans))
	var examined sync.WaitGroup
	for i, p := range plans {
		examined.Go(func() { errs[i] = p.examine(ctx, o) })
	}
	examined.Wait()
	return plans, judge(plans, errs)
}

// errUnrecoverable marks the reasons for which a zone cannot take over a shard, whatever the operator does.
type errUnrecoverable struct{ error }

// errLeads means that a shard has a leader outside the zone that is to take over.
type errLeads struct {
	error
	zone string // the leader's
}

// judge decides which of the shards' errors stop the whole recovery, and notes the others in the plans.
func judge(plans []*Plan, errs []error) error {
	some := slices.Contains(errs, nil)
	var fatal []error
	for i, p := range plans {
		leads, led := errors.AsType[errLeads](errs[i])
		switch {
		case some && errors.As(errs[i], new(errUnrecoverable)):
			p.Unrecoverable = errs[i].Error()
		case some && led && isOutsideLostSite(plans, leads.zone):
			p.Intact = true
		default:
			fatal = append(fatal, clusteradmin.InShard(p.Shard, errs[i]))
		}
	}
	return errors.Join(fatal...)
}

// isOutsideLostSite reports whether some shard has silent voters, and all of those are known to be in other zones.
func isOutsideLostSite(plans []*Plan, zone string) (outside bool) {
	for _, p := range plans {
		for _, m := range p.Members {
			if m.Voter && m.Log == nil {
				if m.Zone == "" || m.Zone == zone {
					return false
				}
				outside = zone != ""
			}
		}
	}
	return outside
}

// views is what the nodes say themselves, by the address at which each was asked.
type views map[string]*cluster.ClusterStatus

// ask asks the addresses that have not answered yet, all at once. It returns an error for each node that runs but
// will not tell.
func (v views) ask(ctx context.Context, a *clusterclient.Admin, addrs []string) (refusals []error) {
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, addr := range slices.DeleteFunc(addrs, func(addr string) bool { return addr == "" || v[addr] != nil }) {
		asked.Go(func() {
			st, err := a.QuickStatus(ctx, addr)
			mu.Lock()
			defer mu.Unlock()
			if clusterclient.IsLockedOut(err) || errors.As(err, new(*clusterclient.Refusal)) {
				refusals = append(refusals, fmt.Errorf("the node at %s runs, but does not report its status: %w", addr, err))
			} else if err == nil && len(st.Members) > 0 {
				v[addr] = st
			}
		})
	}
	asked.Wait()
	return refusals
}

// forceHint ends a refusal that a stranger at a lost member's address could cause too.
const forceHint = "if you know that the member is lost and something else has its address, add --risk-two-clusters"

// checkRefusals returns the first of the refusals that stands in the way of a recovery.
func (o Options) checkRefusals(refusals []error) error {
	for _, err := range refusals {
		if !clusterclient.IsLockedOut(err) {
			return err
		}
		if !o.Force {
			return fmt.Errorf("%w; %s", clusterclient.Explain(err, clusterclient.Tool), forceHint)
		}
	}
	return nil
}

// checkPeers fails if a node has been refused by a member, which is then alive and may be part of a majority.
func (v views) checkPeers() error {
	for _, st := range v {
		if why := clusteradmin.LockoutReason(st); why != "" {
			return fmt.Errorf("%s; a recovery could make two clusters that both take writes; %s", why, forceHint)
		}
	}
	return nil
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

// canVote judges a member by what it says of itself. Whether it is a voter goes by the newest configuration instead,
// which the member may not have yet.
func canVote(self cluster.MemberStatus, voter bool) bool {
	self.Voter = voter
	return self.CanVote()
}

// isOtherDirectory reports whether a node that answers under a member's name runs on a directory that the member has
// replaced. Nobody asks it for a vote, so the member counts as silent.
func isOtherDirectory(self cluster.MemberStatus, instance string) bool {
	return self.Instance != "" && instance != "" && self.Instance != instance
}

func own(st *cluster.ClusterStatus) cluster.MemberStatus {
	m, _ := st.Member(st.NodeID)
	return m
}

// compareLogs orders logs as an election does.
func compareLogs(a, b *cluster.LogEnd) int { return positionOf(a).Compare(positionOf(b)) }

// positionOf returns the lowest position for the nil of a node that does not answer.
func positionOf(end *cluster.LogEnd) agreement.Position {
	if end == nil {
		return agreement.Position{}
	}
	return agreement.Position{Term: end.Term, Index: end.Index}
}

func (p *Plan) look(ctx context.Context, o Options) (views, error) {
	v := make(views)
	refusals := v.ask(ctx, p.admin, p.admin.Addrs())
	if len(v) == 0 {
		addrs := cmp.Or(strings.Join(p.admin.Addrs(), ", "), "any known address")
		return nil, cmp.Or[error](cmp.Or(refusals...), errUnrecoverable{fmt.Errorf("no member answers at %s", addrs)})
	}
	lost := slots.ShardID(v.newest().ClusterID)
	asked := slices.Clone(p.admin.Addrs())
	// A node that was away, or runs on an old copy, does not know the members that have joined since. So each newer
	// view is followed in its turn.
	for {
		var rest []string
		for _, m := range v.newest().Members {
			if !slices.Contains(asked, m.RespAddr) {
				rest = append(rest, m.RespAddr)
			}
		}
		asked = append(asked, rest...)
		refusals = append(refusals, v.ask(ctx, p.admin, rest)...)
		// Members that have lost their data may have begun another cluster, which has no say.
		maps.DeleteFunc(v, func(_ string, st *cluster.ClusterStatus) bool {
			return st.ClusterID != "" && lost != "" && slots.ShardID(st.ClusterID) != lost
		})
		if len(rest) == 0 {
			return v, o.checkRefusals(refusals)
		}
	}
}

var errRecentLeader = errors.New("has just heard from a leader, so the cluster is not lost")

func (p *Plan) examine(ctx context.Context, o Options) error {
	for tries := 2; ; tries-- {
		v, err := p.look(ctx, o)
		if err != nil {
			return err
		}
		// The site may have gone only a moment ago.
		if err = p.decide(v, o.Zone); errors.Is(err, errRecentLeader) && tries > 1 &&
			tick.Sleep(ctx, clusterclient.LeaderSilenceMin) {
			continue
		}
		if err != nil {
			return err
		}
		if p.Led {
			p.slotsAtEnd = p.census.logEnd(p.admin.Addr)
			return nil
		}
		if err := v.checkPeers(); err != nil && !o.Force {
			return err
		}
		p.slotsAtEnd = p.census.logEnd(p.survivor().RespAddr)
		return p.planArchive(ctx, v.newest(), o)
	}
}

// decide chooses the survivor, or says why the cluster must not be recovered.
func (p *Plan) decide(v views, zone string) error {
	st := v.newest()
	p.ClusterID, p.Members = st.ClusterID, nil
	if st.Sharded {
		p.Shard = slots.ShardID(st.ClusterID)
	}
	for addr, view := range v {
		switch lead, led := view.Leader(); {
		case !led:
		case zone == "" && clusteradmin.LockoutReason(view) != "":
			return fmt.Errorf("node %s leads, so the cluster needs no recovery; %s", lead.ID, clusteradmin.LockoutReason(view))
		case zone == "":
			return fmt.Errorf("node %s leads, so the cluster needs no recovery", lead.ID)
		case view.ClusterID == st.ClusterID && lead.Zone == zone:
			p.Led, p.admin.Addr = true, addr
			return nil
		default:
			return errLeads{fmt.Errorf("node %s leads, so the cluster is not lost: move it with redoubt cluster switch-zone %s",
				lead.ID, zone), lead.Zone}
		}
	}
	var voters []voter
	for _, m := range st.Members {
		member, err := v.describe(st, m)
		if err != nil {
			return err
		}
		if member.CanVote {
			voters = append(voters, voter{m.ID, member.forked})
		}
		p.Members = append(p.Members, member)
	}
	if votes := mostVotes(voters); len(votes) >= st.Quorum {
		return fmt.Errorf("%s answer, a majority of the voters: the cluster is not lost", strings.Join(votes, " and "))
	}
	if err := checkRestarts(st.Members); err != nil {
		return err
	}
	return p.chooseSurvivor(zone)
}

// ErrCannotRestart means that a running node has its data only in memory, which the restart of a recovery would lose.
var ErrCannotRestart = errors.New("cannot restart for a recovery")

// checkRestarts looks for a node that would not start again. It would refuse too, but only after the operator has
// confirmed a plan that cannot work.
func checkRestarts(members []cluster.MemberStatus) error {
	for _, m := range members {
		if why := cmp.Or(m.Misplaced, strings.Join(m.Damaged, "; ")); why != "" {
			return fmt.Errorf("node %s %w (%s): back it up as docs/operate/DISASTER.md says, stop it, and run this "+
				"command again; if no other node has the data, restore that backup", m.ID, ErrCannotRestart, why)
		}
	}
	return nil
}

// describe adds what a member says of itself to m, which is the member's row in the newest view.
func (v views) describe(newest *cluster.ClusterStatus, m cluster.MemberStatus) (Member, error) {
	member := Member{ID: m.ID, Zone: m.Zone, Voter: m.Voter, RespAddr: m.RespAddr, witness: m.Witness}
	addr, view := v.of(newest.ClusterID, m.ID)
	if isNewcomer(m, view, newest) {
		return member, checkSilence(m)
	}
	if view == nil {
		if m.State != cluster.StateUnreachable {
			return member, fmt.Errorf("node %s runs, but this command cannot reach it at %s", m.ID, m.RespAddr)
		}
		return member, nil
	}
	self, listed := view.Member(m.ID)
	if !listed {
		return member, fmt.Errorf("node %s runs, but is no member according to its own log: stop it, keep its data "+
			"directory, which may have writes that the others lack, and run this command again", m.ID)
	}
	if isOtherDirectory(self, m.Instance) {
		return member, nil
	}
	if self.Log == nil {
		return member, fmt.Errorf("node %s does not tell how far its log goes", m.ID)
	}
	if err := checkSilence(self); err != nil {
		return member, err
	}
	member.Zone, member.RespAddr, member.Log = self.Zone, addr, self.Log
	member.CanVote = canVote(self, m.Voter)
	member.forked, member.outvoted = self.Forked, self.Outvoted != ""
	return member, nil
}

// isNewcomer reports whether a member has just been admitted, and has not yet copied the log up to the entry that
// admitted it. Such a member has no vote, and the node with the newest view has all of the member's entries. So a
// recovery can go without the member.
//
// m is the member's row in the newest view. view is the member's own view, and is nil while the member's log is
// empty.
func isNewcomer(m cluster.MemberStatus, view, newest *cluster.ClusterStatus) bool {
	if m.Log == nil {
		return false
	}
	if view == nil {
		return m.Log.Index == 0
	}
	// A removed node does not list itself either, but its log may be the longest.
	_, listed := view.Member(m.ID)
	return !listed && !m.Voter && compareLogs(m.Log, own(newest).Log) <= 0
}

// checkSilence fails if a member has heard from a leader lately.
func checkSilence(m cluster.MemberStatus) error {
	if ago := m.LastContactMillis; ago >= 0 && ago < clusterclient.LeaderSilenceMin.Milliseconds() {
		return fmt.Errorf("node %s %w", m.ID, errRecentLeader)
	}
	return nil
}

// chooseSurvivor takes the member that has the most. That may be a witness, which has the data like any other node and
// leads until one has joined that serves clients.
func (p *Plan) chooseSurvivor(zone string) error {
	best := slices.MaxFunc(p.Members, func(a, b Member) int {
		return cmp.Or(compareLogs(a.Log, b.Log), cmp.Compare(a.suitsToLead(zone), b.suitsToLead(zone)))
	})
	switch {
	case best.Log == nil:
		return errUnrecoverable{errors.New("no member answers")}
	case best.outvoted && slices.ContainsFunc(p.Members, func(m Member) bool { return m.Log != nil && !m.outvoted }):
		return errUnrecoverable{fmt.Errorf("node %s has the longest log, but its data differ from those of a majority: "+
			"stop it to recover without its last writes, or stop the others to recover from its data", best.ID)}
	case zone != "" && !slices.ContainsFunc(p.Members, func(m Member) bool { return m.servesIn(zone) }):
		return errUnrecoverable{fmt.Errorf("no node of zone %s answers that could serve clients; node %s has the data, "+
			"so run redoubt cluster recover --addr %s without --zone", zone, best.ID, terminal.ShellQuote(best.RespAddr))}
	}
	p.Survivor, p.LastIndex, p.LastMillis = best.ID, best.Log.Index, best.Log.TimeMillis
	return nil
}

// runsIn reports whether the member answers, and is in the zone if one is given.
func (m Member) runsIn(zone string) bool { return m.Log != nil && (zone == "" || m.Zone == zone) }

func (m Member) servesIn(zone string) bool { return m.runsIn(zone) && !m.witness }

// suitsToLead ranks members whose logs are equal.
func (m Member) suitsToLead(zone string) int {
	switch {
	case m.outvoted:
		return -1
	case !m.servesIn(zone):
		return 0
	case !m.CanVote:
		return 1
	}
	return 2
}

func (p *Plan) survivor() Member {
	return p.Members[slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == p.Survivor })]
}
