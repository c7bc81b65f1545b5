package resp_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/rename"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// ended reports whether the server has closed a connection.
func ended(c *respclient.Conn) bool {
	_, err := c.Do("PING")
	return err != nil
}

// Deleting a user or revoking a subscribed channel closes the affected connections, and no others.
func TestChangedUsersAndConnections(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		admin := s.Dial(t)
		for _, name := range []string{"keeps", "loses", "goes", "changes"} {
			expect(t, admin, "OK", "ACL", "SETUSER", name, "on", "nopass", "allkeys", "+@all", "&a*", "&b")
		}
		as := func(name string) *respclient.Conn {
			c := s.Dial(t)
			expect(t, c, "OK", "AUTH", name, "x")
			expect(t, c, "OK", "CLIENT", "SETNAME", name)
			return c
		}
		keeps, loses, pattern, goes, changes := as("keeps"), as("loses"), as("loses"), as("goes"), as("changes")
		subscribe(t, keeps, "SUBSCRIBE", "ab")
		subscribe(t, loses, "SSUBSCRIBE", "b", "ab")
		subscribe(t, pattern, "PSUBSCRIBE", "a*")
		expect(t, admin, "OK", "ACL", "SETUSER", "keeps", "-get", "resetchannels", "&ab")
		expect(t, admin, "OK", "ACL", "SETUSER", "loses", "resetchannels", "&a*")
		expect(t, admin, "OK", "ACL", "SETUSER", "changes", "-get")
		expect(t, admin, "2", "ACL", "DELUSER", "goes", "loses")
		list := text(t, admin, "CLIENT", "LIST")
		for name, there := range map[string]bool{"keeps": true, "loses": false, "goes": false, "changes": true} {
			if strings.Contains(list, "name="+name+" ") != there || strings.Contains(list, "user="+name+" ") != there {
				t.Errorf("%s: want %v in\n%s", name, there, list)
			}
		}
		if !ended(loses) || !ended(pattern) || !ended(goes) {
			t.Error("a connection is left")
		}
		expect(t, changes, "-NOPERM this user has no permissions to run the 'get' command", "GET", "k")
		expect(t, changes, "1", "ACL", "DELUSER", "changes") // with a reply
		if !ended(changes) {
			t.Error("a user who has deleted itself goes on")
		}
		expect(t, admin, "1", "CLIENT", "KILL", "USER", "keeps")
	})
}

func TestACLLog(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		admin, c := s.Dial(t), s.Dial(t)
		expect(t, admin, "OK", "ACL", "SETUSER", "alice", "on", ">x", "~a", "&a", "+@all", "-incr")
		expect(t, c, "-WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "alice", "y")
		expect(t, c, "OK", "AUTH", "alice", "x")
		for range 3 {
			text(t, c, "GET", "b")
		}
		text(t, c, "PUBLISH", "b", "x")
		text(t, c, "EVAL", "return redis.call('get', 'b')", "0")
		text(t, c, "EVAL", "redis.call('set', 'a', 1) return redis.call('incr', 'a')", "0")
		expect(t, c, "OK", "MULTI")
		text(t, c, "INCR", "a")
		text(t, c, "EXEC")
		v, err := admin.Do("ACL", "LOG")
		testenv.Must(t, err)
		var got []string
		for _, e := range v.Elems {
			f := e.Strings()
			got = append(got, strings.Join([]string{f[1], f[3], f[5], f[7], f[9]}, " "))
			if !strings.Contains(f[13], " user=") {
				t.Errorf("client-info is %q", f[13])
			}
		}
		want := []string{"1 command multi incr alice", "1 command lua incr alice", "1 key lua b alice", "1 channel toplevel b alice", "3 key toplevel b alice", "1 auth toplevel AUTH alice"}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("\n got %q\nwant %q", got, want)
		}
		expect(t, admin, "OK", "CONFIG", "SET", "acllog-max-len", "1")
		text(t, c, "GET", "c")
		if v, err := admin.Do("ACL", "LOG"); err != nil || len(v.Elems) != 1 {
			t.Errorf("%v %v", v, err)
		}
	})
}

