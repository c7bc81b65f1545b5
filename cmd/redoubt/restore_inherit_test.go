package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// expectTool runs a command of the program, and checks its exit status and what it prints.
func (n *bedNode) expectTool(wantStatus int, args []string, want ...string) {
	n.t.Helper()
	stdout, stderr, status := n.run(args...)
	if status != wantStatus {
		n.t.Fatalf("%q: exit status %d: %s%s", args, status, stdout, stderr)
	}
	testenv.Contains(n.t, strings.Join(strings.Fields(stdout+stderr), " "), want...)
}

// loseCluster runs commands in a cluster with the password "former", and returns the restore of its backup and that of
// its archive.
func loseCluster(t *testing.T, bed testbed, lines ...string) (fromFile, fromArchive []string) {
	url, file := "file://"+bed.newDir(), filepath.Join(t.TempDir(), "backup.rdb")
	lost := bed.add("lost", false).start("--bootstrap", "--archive-url", url, "--requirepass", "former", "--timeout", "300").as("former")
	lost.awaitReply("OK", "MSET", "{a}card", "secret", "{a}other", "v")
	backup := []string{"backup", "-o", file}
	for _, line := range lines {
		lost.expect("OK", strings.Fields(line)...)
		if strings.HasPrefix(line, "ACL SETUSER root") {
			backup = append(backup, "--user", "root")
		}
	}
	lost.mustRun(backup...)
	time.Sleep(5 * time.Second)
	lost.Kill()
	return []string{"restore", file}, []string{"restore", "--archive", url}
}

const setRoot = "ACL SETUSER root on >former ~* &* +@all"

func TestNewClusterInheritsUsersAndSettings(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"file", "shifted file", "archive"} {
		t.Run(source, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				file, archive := loseCluster(t, bed, "CONFIG SET notify-keyspace-events Ex", setRoot, "ACL SETUSER default off")
				restore := map[string][]string{"file": file, "shifted file": append(file, "--shift-deadlines"), "archive": archive}[source]
				nodes := formCluster(bed, 2)
				var early []func(...string) string
				for _, n := range nodes {
					c, err := n.dial()
					testenv.Must(t, err)
					defer c.Close()
					early = append(early, func(words ...string) string { return replyText(c.Do(words...)) })
				}
				nodes[0].expectTool(0, append(restore, "--dry-run"), "notify-keyspace-events comes back")
				nodes[0].expect("default", "ACL", "USERS")
				nodes[0].expectTool(0, restore)
				for i, n := range nodes {
					testenv.Contains(t, n.ask("GET", "{a}card"), "NOAUTH")
					if reply := early[i]("DBSIZE"); reply == "2" || strings.HasPrefix(reply, "MOVED") {
						t.Errorf("%s serves a client that has never logged in", n.id)
					}
				}
				c, err := nodes[0].dial()
				testenv.Must(t, err)
				defer c.Close()
				for _, step := range [][2]string{
					{"AUTH root former", "OK"}, {"GET {a}card", "secret"}, {"ACL USERS", "default root"},
					{"CONFIG GET timeout", "timeout 300"}, {"CONFIG GET notify-keyspace-events", "notify-keyspace-events xE"},
				} {
					if got := replyText(c.Do(strings.Fields(step[0])...)); got != step[1] {
						t.Errorf("%s: %s", step[0], got)
					}
				}
			})
		})
	}
}

func TestShardsInheritThePassword(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		restore, _ := loseCluster(t, bed, "ACL SETUSER app on >pw +ping")
		shards := formShards(t, bed, "", "")
		shards[0].expectRun("rebalance --yes", 0)
		shards[0].expectTool(0, restore)
		for _, n := range shards {
			testenv.Contains(t, n.ask("DBSIZE"), "NOAUTH")
			n.as("former").awaitReply("app default", "ACL", "USERS")
			n.as("former").expect("timeout 300", "CONFIG", "GET", "timeout")
		}

		// The merged backup of the shards has them too.
		file := filepath.Join(t.TempDir(), "shards.rdb")
		shards[0].as("former").mustRun("backup", "-o", file)
		n := bed.add("third", false).start("--bootstrap")
		n.awaitReply("0", "DBSIZE")
		n.expectTool(0, []string{"restore", file})
		n.as("former").expect("app default", "ACL", "USERS")
		testenv.Contains(t, n.ask("DBSIZE"), "NOAUTH")

		shards[1].as("former").expect("OK", "CONFIG", "SET", "timeout", "7")
		shards[0].as("former").mustRun("backup", "-o", file)
		n.as("former").expectTool(1, []string{"restore", file, "--users", "--yes"}, "differed in timeout", "--lose-shard-differences")
	})
}

