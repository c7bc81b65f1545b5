package users

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Check returns the error for a command that the user may not run, or "". It notes the reason in s.Denial.
func (r *Registry) Check(s *session.Session, spec *command.Spec, args [][]byte) string {
	if s.Rights == nil || isDiscovery(s, spec) || r.isNodeCall(s, spec, args) {
		return ""
	}
	s.Denial = Denial(&s.Access, s.Txn.Database(s.DB), spec, args)
	switch s.Denial.Reason {
	case acl.ByCommand:
		return "NOPERM this user has no permissions to run the '" + spec.Name + "' command"
	case acl.ByKey:
		return "NOPERM this user has no permissions to access one of the keys used as arguments"
	case acl.ByChannel:
		return "NOPERM this user has no permissions to access one of the channels used as arguments"
	case acl.ByDatabase:
		return "NOPERM No permissions to access database"
	}
	return ""
}

// discoveryCommands are the commands that clients use to find the leader. Every authenticated user may run them: a real
// Sentinel has its own ACL, so an application's user with -@dangerous expects them to work. Nor must a
// proxy in front of that application need another ACL.
var discoveryCommands = map[string]bool{
	"sentinel|get-master-addr-by-name": true, "sentinel|master": true, "sentinel|masters": true,
	"sentinel|replicas": true, "sentinel|slaves": true, "sentinel|sentinels": true, "sentinel|myid": true,
	"redoubt|link": true,
}

// isDiscovery reports whether a command is exempt from ACL checks for that reason. So are INFO and ROLE when the node
// answers as a Sentinel, because they reveal nothing about the data then.
func isDiscovery(s *session.Session, spec *command.Spec) bool {
	return discoveryCommands[spec.Name] || spec.Name == "info" && s.AnswersAsSentinel() ||
		spec.Name == "role" && s.Sentinel()
}

// A Redis replica logs in as masteruser and needs +psync, +replconf and +ping. A node that cannot prove masterauth logs
// in the same way, but sends other commands, so for its user +psync includes those. Other users with +psync, such as a
// backup tool's, get nothing.

var psyncCall = [][]byte{[]byte("psync"), []byte("?"), []byte("-1")}

// nodeOperations are those of REDOUBT ADMIN that nodes send.
var nodeOperations = []string{"join", "remove", "call-member"}

// IsSentByNodes reports whether a call is one that nodes send to each other's client ports.
func IsSentByNodes(spec *command.Spec, args [][]byte) bool {
	return spec.Name == "redoubt|status" && len(args) == 2 ||
		spec.Name == "redoubt|admin" && len(args) == 4 && slices.Contains(nodeOperations, string(args[2]))
}

// isNodeCall reports whether a call is one that nodes send to each other, and comes from their user.
func (r *Registry) isNodeCall(s *session.Session, spec *command.Spec, args [][]byte) bool {
	if !IsSentByNodes(spec, args) || s.InProcess {
		return false
	}
	u, secret := s.Account.User, r.cfg.String("masterauth")
	ofNodes := u.Name == r.cfg.String("masteruser") || secret != "" && slices.Contains(u.Passwords, acl.Hash(secret))
	psync := r.table.Lookup(psyncCall)
	return ofNodes && psync != nil && s.Rights.Check(psync, psyncCall).Reason == acl.Allowed
}

// revokedReasons are the reasons that EXEC gives for a command whose permission was revoked after it was queued.
var revokedReasons = [...]string{
	acl.ByCommand:  "no permission to execute the command or subcommand",
	acl.ByKey:      "no permission to touch the specified keys",
	acl.ByChannel:  "no permission to access one of the channels used as arguments",
	acl.ByDatabase: "no permission to access the database",
}

// RevokedText returns the error that replaces the reply to a queued command which is denied at EXEC.
func RevokedText(d acl.Denial) string {
	return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + revokedReasons[d.Reason]
}

// ArgsForLog returns the arguments to write to the log. Scripts, SORT, search, filters of time series and the readers
// of feeds carry their user, because the state machine has to check what they access.
func (r *Registry) ArgsForLog(s *session.Session, spec *command.Spec, args [][]byte) [][]byte {
	if user := r.FeedWaiter(s, spec, args); user != "" {
		return acl.As(user, args)
	}
	if s.Rights == nil && r.renames == nil {
		return args
	}
	if user := r.Caller(s, spec.RunsScript()); user != "" && IsCheckedInLog(spec, args) {
		return acl.As(user, args)
	}
	return args
}

// IsCheckedInLog reports whether the state machine checks what a call accesses.
func IsCheckedInLog(spec *command.Spec, args [][]byte) bool {
	findsKeys := len(spec.Keys) == 0 && (spec.Module == command.SearchModule || spec.Module == seriesinfo.Module)
	return spec.RunsScript() || spec.Name == "sort" || findsKeys || spec.Group == "stream" && changefeed.Mentioned(args)
}

// TxnForLog applies ArgsForLog to each call of a transaction.
func (r *Registry) TxnForLog(s *session.Session, calls []command.Call) []command.Call {
	if s.Rights == nil && r.renames == nil {
		return calls
	}
	out := make([]command.Call, len(calls))
	for i, call := range calls {
		out[i] = call
		if call.Spec != nil {
			out[i].Args = r.ArgsForLog(s, call.Spec, call.Args)
		}
	}
	return out
}

// Caller returns the identity that the state machine checks a call against: the user, minus renamed commands for
// scripts. It returns "" if nothing is restricted.
func (r *Registry) Caller(s *session.Session, scripts bool) string {
	switch {
	case scripts && r.renames != nil:
		return acl.Restrict(s.Account.User.Name, r.renames.Rules)
	case s.Rights != nil:
		return s.Account.User.Name
	}
	return ""
}

// ScriptMayCall reports whether a client's scripts may call one of the node's commands.
func (r *Registry) ScriptMayCall(s *session.Session, spec *command.Spec, args [][]byte) bool {
	if renames := r.renames; renames != nil && renames.Hidden[cmp.Or(spec.Parent, spec).Name] {
		return false
	}
	return s.Rights == nil || s.Rights.CheckIn(s.DB, spec, args).Reason == acl.Allowed
}

// Revoked reports whether the users have changed so that a client may no longer run the command in which it waits.
func (r *Registry) Revoked(s *session.Session, spec *command.Spec, args [][]byte) bool {
	accounts := r.Accounts()
	if accounts == s.Accounts || !r.Refresh(s, accounts) || s.Rights == nil {
		return false
	}
	return s.Rights.CheckIn(s.DB, spec, args).Reason != acl.Allowed
}
