package fsm

import (
	"encoding/binary"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// users holds the replicated ACL users. Permissions are checked when a client's command arrives. The state machine only
// checks commands called by scripts, and SORT, which reads keys that its arguments do not name (docs/adr/0026).
type users struct {
	all *acl.Users
	// permissions caches the compiled permissions of restricted users. Unrestricted users have no entry.
	permissions map[string]*acl.Permissions
}

func newUsers() users { return users{all: acl.NewUsers(), permissions: map[string]*acl.Permissions{}} }

// userCommands are the commands that the state machine checks: its own and those that only scripts can call.
var userCommands = sync.OnceValue(func() *acl.Commands { return acl.NewCommands(engine.Table, script.ConnectionTable) })

var noPermissions = sync.OnceValue(func() *acl.Permissions { return userCommands().Compile(acl.New("", acl.Defaults{})) })

// update installs a new user list and recompiles the permissions of the user that changed.
func (u *users) update(all *acl.Users, changed string) {
	u.all = all
	delete(u.permissions, changed)
	if one := all.Get(changed); one != nil {
		if r := userCommands().Compile(one); !r.Unrestricted() {
			u.permissions[changed] = r
		}
	}
}

// permissionsOf returns the rights of a call's user; nil stands for all rights. A deleted user has none.
func (u *users) permissionsOf(name string) *acl.Permissions {
	switch user, less := u.all.Resolve(name); {
	case user == nil:
		return noPermissions()
	case less:
		return userCommands().Compile(user)
	}
	return u.permissions[name]
}

// logTable holds the internal commands that appear in the log but that no client can send. See acl.SetCall.
var logTable = command.NewTable()

func init() {
	for _, c := range []engine.Command{
		{Spec: command.Spec{Name: acl.CallSet, Arity: -3, Flags: command.NoScript}, Run: execSetUser},
		{Spec: command.Spec{Name: acl.CallDelete, Arity: -2, Flags: command.NoScript}, Run: execDelUser},
		script.CacheCommand,
	} {
		logTable.Add(engine.Bind(&c))
	}
}

func execSetUser(tx *engine.Tx, c *command.Call, r command.Reply) {
	all := machineOf(tx).users.all
	name, d, rules := acl.ReadSetCall(c.Args)
	u := all.Get(name)
	if !acl.ValidName(name) {
		r.Error(command.ErrSyntax) // package resp rejects this before it is proposed
		return
	}
	if u == nil {
		u = acl.New(name, d)
		u.CreatedIndex = tx.State.Index
	}
	u, err := u.With(rules, d)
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

func execDelUser(tx *engine.Tx, c *command.Call, r command.Reply) {
	deleted := int64(0)
	for _, name := range c.Args[1:] {
		if rest, was := machineOf(tx).users.all.Without(string(name)); was {
			machineOf(tx).changeUsers(rest, string(name))
			deleted++
		}
	}
	r.Int(deleted)
}

func (m *Machine) changeUsers(all *acl.Users, name string) {
	all.Changed = m.core.Index
	m.users.update(all, name)
	m.notifyUsers()
}

// OnUsers sets the listener for ACL users, replacing any previous one. It is called immediately, and then on the
// applying goroutine after every change, before that change is acknowledged. It must not block or call the machine.
func (m *Machine) OnUsers(listen func(*acl.Users)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listenUsers = listen
	m.notifyUsers()
}

func (m *Machine) notifyUsers() {
	if m.listenUsers != nil {
		m.listenUsers(m.users.all)
	}
}

func (s *Snapshot) writeUsers(w *rdb.Writer) {
	if s.users.Untouched() {
		return
	}
	a := newAux(w, fieldUsers)
	for _, u := range s.users.All() {
		a.buf = appendUser(a.buf, u, s.users.Changed)
		a.flushIfFull()
	}
	a.flush()
}

// appendUser encodes one user for the redoubt-users field.
func appendUser(dst []byte, u *acl.User, changed uint64) []byte {
	rules := u.Rules()
	dst = binary.AppendUvarint(store.AppendString(dst, u.Name), u.CreatedIndex)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, changed), uint64(len(rules)))
	for _, rule := range rules {
		dst = store.AppendString(dst, rule)
	}
	return dst
}

// loadUsers loads a redoubt-users field.
func (l *loader) loadUsers(payload []byte) error {
	d := store.Decoder{Rest: payload}
	for len(d.Rest) > 0 {
		u := acl.New(string(d.Bytes()), acl.Defaults{})
		u.CreatedIndex = d.Uvarint()
		changed := d.Uvarint()
		var rules []string
		for range d.Count() {
			rules = append(rules, string(d.Bytes()))
		}
		u, err := u.With(rules, acl.Defaults{})
		if err != nil || d.Bad {
			return l.corrupt("users malformed")
		}
		all, err := l.s.users.all.With(u)
		if err != nil {
			return l.corrupt("users: %v", err)
		}
		all.Changed = changed
		l.s.users.update(all, u.Name)
	}
	return nil
}
