package aclsync

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type memoryStore struct{ saved string }

func (m *memoryStore) LoadUsers(v any) error {
	return json.Unmarshal([]byte(cmp.Or(m.saved, "null")), v)
}

func (m *memoryStore) SaveUsers(v any) error {
	b, err := json.Marshal(v)
	m.saved = string(b)
	return err
}

type fakeCluster struct{ users *acl.Users }

func (c *fakeCluster) Users() *acl.Users                { return c.users }
func (c *fakeCluster) IsAdministrator(u *acl.User) bool { return u.Name == "admin" }

func (c *fakeCluster) ChangeUsers(_ context.Context, calls [][][]byte) error {
	for _, call := range calls {
		if string(call[0]) == acl.CallDelete {
			c.users, _ = c.users.Without(string(call[1]))
			continue
		}
		name, d, rules := acl.ReadSetCall(call)
		u, err := cmp.Or(c.users.Get(name), acl.New(name, d)).With(rules, d)
		if err != nil {
			return err
		}
		c.users, _ = c.users.With(u)
	}
	return nil
}

// parse reads users such as "a >x, b off".
func parse(t *testing.T, text string) *acl.Users {
	if text == "" {
		return nil
	}
	users, err := acl.ParseFile("file", "user "+strings.ReplaceAll(text, ", ", "\nuser "), acl.Defaults{})
	testenv.Must(t, err)
	users.Changed = 1
	return users
}

func TestSync(t *testing.T) {
	for name, c := range map[string]struct {
		before, file, cluster, pass string
		want                        string // the cluster's users afterwards, if they change
		problem                     string
		newNode                     bool
		retired                     string // a user and its former password
	}{
		"edits":             {before: "a >1, b >1", file: "b >2, c >1", cluster: "a >1, b >1, d", want: "b >2, c >1, d"},
		"already applied":   {before: "a >1", file: "a >2", cluster: "a >2"},
		"stale file":        {before: "a >1, b", file: "a >1, b", cluster: "a >2, c"},
		"changed twice":     {before: "a >1", file: "a >2", cluster: "a >3", problem: "users a:"},
		"removal wins":      {before: "a >1, b", file: "b", cluster: "a >3, b", want: "b"},
		"deleted by hand":   {before: "a >1", file: "a >2", cluster: "b", problem: "users a:"},
		"no record":         {file: "a", cluster: "a, b", problem: "users b:"},
		"first lines":       {file: "admin, default off", cluster: "b", want: "admin, b, default off"},
		"turning off wins":  {before: "a", file: "a, default off", cluster: "a, default on >x", want: "a, default off"},
		"new password wins": {before: "a >1", file: "a >2", cluster: "a >3", retired: "a 1", want: "a >2"},
		"late in a rollout": {before: "a on >1", file: "a on >2", cluster: "a on >3", retired: "a 2", problem: "users a:"},
		"old file is back":  {before: "default on >2", file: "default on >1", cluster: "default on >2", retired: "default 1", problem: "users default:"},
		"new node":          {newNode: true, file: "a", cluster: "a, b, default off"},
		"new node differs":  {newNode: true, file: "a >1, c", cluster: "a >2, b", problem: "users a, c:"},
		"no configuration":  {before: "a", cluster: "a, b", problem: "users a:"},
		"opens default":     {before: "default off, a", file: "b", cluster: "default off, a", problem: "users a, b, default:"},
		"last admin":        {before: "admin, a", file: "a", cluster: "admin, a", problem: "users admin:"},
		"requirepass":       {cluster: "default on >old", pass: "new", problem: "requirepass is ignored"},
		"same password":     {cluster: "default on >new", pass: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			store, cluster, log := &memoryStore{}, &fakeCluster{parse(t, c.cluster)}, new(strings.Builder)
			var state *keptsettings.State
			if c.retired != "" {
				user, password, _ := strings.Cut(c.retired, " ")
				state = state.Upgrade().NotePasswords(user, []string{acl.Hash(password)}, nil, 1)
			}
			start := func(file string) *Syncer {
				return New(Config{
					Users: parse(t, file), RequirePass: func() string { return acl.HashOrNone(c.pass) },
					Kept: func() *keptsettings.State { return state }, Store: store, NewNode: c.newNode,
					Commands: acl.NewCommands(command.NewTable()), Logger: slog.New(slog.NewTextHandler(log, nil)),
				})
			}
			if !c.newNode && name != "no record" {
				start(c.before)
			}
			s := start(c.file)
			testenv.Must(t, s.Sync(t.Context(), cluster))
			want := parse(t, cmp.Or(c.want, c.cluster))
			if differing := s.differing(names(want, cluster.users), want, cluster.users); len(differing) > 0 {
				t.Errorf("the users %v are wrong", differing)
			}
			problems := strings.Join(s.Problems(cluster.users), "; ")
			if (problems == "") != (c.problem == "") || !strings.Contains(problems, c.problem) || !strings.Contains(log.String(), problems) {
				t.Errorf("the problems are %q, want %q; log: %s", problems, c.problem, log)
			}
			if left := s.Problems(cmp.Or(parse(t, c.file), acl.NewUsers())); len(left) > 0 {
				t.Errorf("the problems outlive their cause: %q", left)
			}

			cluster.users = parse(t, c.cluster) // Commands undo the edit.
			testenv.Must(t, start(c.file).Sync(t.Context(), cluster))
			if was := parse(t, c.cluster); len(s.differing(names(was, cluster.users), was, cluster.users)) > 0 {
				t.Error("another restart has applied the edit again")
			}
		})
	}
}