func TestInheritanceLocksNobodyOut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		old    []string
		former string // the reply to the old password of the default user
	}{
		"another password": {nil, "OK"},
		"default was off":  {[]string{setRoot, "ACL SETUSER default off"}, "WRONGPASS"},
		"default was open": {[]string{setRoot, "ACL SETUSER default nopass"}, "WRONGPASS"},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				restore, _ := loseCluster(t, bed, append([]string{"ACL SETUSER proxy on >old", "ACL SETUSER nodes off"}, c.old...)...)
				n := bed.add("new", false).start("--bootstrap", "--requirepass", "later", "--timeout", "60",
					"--masteruser", "nodes", "--masterauth", "secret").as("later")
				n.awaitReply("OK", "ACL", "SETUSER", "proxy", "on", ">new")
				n.expect("OK", "ACL", "SETUSER", "nodes", "on", ">secret", "+psync")
				n.expectTool(0, restore, "keeps its own timeout")
				n.expect("secret", "GET", "{a}card")
				n.expect("timeout 60", "CONFIG", "GET", "timeout")
				for _, login := range [][2]string{{"proxy", "old"}, {"proxy", "new"}, {"nodes", "secret"}} {
					n.expect("OK", "AUTH", login[0], login[1])
				}
				testenv.Contains(t, n.ask("AUTH", "former"), c.former)
				testenv.Contains(t, n.as("").ask("DBSIZE"), "NOAUTH")
			})
		})
	}
}

func TestRestoreServesNoGuardedKeysToAnyone(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		file, archive := loseCluster(t, bed)
		n := bed.add("new", false).start("--bootstrap")
		n.awaitReply("OK", "SET", "probe", "1")
		for _, restore := range [][]string{file, archive} {
			n.expectTool(1, append(restore, "--yes"), "would serve them to anyone", "nothing was changed")
			n.expectTool(1, append(restore, "--only-missing"), "would serve them to anyone")
		}
		n.expect("1", "DBSIZE")
		n.expectTool(0, append(file, "--yes", "--without-users"))
		n.expect("secret", "GET", "{a}card")
		n.expectTool(0, append(file, "--yes", "--users"))
		testenv.Contains(t, n.ask("DBSIZE"), "NOAUTH")
		n.as("former").expect("secret", "GET", "{a}card")
	})
}

func TestRestoreIntoItsOwnClusterLeavesUsersAlone(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		n, file := formCluster(bed, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
		n.awaitReply("OK", "ACL", "SETUSER", "revoked", "on", ">pw")
		n.mustRun("backup", "-o", file)
		n.expect("1", "ACL", "DELUSER", "revoked")
		n.mustRun("restore", file)
		n.expect("default", "ACL", "USERS")
		n.mustRun("restore", file, "--users")
		n.expect("default revoked", "ACL", "USERS")
	})
}

// askDeeply returns a text that has all strings of a nested reply.
func (n *bedNode) askDeeply(words ...string) string {
	c, err := n.dial()
	testenv.Must(n.t, err)
	defer c.Close()
	return fmt.Sprint(c.Do(words...))
}

func TestNewClusterInheritsFeeds(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"file", "archive", "shards"} {
		t.Run(source, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				restore, archive := loseCluster(t, bed, "FEED CREATE cards PREFIX 1 {a}c MAXBYTES 1mb ORDERED sink",
					"XGROUP CREATE __feed__:cards sink $")
				switch source {
				case "archive":
					restore = archive
				case "shards":
					shards := formShards(t, bed, "", "")
					shards[0].expectRun("rebalance --yes", 0)
					shards[0].expectTool(0, restore)
					testenv.Contains(t, shards[1].as("former").askDeeply("FEED", "INFO", "cards"), "sink")
					restore = []string{"restore", filepath.Join(t.TempDir(), "shards.rdb")}
					shards[0].as("former").mustRun("backup", "-o", restore[1])
				}
				staging, n := bed.add("staging", false).start("--bootstrap"), bed.add("new", false).start("--bootstrap")
				staging.awaitReply("0", "DBSIZE")
				staging.expectTool(0, append(restore, "--without-feeds"))
				staging.as("former").expect("", "FEED", "LIST")

				n.awaitReply("0", "DBSIZE")
				n.expectTool(0, restore, "The feed cards comes back")
				time.Sleep(time.Second)
				records := n.as("former").askDeeply("XREADGROUP", "GROUP", "sink", "c", "STREAMS", "__feed__:cards", ">")
				testenv.Contains(t, records, "flush", "{a}card", "secret")
				if strings.Contains(records, "{a}other") {
					t.Error("the feed has lost its prefix")
				}
			})
		})
	}
}
