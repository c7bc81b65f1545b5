package users

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// As in Redis, a connection outlasts the password with which it has logged in. But a node that lags, is cut off or has
// just started may let a client in after the cluster has changed that password. Such a login must not last. So a login
// is on trial until the node has once caught up with the leader after it, and ends if the users refuse it by then.
//
// Closing the connection is not enough, because the node may apply the change and later entries in one go. So a read, a
// write and a push each ask CameTooLate themselves. A follower also holds a write back until the trial has ended, since
// the leader does not know who sent it. A leader that lags behind its followers holds the write back too.

// logins numbers the rounds of catching up.
type logins struct {
	begun, confirmed atomic.Uint64
	pending          chan struct{} // signals a login on trial
	// swept has the accounts against which all sessions were last checked by a round.
	swept   atomic.Pointer[auth.Accounts]
	enforce atomic.Pointer[func()]
}

// NoteLogin puts a login on trial, and notes the use of its password. hash is that of the password, or "".
func (r *Registry) NoteLogin(s *session.Session, hash string) {
	r.notePassword(s, hash)
	if r.cluster == nil {
		return
	}
	s.Shared.Who.Login.Store(&session.Login{User: s.Account.User.Name, Hash: hash, Round: r.logins.begun.Load() + 1})
	select {
	case r.logins.pending <- struct{}{}:
	default:
	}
}

// EndTrial lets a session's login last, whatever happens to its password.
func (r *Registry) EndTrial(s *session.Session) { s.Shared.Who.Login.Store(nil) }

func (r *Registry) isOnTrial(login *session.Login) bool {
	return login != nil && login.Round > r.logins.confirmed.Load()
}

// MustConfirm reports whether ConfirmSender would wait.
func (r *Registry) MustConfirm(s *session.Session) bool {
	return r.isOnTrial(s.Shared.Who.Login.Load()) && !r.leadsWithoutLag()
}

func (r *Registry) leadsWithoutLag() bool {
	return r.backend.Leading() && r.cluster.VisibleIndex() <= r.backend.AppliedIndex()
}

// catchUpOnce is one attempt to apply all that any member had applied before the call. The leader needs no round for
// that, because a leader that has been deposed commits no write.
func (r *Registry) catchUpOnce(ctx context.Context) bool {
	if r.backend.Leading() {
		return r.cluster.AwaitLeader(ctx, r.cluster.VisibleIndex()) == nil
	}
	return r.ConfirmLogins(ctx)
}

// CameTooLate reports whether the users have refused a session's login during its trial. Any goroutine may call it.
func (r *Registry) CameTooLate(s *session.Session) bool {
	login := s.Shared.Who.Login.Load()
	if r.isOnTrial(login) {
		if a := r.current.Load().ByName[login.User]; a == nil || !a.User.Accepts(login.Hash) {
			login.Late.Store(true)
		}
	}
	return login != nil && login.Late.Load()
}

// ConfirmSender returns nil if a session's command may be passed to a leader, and otherwise the reason for refusing it.
// The node tries to catch up for as long as a command waits for an election. Any goroutine may call it.
func (r *Registry) ConfirmSender(ctx context.Context, s *session.Session) error {
	if r.MustConfirm(s) {
		ctx, cancel := context.WithTimeout(ctx, role.LeaderWaitTimeout)
		defer cancel()
		for r.MustConfirm(s) && !r.catchUpOnce(ctx) {
			if !tick.Sleep(ctx, role.LeaderRetry) {
				return command.ErrLeaderUnknown
			}
		}
	}
	if r.CameTooLate(s) {
		return command.Rejection(ErrNoAuth)
	}
	return nil
}

// ConfirmCommand returns the error that refuses a command which acts through a leader outside of the log, or "". A
// follower first catches up with the users. Some such commands are the way out of an outage, so a node without a leader
// goes by the users that it has.
func (r *Registry) ConfirmCommand(s *session.Session, spec *command.Spec, args [][]byte) (errText string) {
	if r.followsLeader() {
		r.ConfirmLogins(s.Ctx)
	}
	return r.checkAgain(s, spec, args)
}

