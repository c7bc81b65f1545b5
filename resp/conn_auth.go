package resp

import (
	"context"
	"crypto/tls"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// logPendingDenial adds the current command to the ACL log if it was denied.
func (c *conn) logPendingDenial() {
	if c.Denial.Reason != acl.Allowed {
		c.logDenial(c.Denial, c.Account.User.Name, c.ACLContext())
		c.Denial = acl.Denial{}
	}
}

func (c *conn) logDenial(why acl.Denial, user, context string) {
	now := c.srv.now()
	client := clientEnv(c).Line(now)
	c.srv.users.Log.Add(why, user, context, client, now, int(c.srv.cfg.Int("acllog-max-len")))
}

// loginByCertificate logs the client in as the user whom its certificate names, or records in the ACL log that there is
// no such user.
func (c *conn) loginByCertificate(state tls.ConnectionState) {
	if refused := c.srv.users.LoginByCertificate(&c.Session, state); refused != "" {
		c.logDenial(acl.Denial{Reason: acl.ByCertificate}, refused, c.ACLContext())
	}
}

// login authenticates the connection. A failure is recorded in the ACL log, and its reply is delayed.
func (c *conn) login(name, user, pass []byte) bool {
	if accounts, a := c.srv.users.Credentials(user, pass); a != nil {
		c.SetUser(accounts, a, true)
		c.srv.users.NoteLogin(&c.Session, acl.Hash(pass))
		return true
	}
	c.logDenial(acl.Denial{Reason: acl.ByPassword, Object: string(name)}, string(user), c.ACLContext())
	c.srv.users.DelayFailure(&c.Session)
	return false
}

// tryLogin answers the AUTH of a new client without waiting, if its password is right. Otherwise it does nothing and
// returns false, because any other AUTH may take long: a failure is delayed, the standalone port first catches up with
// the leader, and a client that has logged in may send a password of any length.
func (c *conn) tryLogin(r *request) bool {
	args := r.args
	if !c.batch.Empty() || c.Authenticated || c.Standalone() || len(args) > 3 || c.srv.users.Open() {
		return false
	}
	user, pass := []byte(acl.DefaultName), args[1]
	if len(args) == 3 {
		user, pass = args[1], args[2]
	}
	accounts, account := c.srv.users.Credentials(user, pass)
	if account == nil {
		return false
	}
	// The usual handler would check again, and delay the whole loop if the password had just been changed.
	c.Shared.LastCmd.Store(r.spec)
	c.execute(r.spec, args, func(c *conn, w *wire.Writer, _ [][]byte) {
		c.SetUser(accounts, account, true)
		c.srv.users.NoteLogin(&c.Session, acl.Hash(pass))
		w.Simple("OK")
	}, c.srv.now())
	return true
}

// holdForLogin takes over a proposal whose client may have logged in with a password that the cluster has replaced, and
// reports whether it has. It submits or refuses that proposal once the node knows. It never waits, and any goroutine
// may call it.
func (c *conn) holdForLogin(p *command.Proposal) bool {
	if !c.srv.users.MustConfirm(&c.Session) && !c.srv.users.CameTooLate(&c.Session) {
		return false
	}
	go func() { // It ends with the proposal, of which a connection has one at a time.
		if c.confirmSender(p) {
			c.srv.hangups.Propose(p)
		}
	}()
	return true
}

// confirmSender waits until the client's login is confirmed. If that fails, it refuses the proposal and returns false.
func (c *conn) confirmSender(p *command.Proposal) bool {
	ctx, began := c.srv.ctx, time.Now()
	if p.Timeout > 0 { // The wait is part of that time, after which a library may send the write again.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Timeout/2)
		defer cancel()
	}
	err := c.srv.users.ConfirmSender(ctx, &c.Session)
	p.Timeout -= min(time.Since(began), p.Timeout/2)
	if err != nil {
		p.Finish(command.Refused, 0, err)
	}
	return err == nil
}

// readsRevoked reports whether the client's user is gone, or may no longer run one of the batched reads. A follower
// checks a read by the users that it has, and may learn of a change only when it catches up for that read.
func (c *conn) readsRevoked() bool {
	accounts := c.srv.users.Accounts()
	if accounts == c.Accounts {
		return false
	}
	if !c.srv.users.Refresh(&c.Session, accounts) {
		return true
	}
	denied := func(q transaction.Call) bool { return c.queuedDenial(&q).Reason != acl.Allowed }
	return slices.ContainsFunc(c.batch.Items(), func(it batch.Item) bool {
		if it.Kind != batch.Read {
			return false
		}
		if it.Txn != nil {
			return slices.ContainsFunc(it.Txn.Queue, denied)
		}
		return denied(transaction.Call{Spec: it.Spec, Args: it.Args, DB: it.DB})
	})
}

var staleCall = [][]byte{[]byte("redoubt"), []byte("consistency"), []byte("stale")}

// mayChooseStale reports whether the client's user may ask for reads that no leader confirms.
func (c *conn) mayChooseStale() bool {
	return c.Rights == nil || c.Rights.Check(c.srv.table.Lookup(staleCall), staleCall).Reason == acl.Allowed
}

// queuedDenial checks a queued command again at EXEC.
func (c *conn) queuedDenial(q *transaction.Call) acl.Denial {
	if c.Rights == nil {
		return acl.Denial{}
	}
	return users.Denial(&c.Access, q.DB, q.Spec, q.Args)
}
