package fsm

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// logTable holds the internal commands that appear in the log but that no client can send. See acl.SetCall.
var logTable = command.NewTable()

func init() {
	for _, c := range []engine.Command{
		{Spec: command.Spec{Name: acl.CallSet, Arity: -3, Flags: command.NoScript}, Run: execSetUser},
		{Spec: command.Spec{Name: acl.CallDelete, Arity: -2, Flags: command.NoScript}, Run: execDelUser},
		script.CacheCommand, links.OpenCommand, links.SettleCommand,
	} {
		logTable.Add(engine.Bind(&c))
	}
}

func execSetUser(tx *engine.Tx, c *command.Call, r command.Reply) {
	all := machineOf(tx).users.All
	name, d, rules := acl.ReadSetCall(c.Args)
	u := all.Get(name)
	if !acl.ValidName(name) {
		r.Error(command.ErrSyntax) // package resp rejects this before it is proposed
		return
	}
	if text := acl.LevelError(tx.State.Level, rules); text != "" {
		r.Error(text)
		return
	}
	if u == nil {
		u = acl.New(name, d)
		u.CreatedIndex = tx.State.Index
	}
	u, err := machineOf(tx).applyRules(u, rules, d)
	if err == nil {
		all, err = all.With(u)
	}
	if err != nil {
		r.Error("ERR " + err.Error())
		return
	}
	machineOf(tx).changeUsers(all, name)
	r.Simple("OK")
}

// applyRules is User.With for the log.
func (m *machine) applyRules(u *acl.User, rules []string, d acl.Defaults) (*acl.User, error) {
	if m.cluster.Level < release.LevelOneConfiguration {
		return u.With(rules, d)
	}
	// Tools and cluster clients send one command to every shard, and each shard passes it on to all.
	repeats := m.core.Slots != nil
	u, rules = acl.Prepare(u, rules, m.cluster.settings, repeats)
	u, err := u.With(rules, d)
	if err == nil && repeats {
		u = u.WithoutEqualSelectors()
	}
	return u, err
}

func execDelUser(tx *engine.Tx, c *command.Call, r command.Reply) {
	names := make(map[string]bool, len(c.Args))
	for _, name := range c.Args[1:] {
		names[string(name)] = true
	}
	rest, removed := machineOf(tx).users.All.WithoutAll(names)
	if len(removed) > 0 {
		machineOf(tx).changeUsers(rest, removed...)
	}
	r.Int(int64(len(removed)))
}

func (m *machine) changeUsers(all *acl.Users, names ...string) {
	all.Changed = m.core.Index
	before, settings := m.users.All, m.cluster.settings
	for _, name := range names {
		m.users.Update(all, name)
		m.retirePasswords(name, m.passwordsOf(before.Get(name)))
	}
	if m.cluster.settings != settings {
		m.notifySettings()
	}
	m.notifyUsers()
	m.recheckFeedReaders()
}

// passwordsOf returns the hashes of a user's passwords. u may be nil.
func (m *machine) passwordsOf(u *acl.User) []string {
	if u == nil {
		return nil
	}
	password, _ := m.cluster.settings.Kept(keptsettings.Password)
	return u.Resolved(password.Text).Passwords
}

// retirePasswords records which of its former passwords a user has lost.
func (m *machine) retirePasswords(name string, former []string) {
	if m.cluster.Level >= release.LevelOneConfiguration {
		m.cluster.settings = m.cluster.settings.NotePasswords(name, former, m.passwordsOf(m.users.All.Get(name)), m.core.Index)
	}
}

// OnUsers sets the listener for ACL users, replacing any previous one. It is called immediately, and then on the
// applying goroutine after every change, before that change is acknowledged. It must not block or call the machine.
func (m *machine) OnUsers(listen func(*acl.Users)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners.users = listen
	m.notifyUsers()
}

// AppliedUsers returns the users as of the last applied change. It takes no lock.
func (m *machine) AppliedUsers() *acl.Users { return cmp.Or(m.agreed.users.Load(), initialUsers) }

var initialUsers = acl.NewUsers()

func (m *machine) notifyUsers() {
	m.agreed.users.Store(m.users.All)
	if m.listeners.users != nil {
		m.listeners.users(m.users.All)
	}
}
