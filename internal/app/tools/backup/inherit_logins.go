package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

// The new cluster's nodes, proxies and operator log in with passwords that the old cluster may never have had. So each
// user gets its old rights and passwords, but keeps its present passwords too, and no user becomes more open.

// ProxyUser is the user of the proxies in a cluster of "redoubt init". Each folder of init has its own password for it.
const ProxyUser = "proxy"

// login says how a user of the cluster logs in. The zero value is a user that does not exist.
type login struct {
	exists, on, noPass bool
	passwords          []string // hashes
}

func (l login) isOpen() bool { return l.on && l.noPass }

func readLogin(ctx context.Context, shard *clusterclient.Admin, user string) (login, error) {
	reply, err := shard.DoAtLeader(ctx, "ACL", "GETUSER", user)
	return parseLogin(reply), err
}

// parseLogin reads a reply to ACL GETUSER.
func parseLogin(reply respclient.Value) (l login) {
	for pair := range slices.Chunk(reply.Elems, 2) {
		switch values := pair[len(pair)-1].Strings(); pair[0].Str {
		case "flags":
			l.exists, l.on, l.noPass = true, slices.Contains(values, "on"), slices.Contains(values, "nopass")
		case "passwords":
			l.passwords = values
		}
	}
	return l
}

// loginPlan has the changes of one shard.
type loginPlan struct {
	shard    *clusterclient.Shard
	commands [][]string
	// sender is the user who runs the restore, and nodeUser the one as whom the nodes log in, or "".
	sender, nodeUser string
	// endsLogin is set if the sender may be unable to go on afterwards. closes is set if the shard lets anyone in now,
	// and will not. hasLeftover is set if an interrupted run has left restoreUser.
	endsLogin, closes, hasLeftover bool
}

// oldDefault returns the default user of the backup, with requirepass as its password. Without a requirepass in the
// backup that user is open, so that the cluster keeps its own passwords.
func (h *Inheritance) oldDefault() *acl.User {
	u := acl.Default()
	if i := slices.IndexFunc(h.users, func(u *acl.User) bool { return u.Name == acl.DefaultName }); i >= 0 {
		u = h.users[i]
	}
	return u.Resolved(h.oldPassword())
}

func (h *Inheritance) oldPassword() string { return *cmp.Or(h.config.Password, new("")) }

func (h *Inheritance) planLogins(ctx context.Context, s *clusterclient.Shard) (*loginPlan, error) {
	p := &loginPlan{shard: s, sender: cmp.Or(s.Admin.Options.User, acl.DefaultName)}
	if len(h.users) == 0 && h.oldPassword() == "" {
		return p, nil
	}
	names, err := s.Admin.DoAtLeader(ctx, "ACL", "USERS")
	if err != nil {
		return nil, err
	}
	present := names.Strings()
	p.hasLeftover = slices.Contains(present, restoreUser)
	setting, _ := s.Admin.DoAtLeader(ctx, "CONFIG", "GET", "masteruser") // CONFIG may be renamed.
	p.nodeUser = setting.Fields()["masteruser"]
	users := slices.DeleteFunc(slices.Clone(h.users), func(u *acl.User) bool {
		return u.Name == acl.DefaultName || u.Name == restoreUser
	})
	if len(h.users) > 0 {
		h.notef("The cluster gets the %s of the backup", terminal.Count(len(users)+1, "user"))
	}
	for _, u := range append(users, h.oldDefault()) {
		var now login
		if slices.Contains(present, u.Name) {
			if now, err = readLogin(ctx, s.Admin, u.Name); err != nil {
				return nil, err
			}
		}
		if stays, err := p.mustStay(u, now); err != nil {
			return nil, err
		} else if stays {
			h.notef("The user %q stays as the cluster has it, because the old rules would lock out whoever uses it now", u.Name)
		} else {
			h.planUser(ctx, p, u, now)
		}
	}
	return p, nil
}

