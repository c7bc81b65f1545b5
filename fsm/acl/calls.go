package acl

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These internal commands appear only in the log. Clients cannot send them, because their command table lacks them.
//
//	as USER COMMAND...                               a call by a restricted user
//	setuser NAME allchannels|resetchannels RULE...   ACL SETUSER, with the proposing node's acl-pubsub-default
//	deluser NAME...                                  ACL DELUSER
const (
	callAs     = "as"
	CallSet    = "setuser"
	CallDelete = "deluser"

	allChannels   = "allchannels"
	resetChannels = "resetchannels"
)

// As prefixes a call's arguments with the name of its user.
func As(user string, args [][]byte) [][]byte {
	return append([][]byte{[]byte(callAs), []byte(user)}, args...)
}

// Restrict appends restricting rules such as " -flushall -config" to a user name, for As and command.ReadOptions. This
// is unambiguous because names contain no spaces.
func Restrict(user, rules string) string { return user + rules }

// Resolve returns the user for a name that may carry appended restrictions, and whether it does. The user is nil if it
// has been deleted.
func (u *Users) Resolve(name string) (user *User, restricted bool) {
	name, rules, restricted := strings.Cut(name, " ")
	if user = u.Get(name); user == nil || !restricted {
		return user, restricted
	}
	own := *user
	own.Selectors = slices.Clone(user.Selectors)
	for _, rule := range unicode15.Fields(rules) {
		for i := range own.Selectors {
			_ = own.Selectors[i].apply(rule, nil) // an invalid rule restricts nothing
		}
	}
	return &own, true
}

// CutUser removes the prefix that As added, and any answers before it. A call without a user is unrestricted.
func CutUser(args [][]byte) (user []byte, call [][]byte, named bool) {
	_, args = command.CutAnswers(args)
	if len(args) < 3 || string(args[0]) != callAs {
		return nil, args, false
	}
	return args[1], args[2:], true
}

// SetCall returns the call that creates or changes a user. The rules must have passed through Merge. Passwords are
// hashed, so that they never reach the log in plain text.
func SetCall(name string, d Defaults, rules []string) [][]byte {
	word := resetChannels
	if d.Channels {
		word = allChannels
	}
	args := [][]byte{[]byte(CallSet), []byte(name), []byte(word)}
	for _, r := range rules {
		args = append(args, []byte(Hashed(r)))
	}
	return args
}

// ReadSetCall decodes the result of SetCall.
func ReadSetCall(args [][]byte) (name string, d Defaults, rules []string) {
	for _, a := range args[3:] {
		rules = append(rules, string(a))
	}
	return string(args[1]), Defaults{Channels: string(args[2]) == allChannels}, rules
}

// DeleteCall returns the call that deletes users.
func DeleteCall(names ...string) [][]byte {
	args := [][]byte{[]byte(CallDelete)}
	for _, n := range names {
		args = append(args, []byte(n))
	}
	return args
}

// LevelError returns the error for rules that some nodes of a cluster at the given level do not know, or "".
func LevelError(level uint32, rules []string) string {
	switch {
	case level < release.LevelSeries && slices.ContainsFunc(rules, namesSeriesCategory): // in the words of 0.5.0
		rule := rules[slices.IndexFunc(rules, namesSeriesCategory)]
		return "ERR Error in ACL SETUSER modifier '" + rule + "': " + errUnknown.Error()
	case level < release.LevelSketches && slices.ContainsFunc(rules, namesSketchCategory):
		return "ERR the categories cuckoo, cms, topk and tdigest exist once all nodes are upgraded"
	case level < release.LevelDocuments && slices.ContainsFunc(rules, NamesModuleCategory):
		return "ERR the categories of JSON, search and Bloom filters exist once all nodes are upgraded"
	case level < release.LevelRedis8 && slices.ContainsFunc(rules, NamesDatabases):
		return "ERR the rules for databases exist once all nodes are upgraded"
	}
	return ""
}
