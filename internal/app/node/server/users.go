package server

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/node/aclsync"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

func (s *server) newUserSyncer(configured *acl.Users) *aclsync.Syncer {
	last, err := s.dir.Log().LastIndex()
	return aclsync.New(aclsync.Config{
		Users: configured, RequirePass: func() string { return s.resp.RequirePass() },
		Kept: s.keptSettings, HasFile: s.cfg.String("aclfile") != "",
		Commands: acl.NewCommands(commandTable()), Store: s.dir, Logger: s.log, NewNode: err == nil && last == 0,
	})
}

const syncUsersRetry = time.Second

// syncUsers applies an edit of the configured users once the node has caught up. It does nothing to a cluster without
// users of its own, in which the configuration is in effect as it is, and waits for the leader's if this node has some.
func (s *server) syncUsers(ctx context.Context, configured bool) {
	for wait := catchUpRetry; tick.Sleep(ctx, wait); {
		single := s.program.single
		if s.warmUp.loading.Load() || single != nil && single.backend.settling() {
			wait = min(2*wait, tick.Idle)
			continue
		}
		if single != nil && single.backend.usersSynced.Load() {
			return
		}
		switch err := s.syncers.users.Sync(ctx, s.resp); {
		case errors.Is(err, aclsync.ErrNotSeeded) && configured:
		case err == nil, errors.Is(err, aclsync.ErrNotSeeded):
			return
		default:
			s.log.Warn("could not apply the edit of the configured users yet", "err", err)
		}
		wait = syncUsersRetry
	}
}
