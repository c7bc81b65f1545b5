package aclcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func (e Env) setUser(w *wire.Writer, args [][]byte) {
	name := string(args[2])
	if !acl.ValidName(name) {
		w.Error("ERR Usernames can't contain spaces or null characters")
		return
	}
	if !e.prepare(w, "setuser") {
		return
	}
	rules, err := acl.Merge(commands.Strings(args[3:]))
	d, u := e.Users.Defaults(), (*acl.User)(nil)
	if err == nil {
		u, rules, err = e.applyRules(name, rules, d)
	}
	switch {
	case err != nil:
		w.Error("ERR " + err.Error())
		return
	case !e.Users.IsAdministrator(u) && e.Users.RemovesLastAdmin(name):
		w.Error(users.ErrLastAdmin)
		return
	}
	errText, index := e.propose(w, acl.SetCall(name, d, rules))
	if errText == "" && index != 0 && e.Users.Accounts().Users.Changed < index {
		errText = "ERR the user was changed concurrently, and these rules no longer apply"
	}
	e.replyChange(w, errText, func() { w.Simple("OK") })
}

// prepare reports whether the client may change a user now, and replies if not.
func (e Env) prepare(w *wire.Writer, subcommand string) bool {
	errText := e.Users.PrepareChange(e.Session, "acl", subcommand)
	if errText == "" {
		errText = e.Users.Seed(e.Serving)
	}
	if errText != "" {
		w.Error(e.Client.Failure(errText))
	}
	return errText == ""
}

// propose logs a change of the users. At the standalone port it is a write like any other. index is 0 if the first
// shard has decided on the change.
func (e Env) propose(w *wire.Writer, calls ...[][]byte) (errText string, index uint64) {
	var at callnotes.Position
	if e.Session.Standalone() {
		errText, at = e.Users.ProposeBy(e.Session.Ctx, e.Client.Propose, calls...)
	} else {
		errText, at = e.Users.Propose(e.Session.Ctx, calls...)
	}
	w.Notes().Logged(at)
	if at.Shard != "" {
		return errText, 0
	}
	return errText, at.Index
}

// applyRules applies rules to a copy of a user, as the log will, and returns the result and the rules to propose. If
// the default user goes by this node's own requirepass, a password rule refers to that password, so its hash is
// proposed first.
func (e Env) applyRules(name string, rules []string, d acl.Defaults) (*acl.User, []string, error) {
	accounts, state := e.Users.Accounts(), e.Users.State()
	u := cmp.Or(accounts.Users.Get(name), acl.New(name, d))
	_, isKept := state.Kept(keptsettings.Password)
	if own := accounts.RequirePass; !isKept && u.NodePass && own != "" && slices.ContainsFunc(rules, acl.IsPasswordRule) {
		rules = append([]string{"#" + own}, rules...)
	}
	u, effective := acl.Prepare(u, rules, state, e.Sharded())
	u, err := u.With(effective, d)
	return u, rules, err
}

// replyChange replies to an ACL change, after applying it to the open connections.
func (e Env) replyChange(w *wire.Writer, errText string, reply func()) {
	if errText != "" {
		w.Error(e.Client.Failure(errText))
		return
	}
	e.Client.EnforceACL()
	reply()
}

func (e Env) delUser(w *wire.Writer, args [][]byte) {
	if !e.prepare(w, "deluser") {
		return
	}
	accounts, names := e.Users.Accounts(), []string{}
	for _, a := range args[2:] {
		name := string(a)
		if name == acl.DefaultName {
			w.Error("ERR The 'default' user cannot be removed")
			return
		}
		if accounts.Users.Get(name) != nil {
			names = append(names, name)
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	errText := ""
	switch {
	case e.Users.RemovesLastAdmin(names...):
		errText = users.ErrLastAdmin
	case len(names) > 0:
		errText, _ = e.propose(w, acl.DeleteCall(names...))
	}
	e.replyChange(w, errText, func() { w.Int(int64(len(names))) })
}

const errNoACLFile = "ERR This Redis instance is not configured to use an ACL file. " +
	"It needs none: the cluster keeps its users."

// load replaces the users of the whole cluster. As in Redis 7.0, only the default user's connections stay open.
func (e Env) load(w *wire.Writer, _ [][]byte) {
	file := e.Config.String("aclfile")
	if file == "" {
		w.Error(errNoACLFile)
		return
	}
	loaded, err := auth.ReadUsers(file, e.Users.Defaults())
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	if !slices.ContainsFunc(loaded.All(), e.Users.IsAdministrator) {
		e.Log.Warn("the ACL file has no administrator; create one with redoubt reset-admin", "file", file)
	}
	errText := e.Users.PrepareChange(e.Session, "acl", "load")
	if errText == "" {
		_ = e.Users.Seed(e.Serving) // The file replaces all users, so the nodes need not agree.
		errText, _ = e.propose(w, loaded.Calls(e.Users.Accounts().Users)...)
	}
	if errText == "" {
		e.Users.OnFile(loaded)
	}
	e.replyChange(w, errText, func() { w.Simple("OK") })
}

func (e Env) save(w *wire.Writer, _ [][]byte) {
	file := e.Config.String("aclfile")
	if file == "" {
		w.Error(errNoACLFile)
		return
	}
	if err := config.ReplaceFile(file, []byte(strings.Join(e.Users.Lines(), "\n")+"\n")); err != nil {
		e.Log.Warn("ACL SAVE failed", "file", file, "err", err)
		w.Error("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
		return
	}
	if saved, err := auth.ReadUsers(file, e.Users.Defaults()); err == nil {
		e.Users.OnFile(saved)
	}
	w.Simple("OK")
}
