package nodesim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// In a guarded scenario the tuner and the operator change the password of the default user (docs/adr/0026). Each
// change is recorded like one of settings, and its password has its serial number. So no password is used twice.
//
// The nodes, the tools and all other clients log in as the user staff, which every file declares and nothing changes.

var passwordGroup = group{keptsettings.Password}

const (
	staffUser = "staff"
	staffLine = "user " + staffUser + " on >" + password + " ~* &* +@all"
	// foundingPassword is in the first files of all machines, unless the cluster begins open.
	foundingPassword = "founding"
)

func passwordOf(c *change) string { return fmt.Sprint("secret-", c.serial) }

// guard is what a guarded scenario adds to the ledger. world.mu guards it.
type guard struct {
	// founding is foundingPassword or "". It is set before the first node starts.
	founding   string
	intrusions int
}

// guard must be called before the first machine is added.
func (w *world) guard(seed uint64) {
	w.ledger.guard = &guard{founding: []string{"", foundingPassword}[seed%2]}
}

// guardLocked gives a new machine its passwords. The line is stale if the machine comes after the first change.
func (w *world) guardLocked(m *machine) {
	m.settings["masteruser"], m.settings["masterauth"] = staffUser, password
	w.writePasswordLocked(m, w.ledger.guard.founding)
}

// writePasswordLocked replaces the line of requirepass in a machine's file. "" deletes the line.
func (w *world) writePasswordLocked(m *machine, text string) {
	var pair []string
	if text != "" {
		pair = []string{keptsettings.Password, text}
	}
	w.editFileLocked(m, []string{keptsettings.Password}, pair...)
}

// login is how a client gets in. With the zero value it sends no AUTH.
type login struct{ user, password string }

// login returns that of all clients but the intruders.
func (w *world) login() login {
	if w.ledger.guard == nil {
		return login{}
	}
	return login{staffUser, password}
}

func (l login) options(through network.Network) clusterclient.Options {
	return clusterclient.Options{User: l.user, Password: l.password, Network: through}
}

// token returns the login in the form of the HTTP API, which always needs one.
func (l login) token() string {
	if l.user == "" {
		return cmp.Or(l.password, "any")
	}
	return l.user + ":" + l.password
}

// at logs in on the result of a dial. It closes a connection that is refused.
func (l login) at(c *respclient.Conn, err error) (*respclient.Conn, error) {
	if err != nil || l.password == "" {
		return c, err
	}
	if _, err = respclient.Check(c.Do(l.options(nil).AuthCommand(l.password)...)); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// passwordCommand returns a command that leaves the default user with one password.
type passwordCommand func(text string) []string

func byConfig(text string) []string { return []string{"CONFIG", "SET", keptsettings.Password, text} }
func byACL(text string) []string {
	return []string{"ACL", "SETUSER", "default", "resetpass", ">" + text}
}

// changeAccess is a round of the tuner, which changes the password or another user. a may be nil.
func (w *world) changeAccess(m *machine, a *proxied, shards []*shard, random *rand.Rand) {
	command := []passwordCommand{byConfig, byACL}[random.IntN(2)]
	switch way := random.IntN(4); {
	case way == 0:
		w.changeGuest(m, random)
	case way == 1 && a != nil:
		w.setPasswordThroughProxy(a, command, shards)
	case way == 2 && !w.isReplica(m): // CONFIG SET at a replica's main port is for that node alone.
		w.setPasswordAt(m, m.respAddr(), command, shards)
	default:
		w.setPasswordAt(m, m.standaloneAddr(), command, shards)
	}
}

func (w *world) isReplica(m *machine) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.settings["replicaof"] != ""
}

// changeGuest changes or deletes a user that nobody logs in as. checkPasswords compares the outcome between the nodes.
func (w *world) changeGuest(m *machine, random *rand.Rand) {
	name := fmt.Sprint("guest", random.IntN(3))
	args := []string{"ACL", "SETUSER", name, "reset", "on", fmt.Sprint(">", random.Uint32()), "~" + m.String(), "+get"}
	if random.IntN(3) == 0 {
		args = []string{"ACL", "DELUSER", name}
	}
	if c := w.dialKeeper(m, m.respAddr()); c != nil {
		defer c.Close()
		reply, err := c.Do(args...)
		w.notef("%s at %s: %s %v", args[:3], m, reply.Text(), err)
	}
}

// setPasswordAt changes the password of all shards at a port of one machine, and reports whether that was acknowledged.
func (w *world) setPasswordAt(m *machine, addr string, command passwordCommand, shards []*shard) bool {
	c := w.dialKeeper(m, addr)
	if c == nil {
		return false
	}
	defer c.Close()
	return w.setPassword(addr, command, shards, c.Do)
}

func (w *world) setPasswordThroughProxy(a *proxied, command passwordCommand, shards []*shard) bool {
	c := a.newConn()
	defer c.close()
	send := func(args ...string) (respclient.Value, error) { return c.do(args...), nil }
	return w.areKeeping(shards...) && w.setPassword("the proxy", command, shards, send)
}

func (w *world) setPassword(
	where string, command passwordCommand, shards []*shard, send func(...string) (respclient.Value, error),
) bool {
	parts := w.beginChange(passwordGroup, shards...)
	args := command(passwordOf(parts[0]))
	reply, err := send(args...)
	w.notef("%s at %s: %s %v", args, where, reply.Str, err)
	w.endChange(parts, reply, err)
	return err == nil && !reply.IsError()
}

