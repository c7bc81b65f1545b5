package users

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
)

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func newRegistry() *Registry {
	t := command.NewTable()
	key := []command.KeySpec{{Flags: command.RW, Index: 1, Step: 1}}
	t.Add(&command.Spec{Name: "set", Arity: -3, Flags: command.Write, Impl: true, Keys: key})
	return New(Config{Settings: config.New(), Table: t})
}

// define applies a change that leaves the default user and app.
func define(t testing.TB, r *Registry, rules string) {
	t.Helper()
	all, err := acl.NewUsers().WithDefinition("app", strings.Fields(rules), r.Defaults())
	testenv.Must(t, err)
	all.Changed = 1
	r.Update(all)
}

func login(t testing.TB, r *Registry, name string) *session.Session {
	t.Helper()
	accounts, a := r.Credentials([]byte(name), []byte("secret"))
	if a == nil {
		t.Fatal("cannot log in as", name)
	}
	s := new(session.Session)
	s.SetUser(accounts, a, true)
	return s
}

func check(r *Registry, s *session.Session, args [][]byte) string {
	spec := r.table.Lookup(args)
	return cmp.Or(r.CheckAuthenticated(s, spec), r.Check(s, spec, args))
}

func TestChangesReachLoggedInClients(t *testing.T) {
	r := newRegistry()
	define(t, r, "on >secret ~a +@all")
	if _, a := r.Credentials([]byte("app"), []byte("wrong")); a != nil {
		t.Error("a wrong password works")
	}
	s := login(t, r, "app")
	if text := check(r, s, words("set a v")); text != "" {
		t.Error(text)
	}
	testenv.Contains(t, check(r, s, words("set b v")), "NOPERM", "keys")
	define(t, r, "on >secret ~a")
	testenv.Contains(t, check(r, s, words("set a v")), "NOPERM", "'set'")
	r.Update(acl.NewUsers())
	if text := check(r, s, words("set a v")); text != ErrNoAuth || !s.Quit {
		t.Errorf("a deleted user gets %q", text)
	}
}

type subscriber string

func (subscriber) Receive(output.Push, config.OutputLimit, time.Time) {}

func TestEnforceEndsWhoHasLostAChannel(t *testing.T) {
	r, hub := newRegistry(), new(pubsub.Hub)
	define(t, r, "on >secret &* +@all")
	var sessions []*session.Session
	for _, channel := range []string{"kept", "lost"} {
		s := login(t, r, "app")
		s.Subs.Hub, s.Subs.Client = hub, subscriber(channel)
		s.Subs.Add(pubsub.Channel, channel)
		sessions = append(sessions, s)
	}
	enforce := func() (ended string) {
		r.Enforce(slices.Values(sessions), func(c output.Receiver) { ended += string(c.(subscriber)) }, hub)
		return ended
	}
	define(t, r, "on >secret resetchannels &kept +@all")
	if ended := enforce(); ended != "lost" {
		t.Errorf("ended %q", ended)
	}
	r.Update(acl.NewUsers())
	if ended := enforce(); ended != "keptlost" {
		t.Errorf("after the user's deletion: ended %q", ended)
	}
}

// BenchmarkAccess measures the ACL check that every command pays for.
func BenchmarkAccess(b *testing.B) {
	r := newRegistry()
	define(b, r, "on nopass ~app:* ~shared:* +@all -@dangerous")
	args := words("SET app:000000000001 v")
	spec := r.table.Lookup(args)
	for _, name := range []string{acl.DefaultName, "app"} {
		b.Run(name, func(b *testing.B) {
			s := login(b, r, name)
			b.ReportAllocs()
			for b.Loop() {
				if r.CheckAuthenticated(s, spec) != "" || r.Check(s, spec, args) != "" {
					b.Fatal("refused")
				}
			}
		})
	}
}

// upgrading is a cluster below the level of modules. Its other methods must not be called.
type upgrading struct {
	Backend
	loading bool
}

func (u upgrading) Loading() bool { return u.loading }
func (upgrading) Level() uint32   { return release.LevelDocuments - 1 }

func TestUsersWithNewCategoriesAreRefusedAsAWhole(t *testing.T) {
	for loading, want := range map[bool]string{false: "once all nodes are upgraded", true: "LOADING"} {
		r := New(Config{
			Backend: upgrading{loading: loading}, Settings: config.New(), Table: command.NewTable(), EntryBytesMax: 1 << 20,
		})
		got, _ := r.Propose(t.Context(), acl.DeleteCall("app"), acl.SetCall("app", acl.Defaults{}, []string{"-@json"}))
		testenv.Contains(t, got, want)
	}
}
