package acl_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// table returns the state machine's commands plus a few server commands, including a container with mixed flags and one
// for first-argument rules.
func table() *command.Table {
	t := command.NewTable()
	fsm.Commands(t)
	t.Add(&command.Spec{Name: "config", Arity: -2, Subcommands: []*command.Spec{
		{Name: "config|get", Arity: -3, Flags: command.Admin}, {Name: "config|set", Arity: -4, Flags: command.Admin},
		{Name: "config|help", Arity: 2},
	}})
	t.Add(&command.Spec{Name: "select", Arity: 2, Flags: command.Fast, Group: "connection"})
	t.Add(&command.Spec{Name: "auth", Arity: -2, Flags: command.Fast | command.NoAuth, Group: "connection"})
	t.Add(&command.Spec{Name: "subscribe", Arity: -2, Flags: command.PubSub})
	t.Add(&command.Spec{Name: "psubscribe", Arity: -2, Flags: command.PubSub})
	return t
}

var (
	full     = table()
	commands = acl.NewCommands(full)
	defaults = acl.Defaults{Known: commands.Known}
)

// newUser builds a user from space-separated rules.
func newUser(t *testing.T, rules string) *acl.User {
	t.Helper()
	u, err := change(acl.New("u", defaults), rules)
	testenv.Must(t, err)
	return u
}

func change(u *acl.User, rules string) (*acl.User, error) {
	merged, err := acl.Merge(strings.Fields(rules))
	if err != nil {
		return nil, err
	}
	return u.With(merged, defaults)
}

// The expected lines are what ACL LIST prints in redis-server 7.0.
func TestLine(t *testing.T) {
	const hash = "3e23e8160039594a33894f6564e1b1348bbd7a0088d42c4acb73eeaed59c009d" // of "b"
	for rules, want := range map[string]string{
		"":                                     "off resetchannels -@all",
		"on nopass ~* &* +@all":                "on nopass ~* &* +@all",
		"on >b":                                "on #" + hash + " resetchannels -@all",
		">b >b #" + hash:                       "off #" + hash + " resetchannels -@all",
		">b <b":                                "off resetchannels -@all",
		">b !" + hash:                          "off resetchannels -@all",
		"nopass >b":                            "off #" + hash + " resetchannels -@all",
		">b nopass":                            "off nopass resetchannels -@all",
		"%R~a %W~a %W~b %rw~c ~d":              "off ~a %W~b ~c ~d resetchannels -@all",
		"~a allkeys resetkeys ~b":              "off ~b resetchannels -@all",
		"&a &b &a":                             "off resetchannels &a &b -@all",
		"allchannels resetchannels &a":         "off resetchannels &a -@all",
		"+GET +get":                            "off resetchannels -@all +get",
		"+config|get":                          "off resetchannels -@all +config|get",
		"+config|get +config":                  "off resetchannels -@all +config",
		"+@all -config +config|get":            "off resetchannels +@all -config +config|get",
		"+@all -config|set":                    "off resetchannels +@all -config|set",
		"+@all -@write":                        "off resetchannels +@all -@write",
		"+@read":                               "off resetchannels -@all +@read",
		"+@string -incr":                       "off resetchannels -@all +@string -incr",
		"+select|0 +select|1":                  "off resetchannels -@all +select|0 +select|1",
		"+select|0 +select":                    "off resetchannels -@all +select",
		"+select|0 -select":                    "off resetchannels -@all",
		"+@all -get +get":                      "off resetchannels +@all",
		"on ~a reset":                          "off sanitize-payload resetchannels -@all",
		"skip-sanitize-payload":                "off skip-sanitize-payload resetchannels -@all",
		"(+get ~a) (+set &b)":                  "off resetchannels -@all (~a resetchannels -@all +get) (resetchannels &b -@all +set)",
		"(+get ~a) clearselectors (+set)":      "off resetchannels -@all (resetchannels -@all +set)",
		"on ALLKEYS AllChannels allcommands":   "on ~* &* +@all",
		"+@all nocommands":                     "off resetchannels -@all",
		"+get -@all +set":                      "off resetchannels -@all +set",
		"+@read -get +@read":                   "off resetchannels -@all +@read",
		"on nopass ~* resetchannels &ch +@all": "on nopass ~* resetchannels &ch +@all",
	} {
		u := newUser(t, rules)
		if got := strings.TrimPrefix(commands.Compile(u).Line(u), "u "); got != want {
			t.Errorf("%q\n got %s\nwant %s", rules, got, want)
		}
	}
}

