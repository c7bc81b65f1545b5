package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These are the tests of the tools and the proxy with shards that share their users and their password.

// formShards forms a cluster of shards that have one node each, with the given lines.
func formShards(t *testing.T, bed testbed, files ...string) (shards []*keeper) {
	for i, lines := range files {
		shards = append(shards, formFromFiles(t, bed, string(rune('a'+i)), lines)...)
		if i > 0 {
			shards[0].expectRun("add-shard --yes --new-password '"+shards[i].password+"' "+shards[i].resp, 0)
		}
	}
	return shards
}

func awaitFollowing(followers ...*keeper) {
	for _, n := range followers {
		n.await(n.id+" follows the first shard", func() bool {
			view, err := n.admin().SettingsView(n.t.Context(), n.resp)
			return err == nil && view.State.Follows() != ""
		})
	}
}

func TestAddShardCopiesSettingsPasswordAndUsers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ first, added, login string }{
		"another password": {"requirepass first", "requirepass other", "--password first"},
		"an open shard":    {"requirepass first", "", "--password first"},
		"an open cluster":  {"", "requirepass other", ""},
		"another operator": {"requirepass first", "requirepass other", "--user admin --password boss"},
		"two passwords":    {"user default on >first >second ~* &* +@all", "requirepass other", "--password second"},
		"no default user":  {"requirepass first", "requirepass other", "--user admin --password boss"},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				first := bed.add("a", false).start("--bootstrap", "--config", testenv.WriteFile(t, t.TempDir()+"/a.conf",
					"masterauth "+nodesSecret+"\nmasteruser default\n"+c.first+"\n"))
				added := formFromFiles(t, bed, "b", "maxmemory-policy allkeys-lru\nuser further on >x\n"+c.added)[0]
				owner := first.as("first")
				owner.awaitReply("OK", "ACL", "SETUSER", "admin", "on", ">boss", "~*", "&*", "+@all")
				owner.expect("OK", "CONFIG", "SET", "maxmemory", "9mb", "maxmemory-evict-keys", "db1", "timeout", "900")
				if name == "no default user" {
					owner.expect("OK", "ACL", "SETUSER", "default", "off", "-@all")
				}
				printed := first.expectRun("add-shard --yes --new-password other "+added.resp+" "+c.login, 0,
					"Setting to copy: maxmemory-policy noeviction, in place of allkeys-lru", "Setting to copy: timeout 900, in place of 0",
					"all shards have the same: further")
				if strings.Contains(printed, "requirepass") || strings.Contains(printed, "additional") {
					t.Errorf("a warning of what is copied: %s", printed)
				}
				added.Kill()
				added.as("").start("--config", added.file)
				first.expectRun("check --strict --patience 1m "+c.login, 0)
				first.expectRun("acl setuser later on >look +echo "+c.login, 0)
				added.as("").expect("OK", "AUTH", "later", "look")
				testenv.Contains(t, added.as("").ask("AUTH", "further", "x"), "WRONGPASS")
				if c.first != "" {
					added.expectLogins("-", "-other")
				} else {
					added.expectLogins("")
				}
				first.expectRun("config get maxmemory* "+c.login, 0, "maxmemory: 9437184 on", "maxmemory 9mb: from CONFIG SET")
				testenv.Contains(t, first.expectRun("shards --output json "+c.login, 0), `"follows"`)
			})
		})
	}
}

