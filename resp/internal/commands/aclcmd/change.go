package aclcmd

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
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
	e.Users.Seed(e.Serving)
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
	if errText == "" && e.Users.Accounts().Users.Changed < index {
		errText = "ERR the user was changed concurrently, and these rules no longer apply"
	}
	e.replyChange(w, errText, func() { w.Simple("OK") })
}

// propose logs a change of the users. At the standalone port it is a write like any other.
func (e Env) propose(w *wire.Writer, calls ...[][]byte) (errText string, index uint64) {
	var at callnotes.Position
	if e.Session.Standalone() {
		errText, at = e.Users.ProposeBy(e.Client.Propose, calls...)
	} else {
		errText, at = e.Users.Propose(e.Session.Ctx, calls...)
	}
	w.Notes().Logged(at)
	return errText, at.Index
}

// applyRules applies rules to a copy of a user, and returns the result and the rules to propose. If the default user
// still uses requirepass, a password rule refers to that password, so its hash is proposed first.
func (e Env) applyRules(name string, rules []string, d acl.Defaults) (*acl.User, []string, error) {
	u, pass := acl.New(name, d), e.Config.String("requirepass")
	if a := e.Users.Accounts().ByName[name]; a != nil {
		u = a.User
	}
	if u.NodePass && pass != "" && slices.ContainsFunc(rules, acl.IsPasswordRule) {
		u = u.ForNode(pass)
		rules = append([]string{"#" + acl.Hash(pass)}, rules...)
	}
	u, err := u.With(rules, d)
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
	e.Users.Seed(e.Serving)
	accounts, names := e.Users.Accounts(), []string{}
	for _, a := range args[2:] {
		name := string(a)
		if name == acl.DefaultName {
			w.Error("ERR The 'default' user cannot be removed")
			return
		}
		if accounts.ByName[name] != nil {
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
	e.Users.Seed(e.Serving)
	errText, _ := e.propose(w, loaded.Calls(e.Users.Accounts().Users)...)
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
