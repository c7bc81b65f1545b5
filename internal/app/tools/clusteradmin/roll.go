package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Restart is a rolling restart of all shards, one after another.
type Restart struct {
	UI         *terminal.UI
	Command    string        // for sh; empty if the operator restarts nodes by hand
	Patience   time.Duration // for each node
	AllowPause bool          // proceed even if a restart costs the quorum
	OnlyShard  string        // a name for shardadmin.Find, or ""
	Done       []string      // results of NodeName; Run skips these nodes and adds those that it restarts
	// RestartNode takes the place of Command. Only, if it is set, chooses the nodes to restart.
	RestartNode func(context.Context, cluster.MemberStatus) error
	Only        func(cluster.MemberStatus) bool
	// IgnoreConfigErrors restarts even a node that finds its own configuration invalid.
	IgnoreConfigErrors bool
	// LoseUnsavedSettings restarts even a node whose changes at run time are not in its file.
	LoseUnsavedSettings bool

	warned []string // the warnings about configurations that were printed
}

// roller restarts one shard, followers first and the leader last. It moves to the next node only when all are
// healthy, so it can be interrupted and rerun at any time.
type roller struct {
	*Restart
	*clusterclient.Admin
	shard string // empty in a cluster without other shards
	last  *cluster.ClusterStatus
}

// Run restarts the nodes and stops at the first problem.
func (r *Restart) Run(ctx context.Context, a *clusterclient.Admin) error {
	rollers, err := r.rollers(ctx, a)
	if err != nil {
		return fmt.Errorf("roll: nothing was restarted: %w", err)
	}
	if err := r.check(ctx, rollers); err != nil {
		return fmt.Errorf("roll: nothing was restarted: %w", err)
	}
	for _, shard := range rollers {
		for _, id := range rollOrder(shard.last) {
			name := NodeName(shard.shard, id)
			if m, _ := shard.last.Member(id); shard.skips(m) {
				continue
			}
			if err := shard.rollNode(ctx, id); err != nil {
				return fmt.Errorf("roll: stopped at %s: %w%s", name, err, r.resumeHint())
			}
			r.Done = append(r.Done, name)
		}
	}
	return nil
}

func (r *roller) skips(m cluster.MemberStatus) bool {
	return slices.Contains(r.Done, NodeName(r.shard, m.ID)) || r.Only != nil && !r.Only(m)
}

// rollers returns a roller for each shard that is to be restarted.
func (r *Restart) rollers(ctx context.Context, a *clusterclient.Admin) (rollers []*roller, err error) {
	// Nodes that keep their data in memory only, or are locked out, have no leader. Reporting just that would invite a
	// restart by hand, or a recovery.
	if st, err := a.Status(ctx, a.Addr); err == nil {
		if slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return m.Misplaced != "" || m.Refuses }) {
			return nil, errors.New(unhealthyReason(st))
		}
	}
	own, err := a.AwaitLeader(ctx)
	if err != nil || !own.Sharded && r.OnlyShard == "" {
		return []*roller{{Restart: r, Admin: a, last: own}}, err
	}
	if slices.ContainsFunc(r.Done, func(name string) bool { return !strings.Contains(name, "/") }) {
		return nil, errors.New("node ids can repeat across shards, so --skip takes SHARD/ID, as redoubt top shows it")
	}
	all, err := shardadmin.Status(ctx, a)
	if err != nil {
		return nil, err
	}
	if r.OnlyShard != "" {
		if err := CheckUpgrade(ctx, a); errors.Is(err, clusterclient.ErrOlder) { // The other shards count too.
			return nil, err
		}
		s, err := shardadmin.Find(all, r.OnlyShard)
		if err != nil {
			return nil, err
		}
		all.Shards = []slots.ShardStatus{*s}
	}
	for _, s := range all.Shards {
		next := &roller{Restart: r, Admin: a.ForShard(&s), shard: s.Shard}
		if next.last, err = next.AwaitLeader(ctx); err != nil {
			return nil, fmt.Errorf("shard %s: %w", shardadmin.Name(s.Shard), err)
		}
		rollers = append(rollers, next)
	}
	return rollers, nil
}

// check examines all shards before the first restart.
func (r *Restart) check(ctx context.Context, rollers []*roller) error {
	shardOf := map[string]string{} // by restart command
	for _, s := range rollers {
		s.outlastElection(ctx)
		why := unhealthyReason(s.last)
		if why == "" && s.last.CanLose == 0 && !r.AllowPause {
			why = "restarting a node would cost the cluster its majority and pause writes; add --allow-pause to accept that"
		}
		if why != "" && s.shard != "" {
			why = "shard " + shardadmin.Name(s.shard) + ": " + why
		}
		if why != "" {
			return errors.New(why)
		}
		if r.goesByAddress() {
			if err := s.RefuseOtherNodes(ctx, s.last, s.last.Members...); err != nil {
				return fmt.Errorf("%w; or use {id} in the command", err)
			}
		}
		for _, m := range s.last.Members {
			text, env := s.restartCommand(m)
			command := fmt.Sprint(text, env)
			if other, seen := shardOf[command]; seen && other != s.shard && r.Command != "" {
				return fmt.Errorf("nodes of two shards would both be restarted by %q; use {shard}, {port} or {resp} in the command, or restart one shard with --shard", text)
			}
			shardOf[command] = s.shard
		}
	}
	return r.reviewAll(ctx, rollers)
}

