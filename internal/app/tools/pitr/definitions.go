package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	shared "github.com/redoubtdb/redoubt/internal/base/contract/definitions"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A moment has more than keys: users, function libraries and search indexes. A whole restore takes the last two with
// the data. Otherwise they are sent to each shard as commands, if the operator asks for them.

// Names lists users, function libraries and search indexes.
type Names struct {
	Users     []string `json:"users,omitempty"`
	Functions []string `json:"function_libraries,omitempty"`
	Indexes   []string `json:"indexes,omitempty"`
}

func (n *Names) empty() bool { return len(n.Users)+len(n.Functions)+len(n.Indexes) == 0 }

// print shows a line for each kind. With flags it names the flag that restores that kind.
func (n *Names) print(ui *terminal.UI, title string, flags bool) {
	for _, kind := range []struct {
		names              []string
		one, several, flag string
	}{
		{n.Users, "user", "users", "--users"},
		{n.Functions, "function library", "function libraries", "--functions"},
		{n.Indexes, "search index", "search indexes", "--indexes"},
	} {
		if len(kind.names) == 0 {
			continue
		}
		noun, hint := kind.several, ""
		if len(kind.names) == 1 {
			noun = kind.one
		}
		if flags {
			hint = "; " + kind.flag + " restores that too"
		}
		ui.Printf("%s %d %s (%s)%s", title, len(kind.names), noun, shortList(kind.names), hint)
	}
}

// shownNamesMax limits a list of names on a terminal.
const shownNamesMax = 10

func shortList(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), shownNamesMax)] {
		shown = append(shown, newWord(name).String())
	}
	if more := len(names) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("%d more", more))
	}
	return strings.Join(shown, ", ")
}

// definitions has what the shards of a moment define. Of two with one name it has the first.
type definitions struct {
	users     map[string]*acl.User
	libraries map[string]string // the code, by name
	// indexes has for each index the commands that define it and its aliases.
	indexes map[string][][]string
}

// add takes the definitions of a shard, and returns the users in which it differs from the earlier shards.
func (d *definitions) add(shard fsm.Definitions) (differing []string) {
	if d.users == nil {
		*d = definitions{map[string]*acl.User{}, map[string]string{}, map[string][][]string{}}
	}
	earlier := maps.Clone(d.users)
	compares := len(earlier) > 0 && len(shard.Users) > 0
	for _, u := range shard.Users {
		first := earlier[u.Name]
		if compares && (first == nil || !slices.Equal(first.Rules(), u.Rules())) {
			differing = append(differing, u.Name)
		}
		d.users[u.Name] = cmp.Or(first, u)
		delete(earlier, u.Name)
	}
	if compares {
		differing = append(differing, slices.Sorted(maps.Keys(earlier))...)
	}
	for name, code := range shard.Libraries {
		d.libraries[name] = cmp.Or(d.libraries[name], code)
	}
	for name, commands := range shard.Indexes {
		if d.indexes[name] == nil {
			d.indexes[name] = commands
		}
	}
	return differing
}

// userRules returns what each user may do. The records of equal users differ between shards, and after a new SETUSER.
func (d *definitions) userRules() map[string][]string {
	rules := make(map[string][]string, len(d.users))
	for name, u := range d.users {
		rules[name] = u.Rules()
	}
	return rules
}

// divide returns the names that a selection takes, and those that it leaves out.
func (d *definitions) divide(sel *Selection) (taken, left Names) {
	side := func(takes bool) *Names {
		if takes {
			return &taken
		}
		return &left
	}
	side(sel.Users).Users = slices.Sorted(maps.Keys(d.users))
	side(sel.Functions || !sel.onlyKeys()).Functions = slices.Sorted(maps.Keys(d.libraries))
	side(sel.Indexes || !sel.onlyKeys()).Indexes = slices.Sorted(maps.Keys(d.indexes))
	return taken, left
}

// definer sends definitions to the leader of one shard, and records what it has done.
type definer struct {
	*definitions
	conn          *clusterclient.LeaderConn
	sender        string // the user who is logged in
	written, kept Names
	// lockouts has a warning for each user that has lost a password.
	lockouts []string
}

