package clusteradmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Check says what a healthy cluster looks like. A zero count accepts any.
type Check struct {
	Voters, Shards int // Voters is the least number in each shard.
	// Patience is how long to wait for the cluster to become healthy.
	Patience time.Duration
	// Strict also fails on the findings of any node, on shards that differ and on an archive that lags, but not on the
	// topics in Except.
	Strict bool
	Except []string
	// StatusOnly leaves out what needs a login at the leaders, such as the write.
	StatusOnly bool
}

const checkInterval = 500 * time.Millisecond

// Run waits until all nodes are healthy and a write at a.Addr is acknowledged, after which no node stands still. It
// returns the overview that passed.
func (c Check) Run(ctx context.Context, a *clusterclient.Admin) (o *Overview, err error) {
	loop := retry.Loop{Patience: c.Patience, Pause: checkInterval, Idempotent: true}
	var choiceErr error
	if !a.Purpose.Changes { // A change keeps the node with which it has begun.
		loop.OnRetry = func(error) { choiceErr = a.ChooseAgain(ctx) }
	}
	err = loop.Run(ctx, func() (err error) {
		o, err = c.try(ctx, a)
		if errors.Is(choiceErr, clusterclient.ErrTwoClusters) { // If no address answers, the try says so.
			err = choiceErr
		}
		return retry.NotYet(err)
	})
	if err != nil {
		return o, o.noteImport(ctx, a, err)
	}
	return o, nil
}

func (c Check) try(ctx context.Context, a *clusterclient.Admin) (*Overview, error) {
	o, err := FetchOverview(ctx, a)
	if err == nil {
		err = c.judge(o)
	}
	if c.StatusOnly {
		return o, err
	}
	if err == nil && c.Strict {
		err = o.refuseTwinOfLeader(ctx, a)
	}
	if err == nil && c.Strict {
		err = o.refuseBlockedCopies(ctx, a)
	}
	if err == nil && o.Sharded {
		err = shardadmin.CheckIndexes(ctx, a)
	}
	if err == nil {
		err = o.explainWrite(tryWrite(ctx, a, o.writeAddr(a.Addr)))
	}
	if err == nil {
		err = awaitAdvance(ctx, a)
	}
	if err == nil && c.Strict {
		o.Inspect(ctx, a)
		if !slices.Contains(c.Except, finding.Addresses) {
			ask := func(addr string) (*cluster.ClusterStatus, error) { return a.QuickStatus(ctx, addr) }
			o.ShardFindings = append(o.ShardFindings, o.missedAddresses(a.Addr, ask)...)
		}
		err = joinReasons(o.strictReasons(c.Except))
	}
	return o, err
}

// refuseTwinOfLeader fails if a twin answers at the address that the leader announces. A clone that has kept its
// original's settings sends clients there.
func (o *Overview) refuseTwinOfLeader(ctx context.Context, a *clusterclient.Admin) error {
	leader, led := o.Leader()
	if !led || leader.RespAddr == a.Addr {
		return nil
	}
	return a.RefuseTwins(ctx, a.Addr, leader.RespAddr)
}

// refuseBlockedCopies fails if another of the given addresses leads to a copy of a member that serves no data. The
// status does not list it, so it would pass for a replica.
func (o *Overview) refuseBlockedCopies(ctx context.Context, a *clusterclient.Admin) error {
	reasons := make([]string, len(a.Options.Given))
	var asked sync.WaitGroup
	for i, addr := range a.Options.Given {
		if addr == a.Addr {
			continue
		}
		asked.Go(func() {
			if st, err := a.QuickStatus(ctx, addr); err == nil && st.Withheld != "" {
				reasons[i] = fmt.Sprintf("the node at %s serves no data: %s", addr, st.Withheld)
			}
		})
	}
	asked.Wait()
	return joinReasons(slices.DeleteFunc(reasons, func(why string) bool { return why == "" }))
}

func joinReasons(reasons []string) error {
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}

// writeAddr returns where the test write goes: to the node that was asked, unless that serves no clients.
func (o *Overview) writeAddr(asked string) string {
	own, _ := o.Member(o.NodeID)
	if leader, led := o.Leader(); led && own.Witness {
		return leader.RespAddr
	}
	return asked
}

