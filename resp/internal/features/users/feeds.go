package users

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// The state machine checks the readers of change feeds, because only it knows what a feed holds when it is read.

// DryRun returns the denial that a user would get for a call in a database.
func (r *Registry) DryRun(a *auth.Account, db int, spec *command.Spec, args [][]byte) acl.Denial {
	user := a.Rights()
	d := Denial(&session.Access{Account: a, Rights: user}, db, spec, args)
	if d.Reason == acl.Allowed {
		return r.backend.FeedDenial(user, &command.Call{Spec: spec, Args: args, DB: db})
	}
	return d
}

// FeedWaiter returns the user of a call that may wait for a feed, or "". Even an unrestricted user is named, since the
// rights may be revoked meanwhile. The state machine does not know the users of the seed.
func (r *Registry) FeedWaiter(s *session.Session, spec *command.Spec, args [][]byte) string {
	mayWait := spec.ReadsFeeds && spec.Is(command.Blocking) && changefeed.Mentioned(args)
	if !mayWait || r.Accounts().Users == r.seed {
		return ""
	}
	return s.Account.User.Name
}