// define runs a step in some shards, and returns what it has written in any, and kept in any. It logs in to all before
// it changes one, and uses one connection for each, since new users may end this login.
func (d *definitions) define(
	ctx context.Context, shards clusterclient.SlotMap, step func(*definer) error,
) (written, kept Names, err error) {
	definers := make([]*definer, len(shards))
	for i, s := range shards {
		definers[i] = &definer{definitions: d, sender: cmp.Or(s.Admin.Options.User, acl.DefaultName)}
		leader := clusterclient.NewLeader(s.Admin)
		defer leader.Close()
		if definers[i].conn, err = leader.Conn(ctx, 0); err != nil {
			return written, kept, s.Wrap(err)
		}
	}
	for i, one := range definers { // One after the other, because a shard may pass a definition on to the others.
		err = errors.Join(err, shards[i].Wrap(step(one)))
		written.merge(one.written)
		kept.merge(one.kept)
	}
	kept.Indexes = slices.DeleteFunc(kept.Indexes, func(name string) bool { return slices.Contains(written.Indexes, name) })
	return written, kept, err
}

func (n *Names) merge(other Names) {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(append(a, b...)))) }
	*n = Names{union(n.Users, other.Users), union(n.Functions, other.Functions), union(n.Indexes, other.Indexes)}
}

func (d *definer) do(words ...string) (respclient.Value, error) {
	v, err := d.conn.Do(words...)
	if err != nil {
		return v, fmt.Errorf("no reply to %s, which may have taken effect: %w", words[0], err)
	}
	return v, clusterclient.NodeError(v)
}

// addIndexes defines the indexes that the shard lacks. One of the same name stays, since the application uses it.
func (d *definer) addIndexes() error {
	present, err := d.do("FT._LIST")
	if err != nil {
		return fmt.Errorf("search indexes: %w", err)
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(d.indexes)) {
		if slices.Contains(present.Strings(), name) {
			d.kept.Indexes = append(d.kept.Indexes, name)
		} else if err := d.doAll(d.indexes[name]); err != nil {
			errs = append(errs, fmt.Errorf("search index %q: %w", name, err))
		} else {
			d.written.Indexes = append(d.written.Indexes, name)
		}
	}
	return errors.Join(errs...)
}

func (d *definer) doAll(commands [][]string) error {
	for _, words := range commands {
		if _, err := d.do(shared.ForOneShard(words)...); err != nil {
			return err
		}
	}
	return nil
}

// loadFunctions loads the libraries. Those of the same names stay unless replace is set.
func (d *definer) loadFunctions(replace bool) error {
	present, err := d.do("FUNCTION", "LIST")
	if err != nil {
		return fmt.Errorf("function libraries: %w", err)
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(d.libraries)) {
		same := func(library respclient.Value) bool { return library.Fields()["library_name"] == name }
		if !replace && slices.ContainsFunc(present.Elems, same) {
			d.kept.Functions = append(d.kept.Functions, name)
		} else if _, err := d.do("FUNCTION", "LOAD", "REPLACE", d.libraries[name]); err != nil {
			errs = append(errs, fmt.Errorf("function library %q: %w", name, err))
		} else {
			d.written.Functions = append(d.written.Functions, name)
		}
	}
	return errors.Join(errs...)
}

// setUsers gives each user its rules. Those of the same names stay unless replace is set, and others stay in any case.
// The sender changes last, when every other administrator exists, and not at all after a failure.
func (d *definer) setUsers(replace bool) error {
	present, err := d.do("ACL", "USERS")
	if err != nil {
		return fmt.Errorf("users: %w", err)
	}
	stays := func(name string) bool { return !replace || d.users[name] == nil }
	d.kept.Users = slices.DeleteFunc(present.Strings(), func(name string) bool { return !stays(name) })
	names := slices.Sorted(maps.Keys(d.users))
	for _, last := range []string{acl.DefaultName, d.sender} {
		if i := slices.Index(names, last); i >= 0 {
			names = append(slices.Delete(names, i, i+1), last)
		}
	}
	for _, name := range names {
		if slices.Contains(d.kept.Users, name) {
			continue
		}
		u, warning := d.reviewPasswords(d.users[name])
		if _, err := d.do(backup.SetUser(u, true)...); err != nil {
			return fmt.Errorf("user %q: %w", name, err)
		}
		if warning != "" {
			d.lockouts = append(d.lockouts, warning)
		}
		d.written.Users = append(d.written.Users, name)
	}
	return nil
}
