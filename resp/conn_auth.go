package resp

import (
	"crypto/tls"
	"net"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
)

// setDefaultUser logs the connection out. It stays authenticated only if the default user needs no password.
func (c *conn) setDefaultUser() {
	accounts := c.srv.users.current.Load()
	c.SetUser(accounts, accounts.ByName[acl.DefaultName], !c.srv.authRequired())
}

// authRequired reports whether a new connection must authenticate.
func (s *Server) authRequired() bool {
	u := s.users.defaultUser()
	return !u.On || !u.AcceptsAnyPassword(s.cfg.String("requirepass"))
}

// discoveryCommands are the commands that clients use to find the leader. Every authenticated user may run them: a real
// Sentinel has its own ACL, so an application's user with -@dangerous expects them to work.
var discoveryCommands = map[string]bool{
	"sentinel|get-master-addr-by-name": true, "sentinel|master": true, "sentinel|masters": true, "sentinel|replicas": true,
	"sentinel|slaves": true, "sentinel|sentinels": true, "sentinel|myid": true,
}

// isDiscovery reports whether a command is exempt from ACL checks for that reason. So are INFO and ROLE when the node
// answers as a Sentinel, because they reveal nothing about the data then.
func (c *conn) isDiscovery(spec *command.Spec) bool {
	return discoveryCommands[spec.Name] || spec.Name == "info" && c.AnswersAsSentinel() || spec.Name == "role" && c.Sentinel
}

// logPendingDenial adds the current command to the ACL log if it was denied.
func (c *conn) logPendingDenial() {
	if c.Denial.Reason != acl.Allowed {
		c.logDenial(c.Denial, c.Account.User.Name, c.ACLContext())
		c.Denial = acl.Denial{}
	}
}

func (c *conn) logDenial(why acl.Denial, user, context string) {
	now := c.srv.now()
	client := strings.TrimSuffix(string(c.appendInfo(nil, now)), "\n")
	c.srv.users.log.Add(why, user, context, client, now, int(c.srv.cfg.Int("acllog-max-len")))
}

// revokedReasons are the reasons that EXEC gives for a command whose permission was revoked after it was queued.
var revokedReasons = [...]string{
	acl.ByCommand: "no permission to execute the command or subcommand",
	acl.ByKey:     "no permission to touch the specified keys",
	acl.ByChannel: "no permission to access one of the channels used as arguments",
}

// checkQueuedACL checks a queued command again at EXEC. It returns the error that replaces its reply, or "".
func (c *conn) checkQueuedACL(q *transaction.Call) string {
	if c.Rights == nil {
		return ""
	}
	d := c.Rights.Check(q.Spec, q.Args)
	if d.Reason == acl.Allowed {
		return ""
	}
	c.logDenial(d, c.Account.User.Name, "multi")
	return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + revokedReasons[d.Reason]
}

// txnForLog applies argsForLog to each call of a transaction.
func (c *conn) txnForLog(calls []command.Call) []command.Call {
	if c.Rights == nil && c.srv.renames == nil {
		return calls
	}
	out := make([]command.Call, len(calls))
	for i, call := range calls {
		out[i] = call
		if call.Spec != nil {
			out[i].Args = c.argsForLog(call.Spec, call.Args)
		}
	}
	return out
}

// dummyUser stands in for an unknown user, so that a wrong name takes as long as a wrong password.
var dummyUser = acl.New("", acl.Defaults{})

// credentials returns the account for a name and password, or nil. Its running time does not depend on the password.
func (c *conn) credentials(user, pass []byte) (*auth.Accounts, *auth.Account) {
	accounts := c.srv.users.current.Load()
	a, u := accounts.ByName[string(user)], dummyUser
	if a != nil {
		u = a.User
	}
	if !u.Authenticate(pass, c.srv.cfg.String("requirepass")) {
		return nil, nil
	}
	return accounts, a
}

// login authenticates the connection. A failure is recorded in the ACL log, and its reply is delayed.
func (c *conn) login(name, user, pass []byte) bool {
	if accounts, a := c.credentials(user, pass); a != nil {
		c.SetUser(accounts, a, true)
		return true
	}
	c.logDenial(acl.Denial{Reason: acl.ByPassword, Object: string(name)}, string(user), c.ACLContext())
	c.delayFailure()
	return false
}

// authenticateByCertificate implements tls-auth-clients-user. If the certificate names no enabled user, the connection
// keeps the default user.
func (c *conn) authenticateByCertificate() {
	t, ok := c.nc.(*tls.Conn)
	if !ok || c.srv.cfg.String("tls-auth-clients-user") == "off" {
		return
	}
	chains := t.ConnectionState().VerifiedChains
	if len(chains) == 0 {
		return
	}
	accounts := c.srv.users.current.Load()
	if a := accounts.ByName[chains[0][0].Subject.CommonName]; a != nil && a.User.On {
		c.SetUser(accounts, a, true)
	}
}

// delayFailure delays the reply to a wrong password. AUTH runs on its own goroutine, so no event loop is held up.
func (c *conn) delayFailure() {
	host, _, _ := net.SplitHostPort(c.Addr.String())
	wait, toLog := c.srv.users.throttle.Failed(host, c.srv.now())
	if toLog > 0 {
		c.srv.log.Warn("authentication failures", "from", host, "failures", toLog)
	}
	tick.Sleep(c.Ctx, wait)
}