// notePassword records that a node which is up to date shows a change. Nothing else tells when an edit takes effect.
func (w *world) notePassword(r reading, state *keptsettings.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.passwordChangesLocked(r.machine.shard) {
		if acl.HashOrNone(passwordOf(c)) != state.Values[keptsettings.Password].Text {
			continue
		}
		c.shown = true
		if c.refusal != "" {
			w.violatef("a password changed though refused: %s shows %s, despite %q", r.machine, c, c.refusal)
		}
		w.noteInEffectLocked(c, r.history)
	}
}

func (w *world) passwordChangesLocked(s *shard) []*change {
	isOther := func(c *change) bool { return c.shard != s || c.group != passwordGroup }
	return slices.DeleteFunc(slices.Clone(w.ledger.tuning.changes), isOther)
}

// replacedBy returns the passwords that a log which has a change must refuse, the newest last. "" stands for none.
//
// A change whose outcome is unknown may still take effect, so its password is not among them. Nor is one that was set
// in another history, since this log may never have retired it.
func (w *world) replacedBy(c *change) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	replaced := slices.Compact([]string{"", w.ledger.guard.founding})
	for _, earlier := range w.passwordChangesLocked(c.shard) {
		if earlier.history == c.history && earlier.inEffect.Before(c.sent) {
			replaced = append(replaced, passwordOf(earlier))
		}
	}
	return replaced
}

// checkPasswords requires that the members of a healthy cluster have the same users, and that a last change of the
// password holds at each of them, in place of all others.
func (w *world) checkPasswords() {
	if w.ledger.guard == nil {
		return
	}
	defer w.holdTuner()()
	if !w.healthy() || !w.areKeeping(w.shards...) {
		return
	}
	var differs string
	if !w.await(restartDelay, func() bool { differs = w.compareUsers(); return differs == "" }) {
		w.violatef("users differ: %s", differs)
	}
	w.intrudeEverywhere()
	last := w.rotate(w.shards[0])
	if last == "" {
		w.violatef("no change of the password: a healthy cluster refuses it")
		return
	}
	w.mu.Lock()
	var others []string
	for _, c := range w.ledger.tuning.changes {
		if c.group == passwordGroup && passwordOf(c) != last && (c.edit != nil || c.inEffect.IsZero()) {
			others = append(others, passwordOf(c))
		}
	}
	w.mu.Unlock()
	slices.Sort(others)
	w.expectPassword(last, slices.Compact(append(others, "", foundingPassword))...)
}

// rotate sends CONFIG SET requirepass to a shard's leader until that is acknowledged, and returns the password or "".
func (w *world) rotate(s *shard) (text string) {
	command := func(next string) []string { text = next; return byConfig(next) }
	if !w.await(settleLimit, func() bool {
		lead := w.leader(s)
		return lead != nil && w.setPasswordAt(lead, lead.respAddr(), command, w.shards)
	}) {
		return ""
	}
	return text
}

// expectPassword requires that all nodes of a healthy cluster soon accept one password, and refuse some others.
func (w *world) expectPassword(accepted string, refused ...string) {
	for _, m := range w.clientsMachines() {
		if !w.await(restartDelay, func() bool { return w.admits(m, accepted) }) {
			w.violatef("locked out: %s refuses %q", m, accepted)
		}
		for _, text := range refused {
			if !w.await(restartDelay, func() bool { return !w.admits(m, text) }) {
				w.violatef("a second password: %s accepts %q beside %q", m, text, accepted)
			}
		}
	}
}

// clientsMachines returns the machines of all shards that are on, without the witnesses.
func (w *world) clientsMachines() (all []*machine) {
	for _, s := range w.shards {
		all = append(all, w.machinesOn(s)...)
	}
	return slices.DeleteFunc(all, func(m *machine) bool { n := w.nodeOf(m); return n == nil || n.Self().Witness })
}

// admits reports whether a client gets into a node's main port with a password of the default user, or with "".
func (w *world) admits(m *machine, text string) bool {
	c, err := w.dialAs(m.respAddr(), text)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// dialAs returns an error unless the client has got in.
func (w *world) dialAs(addr, text string) (*respclient.Conn, error) {
	nc, err := w.outside.Dial(w.ctx, addr)
	if err != nil {
		return nil, err
	}
	c := respclient.NewConn(nc)
	c.Timeout = patience
	if text != "" {
		return login{password: text}.at(c, nil)
	}
	if reply, err := c.Do("PING"); err != nil || strings.HasPrefix(reply.Str, "NOAUTH") {
		_ = c.Close()
		return nil, fmt.Errorf("PING without a login: %s %v", reply.Str, err)
	}
	return c, nil
}

// compareUsers describes two nodes whose users differ, or returns "".
func (w *world) compareUsers() string {
	var first *machine
	var want []string
	for _, m := range w.clientsMachines() {
		reply, err := w.admin(m).Do(w.ctx, m.respAddr(), "ACL", "LIST")
		switch {
		case err != nil:
			return fmt.Sprintf("%s lists none: %v", m, err)
		case first == nil:
			first, want = m, reply.Strings()
		case !slices.Equal(reply.Strings(), want):
			return fmt.Sprintf("%s has %q, and %s has %q", first, want, m, reply.Strings())
		}
	}
	return ""
}

// lastPasswordChange returns the newest change of a shard that is known to have taken effect, or nil.
func (w *world) lastPasswordChange(s *shard) *change {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range slices.Backward(w.passwordChangesLocked(s)) {
		if !c.inEffect.IsZero() && c.inEffect.Before(time.Now()) {
			return new(*c)
		}
	}
	return nil
}