// Configured users apply at once, and enter the log as soon as there is a leader.
func TestConfiguredUsers(t *testing.T) {
	s := resptest.Start(t, "user default on nopass ~* +@all -flushall", "user alice on >x ( +get ~a ) +ping")
	c := s.Dial(t)
	expect(t, c, "-NOPERM this user has no permissions to run the 'flushall' command", "FLUSHALL")
	expect(t, c, "OK", "ACL", "SETUSER", "bob", "on", "nopass", "+eval", "+get", "allkeys")
	expect(t, c, "-NOPERM this user has no permissions to run the 'flushall' command", "FLUSHALL")
	expect(t, c, "OK", "AUTH", "alice", "x")
	expect(t, c, "PONG", "PING")
	expect(t, c, "OK", "AUTH", "bob", "x")
	expect(t, c, "", "EVAL", "return redis.call('get', 'a')", "0") // the log knows bob
}

// requirepass is the default user's password until ACL SETUSER gives it others.
func TestRequirepass(t *testing.T) {
	s := resptest.Start(t, "requirepass old")
	c, late := s.Dial(t), s.Dial(t)
	expect(t, c, "-NOAUTH Authentication required.", "GET", "k")
	expect(t, c, "OK", "AUTH", "old")
	expect(t, c, "OK", "CONFIG", "SET", "requirepass", "older")
	expect(t, late, "OK", "AUTH", "older")
	expect(t, c, "OK", "ACL", "SETUSER", "default", ">new")
	for _, pass := range []string{"new", "older"} { // As in Redis, the new password is added.
		expect(t, late, "OK", "AUTH", pass)
	}
	expect(t, c, "OK", "ACL", "SETUSER", "default", "<older")
	expect(t, late, "-WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "older")
	if got := text(t, c, "CONFIG", "SET", "requirepass", "x"); !strings.Contains(got, "change them with ACL SETUSER") {
		t.Error(got)
	}
	expect(t, c, "OK", "ACL", "SETUSER", "default", "requirepass")
	expect(t, late, "OK", "AUTH", "default", "older")
	expect(t, c, "OK", "CONFIG", "SET", "requirepass", "")
	expect(t, s.Dial(t), "PONG", "PING")
	expect(t, c, "OK", "ACL", "SETUSER", "admin", "on", ">x", "+@all")
	expect(t, c, "OK", "ACL", "SETUSER", "default", "off")
	expect(t, s.Dial(t), "-NOAUTH Authentication required.", "PING")
}

// ACL SETUSER and ACL DELUSER cannot remove the last administrator, and MakeAdministrator can always create one.
func TestLastAdministrator(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	refuses := func(words ...string) {
		t.Helper()
		if got := text(t, c, words...); !strings.Contains(got, "last administrator") {
			t.Errorf("%q: %s", words, got)
		}
	}
	expect(t, c, "OK", "ACL", "SETUSER", "app", "on", ">x", "~*", "+@all", "-@dangerous")
	expect(t, c, "OK", "ACL", "SETUSER", "off", "off", ">x", "+@all")
	expect(t, c, "OK", "ACL", "SETUSER", "nobody", "on", "+@all") // without a password
	for _, rule := range []string{"off", "resetpass", "-@all", "-acl", "-acl|setuser", "reset"} {
		refuses("ACL", "SETUSER", "default", rule)
	}
	expect(t, c, "OK", "ACL", "SETUSER", "admin", "on", ">x", "+acl")
	expect(t, c, "OK", "ACL", "SETUSER", "default", "off")
	refuses("ACL", "DELUSER", "app", "admin")
	expect(t, c, "1", "ACL", "DELUSER", "app")

	for _, bad := range [][2]string{{"a b", strings.Repeat("0", 64)}, {"", strings.Repeat("0", 64)}, {"a", "0"}} {
		if err := s.MakeAdministrator(t.Context(), bad[0], bad[1]); err == nil {
			t.Errorf("%q became an administrator", bad)
		}
	}
	testenv.Must(t, s.MakeAdministrator(t.Context(), "admin", acl.Hash("y")))
	again := s.Dial(t)
	expect(t, again, "-WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "admin", "x")
	expect(t, again, "OK", "AUTH", "admin", "y")
	expect(t, again, "OK", "FLUSHALL")
}

func TestACLFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		testenv.Must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	write("user alice on nopass ~* +@all\n\nuser bob on #" + strings.Repeat("0", 64) + "\n")
	s := resptest.Start(t, "aclfile "+file)
	c, alice := s.Dial(t), s.Dial(t)
	expect(t, alice, "OK", "AUTH", "alice", "x")
	expect(t, c, "OK", "ACL", "SETUSER", "carol", "on", `%R~"q`, "(+get", "~a)")
	expect(t, c, "OK", "ACL", "SAVE")
	list := func() string {
		t.Helper()
		return strings.Join(must(c.Do("ACL", "LIST")).Strings(), "\n")
	}
	want := list()
	if !strings.Contains(want, `user carol on %R~"q resetchannels -@all (~a resetchannels -@all +get)`) {
		t.Errorf("there is no carol in %s", want)
	}
	write(string(must(os.ReadFile(file))) + "user dave\nuser alice off\nuser eve +nothing\nnobody\n")
	got := text(t, c, "ACL", "LOAD")
	testenv.Contains(t, got, "Duplicate user 'alice' found on line 6", ":7: Error in ACL SETUSER modifier '+nothing'", ":8 should start with user", "no change to the previously")
	expect(t, alice, "PONG", "PING")
	expect(t, c, "OK", "ACL", "SAVE")
	expect(t, c, "1", "ACL", "DELUSER", "carol")
	expect(t, c, "OK", "ACL", "LOAD")
	if now := list(); now != want {
		t.Errorf("\n got %s\nwant %s", now, want)
	}
	if !ended(alice) {
		t.Error("as in Redis 7.0 ACL LOAD ends the connections of users that it replaces")
	}
}

// ACL changes on a follower go through the log.
func TestUsersOnAFollower(t *testing.T) {
	s := resptest.Start(t)
	s.Backend.Follow(true)
	c := s.Dial(t)
	expect(t, c, "-ERR Usernames can't contain spaces or null characters", "ACL", "SETUSER", "", "on")
	expect(t, c, "OK", "ACL", "SETUSER", "alice", "on", "nopass", "+get", "~a")
	expect(t, c, "-ERR Error in ACL SETUSER modifier '<x': The password you are trying to remove from the user does not exist", "ACL", "SETUSER", "alice", "<x")
	expect(t, c, "OK", "AUTH", "alice", "x")
	expect(t, c, "", "GET", "a")
	expect(t, c, "-NOPERM this user has no permissions to access one of the keys used as arguments", "GET", "b")
}

func TestFaultyUserLineRepeatsNoPassword(t *testing.T) {
	for _, rules := range []string{"hunter2", "<hunter2", "#hunter2", "!hunter2", "+hunter2", "%hunter2", "(hunter2", "(>hunter2)", ">two hunter2"} {
		_, lineErr := auth.ConfiguredUsers(configOf(t, "user app on "+rules), resptest.Table())
		_, fileErr := acl.ParseFile("users.acl", "user app on "+rules, acl.Defaults{Known: acl.NewCommands(resptest.Table()).Known})
		if err := errors.Join(lineErr, fileErr); lineErr == nil || fileErr == nil || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: %v", rules, err)
		}
	}
}

