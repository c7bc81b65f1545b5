package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// From level 19 a change of requirepass has two steps (ADR 26). First the log of each shard gets the hash, which needs
// a login at only one node. All nodes accept the new password from then on, whichever they had. Then each node is told
// the password itself, because CONFIG GET shows that and CONFIG REWRITE saves it.
//
// The password changes after all other settings, and is never undone, because the former one may have leaked.

func isPassword(name string) bool { return strings.EqualFold(name, keptsettings.Password) }

// shownHash matches what CONFIG GET shows for a password that the node does not know.
var shownHash = regexp.MustCompile(`^#[0-9a-f]{64}$`)

// hashOfShown returns equal results for a password and for the shownHash that stands for it.
func hashOfShown(value string, isKept bool) string {
	if isKept && shownHash.MatchString(value) {
		return value[1:]
	}
	return acl.HashOrNone(value)
}

func (c *Change) newPassword() string {
	for pair := range slices.Chunk(c.Pairs, 2) {
		if isPassword(pair[0]) {
			return pair[1]
		}
	}
	return ""
}

func (s *session) logsPassword() bool { return s.log != nil && isPassword(s.pairs[0]) }

// checkPassword makes the checks that a node cannot make of a hash.
func (s *session) checkPassword() error {
	if shownHash.MatchString(s.pairs[1]) {
		return errors.New("requirepass takes the password, and this is the hash that CONFIG GET shows in its place")
	}
	var pairs [][2]string
	for pair := range slices.Chunk(s.pairs, 2) {
		pairs = append(pairs, [2]string(pair))
	}
	return config.New().Set(pairs, true)
}

// logPassword is the first step for one shard. It may be repeated, as it is at a shard that follows another.
func (c *Change) logPassword(ctx context.Context, s *session) error {
	err := c.outlastLag(ctx, func() error {
		_, err := s.admin.Do(ctx, s.addr, "CONFIG", "SET", config.ClusterPasswordName, acl.HashOrNone(c.newPassword()))
		return err
	})
	if err == nil {
		c.UI.Printf("%s has the new password", s.subject())
	}
	return err
}

// outlastLag repeats a step while a node refuses the login, which it does until it has applied the new password.
func (c *Change) outlastLag(ctx context.Context, step func() error) error {
	loop := retry.Loop{Patience: c.Patience, Pause: clusterclient.PollInterval, Idempotent: true}
	return loop.Run(ctx, func() error {
		err := step()
		if clusterclient.RefusesLogin(err) {
			return retry.NotYet(err)
		}
		return err
	})
}

// spreadPassword is the second step. It returns the sessions that had no part in the change before, and are in reach
// now.
func (c *Change) spreadPassword(ctx context.Context, a *clusterclient.Admin, sessions []*session) (opened []*session, failures error) {
	if o, password := &a.Options, c.newPassword(); password != "" && (o.User == "" || o.User == acl.DefaultName) {
		o.Password, o.OtherPassword = password, o.Password // A node delays its reply to a wrong password.
	}
	for _, s := range sessions {
		if !s.getsPassword || s.isDown() && !c.Rewrite { // The node finds the password in the log when it returns.
			continue
		}
		if err := c.outlastLag(ctx, func() error { return c.tellPassword(ctx, s) }); err != nil {
			failures = errors.Join(failures, fmt.Errorf("the cluster has the new password, but %s was not told: %w", s.name, err))
		} else if len(s.pairs) == 0 && !s.refusesLogin {
			opened = append(opened, s)
		}
	}
	return opened, failures
}

// tellPassword makes the cluster's password the own one of a node, unless that is a replica with another.
func (c *Change) tellPassword(ctx context.Context, s *session) error {
	password := c.newPassword()
	var err error
	if s.conn == nil {
		err = s.open(ctx)
	}
	hasOwn := s.mayBeReplica && s.refusesLogin && password == "" && clusterclient.RefusesLogin(err)
	if err == nil {
		s.refusesLogin = false
		hasOwn, err = s.hasOwnPassword(ctx, password)
	}
	if hasOwn {
		c.UI.Printf("%s has replicaof, and keeps its own password", s.name)
		return nil
	}
	if err == nil {
		_, err = s.config(ctx, "SET", keptsettings.Password, password)
	}
	if clusterclient.RefusesLogin(err) {
		s.close() // The next try needs another login.
	}
	return err
}

// hasOwnPassword reports whether the node is a replica that still accepts another password than the cluster's. A node
// shows its own password only then. So one that had the cluster's former password, which is retired now, gets the new
// one.
func (s *session) hasOwnPassword(ctx context.Context, password string) (bool, error) {
	if !s.mayBeReplica {
		return false, nil
	}
	reply, err := s.config(ctx, "GET", keptsettings.Password)
	shown := reply.Fields()[keptsettings.Password]
	return err == nil && hashOfShown(shown, true) != acl.HashOrNone(password), err
}