// explainWrite names the leader in the error of the test write. Among shards, that write may have gone to any.
func (o *Overview) explainWrite(err error) error {
	if err == nil || o.Sharded || o.LeaderID == "" {
		return err
	}
	err = fmt.Errorf("%s leads, but a write fails: %w", o.LeaderID, err)
	isPassword := func(d cluster.SettingDifference) bool { return d.Name == keptsettings.Password }
	if errors.As(err, new(clusterclient.LoginError)) && slices.ContainsFunc(o.Differences, isPassword) {
		return fmt.Errorf("%w; the nodes have different passwords, so run `%s` once the upgrade is final", err,
			config.SetCommand(keptsettings.Password, "PASSWORD"))
	}
	leader, _ := o.Leader()
	for _, f := range leader.Findings {
		if f.Topic == finding.Addresses { // The write may have gone astray there.
			return fmt.Errorf("%w; %s: %s", err, leader.ID, f.Text)
		}
	}
	return err
}

// noteImport adds to the error of a check that an import is running, if one is.
func (o *Overview) noteImport(ctx context.Context, a *clusterclient.Admin, err error) error {
	if o.ClusterStatus == nil {
		return err
	}
	if text := ImportText(ctx, a, o.ClusterStatus); text != "" {
		return fmt.Errorf("%w; the cluster is %s", err, text)
	}
	return err
}

// ImportText describes a running import, during which the leader's INFO shows it as a replica. It returns "" if there
// is none, or if the user may not run INFO.
func ImportText(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) string {
	lead, led := st.Leader()
	if !led {
		return ""
	}
	fields, err := a.Info(ctx, lead.RespAddr, "replication")
	source := net.JoinHostPort(fields["master_host"], fields["master_port"])
	deposed := slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return m.RespAddr == source })
	if err != nil || fields["role"] != "slave" || deposed {
		return ""
	}
	return fmt.Sprintf(`importing from the Redis at %s (link %s); writes are refused until "redoubt import --cut-over" `+
		"or REPLICAOF NO ONE, for which you must first stop the source's writers", source, fields["master_link_status"])
}

// judge names the nodes at fault before what follows from that for their shards.
func (c Check) judge(o *Overview) error {
	if o.Outside != "" {
		return fmt.Errorf("node %s %s; give the address of a member", o.NodeID, o.Outside)
	}
	shards := o.Shards
	if !o.Sharded {
		shards = []ShardOverview{{Status: o.ClusterStatus}}
	}
	var reasons []string
	for _, s := range shards {
		why := s.Error
		if s.Status != nil {
			why = c.whyUnhealthy(s.Status)
		}
		if why != "" {
			reasons = append(reasons, inShard(s.Shard, why).Error())
		}
	}
	reasons = append(reasons, o.ShardProblems...)
	if c.Shards > 0 && len(shards) != c.Shards {
		reasons = append(reasons, fmt.Sprintf("the cluster has %d shards instead of %d", len(shards), c.Shards))
	}
	if c.Strict && len(reasons) > 0 {
		reasons = append(o.WriteRefusals(), reasons...)
	}
	return joinReasons(reasons)
}

// inShard returns a reason as an error that names its shard, if there is one.
func inShard(shard, why string) error {
	if shard == "" {
		return errors.New(why)
	}
	return fmt.Errorf("shard %.8s: %s", shard, why)
}

// Accepts reports whether the status of one shard is healthy.
func (c Check) Accepts(st *cluster.ClusterStatus) bool { return c.whyUnhealthy(st) == "" }

func (c Check) whyUnhealthy(st *cluster.ClusterStatus) string {
	if len(st.Members) == 0 {
		return clusterclient.WhyOutside(st)
	}
	if st.Withheld != "" {
		return fmt.Sprintf("%s serves no data: %s", st.NodeID, st.Withheld)
	}
	if why := unhealthyReason(st); why != "" {
		return why
	}
	voters := 0
	for _, m := range st.Members {
		if m.Parked != nil || len(m.Diverged) > 0 {
			return fmt.Sprintf("%s is not healthy (%s)", m.ID, StateText(m))
		}
		if len(m.Conflicts) > 0 {
			return fmt.Sprintf("%s is not healthy: %s", m.ID, m.Conflicts[0])
		}
		if m.Voter {
			voters++
		}
	}
	if voters < c.Voters {
		return fmt.Sprintf("%d nodes vote instead of %d", voters, c.Voters)
	}
	return ""
}

// tryWrite deletes a key that does not exist, which goes through the log and changes nothing. A node that does not
// forward writes sends it on to the leader.
func tryWrite(ctx context.Context, a *clusterclient.Admin, at string) error {
	key := clientuse.CheckKeyPrefix + rand.Text()
	deleteAt := func(addr string) error {
		return clusterclient.OutlastDisconnects(func() error {
			_, err := a.DoFollowing(ctx, addr, "DEL", key)
			return err
		})
	}
	err := deleteAt(at)
	if !errcode.Is(err, errcode.ReadOnly) {
		return err
	}
	leader, err := a.LeaderAddr(ctx)
	if err == nil {
		err = deleteAt(leader)
	}
	return err
}
