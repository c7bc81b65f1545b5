// Package aclsync carries an edit of a node's aclfile or "user" lines into the cluster's users when the node restarts
// (docs/adr/0026).
//
// The node remembers the users that its configuration had when they were last in effect. Only what has changed since
// then is an edit. A file that is merely out of date thus undoes nothing, however many nodes restart with it.
package aclsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Cluster holds the replicated users. Its methods may be called from any goroutine.
type Cluster interface {
	// Users returns the users in effect on this node.
	Users() *acl.Users
	// ChangeUsers applies calls of package acl atomically. After an error they may or may not have been applied.
	ChangeUsers(ctx context.Context, calls [][][]byte) error
	// IsAdministrator reports whether a user can log in and change users.
	IsAdministrator(*acl.User) bool
}

// Store keeps the record across restarts. It is called by one goroutine at a time.
type Store interface {
	LoadUsers(v any) error
	SaveUsers(v any) error
}

// Config configures a Syncer.
type Config struct {
	// Users are those of the configuration, or nil if it declares none.
	Users *acl.Users
	// RequirePass returns the hash of the requirepass that is in effect, or "". Kept is fsm.Machine.KeptSettings.
	RequirePass func() string
	Kept        func() *keptsettings.State
	Commands    *acl.Commands
	Store       Store
	Logger      *slog.Logger
	// HasFile is set if Users come from an aclfile.
	HasFile bool
	// NewNode is set if the node starts without data, so that it has had no earlier configuration.
	NewNode bool
}

// record has the rules of each configured user by name. Passwords are hashes, as in the log.
type record map[string][]string

// user returns nil for a user that the record lacks.
func (r record) user(name string) *acl.User {
	rules, ok := r[name]
	if !ok && name == acl.DefaultName {
		return acl.Default()
	} else if !ok {
		return nil
	}
	u, _ := acl.New(name, acl.Defaults{}).With(rules, acl.Defaults{}) // Rules that do not parse match no user.
	return u
}

// Syncer is safe for concurrent use and starts no goroutine.
type Syncer struct {
	cfg Config

	saving   sync.Mutex // orders the writes of the record, and guards previous
	previous record     // nil if the node has none

	mu sync.Mutex
	// users is Config.Users, or what ACL LOAD or ACL SAVE has put in their place.
	users *acl.Users
	// unapplied names the users for which the operator may wrongly believe the configuration to be in effect.
	unapplied []string
	// passIgnored is set if requirepass was not the default user's password at the start.
	passIgnored bool
}

// New loads the record. A node without one starts it at once, so that an edit before its next start counts.
func New(cfg Config) *Syncer {
	s := &Syncer{cfg: cfg, users: cfg.Users}
	if err := cfg.Store.LoadUsers(&s.previous); err != nil {
		cfg.Logger.Warn("cannot tell whether the configured users were edited, so no edit is applied", "err", err)
		s.previous = nil
	}
	if s.previous == nil {
		s.save(cfg.Users.Rules())
	}
	return s
}

func (s *Syncer) save(r record) {
	if err := s.cfg.Store.SaveUsers(r); err != nil {
		s.cfg.Logger.Warn("failed to record the configured users; the next start may repeat or miss an edit", "err", err)
	}
}

// Adopt notes that the ACL file and the cluster have the same users, after ACL LOAD or ACL SAVE.
func (s *Syncer) Adopt(users *acl.Users) {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.previous = users.Rules()
	s.save(s.previous)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users, s.unapplied = users, nil
}

// ErrNotSeeded means that the cluster has no users yet, so that each node goes by its own configuration.
var ErrNotSeeded = errors.New("the cluster has no users yet")

// Sync applies the edits, and logs what still differs. The node must have caught up with its cluster. After an error
// Sync must be called again.
func (s *Syncer) Sync(ctx context.Context, c Cluster) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	want, have := s.users, c.Users()
	if have.Untouched() {
		return ErrNotSeeded
	}
	edited, unapplied := s.edits(want, have)
	if len(edited) > 0 {
		if err := s.checkSafe(c, edited, want, have); err != nil {
			s.cfg.Logger.Error("THE EDIT OF THE CONFIGURED USERS IS NOT APPLIED", "reason", err)
			unapplied = append(unapplied, edited...)
		} else if err := c.ChangeUsers(ctx, want.CallsFor(edited, have)); err != nil {
			return err
		} else {
			s.cfg.Logger.Warn("applied the edit of the configured users to the whole cluster", "users", brief(edited))
		}
	}
	have = c.Users()
	s.remember(want, unapplied)
	s.mu.Lock()
	s.unapplied, s.passIgnored = unapplied, s.ignoresPass(have)
	s.mu.Unlock()
	problems := s.Problems(have)
	for _, p := range problems {
		s.cfg.Logger.Warn(p)
	}
	if differing := s.differing(names(want, have), want, have); len(problems) == 0 && want != nil && len(differing) > 0 {
		s.cfg.Logger.Warn("the configured users are out of date, and the cluster's stay in effect", "users", brief(differing))
	}
	return nil
}

