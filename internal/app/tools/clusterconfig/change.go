package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Change sets settings on one node after another.
type Change struct {
	UI       *terminal.UI
	Pairs    []string      // the arguments of CONFIG SET
	Patience time.Duration // for the cluster to be healthy after each node
	Force    bool          // skips the checks of health and memory, and the nodes that cannot be reached
	Rewrite  bool          // has the nodes write their files once all have the new values
	DryRun   bool
	// Caveats is filled by Run. It says what the checks before the change could not tell, and what they let pass.
	Caveats []string
	// Kept is set by Run if all shards keep all these settings in their logs.
	Kept bool

	// withoutWrites is set if a leader refuses the login, so that the checks of health can try no write.
	withoutWrites bool
}

// session is a connection to a node. It stays open, because the change may keep new ones out, as maxclients can.
type session struct {
	node
	admin *clusterclient.Admin
	conn  *respclient.Conn
	pairs []string // the node's part of the change
	// log is nil unless the node puts the pairs into its shard's log. It shows that log before the change.
	log    *keptsettings.View
	before []string // the pairs that undo the change
	// unchanged is set if the node had the new values already.
	unchanged bool
	// getsPassword is set if the node's shard logs a new password. mayBeReplica is then set unless the log says that the
	// node has no replicaof.
	getsPassword, mayBeReplica bool
}

// Run stops at the first node that refuses, or after which the cluster is unhealthy. It then undoes the change on all
// nodes: many settings act only on a leader, so a follower that kept a bad value would fail at the next election.
func (c *Change) Run(ctx context.Context, a *clusterclient.Admin) error {
	a.Options.OtherPassword = c.newPassword() // After an interrupted run, some nodes have it already.
	nodes, refusals, err := listNodes(ctx, a)
	if err != nil {
		return err
	}
	if err := c.verify(ctx, a, nodes); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := c.checkRule(ctx, a); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	sessions := c.assignPairs(ctx, a, nodes)
	// A password that may have leaked must be replaceable while a node is down. The log takes it only with a majority.
	onlyPassword := c.Kept && len(c.Pairs) == 2 && isPassword(c.Pairs[0])
	if !onlyPassword {
		if err := c.checkCluster(ctx, a, refusals); err != nil {
			return err
		}
	}
	for _, s := range sessions {
		if c.mayDoWithout(s, onlyPassword) {
			continue
		}
		if err := c.check(ctx, s); err != nil {
			return fmt.Errorf("stopped at %s: %w; nothing was changed", s.name, err)
		}
	}
	if refusals != nil {
		refusals = fmt.Errorf("%w\nsuch a shard is left out: run this again with its password as --password, and its address", refusals)
	}
	if c.DryRun {
		c.showCoverage(ctx, a, nodes)
		return errors.Join(ctx.Err(), refusals)
	}
	return errors.Join(c.applyAll(ctx, a, sessions), refusals)
}

// verify fails if the address of a node leads to another, and notes which nodes refuse the login.
func (c *Change) verify(ctx context.Context, a *clusterclient.Admin, nodes []node) error {
	for i, n := range nodes {
		if n.isDown() { // Its replacement may have its address.
			continue
		}
		err := a.VerifyMember(ctx, n.status, n.member)
		if errors.Is(err, clusterclient.ErrOtherNode) {
			return err
		}
		nodes[i].refusesLogin = clusterclient.RefusesLogin(err)
		c.withoutWrites = c.withoutWrites || nodes[i].refusesLogin && n.member.ID == n.status.LeaderID
	}
	return nil
}

func (c *Change) checkCluster(ctx context.Context, a *clusterclient.Admin, refusals error) error {
	if refusals != nil {
		return fmt.Errorf("nothing was changed: %w; first give all shards one password with `%s`", refusals,
			config.SetCommand(keptsettings.Password, "PASSWORD"))
	}
	if err := c.checkHealth(ctx, a); ctx.Err() != nil {
		return errors.New("interrupted; nothing was changed")
	} else if err != nil {
		return fmt.Errorf("nothing was changed: %w; --force sets the values all the same", err)
	}
	return nil
}

// mayDoWithout reports whether a node cannot be checked, and the change does not need it before the log has the values.
func (c *Change) mayDoWithout(s *session, onlyPassword bool) bool {
	if len(s.pairs) > 0 || c.Rewrite && !s.getsPassword {
		return false
	}
	if s.refusesLogin && !onlyPassword {
		c.UI.Printf("%s refuses the login, so it is checked only by its status", s.name)
	}
	return s.refusesLogin || onlyPassword && s.isDown()
}

// check refuses beforehand what it can, because a run that is killed undoes nothing.
func (c *Change) check(ctx context.Context, s *session) error {
	if s.logsPassword() {
		if err := s.checkPassword(); err != nil {
			return err
		}
	}
	if c.DryRun || s.log != nil && !c.Force { // No follower gets to try a logged value first.
		if err := c.rehearse(ctx, s); err != nil {
			return err
		}
	}
	if c.Force {
		c.addCaveat("health and memory were not checked, because of --force")
		return nil
	}
	return c.foreseeRoom(ctx, s)
}

func (c *Change) addCaveat(text string) {
	if !slices.Contains(c.Caveats, text) {
		c.Caveats = append(c.Caveats, text)
	}
}