func TestPasswordThatRunsIntoTheNameIsNotRepeated(t *testing.T) {
	if _, err := auth.ConfiguredUsers(configOf(t, "user app>hunter2 wrong"), resptest.Table()); err == nil || strings.Contains(err.Error(), "hunter") {
		t.Error(err)
	}
}

func TestConfiguredUsersAreRefused(t *testing.T) {
	for lines, want := range map[string]string{
		"user a\nuser a":               "declared twice",
		"user \"\" on nopass":          "Usernames can't contain",
		"user \"a b\" on nopass":       "Usernames can't contain",
		"user a +nothing":              "test:1: user 'a': Error in ACL SETUSER modifier '+nothing'",
		"user a (+get":                 "Unmatched parenthesis",
		"user a\naclfile /nowhere/acl": "only one of them",
		"aclfile /nowhere/acl":         "opening file",
	} {
		if _, err := auth.ConfiguredUsers(configOf(t, lines), resptest.Table()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", lines, err)
		}
	}
}

// Neither clients nor scripts can call a renamed or disabled command by its original name.
func TestRenameCommand(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		for _, x := range [][]string{
			{"-ERR unknown command 'FLUSHALL', with args beginning with: ", "FLUSHALL"},
			{"-ERR unknown command 'config', with args beginning with: 'get' 'port' ", "config", "get", "port"},
			{"OK", "SECRET", "SET", "timeout", "0"},
			{"OK", "GET", "k", "w"}, // SET and GET have changed places
			{"w", "set", "k"},
			{"-ERR The user executing the script can't run this command or subcommand", "EVAL", "return redis.pcall('flushall')", "0"},
			{"-ERR The user executing the script can't run this command or subcommand", "EVAL", "redis.call('incr', 'n') return redis.pcall('flushall')", "0"},
			{"1", "DEL", "k"},
		} {
			expect(t, c, x[0], x[1:]...)
		}
	}, `rename-command FLUSHALL ""`, "rename-command config secret", "rename-command get tmp", "rename-command set get", "rename-command tmp set")
	for lines, want := range map[string]string{
		"rename-command nothing x":                   "test:1: there is no such command",
		"rename-command get set":                     "test:1: a command already has the new name",
		"rename-command get x\nrename-command get y": "test:2: there is no such command",
	} {
		if _, err := rename.Parse(configOf(t, lines), resptest.Table()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", lines, err)
		}
	}
}