// mustStay reports whether the old rules of a user would lock out the operator, the nodes or the proxies.
func (p *loginPlan) mustStay(old *acl.User, now login) (bool, error) {
	switch {
	case !now.on, now.noPass && old.Name == acl.DefaultName: // Otherwise the data would be served to anyone.
		return false, nil
	case old.Name == p.nodeUser && !mayRun(old, "psync", "?", "-1"):
		return true, nil
	case old.Name != p.sender && old.Name != p.nodeUser && old.Name != ProxyUser:
		return false, nil
	case !old.On, now.noPass && !old.NoPass && old.Name != p.sender:
		return true, nil
	case old.Name != p.sender, mayRun(old, "acl", "setuser", old.Name):
		return false, nil
	case old.NoPass:
		return true, nil
	case slices.Contains(old.Passwords, acl.Hash(p.shard.Admin.Options.Password)): // This login had no more rights then.
		return false, nil
	}
	// To keep the present rights would give them to the old passwords too.
	return false, errors.New("you are logged in as " + old.Name + ", who was no administrator in the backup, and would " +
		`lose your rights: create an administrator of another name with "redoubt cluster acl setuser", and use --user`)
}

func (h *Inheritance) planUser(ctx context.Context, p *loginPlan, old *acl.User, now login) {
	u := *old
	if old.NoPass && now.exists && !now.noPass {
		u.NoPass, u.On = false, old.On && now.on
	}
	further := slices.DeleteFunc(slices.Clone(now.passwords), func(hash string) bool { return slices.Contains(old.Passwords, hash) })
	u.Passwords = slices.Concat(old.Passwords, further)
	if len(further) > 0 && len(old.Passwords) > 0 {
		h.notef("The user %q has the passwords of the backup, and keeps its present ones too", u.Name)
	}
	if u.Name == p.sender {
		p.endsLogin = now.noPass && !u.Accepts("") || !aclCommands().Compile(&u).Unrestricted()
	}
	// A default user whose passwords are left alone goes on following requirepass.
	setsPasswords := u.NoPass != now.noPass || len(u.Passwords) != len(now.passwords)
	if u.Name == acl.DefaultName {
		if p.closes = now.isOpen() && !u.Accepts(""); p.closes {
			h.notef("From the switch on, the cluster needs a login as the old one did, also from proxies and from nodes that join")
		}
		if now.noPass && len(u.Passwords) > 0 && h.oldPassword() != "" && keepsPassword(ctx, p.shard.Admin) {
			p.commands = append(p.commands, []string{"CONFIG", "SET", config.ClusterPasswordName, h.oldPassword()})
			setsPasswords = !slices.Equal(u.Passwords, []string{h.oldPassword()})
		}
	}
	switch {
	case len(h.users) > 0:
		p.commands = append(p.commands, SetUser(&u, setsPasswords))
	case setsPasswords: // The backup has only requirepass, which says nothing of rights.
		words := []string{"ACL", "SETUSER", u.Name}
		for _, hash := range u.Passwords {
			words = append(words, "#"+hash)
		}
		p.commands = append(p.commands, words)
	}
}

func keepsPassword(ctx context.Context, shard *clusterclient.Admin) bool {
	view, err := readSettings(ctx, shard)
	return err == nil && view.State != nil && view.State.Always
}

// SetUser returns the command that gives a user exactly the rights of u, whatever it had before.
func SetUser(u *acl.User, withPasswords bool) []string {
	words, rules := []string{"ACL", "SETUSER", u.Name, "resetkeys", "resetchannels", "-@all", "clearselectors"}, *u
	if withPasswords {
		words = append(words, "resetpass")
	} else {
		rules.NoPass, rules.NodePass, rules.Passwords = false, false, nil
	}
	return append(words, rules.Rules()...)
}

var (
	commandTable = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })
	aclCommands  = sync.OnceValue(func() *acl.Commands { return acl.NewCommands(commandTable()) })
)

func mayRun(u *acl.User, words ...string) bool {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return aclCommands().Compile(u).Check(commandTable().Lookup(args), args).Reason == acl.Allowed
}

func (p *loginPlan) run(ctx context.Context, words ...string) error {
	if _, err := p.shard.Admin.DoAtLeader(ctx, words...); err != nil {
		return p.shard.Wrap(fmt.Errorf("%s %s %.100s: %w", words[0], words[1], words[2], err))
	}
	return nil
}