func TestRefusedRules(t *testing.T) {
	for rules, want := range map[string]string{
		"+nothing":        "Unknown command or category name in ACL",
		"-select|0":       "Unknown command or category name in ACL",
		"+config|nothing": "Unknown command or category name in ACL",
		"+get|a|b":        "Unknown command or category name in ACL",
		"+@nothing":       "Unknown command or category name in ACL",
		"+":               "Unknown command or category name in ACL",
		"+config|get|a":   "Allowing first-arg of a subcommand is not supported",
		"+select|":        "Syntax error",
		"this":            "Syntax error",
		"%X~a":            "Syntax error",
		"%R":              "Syntax error",
		"(this)":          "Syntax error",
		")":               "Syntax error",
		"~* ~a":           "Adding a pattern after the * pattern",
		"&* &a":           "Adding a pattern after the * pattern",
		"(&* &a)":         "Adding a pattern after the * pattern",
		"<nothing":        "The password you are trying to remove",
		"#abc":            "The password hash must be exactly 64 characters",
		"requirepass":     "for the default user alone",
		"( +get":          "Unmatched parenthesis in acl selector starting at '('.",
	} {
		if _, err := change(acl.New("u", defaults), rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", rules, err, want)
		}
	}
}

func TestCheck(t *testing.T) {
	const c, k, ch = acl.ByCommand, acl.ByKey, acl.ByChannel
	for _, x := range []struct {
		rules, call string
		why         acl.Reason
		object      string
	}{
		{"+@all ~*", "GET a", 0, ""},
		{"", "GET a", c, "get"},
		{"", "AUTH a", 0, ""},
		{"+get", "GET a", k, "a"},
		{"+get ~a*", "GET ab", 0, ""},
		{"+get ~a*", "GET b", k, "b"},
		{"+@all %R~a", "GET a", 0, ""},
		{"+@all %R~a", "SET a 1", k, "a"},
		{"+@all %W~a", "SET a 1", 0, ""},
		{"+@all %W~a", "SET a 1 GET", k, "a"},
		{"+@all %W~a", "EXISTS a", 0, ""},
		{"+@all %R~a %W~b", "COPY a b", 0, ""},
		{"+@all %R~a %W~b", "COPY b a", k, "b"},
		{"(+@all %R~a) (+@all %W~b)", "COPY a b", k, "b"},
		{"+mget ~k (+mget ~k ~o)", "MGET k o x", k, "x"},
		{"+mget ~k (+mget ~k ~o)", "GET k", c, "get"},
		{"+@all ~a", "EVAL x 1 b", k, "b"},
		{"+@all ~a", "EVAL x 0 b", 0, ""},
		{"+@all ~a", "EVAL x 9 b", 0, ""}, // the executor refuses it
		{"+select|0", "SELECT 0", 0, ""},
		{"+select|0", "SELECT 1", c, "select"},
		{"+config|get", "CONFIG GET a", 0, ""},
		{"+config|get", "CONFIG SET a b", c, "config|set"},
		{"+@all -config|set", "CONFIG SET a b", c, "config|set"},
		{"+@all &a*", "PUBLISH ab x", 0, ""},
		{"+@all &a*", "PUBLISH b x", ch, "b"},
		{"+@all &a*", "SUBSCRIBE ab b", ch, "b"},
		{"+@all &a*", "PSUBSCRIBE a*", 0, ""},
		{"+@all &a*", "PSUBSCRIBE ab*", ch, "ab*"},
	} {
		args := bytes.Fields([]byte(x.call))
		got := commands.Compile(newUser(t, x.rules)).Check(full.Lookup(args), args)
		if got.Reason != x.why || got.Object != x.object {
			t.Errorf("%q, %s: %v %q, want %v %q", x.rules, x.call, got.Reason, got.Object, x.why, x.object)
		}
	}
}

func TestReadsAll(t *testing.T) {
	args := [][]byte{[]byte("SORT"), []byte("l"), []byte("BY"), []byte("w*")}
	for rules, want := range map[string]bool{
		"+sort ~l": false, "+sort ~l ~w*": false, "+sort ~l %W~*": false, "+sort ~l %R~*": true, "+sort ~*": true,
		"+sort ~l (%R~*)": false, "(+sort %R~*)": true, "~*": false,
	} {
		if got := commands.Compile(newUser(t, rules)).ReadsAllIn(0, full.Lookup(args), args); got != want {
			t.Errorf("%q: %v", rules, got)
		}
	}
}