// With tls-auth-clients-user, a client's certificate logs it in.
func TestUserOfACertificate(t *testing.T) {
	known := x509.NewCertPool()
	client := func(name string) *tls.Config {
		cert := testcert.SelfSigned(t, name, time.Hour).Certificate
		known.AddCert(must(x509.ParseCertificate(cert.Certificate[0])))
		return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}
	}
	clients := map[string]*tls.Config{"alice": client("alice"), "off": client("off"), "nobody": client("nobody"), "": {InsecureSkipVerify: true}}
	s := resptest.StartWith(t, func(o *resp.Options) {
		o.TLS = serverTLS(t)
		o.TLS.ClientAuth, o.TLS.ClientCAs = tls.VerifyClientCertIfGiven, known
	}, "tls-auth-clients-user CN", "requirepass x", "user alice on +acl|whoami", "user off +@all")
	for name, cfg := range clients {
		want := "-NOAUTH Authentication required."
		if name == "alice" {
			want = name
		}
		c := respclient.NewConn(must(tls.Dial("tcp", s.TLSAddr, cfg)))
		expect(t, c, want, "ACL", "WHOAMI")
		_ = c.Close()
	}

	// As in Valkey 9.1, only a name that is no enabled user's leaves a trace.
	admin := s.Dial(t)
	expect(t, admin, "OK", "AUTH", "x")
	testenv.Contains(t, must(admin.Do("INFO", "stats")).Str, "acl_access_denied_tls_cert:2\r\n")
	var entries []string
	for _, entry := range must(admin.Do("ACL", "LOG")).Elems {
		entries = append(entries, strings.Join(entry.Strings()[2:10], " "))
	}
	slices.Sort(entries)
	const prefix = "reason tls-cert context toplevel object  username "
	if want := []string{prefix + "nobody", prefix + "off"}; !slices.Equal(entries, want) {
		t.Errorf("ACL LOG has %q, want %q", entries, want)
	}
}

// A user with -@dangerous can still find the leader.
func TestDiscoveryNeedsNoRights(t *testing.T) {
	c := resptest.Start(t).Dial(t)
	expect(t, c, "OK", "ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@dangerous", "~app:*")
	expect(t, c, "OK", "AUTH", "app", "pw")
	if v, err := c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"); err != nil || v.IsError() {
		t.Errorf("%v, %v", v, err)
	}
	if v, err := c.Do("SENTINEL", "FAILOVER", "mymaster"); err != nil || !strings.HasPrefix(v.Str, "NOPERM") {
		t.Errorf("%v, %v", v, err)
	}
}

// Users of Redis 8 and Valkey load from both kinds of files, even with a byte order mark. Misspelled rules are
// rejected, and those about the modules that are built in are kept.
func TestForeignRules(t *testing.T) {
	const described = "user a on nopass ~* alldbs +@all -module|load -@search -VADD -BF.add -graph.query " +
		"(~k* alldbs +get +json.get +ts.get) (+@json -@topk -@timeseries -@array)"
	const want = "on nopass resetchannels allkeys +@all -@search -bf.add (resetchannels ~k* +get +json.get +ts.get) " +
		"(resetchannels +@json -@topk -@timeseries)"
	path := filepath.Join(t.TempDir(), "users.acl")
	for _, conf := range []string{described, "aclfile " + path} {
		testenv.Must(t, os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(described, "user a", "user  a")+"\r\n"), 0o600))
		users, err := auth.ConfiguredUsers(configOf(t, conf), resptest.Table())
		if err != nil {
			t.Errorf("%s: %v", conf, err)
			continue
		}
		if got := strings.Join(users.Get("a").Rules(), " "); got != want {
			t.Errorf("%s: %s", conf, got)
		}
	}
	cfg := configOf(t, "user a on +@all -flushal\nuser b on -@dangerus\nuser c on db=one")
	_, err := auth.ConfiguredUsers(cfg, resptest.Table())
	if !regexp.MustCompile(`(?s)test:1:.*test:2:.*test:3:`).MatchString(fmt.Sprint(err)) {
		t.Errorf("%v", err)
	}
}