// edits returns the users to change, and those that the configuration should perhaps change but cannot safely.
func (s *Syncer) edits(want, have *acl.Users) (edited, unapplied []string) {
	switch {
	case want == nil: // Dropping the whole configuration may as well mean that the cluster is to keep the users.
		gone := slices.DeleteFunc(slices.Sorted(maps.Keys(s.previous)), func(n string) bool { return n == acl.DefaultName })
		return nil, s.differing(gone, want, have)
	case s.previous == nil && s.cfg.NewNode: // Nobody has removed the users that its configuration does not mention.
		declared := s.differing(names(want), want, acl.NewUsers())
		return nil, s.differing(declared, want, have)
	case s.previous == nil:
		return nil, s.differing(names(want, have), want, have)
	}
	for _, name := range s.differing(names(want, have), want, have) {
		switch was, is := s.previous.user(name), want.Get(name); {
		case s.same(was, is):
		case is == nil:
			edited = append(edited, name)
		case is.On && slices.ContainsFunc(s.passwords(is), s.isRetired(name)):
			unapplied = append(unapplied, name)
		case s.same(was, have.Get(name)) || turnsOff(was, is) || s.hasNewPassword(is, have.Get(name)):
			edited = append(edited, name)
		default: // A command has changed the user too, perhaps later.
			unapplied = append(unapplied, name)
		}
	}
	return edited, unapplied
}

func turnsOff(was, is *acl.User) bool { return was != nil && was.On && !is.On }

func (s *Syncer) passwords(u *acl.User) []string { return u.Resolved(s.cfg.RequirePass()).Passwords }

func (s *Syncer) isRetired(user string) func(hash string) bool {
	state := s.cfg.Kept()
	return func(hash string) bool { return state != nil && state.Access.HasRetiredOf(user, hash) }
}

// hasNewPassword reports whether an edited user has a password that the cluster's user, who exists, has never had. Then
// no other node has applied this edit, so no command can have come after it.
func (s *Syncer) hasNewPassword(edited, have *acl.User) bool {
	state := s.cfg.Kept()
	if have == nil || state == nil || !state.Always { // Only such a cluster knows the passwords that a user has had.
		return false
	}
	return slices.ContainsFunc(edited.Passwords, func(hash string) bool { return !slices.Contains(s.passwords(have), hash) })
}

// remember saves the record. An edit that was not applied stays an edit, so the next start reports it again.
func (s *Syncer) remember(want *acl.Users, unapplied []string) {
	if s.previous == nil {
		return
	}
	next := record(want.Rules())
	for _, name := range unapplied {
		delete(next, name)
		if want != nil && s.previous[name] != nil {
			next[name] = s.previous[name]
		}
	}
	if !maps.EqualFunc(next, s.previous, slices.Equal) {
		s.previous = next
		s.save(next)
	}
}

// checkSafe refuses what a truncated or wrong file would do. In Redis that harms one node, and here all of them.
func (s *Syncer) checkSafe(c Cluster, edited []string, want, have *acl.Users) error {
	after := func(name string) *acl.User {
		if _, found := slices.BinarySearch(edited, name); found {
			return want.Get(name)
		}
		return have.Get(name)
	}
	open := func(u *acl.User) bool { return u.Resolved(s.cfg.RequirePass()).Accepts("") }
	if open(after(acl.DefaultName)) && !open(have.Get(acl.DefaultName)) {
		return errors.New("it would let the default user in without a password")
	}
	staysAdmin := func(name string) bool { u := after(name); return u != nil && c.IsAdministrator(u) }
	if !slices.ContainsFunc(names(want, have), staysAdmin) && slices.ContainsFunc(have.All(), c.IsAdministrator) {
		return errors.New("it would remove the last administrator")
	}
	return nil
}

// Problems describes what this node was started with that is not in effect, given the current users.
func (s *Syncer) Problems(have *acl.Users) (problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unapplied = s.differing(s.unapplied, s.users, have); len(s.unapplied) > 0 {
		advice := "apply them with ACL SETUSER and ACL DELUSER, or correct the lines and restart it"
		if s.cfg.HasFile {
			advice = "run ACL LOAD on it to apply the file, or ACL SAVE to keep the cluster's users"
		}
		problems = append(problems, fmt.Sprintf("its aclfile or user lines are not in effect for the users %s: %s",
			brief(s.unapplied), advice))
	}
	if s.passIgnored = s.passIgnored && s.ignoresPass(have); s.passIgnored {
		problems = append(problems, "its requirepass is ignored, because the default user has other passwords in the cluster: "+
			"set requirepass to a current one, as docs/operate/ROTATION.md shows, or remove the setting")
	}
	return problems
}

func (s *Syncer) ignoresPass(have *acl.Users) bool {
	_, isKept := s.cfg.Kept().Kept(keptsettings.Password)
	own, u := s.cfg.RequirePass(), have.Get(acl.DefaultName)
	return !isKept && own != "" && u.On && !slices.Contains(s.passwords(u), own)
}

// differing returns those of the named users that are not the same in both lists. want may be nil.
func (s *Syncer) differing(names []string, want, have *acl.Users) []string {
	want = cmp.Or(want, acl.NewUsers())
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.same(want.Get(name), have.Get(name)) })
}

// same reports whether two users, which may be nil, are alike in ACL LIST. ACL SAVE rewrites rules to that form.
func (s *Syncer) same(a, b *acl.User) bool {
	if a == nil || b == nil {
		return a == b
	}
	line := func(u *acl.User) string {
		plain := *u.Resolved(s.cfg.RequirePass())
		plain.Sanitize, plain.Passwords = acl.SanitizeUnset, slices.Sorted(slices.Values(plain.Passwords))
		return s.cfg.Commands.Compile(u).Line(&plain)
	}
	return slices.Equal(a.Rules(), b.Rules()) || line(a) == line(b)
}

// names returns the sorted names of the users in any of the lists, which may be nil.
func names(lists ...*acl.Users) (all []string) {
	for _, users := range lists {
		if users != nil {
			for _, u := range users.All() {
				all = append(all, u.Name)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

const namesShownMax = 10

func brief(names []string) string {
	if more := len(names) - namesShownMax; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:namesShownMax], ", "), more)
	}
	return strings.Join(names, ", ")
}
