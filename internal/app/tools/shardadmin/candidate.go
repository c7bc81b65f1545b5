package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// candidate is a cluster that is about to become a shard.
type candidate struct {
	admin *clusterclient.Admin
	// otherLogin is tried if that of admin fails. The default user's works before the users are copied, and the
	// operator's afterwards.
	otherLogin clusterclient.Options
	// These are set by examine. The profile is nil if the cluster has joined already.
	shard   *slots.ShardStatus
	profile *profile
}

func newCandidate(addr string, login clusterclient.Options, defaultPassword string) (*candidate, error) {
	addr, err := clusterclient.WithPort(addr)
	c := &candidate{admin: &clusterclient.Admin{Addr: addr, Options: login}, otherLogin: login}
	c.otherLogin.User, c.otherLogin.Password = "", defaultPassword
	return c, err
}

func (c *candidate) status(ctx context.Context) (st *slots.Status, err error) {
	for range 2 {
		st, err = Status(ctx, c.admin)
		if !clusterclient.RefusesLogin(err) {
			return st, err
		}
		c.admin.Options, c.otherLogin = c.otherLogin, c.admin.Options
	}
	const advice = "it does not accept your login; give the password of its default user with --new-password"
	if errors.Is(err, clusterclient.ErrPassword) {
		return nil, errors.New(advice)
	}
	return nil, fmt.Errorf("%s: %v", advice, err)
}

// examine returns the reason why the candidate cannot join a cluster now. It changes nothing there.
func (c *candidate) examine(ctx context.Context, ours *slots.Status, want *profile) error {
	theirs, err := c.status(ctx)
	if err != nil {
		return err
	}
	if c.shard != nil {
		theirs.Self = c.shard.Shard // Once it has joined, a node of another shard may have answered.
	}
	shard, err := ledShard(theirs, theirs.Self)
	if err != nil {
		return err
	}
	c.shard, c.profile = shard, nil
	switch {
	case theirs.Cluster == cmp.Or(ours.Cluster, ours.Self) || clusterclient.FindShard(ours, theirs.Self) != nil:
		return nil
	case theirs.Cluster != "":
		return errors.New("it is a shard of another cluster")
	case c.shard.Keys > 0:
		return fmt.Errorf("it has %s, but a new shard must be empty", terminal.Count(c.shard.Keys, "key"))
	}
	if c.profile, err = readProfile(ctx, c.admin.ForShard(c.shard)); err != nil {
		return err
	}
	return cmp.Or(c.profile.checkFits(want), c.checkFormed())
}

// checkFormed keeps slots from moving to the first node of a cluster whose other nodes are about to join.
func (c *candidate) checkFormed() error {
	expected, _ := strconv.Atoi(c.profile.settings["bootstrap-expect"]) // It is 0 if CONFIG is forbidden.
	voters := 0
	for _, n := range c.shard.Nodes {
		if n.Voter {
			voters++
		}
	}
	if voters < min(expected, 3) { // Three survive a failure, and further nodes may never vote.
		return notYetf("cluster %s has %s so far, and its bootstrap-expect is %d", Name(c.shard.Shard), terminal.Count(voters, "voter"), expected)
	}
	return nil
}

func (c *candidate) copyProfile(ctx context.Context, want *profile) error {
	if c.profile == nil {
		return nil
	}
	a := c.admin.ForShard(c.shard)
	if err := c.profile.copyKept(ctx, a, want); err != nil {
		return err
	}
	if letters, differ := c.profile.eventsToCopy(want); differ {
		if _, err := a.Do(ctx, a.Addr, "CONFIG", "SET", config.ClusterEventsName, letters); err != nil {
			return fmt.Errorf("copy notify-keyspace-events: %w", err)
		}
	}
	return c.profile.copyTo(ctx, a, want, c.profile.furtherUsers(want))
}

// ledShard returns a shard that has a leader. A cluster without other shards reports no error while it has none.
func ledShard(st *slots.Status, id string) (*slots.ShardStatus, error) {
	s, err := clusterclient.FindShard(st, id), checkAnswers(st, id)
	if err == nil && (s.Leader() == nil || s.Leader().RespAddr == "") {
		err = notYetf("cluster %s has no leader yet", Name(id))
	}
	return s, err
}