func (c *Change) applyAll(ctx context.Context, a *clusterclient.Admin, sessions []*session) (err error) {
	var changed []*session
	var failures error
	for _, s := range sessions {
		defer s.close()
		if len(s.pairs) == 0 && (!c.Rewrite || s.getsPassword) {
			continue
		}
		if s.logsPassword() {
			err = c.logPassword(ctx, s)
		} else if err = s.open(ctx); err != nil && c.Force {
			failures = errors.Join(failures, fmt.Errorf("%s was left out: %w", s.name, err))
			continue
		} else if err == nil {
			changed = append(changed, s)
			err = c.apply(ctx, s)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("stopped at %s: %w", s.name, err), c.undo(context.WithoutCancel(ctx), changed))
		}
		if len(s.pairs) > 0 && !s.logsPassword() {
			c.UI.Printf("%s has the new values", s.subject())
		}
	}
	opened, err := c.spreadPassword(ctx, a, sessions)
	failures = errors.Join(failures, err)
	if c.Rewrite {
		failures = errors.Join(failures, rewriteFiles(ctx, append(changed, opened...)))
	}
	if o, err := clusteradmin.FetchOverview(ctx, a); err == nil {
		for _, refusal := range o.WriteRefusals() {
			c.UI.Printf("warning: %s", refusal)
		}
	}
	return failures
}

func (c *Change) checkHealth(ctx context.Context, a *clusterclient.Admin) error {
	if c.Force {
		return ctx.Err()
	}
	_, err := clusteradmin.Check{Patience: c.Patience, StatusOnly: c.withoutWrites}.Run(ctx, a)
	return err
}

func (c *Change) names() []string { return namesOf(c.Pairs) }

func namesOf(pairs []string) (names []string) {
	for pair := range slices.Chunk(pairs, 2) {
		names = append(names, pair[0])
	}
	return names
}

func (c *Change) apply(ctx context.Context, s *session) error {
	if len(s.pairs) == 0 {
		return nil
	}
	before, err := s.config(ctx, "GET", namesOf(s.pairs)...)
	if err != nil {
		return err
	}
	old, err := s.readMemory(ctx)
	if err != nil && !c.Force {
		return err
	}
	_, err = s.config(ctx, "SET", s.pairs...)
	if !errors.As(err, new(*clusterclient.Refusal)) || errcode.Is(err, errcode.Unknown) { // The node may have the values.
		s.before = before.Strings()
	}
	if err != nil {
		return c.adviseRestart(err)
	}
	if after, err := s.config(ctx, "GET", namesOf(s.pairs)...); err == nil {
		s.unchanged = slices.Equal(after.Strings(), s.before)
	}
	if c.Force {
		return ctx.Err()
	}
	if _, err := s.admin.Status(ctx, s.addr); err != nil {
		return fmt.Errorf("it takes no new client: %w", err)
	}
	if err := c.checkRoom(ctx, s, old); err != nil {
		return err
	}
	return c.checkHealth(ctx, s.admin)
}

func (c *Change) undo(ctx context.Context, changed []*session) (failures error) {
	for _, s := range slices.Backward(changed) {
		if len(s.before) == 0 {
			continue
		}
		if s.log != nil && len(s.cancelledEdits()) > 0 {
			c.UI.Printf("the waiting edit %s stays cancelled", strings.Join(s.cancelledEdits(), ", "))
		}
		var unagreed []string
		if s.log != nil {
			unagreed = s.takeLeadersValues()
		}
		if s.unchanged && unagreed == nil {
			c.UI.Printf(`%s had the new values before this run, and keeps them; "redoubt cluster config" shows how the nodes differ`, s.subject())
			continue
		}
		c.dropDoubtfulRule(ctx, s)
		if err := s.restore(ctx, c.Patience); err != nil {
			failures = errors.Join(failures, err)
		} else if unagreed != nil {
			c.UI.Printf("%s has its former values again, but now keeps the leader's %s for all nodes", s.subject(), strings.Join(unagreed, " and "))
		} else {
			c.UI.Printf("%s has its former values again", s.subject())
		}
	}
	if len(changed) > 0 && slices.Contains(c.Caveats, caveatEviction) {
		c.UI.Printf("any keys that were evicted meanwhile stay deleted")
	}
	return failures
}

// restore sets the former values.
func (s *session) restore(ctx context.Context, patience time.Duration) error {
	if s.log != nil {
		return s.restoreLog(ctx, patience)
	}
	if _, err := s.config(ctx, "SET", s.before...); err != nil {
		return fmt.Errorf("%s may keep the new values until it restarts: %w", s.name, err)
	}
	return nil
}

func rewriteFiles(ctx context.Context, changed []*session) (failures error) {
	for _, s := range changed {
		if s.log != nil { // Its node has another session.
			continue
		}
		if _, err := s.config(ctx, "REWRITE"); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s has the new values, but not in its file: %w", s.name, err))
		}
	}
	return failures
}

// open verifies the node once more, because it may not have answered when the run began.
func (s *session) open(ctx context.Context) (err error) {
	if err := s.admin.VerifyMember(ctx, s.status, s.member); err != nil {
		return err
	}
	s.conn, err = clusterclient.Dial(ctx, s.addr, s.admin.Options)
	return err
}

func (s *session) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

// config runs a subcommand of CONFIG, all of which are safe to repeat.
func (s *session) config(ctx context.Context, subcommand string, args ...string) (respclient.Value, error) {
	words := append([]string{"CONFIG", subcommand}, args...)
	if s.conn == nil {
		return s.admin.Do(ctx, s.addr, words...)
	}
	reply, err := s.conn.Do(words...)
	if err != nil { // A node closes its clients when its role changes.
		s.close() // A late reply must not be taken for that of the next command.
		return s.admin.Do(ctx, s.addr, words...)
	}
	return reply, clusterclient.NodeError(reply)
}
