package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// restoreUser is the user as whom a restore goes on if it ends its own login. Only that run knows the password.
const restoreUser = "redoubt-restore"

// applyLogins writes the users and the password. It may change the login of a.
func (h *Inheritance) applyLogins(ctx context.Context, a *clusterclient.Admin, keepAlive func()) error {
	if slices.ContainsFunc(h.logins, func(p *loginPlan) bool { return p.endsLogin || p.hasLeftover }) {
		if err := h.logInAsRestore(ctx, a); err != nil {
			return err
		}
	}
	for _, p := range h.logins {
		for _, words := range p.commands {
			h.begun = true
			keepAlive()
			if err := p.run(ctx, words...); err != nil {
				return err
			}
		}
	}
	if !slices.ContainsFunc(h.logins, func(p *loginPlan) bool { return p.closes }) {
		return nil
	}
	return h.shards.Each(func(_ int, s *clusterclient.Shard) error { return endOpenLogins(ctx, s.Admin) })
}

func (h *Inheritance) logInAsRestore(ctx context.Context, a *clusterclient.Admin) error {
	password := rand.Text()
	for _, p := range h.logins {
		if err := p.run(ctx, "ACL", "SETUSER", restoreUser, "reset", "on", "#"+acl.Hash(password), "~*", "&*", "+@all"); err != nil {
			return err
		}
	}
	h.ownLogin = new(a.Options)
	a.Options.User, a.Options.Password, a.Options.OtherPassword = restoreUser, password, ""
	return h.shards.Each(func(_ int, s *clusterclient.Shard) error {
		s.Admin.Options = a.Options
		return patiently(ctx, func() error { // A shard may copy its users from another.
			_, err := s.Admin.DoAtLeader(ctx, "ACL", "WHOAMI")
			return err
		})
	})
}

func patiently(ctx context.Context, try func() error) error {
	loop := retry.Loop{Patience: clusterclient.LeaderTimeout, Pause: retryInterval, Idempotent: true}
	return loop.Run(ctx, func() error { return retry.NotYet(try()) })
}

// endOpenLogins disconnects the clients that came in without a password. A connection outlasts a change of its user,
// so those that wait for the restore would otherwise be served.
func endOpenLogins(ctx context.Context, shard *clusterclient.Admin) error {
	st, err := shard.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	for _, m := range st.Members {
		if m.Witness || m.State == cluster.StateUnreachable {
			continue
		}
		err := patiently(ctx, func() error {
			reply, err := shard.Do(ctx, m.RespAddr, "ACL", "GETUSER", acl.DefaultName)
			if err == nil && parseLogin(reply).isOpen() {
				err = errors.New("it does not ask for a login yet")
			}
			if err == nil {
				_, err = shard.Do(ctx, m.RespAddr, "CLIENT", "KILL", "USER", acl.DefaultName)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("node %s may have clients that gave no password, so restart it first: %w", m.ID, err)
		}
	}
	return nil
}

// logOut deletes restoreUser, and gives a its own login again.
func (h *Inheritance) logOut(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI) {
	if h.ownLogin == nil {
		return
	}
	a.Options = *h.ownLogin
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), clusterclient.LeaderTimeout)
	defer cancel()
	for i, p := range h.logins {
		err := p.run(ctx, "ACL", "DELUSER", restoreUser)
		if err != nil && (i == 0 || !clusterclient.RefusesLogin(err)) { // An earlier shard may have passed the deletion on.
			ui.Warnf("the user %s, whose password nobody knows, may be left; delete it: %s", restoreUser, err.Error())
		}
	}
}