func (r *Registry) followsLeader() bool {
	if r.cluster == nil || r.backend.Leading() {
		return false
	}
	linked, _ := r.backend.LinkUp()
	return linked
}

// checkAgain checks a command against the users that the node has applied since its first check.
func (r *Registry) checkAgain(s *session.Session, spec *command.Spec, args [][]byte) (errText string) {
	accounts := r.current.Load()
	switch {
	case r.CameTooLate(s):
	case accounts == s.Accounts:
		return ""
	case r.Refresh(s, accounts):
		return r.Check(s, spec, args)
	}
	s.Quit = true
	return ErrNoAuth
}

// Refresh looks a session's user up again after a change. It returns false if the session must end.
func (r *Registry) Refresh(s *session.Session, accounts *auth.Accounts) bool {
	a := accounts.ByName[s.Account.User.Name]
	return a != nil && !r.CameTooLate(s) && s.Refresh(accounts)
}

const (
	roundTimeout = time.Second
	// roundPause limits what a stream of logins costs the leader, and retryPause what a node without a leader tries.
	roundPause = 10 * time.Millisecond
	retryPause = 100 * time.Millisecond
)

func (r *Registry) confirmLogins(ctx context.Context) {
	for {
		select {
		case <-r.logins.pending:
		case <-ctx.Done():
			return
		}
		for !r.ConfirmLogins(ctx) {
			if !tick.Sleep(ctx, retryPause) {
				return
			}
		}
		tick.Sleep(ctx, roundPause)
	}
}

// ConfirmLogins is one attempt to end the trial of all logins so far.
func (r *Registry) ConfirmLogins(ctx context.Context) bool {
	round := r.logins.begun.Add(1)
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if r.cluster.AwaitsShards() || r.backend.ConfirmFollowerRead(ctx) != nil {
		return false
	}
	if accounts, enforce := r.current.Load(), r.logins.enforce.Load(); enforce != nil && accounts != r.logins.swept.Load() {
		(*enforce)()
		r.logins.swept.Store(accounts)
	}
	for confirmed := r.logins.confirmed.Load(); confirmed < round; confirmed = r.logins.confirmed.Load() {
		r.logins.confirmed.CompareAndSwap(confirmed, round)
	}
	return true
}

const errOpenNode = "ERR this node has no password, but another member has one or does not answer, so this node changes no " +
	"user and no setting of the cluster: send the command to a node that has the password"

// PrepareChange must precede a client's change of the users, the password or a setting that the cluster keeps. It
// returns the error that refuses the change, or "". name and subcommand are those of the client's command.
//
// It confirms the logins so far. So the change ends none of this node's connections that were there before it.
func (r *Registry) PrepareChange(s *session.Session, name, subcommand string) (errText string) {
	if r.cluster == nil {
		return ""
	}
	login := s.Shared.Who.Login.Load()
	wasOnTrial := r.isOnTrial(login)
	for end := time.Now().Add(usersTimeout); !r.ConfirmLogins(s.Ctx) && (r.isOnTrial(login) || r.followsLeader()); {
		if time.Now().After(end) || !tick.Sleep(s.Ctx, retryPause) {
			if r.backend.Loading() {
				return role.ErrLoading
			}
			return role.ErrNoLeader
		}
	}
	args := [][]byte{[]byte(name), []byte(subcommand)}
	if errText = r.checkAgain(s, r.table.Lookup(args), args); errText != "" {
		return errText
	}
	if wasOnTrial && !s.Account.User.Accepts(login.Hash) {
		s.Quit = true
		return ErrNoAuth
	}
	if r.goesByOwnPassword() && !r.AuthRequired() && r.cluster.OthersMayHavePassword(s.Ctx) {
		return errOpenNode
	}
	return ""
}

// PrepareOwnPassword must precede a client's change of this node's own requirepass, which needs no leader. That change
// is not to end the client's connection, nor those of others if there is a leader.
func (r *Registry) PrepareOwnPassword(s *session.Session) {
	if r.cluster != nil && !r.ConfirmLogins(s.Ctx) {
		r.EndTrial(s)
	}
}
