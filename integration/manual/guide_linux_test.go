package manual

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
var lagging = regexp.MustCompile(`^(redis-cli -p 6380|(cli|redis-cli --tls --cacert ca.crt) -h \S+) (GET|INFO) `)

// goingOn has the commands that run until Ctrl-C, with what they print when they are ready.
var goingOn = map[string]string{"make run": "Ctrl-C stops all nodes", "redoubt archive serve": "Serving it read-only"}

// followPage runs the commands of a page. A prompt names its machine, or all; the plain prompt is the first machine's.
func followPage(t *testing.T, page string, machines ...*machine) {
	t.Helper()
	followText(t, testenv.ReadText(t, page), machines...)
}

func followText(t *testing.T, text string, machines ...*machine) {
	t.Helper()
	all := pageSteps(t, text)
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
		t.Fatalf("there are no commands in %.80q", text)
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
func bootWithClone(t *testing.T, shell string) *machine {
	m := bootMachines(t, "laptop")[0]
	m.logIn(shell)
	m.give(testcluster.Binary(t), "bin/redoubt")
	m.give("../../Makefile", "Makefile")
	m.give("../../go.mod", "go.mod")
	return m
}

func TestPageReadme(t *testing.T) {
	inEachShell(t, func(t *testing.T, shell string) {
		followPage(t, "../../README.md", bootWithClone(t, shell))
	})
}

// bootServers returns machines that are ready for the first step of the getting-started guide.
func bootServers(t *testing.T, names ...string) []*machine {
	text, servers := testenv.ReadText(t, guidePage), bootMachines(t, names...)
	ports := []string{"22"}
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(text, -1) {
		ports = append(ports, row[1])
	}
	deb := buildPackage(t)
	for _, m := range servers {
		m.give(deb, regexp.MustCompile(`redoubt_\S+\.deb`).FindString(text))
		// The firewall opens only that of ssh, and the ports that the page lists.
		m.must(`sudo nft 'add table ip page; add chain ip page in { type filter hook input priority 0; }; ` +
			`add rule ip page in iif eth0 tcp flags == syn tcp dport != { ` + strings.Join(ports, ", ") + ` } drop'`)
		m.must("sudo mkdir -p /mnt/archive /run/homes/archive; sudo mount --bind /run/homes/archive /mnt/archive")
	}
	return servers
}

const guidePage = "../../docs/start/GETTING_STARTED.md"

// guideByHand returns the steps that build a cluster without "redoubt init".
func guideByHand(t *testing.T, pairs ...string) string {
	return section(t, adapted(t, byHandPage, pairs...), "Three servers by hand", "Changing secrets")
}

const (
	rotationPage = "../../docs/operate/ROTATION.md"
	byHandPage   = "../../docs/operate/BY_HAND.md"
)

// section returns the text of a page from one heading to another, or to its end if that is "".
func section(t *testing.T, text, from, to string) string {
	t.Helper()
	testenv.Contains(t, text, "# "+from+"\n")
	_, text, _ = strings.Cut(text, "# "+from+"\n")
	if to != "" {
		testenv.Contains(t, text, "# "+to+"\n")
		text, _, _ = strings.Cut(text, "# "+to+"\n")
	}
	return text
}

// rotationByHand returns the steps that change all secrets of a cluster without a folder. pairs adapt those of the CA.
func rotationByHand(t *testing.T, pairs ...string) string {
	return section(t, adapted(t, byHandPage, pairs...), "The nodes' secret", "Adding a node")
}

func replacementByHand(t *testing.T) string {
	return section(t, testenv.ReadText(t, byHandPage), "Adding a node", "Changing addresses")
}

// rotationLoad counts through all nodes until the file "stop" exists, and prints each reply. Every 20 writes have a new
// connection, with the CA file of that moment and the new password if that works yet.
const rotationLoad = `(until [ -e stop ]; do for i in 1 2 3; do
	cp ca.crt load.crt; grep -q END load.crt || continue
	cli="redis-cli --tls --cacert load.crt -h 10.0.0.$i -p 6390"
	[ "$(REDISCLI_AUTH=new-horse $cli PING 2>&1)" != PONG ] && password=correct-horse || password=new-horse
	REDISCLI_AUTH=$password command $cli -r 20 INCR count
done; done)`

// The cluster then changes all its secrets under load, and has a dead server replaced.
func TestPageThreeServersByHand(t *testing.T) {
	testenv.FullOnly(t, "TestPageReadme, and the tests of joining with TLS and of a second secret; it waits for restarts")
	t.Parallel()
	all := bootServers(t, "server1", "server2", "server3", "server4")
	servers, spare := all[:3], all[3]
	followText(t, guideByHand(t), servers...)

	client := servers[2]
	client.start(rotationLoad, "^20$")
	followText(t, rotationByHand(t), servers...)
	replies := strings.Split(strings.TrimSpace(client.must("touch stop; wait $!; cat $log")), "\n")
	for i, reply := range replies {
		if reply != fmt.Sprint(i+1) {
			t.Fatalf("write %d during the rotation has got %q", i+1, reply)
		}
	}
	t.Logf("%d writes during the rotation", len(replies))
	servers[1].must("sudo systemctl restart redoubt; redoubt cluster check --strict --patience 1m")
	if status := client.must("redoubt cluster status"); strings.Contains(status, "requirepass") {
		t.Errorf("after the rotation:\n%s", status)
	}

	servers[2].must("sudo ip link set eth0 down")
	spare.must("sudo apt install ./redoubt_*.deb redis-tools")
	followText(t, replacementByHand(t), all...)
	const showFile = "sudo cat /etc/redoubt/redoubt.conf"
	if file := servers[1].must(showFile); file != spare.must(showFile) || strings.Contains(file, "correct-horse") {
		t.Errorf("the files differ, or have a retired password:\n%s", file)
	}
	testenv.Contains(t, servers[0].must("redoubt cluster transfer-leader 10.0.0.4 && "+
		"redis-cli --tls --cacert ca.crt -h 10.0.0.4 -p 6390 GET count"), fmt.Sprintf(`"%d"`, len(replies)))
}

// backupPages returns a file with the pages on restores, reverts and backups, so that one cluster serves all three.
func backupPages(t *testing.T) string {
	var text string
	for _, page := range []string{"RESTORE.md", "REVERT.md", "BACKUP.md"} {
		text += testenv.ReadText(t, "../../docs/operate/"+page) + "\n"
	}
	return testenv.WriteFile(t, t.TempDir()+"/pages.md", text)
}

func TestPageBackup(t *testing.T) {
	testenv.FullOnly(t, "TestPageReadme and the tests of backups; each search waits for the archive")
	inEachShell(t, func(t *testing.T, shell string) {
		m := bootWithClone(t, shell)
		m.must("sudo install bin/redoubt /usr/local/bin")
		m.start("make run", goingOn["make run"])
		followPage(t, backupPages(t), m)
	})
}

// The commands that "redoubt dev" suggests work from top to bottom too.
func TestPageOfDev(t *testing.T) {
	testenv.FullOnly(t, "TestDev and TestPageReadme")
	t.Parallel()
	for _, flags := range []string{"", "--proxy-port 0 --standalone-port 6390", "--shards 2"} {
		t.Run(flags, func(t *testing.T) {
			inEachShell(t, func(t *testing.T, shell string) {
				m := bootWithClone(t, shell)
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
		})
	}
}