// Both the stored and the displayed rules must recreate the same permissions.
func TestRandomRules(t *testing.T) {
	words := []string{
		"on", "off", "nopass", "resetpass", ">a", ">b", "<a", "reset", "sanitize-payload", "allkeys", "resetkeys", "~a", "%R~b", "%W~b",
		"%RW~*", "%R~*", `~"x\y`, "allchannels", "resetchannels", "&a", "&b*", "clearselectors", `(+get ~\"x %R~* &c)`, "(+@read -get allkeys)", "+select|0",
		"+config|get", "-config|get", "+config", "-config", "+get", "-get", "+@all", "-@all", "-select", "+@slow", "-@slow", "+@fast", "-@dangerous",
	}
	for _, n := range command.CategoryNames() {
		words = append(words, "+@"+n, "-@"+n)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range testenv.Size(150, 500) {
		u, all := acl.New("u", defaults), []string{}
		for range rng.IntN(20) {
			rule := words[rng.IntN(len(words))]
			if next, err := u.With([]string{rule}, defaults); err == nil {
				u, all = next, append(all, rule)
			}
		}
		again, err := acl.New("u", defaults).With(u.Rules(), acl.Defaults{})
		if err != nil || !slices.Equal(again.Rules(), u.Rules()) || !reflect.DeepEqual(allowed(u), allowed(again)) {
			t.Fatalf("%q: %q, then %v %v", all, u.Rules(), again, err)
		}
		for i, d := range commands.Compile(u).Describe() {
			shown, err := acl.New("u", defaults).With(strings.Fields(d.Commands), defaults)
			if err != nil {
				t.Fatalf("%q: %s: %v", all, d.Commands, err)
			}
			whole := *u
			whole.Selectors = u.Selectors[i : i+1]
			if !reflect.DeepEqual(allowed(&whole), allowed(shown)) {
				t.Fatalf("%q is shown as %s, which is something else", all, d.Commands)
			}
		}
	}
}

// allowed lists the commands that a user may run, by selector, and SELECT 0.
func allowed(u *acl.User) (names []string) {
	for i := range u.Selectors {
		one := *u
		one.Selectors = []acl.Selector{{AllKeys: true, AllChannels: true, Commands: u.Selectors[i].Commands}}
		rights := commands.Compile(&one)
		for _, s := range full.All() {
			for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
				if rights.Check(s, [][]byte{nil}).Reason == acl.Allowed {
					names = append(names, s.Name)
				}
			}
		}
		if rights.Check(full.Get("select"), [][]byte{nil, []byte("0")}).Reason == acl.Allowed {
			names = append(names, "select 0")
		}
		names = append(names, ";")
	}
	return names
}

func TestPasswords(t *testing.T) {
	node := func(rules string) *acl.User {
		u, err := acl.Default().With(strings.Fields(rules), defaults)
		testenv.Must(t, err)
		return u
	}
	for _, x := range []struct {
		user        *acl.User
		given, node string
		want        bool
	}{
		{acl.Default(), "x", "", true},
		{acl.Default(), "x", "secret", false},
		{acl.Default(), "secret", "secret", true},
		{node("off"), "secret", "secret", false},
		{node(">own"), "secret", "secret", false},
		{node(">own"), "own", "secret", true},
		{node(">own requirepass"), "secret", "secret", true},
		{node("nopass"), "x", "secret", true},
		{node("resetpass"), "", "", false},
		{newUser(t, "on >a >b"), "b", "", true},
		{newUser(t, "on >a >b"), "", "", false},
		{newUser(t, ">a"), "a", "", false},
	} {
		if got := x.user.Resolved(acl.HashOrNone(x.node)).Accepts(acl.Hash(x.given)); got != x.want {
			t.Errorf("%v, %q, requirepass %q: %v", x.user.Rules(), x.given, x.node, got)
		}
	}
	shown := acl.Default().Resolved(acl.Hash("a"))
	if line := commands.Compile(shown).Line(shown); line != "default on #"+acl.Hash("a")+" ~* &* +@all" {
		t.Error(line)
	}
}

func TestUsers(t *testing.T) {
	none := acl.NewUsers()
	some := none
	for _, name := range []string{"b", "a", "z"} {
		var err error
		if some, err = some.With(acl.New(name, defaults)); err != nil {
			t.Fatal(err)
		}
	}
	names := func(u *acl.Users) string {
		var out []string
		for _, x := range u.All() {
			out = append(out, x.Name)
		}
		return strings.Join(out, " ")
	}
	fewer, was := some.Without("b")
	if _, removedDefault := some.Without("default"); !was || removedDefault || names(some) != "a b default z" || names(fewer) != "a default z" || names(none) != "default" {
		t.Errorf("%v %v %v", names(some), names(fewer), names(none))
	}
	long, err := acl.New("long", defaults).With([]string{"~" + strings.Repeat("x", acl.UserBytesMax)}, defaults)
	testenv.Must(t, err)
	if _, err := none.With(long); err == nil {
		t.Error("there is no limit")
	}
}