// outlastElection renews a status that is not healthy, if the shard becomes healthy in a moment. The first status that
// has a leader may be from the instant of the election, when the other nodes have not heard from that leader yet.
func (r *roller) outlastElection(ctx context.Context) {
	if unhealthyReason(r.last) == "" {
		return
	}
	if st, err := r.AwaitUnblocked(ctx, rollSilenceMax, unhealthyReason); err == nil {
		r.last = st
	}
}

func (r *Restart) resumeHint() string {
	if len(r.Done) == 0 || r.Only != nil {
		return "; once the node is healthy, run the same command again"
	}
	return "; once the node is healthy, run the same command again with --skip " + terminal.ShellQuote(strings.Join(r.Done, ","))
}

// rollOrder puts the leader last, so that leadership moves only once.
func rollOrder(st *cluster.ClusterStatus) []string {
	var ids []string
	for _, m := range st.Members {
		if m.ID != st.LeaderID {
			ids = append(ids, m.ID)
		}
	}
	return append(ids, st.LeaderID)
}

// coldReason names a node whose searches are still slow after its start, or returns "".
func coldReason(st *cluster.ClusterStatus) string {
	for _, m := range st.Members {
		if m.Indexing {
			return m.ID + " is still building its search indexes"
		}
	}
	return ""
}

// rollLagMax is the lag in entries that still counts as caught up. Nodes report their indexes at different moments, so
// the lag is never zero under load.
const rollLagMax = 1024

// rollNode drains, restarts and undrains one node.
func (r *roller) rollNode(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	var first *cluster.ClusterStatus
	before, err := r.await(ctx, func(st *cluster.ClusterStatus) string {
		first = cmp.Or(first, st)
		if m, _ := st.Member(id); m.UptimeSeconds < uptimeMin {
			return id + " has just been started"
		}
		return cmp.Or(unhealthyReason(st), coldReason(st), laggard(first, st))
	})
	if err != nil {
		return err
	}
	m, _ := before.Member(id)
	began := time.Now().Add(-time.Duration(m.UptimeSeconds) * time.Second)
	// The file may have changed while the other nodes were restarted.
	var problems objections
	r.review(ctx, m, &problems)
	if err := problems.err(); err != nil {
		return err
	}
	if before.CanLose > 0 {
		if err := Perform(ctx, r.Admin, cluster.OpDrain, id); err != nil {
			return err
		}
	}
	start := time.Now()
	if err := r.restartNode(ctx, m); err != nil {
		return err
	}
	_, err = r.await(ctx, func(st *cluster.ClusterStatus) string {
		now, _ := st.Member(id)
		up := time.Now().Add(-time.Duration(now.UptimeSeconds) * time.Second)
		if now.State != cluster.StateUnreachable && up.Sub(began) < uptimeMin*time.Second/2 {
			return id + " was not restarted"
		}
		return cmp.Or(unhealthyReason(st), coldReason(st))
	})
	if err != nil {
		return r.explainAbsence(context.WithoutCancel(ctx), m, err)
	}
	if before.CanLose > 0 {
		if err := Perform(ctx, r.Admin, cluster.OpUndrain, id); err != nil {
			return err
		}
	}
	now, _ := r.last.Member(id)
	r.UI.Printf("%s is back after %s, version %s", NodeName(r.shard, id), time.Since(start).Round(100*time.Millisecond), now.Version)
	return nil
}

// explainAbsence adds what only a restarted node itself can tell: that it does not run, or is in no cluster.
func (r *roller) explainAbsence(ctx context.Context, m cluster.MemberStatus, err error) error {
	switch st, askErr := r.QuickStatus(ctx, m.RespAddr); {
	case askErr != nil:
		return fmt.Errorf("%w; at its client address: %w", err, askErr)
	case len(st.Members) == 0:
		return fmt.Errorf("%w; %s", err, clusterclient.WhyOutside(st))
	}
	return err
}

// uptimeMin is the uptime in seconds that a node needs before its restart, which is detected by the uptime dropping.
const uptimeMin = 4

// await polls any reachable node until blocker returns "".
func (r *roller) await(ctx context.Context, blocker func(*cluster.ClusterStatus) string) (*cluster.ClusterStatus, error) {
	why := "no reachable node knows a leader"
	deadline, _ := ctx.Deadline()
	st, err := r.AwaitUnblocked(ctx, time.Until(deadline), func(st *cluster.ClusterStatus) string {
		why = blocker(st)
		return why
	})
	if err != nil && time.Now().Before(deadline) { // Waiting would not have helped, as with a missing password.
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("waited %s: %s", r.Patience, why)
	}
	r.last = st
	return st, nil
}

// rollSilenceMax is how long a healthy follower may not have heard from its leader. A quiet cluster shows no lag.
const rollSilenceMax = 2 * time.Second
