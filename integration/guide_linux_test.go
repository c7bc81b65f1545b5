package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests run every command block of a page as it is written, in order and without a pause, as if it were pasted. A
// command must succeed and print what the page shows. It is not repeated, so the page must wait where a reader must.

// lagging matches the only commands that are repeated: reads, which may lag on a follower for less time than typing takes.
var lagging = regexp.MustCompile(`^(cli|redis-cli -p 6380) (GET|INFO) `)

// goingOn has the commands that run until Ctrl-C, with what they print when they are ready.
var goingOn = map[string]string{"make run": "Ctrl-C stops all nodes", "redoubt archive serve": "Serving it read-only"}

// followPage runs the commands of a page. A prompt names its machine, or all; the plain prompt is the first machine's.
func followPage(t *testing.T, page string, machines ...*machine) {
	t.Helper()
	all := pageSteps(t, testenv.ReadText(t, page))
	for _, s := range all {
		ran := false
		for i, m := range machines {
			if s.server == m.name || s.server == "all" || (s.server == "" && i == 0) {
				m.follow(s)
				ran = true
			}
		}
		if !ran {
			t.Fatalf("there is no machine %s", s.server)
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no commands", page)
	}
}

func (m *machine) follow(s step) {
	m.t.Helper()
	run := func() string { return m.must(s.command) }
	for prefix, ready := range goingOn {
		if strings.HasPrefix(s.command, prefix) {
			run = func() string { return m.start(s.command, ready) }
		}
	}
	got := run()
	mismatch := func() string {
		return fmt.Sprintf("%s$ %s\nprints\n%s\nbut the page has\n%s", m.name, s.command, got, s.prints)
	}
	switch {
	case s.matches(got):
	case lagging.MatchString(s.command):
		testcluster.Await(m.t, "the follower has caught up", func() bool { return s.matches(run()) }, mismatch)
	default:
		m.t.Fatal(mismatch())
	}
}

// bootWithClone returns a machine whose user is in a clone that is built.
func bootWithClone(t *testing.T) *machine {
	m := bootMachines(t, "laptop")[0]
	m.give(testcluster.Binary(t), "bin/redoubt")
	m.give("../Makefile", "Makefile")
	m.give("../go.mod", "go.mod")
	return m
}

func TestPageReadme(t *testing.T) {
	t.Parallel()
	followPage(t, "../README.md", bootWithClone(t))
}

func TestPageGettingStarted(t *testing.T) {
	testenv.FullOnly(t, "TestPageReadme and the tests of joining with TLS; it waits for three joins and three restarts")
	t.Parallel()
	const page = "../docs/start/GETTING_STARTED.md"
	text, servers := testenv.ReadText(t, page), bootMachines(t, "server1", "server2", "server3")
	var ports []string
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(text, -1) {
		ports = append(ports, row[1])
	}
	deb := buildPackage(t)
	for _, m := range servers {
		m.give(deb, regexp.MustCompile(`redoubt_\S+\.deb`).FindString(text))
		// The firewall opens only the ports that the page lists.
		m.must(`sudo nft 'add table ip page; add chain ip page in { type filter hook input priority 0; }; ` +
			`add rule ip page in iif eth0 tcp flags == syn tcp dport != { ` + strings.Join(ports, ", ") + ` } drop'`)
	}
	followPage(t, page, servers...)
}

func TestPageBackup(t *testing.T) {
	testenv.FullOnly(t, "TestPageReadme and the tests of backups; each search waits for the archive")
	t.Parallel()
	m := bootWithClone(t)
	m.must("sudo install bin/redoubt /usr/local/bin")
	m.start("make run", goingOn["make run"])
	followPage(t, "../docs/operate/BACKUP.md", m)
}

func TestPageMigration(t *testing.T) {
	testenv.FullOnly(t, "TestImportCutOver and the tests of Redis replicas")
	t.Parallel()
	m := bootWithClone(t)
	m.must("sudo install bin/redoubt /usr/local/bin; sudo ip address add 10.0.0.9/24 dev eth0; mkdir redis")
	m.start("redis-server --bind 10.0.0.9 --requirepass secret --dir redis --repl-diskless-sync-delay 0", "Ready to accept")
	m.start("redoubt server --bind 10.0.0.1 --requirepass correct-horse --dir node --bootstrap", "serving as the leader")
	const source = "REDISCLI_AUTH=secret redis-cli -h 10.0.0.9 "
	m.must(source + "SET greeting hello; " + source + "ACL SETUSER shop on '>pw' '~*' +@all")
	testenv.Contains(t, m.must("redoubt import redis://:secret@10.0.0.9 --addr 10.0.0.1 -a correct-horse --dry-run"),
		"the cluster lacks the users shop")
	followPage(t, "../docs/start/MIGRATION.md", m)
	testenv.Contains(t, m.must(source+"MGET greeting order:1"), "hello", "paid")
}

// The commands that "redoubt dev" suggests work from top to bottom too.
func TestPageOfDev(t *testing.T) {
	testenv.FullOnly(t, "TestDev and TestPageReadme")
	t.Parallel()
	for _, flags := range []string{"", "--proxy-port 0 --standalone-port 6390", "--shards 2"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			m := bootWithClone(t)
			_, tour, _ := strings.Cut(m.start("bin/redoubt dev "+flags, goingOn["make run"]), "\nTry:\n")
			testenv.Contains(t, tour, "kill -9")
			if flags == "" {
				testenv.Contains(t, tour, "GET count")
			}
			greeting := ""
			for _, line := range regexp.MustCompile(`(?m)^  (.*)$`).FindAllStringSubmatch(tour, -1) {
				switch output := m.must(line[1]); {
				case strings.Contains(output, "(error)"):
					t.Fatalf("$ %s\n%s", line[1], output)
				case strings.Contains(line[1], "GET count"):
					testenv.Contains(t, output, `"1000"`)
				case strings.Contains(line[1], "GET greeting"):
					greeting = output
				}
			}
			testenv.Contains(t, greeting, `"h`)
		})
	}
}