func TestChangesOfPasswordAndUsersWithShards(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const line = "requirepass first"
		shards := formShards(t, bed, line, line, line)
		awaitFollowing(shards[1:]...)
		b := shards[1]
		b.expectRun("config set requirepass second --rewrite", 0, "also in their files")
		for _, n := range shards {
			n.password = "second"
			n.expectLogins("second", "-first")
			testenv.Contains(t, testenv.ReadText(t, n.file), "second")
		}
		shards[0].expect("OK", "CONFIG", "SET", "requirepass", "third") // The other shards know only the hash.
		b.password = "third"
		b.expectStrictlyHealthy()
		if shown := b.expectRun("config", 0, "requirepass (hidden): copied from shard"); strings.Contains(shown, "requirepass: ") {
			t.Errorf("a difference that is none: %s", shown)
		}
		b.expectRun("acl setuser default resetpass >fourth", 0)
		b.password = "fourth"
		for _, change := range []string{"deluser temp", "setuser temp nocommands"} {
			b.expectRun("acl setuser temp on >look allcommands", 0)
			b.as("look").expectRun("acl "+change+" --user temp", 0)
		}

		p, err := proxy.Start(proxy.Config{
			Nodes: []string{b.resp}, Dial: b.admin().Options, Table: server.CommandTable(), Version: "9.9",
		})
		testenv.Must(t, err)
		defer p.Close()
		throughProxy := func(user, password, want string, words ...string) {
			t.Helper()
			nc, err := p.Connect(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			testenv.Must(t, err)
			defer nc.Close()
			c := respclient.NewConn(nc)
			if got := replyText(c.Do("AUTH", user, password)) + " " + replyText(c.Do(words...)); got != "OK "+want {
				t.Fatalf("%q: got %q, want %q", words, got, want)
			}
		}
		throughProxy("default", "fourth", "OK", "ACL", "SETUSER", "app", "on", ">one", "+@all")
		throughProxy("app", "one", "OK", "ACL", "SETUSER", "app", "<one", ">two", "-acl")
		throughProxy("default", "fourth", "OK", "ACL", "SETUSER", "app", "+acl")
		throughProxy("app", "two", "2", "ACL", "DELUSER", "app", "temp", "nobody")
		throughProxy("default", "fourth", "OK", "CONFIG", "SET", "requirepass", "fifth", "timeout", "900")
		for _, n := range shards {
			n.password = "fifth"
			n.expect("default", "ACL", "USERS")
			n.expect("requirepass fifth timeout 900", "CONFIG", "GET", "requirepass", "timeout")
		}
		b.expectRun("config set requirepass ''", 0)
		for _, n := range shards {
			n.expectLogins("")
		}
	})
}

func TestShardsThatDifferAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		shards := formShards(t, atLevel18{bed}, "requirepass first", "requirepass first\ntimeout 500")
		a, b := shards[0], shards[1]
		b.expect("OK", "ACL", "SETUSER", "further")
		b.password = "other"
		b.restartWith("masterauth " + nodesSecret + "\nmasteruser default\nrequirepass other\ntimeout 500")
		upgrade(shards...)

		timeout := a.advice("does not keep timeout yet")[0]
		a.expectRun(timeout, 1, "first give all shards one password")
		a.expectRun("config set requirepass second --dry-run", 1, "run this again with its password")
		a.expectRun(strings.Replace(a.advice("does not keep requirepass yet")[0], "PASSWORD", "other", 1), 0)
		a.password = "other"
		a.expectRun(timeout, 0)
		b.expect("timeout 0", "CONFIG", "GET", "timeout")

		a.expectRun("check --strict", 1, `user "further"`)
		a.expectRun("acl setuser app on", 0)
		b.expect("app default further", "ACL", "USERS")
		a.expectRun("acl deluser further", 0)
		awaitFollowing(b)
		a.expectStrictlyHealthy()
	})
}

func TestRestoreOfUsersWithShards(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		url := "file://" + bed.newDir()
		lost := bed.add("lost", false).start("--bootstrap", "--archive-url", url, "--requirepass", "former").as("former")
		lost.awaitReply("OK", "ACL", "SETUSER", "admin", "on", ">former", "+acl")
		lost.expect("OK", "SET", "k", "v")
		time.Sleep(5 * time.Second)
		lost.Kill()

		shards := formShards(t, bed, "", "")
		awaitFollowing(shards[1])
		n := shards[0]
		n.expect("OK", "ACL", "SETUSER", "admin", "on", ">later", "~*", "&*", "+@all")
		n.expect("OK", "ACL", "SETUSER", "default", ">later")
		stdout, stderr, status := n.as("later").run("restore", "--archive", url, "--users", "--yes", "--user", "admin")
		if status != 0 {
			t.Fatalf("exit status %d: %s%s", status, stdout, stderr)
		}
		testenv.Contains(t, stdout, `The user "admin" has the passwords of the backup, and keeps its present ones too`)
		for _, n := range shards {
			n.as("later").expect("OK", "AUTH", "admin", "former")
			n.as("later").expect("OK", "AUTH", "admin", "later")
			n.as("later").expect("OK", "AUTH", "former")
		}
	})
}

// A node's file may have a password that the cluster has replaced.
func TestProductionJudgesThePasswordInEffect(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		const strong = "7f3a9c01d2e84b65"
		n := formFromFiles(t, bed, "n", "requirepass weak")[0]
		change := func(password string) string {
			n.expectRun("config set requirepass "+password, 0)
			n.password = password
			n.restartWith("")
			return n.expectRun("check --production", 1)
		}
		if out := change(strong); strings.Contains(out, "requirepass") || strings.Contains(out, "user default") {
			t.Errorf("the file's password is judged: %s", out)
		}
		testenv.Contains(t, change("correct-horse"), "a password of the user default is easy to guess")
	})
}
