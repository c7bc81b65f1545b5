package manual

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const machinesPage = "../../docs/operate/MACHINES.md"

// site has the guide's cluster on the first three of six servers, and an application's machine with a proxy.
type site struct {
	t           *testing.T
	servers     []*machine
	app, laptop *machine
	byPrompt    map[string][]*machine
}

const applyPackage = "redoubt apply --yes --package redoubt_*.deb"

func withSite(t *testing.T, test func(*testing.T, *site)) {
	testenv.FullOnly(t, "the tests of package provision, and TestApplyWithHostNames; it waits for restarts")
	t.Parallel()
	s := bootBareSite(t, "bash")
	s.begin()
	test(t, s)
}

// bootBareSite returns a site on which only the laptop has Redoubt.
func bootBareSite(t *testing.T, shell string) *site {
	all := bootServers(t, "server1", "server2", "server3", "server4", "server5", "server6", "app", "laptop")
	s := &site{t: t, servers: all[:6], app: all[6], laptop: all[7], byPrompt: map[string][]*machine{"all": all[:3]}}
	for _, m := range all {
		s.byPrompt[m.name] = []*machine{m}
	}
	s.laptop.must("sudo apt install ./redoubt_*.deb")
	s.laptop.logIn(shell)
	return s
}

// begin starts the guide's cluster, and gives it a key.
func (s *site) begin() {
	s.t.Helper()
	start, _, _ := strings.Cut(section(s.t, testenv.ReadText(s.t, guidePage), "2. Start the cluster", ""), "Clients see the leader")
	s.follow(start)
	s.laptop.must(". redoubt-cluster/env")
	s.givePassword()
	testenv.Contains(s.t, s.app.must("redis-cli --user app SET greeting hello"), "OK")
	testenv.Contains(s.t, s.app.must("curl -sS http://127.0.0.1:9122/metrics"), "redoubt_proxy_")
}

func (s *site) givePassword() {
	s.laptop.must("scp redoubt-cluster/secrets/app-password 10.0.0.7:")
	s.app.must("export REDISCLI_AUTH=$(cat app-password) && rm app-password")
}

func (s *site) follow(text string) {
	s.t.Helper()
	followPrompts(s.t, text, s.byPrompt)
}

func (s *site) followSection(page, from, to string) {
	s.t.Helper()
	s.follow(section(s.t, testenv.ReadText(s.t, page), from, to))
}

// checkApplication restarts the proxy without anything that it may have learnt, so that its files must be right.
func (s *site) checkApplication() {
	s.t.Helper()
	s.app.must("sudo sh -c 'rm -rf /var/lib/redoubt-proxy/*' && sudo systemctl restart redoubt-proxy")
	testenv.Contains(s.t, s.app.must("redis-cli --user app SET greeting hello GET"), `"hello"`)
}

// runAdvice runs the command of an output that begins with the given words.
func (m *machine) runAdvice(output, words string) {
	m.t.Helper()
	testenv.Contains(m.t, output, words)
	m.must(regexp.MustCompile(words + `.*`).FindString(output))
}

func TestPageReplaceAllMachines(t *testing.T) { withSite(t, testPageReplaceAllMachines) }

func testPageReplaceAllMachines(t *testing.T, s *site) {
	check := s.writeMeanwhile()
	s.followSection(machinesPage, "Replacing all machines", "Shrinking from five nodes to three")
	check()
	s.servers[0].must("test ! -e /run/redoubt.pid && sudo test -e /var/lib/redoubt/identity")
	s.checkNothingIsLeft()
	s.checkApplication()

	// The first of the new nodes used to name only the old ones.
	s.servers[3].must("sudo systemctl disable --now redoubt && sudo rm -r /var/lib/redoubt && sudo systemctl enable --now redoubt")
	s.laptop.must("redoubt cluster check --strict --voters 3 --patience 100s")
}

func TestPageShrink(t *testing.T) { withSite(t, testPageShrink) }

func testPageShrink(t *testing.T, s *site) {
	s.laptop.must("redoubt init 10.0.0.{4,5} --add --zones d,e && " + applyPackage)
	s.laptop.must("redoubt cluster check --strict --voters 5 && redoubt cluster transfer-leader 10.0.0.4")
	s.followSection(machinesPage, "Shrinking from five nodes to three", "After the loss of all nodes")
	s.checkApplication()
}

// The new folder then changes all secrets, and has a dead server replaced.
func TestPageLostFolder(t *testing.T) { withSite(t, testPageLostFolder) }

func testPageLostFolder(t *testing.T, s *site) {
	s.laptop.must("rm -r redoubt-cluster && unset REDOUBT_URL REDOUBT_CACERT REDISCLI_AUTH")
	s.followSection(machinesPage, "If the folder is lost", "If a first host was mistyped")
	s.followSection(rotationPage, "The CA", "")
	// The proxy has not restarted, and must trust the new CA for its next connections.
	s.laptop.must("redoubt cluster roll --restart-command 'ssh {host} sudo systemctl restart redoubt'")
	testenv.Contains(t, s.app.must("redis-cli --user app SET greeting hello GET"), `"hello"`)

	s.follow(strings.NewReplacer("rotate app", "rotate app --unused-for 2s", "rotate admin", "rotate admin --unused-for 2s",
		"rotate proxy", "rotate proxy --unused-for 2s").Replace(testenv.ReadText(t, rotationPage)))
	s.givePassword()
	testenv.Contains(t, s.laptop.must("redoubt cluster check --production --patience 1m"), " 0 warnings")
	s.checkApplication()

	s.servers[2].must("sudo ip link set eth0 down")
	testenv.Contains(t, s.laptop.must("! redoubt apply --yes"), "10.0.0.3 is out of reach", "nothing was changed")
	s.followSection(machinesPage, "Replacing a node", "Replacing all machines")
	s.laptop.must("redoubt cluster check --strict --voters 3 --patience 1m")
	s.checkApplication()
}

// The commands that the status and the checks advise work as they are printed, however the cluster was reached.
func TestAdviceWorksAsPrinted(t *testing.T) { withSite(t, testAdviceWorksAsPrinted) }

func testAdviceWorksAsPrinted(t *testing.T, s *site) {
	const withFile, withFlags = " --config /etc/redoubt/redoubt.conf", " --addr 10.0.0.1 --tls --cacert redoubt-cluster/ca.crt"
	first := s.servers[0]
	s.laptop.must("unset REDOUBT_URL REDOUBT_CACERT; redoubt cluster drain 10.0.0.2" + withFlags)
	checklist, _ := s.laptop.run("redoubt cluster check --production" + withFlags)
	s.laptop.runAdvice(checklist, "redoubt cluster undrain")
	s.laptop.must("redoubt cluster acl setuser shop on '>a-password-of-the-shop' '~*' +@all" + withFlags)
	s.laptop.must("redoubt archive base" + withFlags)

	for _, step := range []string{"systemctl disable --now redoubt", "rm -r /var/lib/redoubt", "systemctl enable --now redoubt"} {
		s.follow("```\nall$ sudo " + step + "\n```")
	}
	// The nodes have kept their marks, so they take the empty directories for volumes that are missing.
	status := first.await("sudo redoubt cluster status"+withFile, "still counts on")
	first.must("sudo " + regexp.MustCompile(`redoubt cluster abandon \w+`).FindString(status) + " --yes" + withFile)
	checklist = first.must("sudo redoubt cluster check --production --voters 3 --patience 100s" + withFile)
	testenv.Contains(t, checklist, "warning    archive")
	// The laptop cannot read the archive, so it too must print a command for a server.
	status = s.laptop.must("redoubt cluster status" + withFlags)
	server := regexp.MustCompile(`machine\s+of\s+node\s+10\.0\.0\.(\d)`).FindStringSubmatch(status)
	if server == nil {
		t.Fatalf("the status names no machine:\n%s", status)
	}
	s.byPrompt["server"+server[1]][0].runAdvice(status, "sudo -u redoubt redoubt restore")
	testenv.Contains(t, s.laptop.must("redoubt cluster check --production --patience 1m"+withFlags), " 0 warnings")
	s.checkApplication()
	testenv.Contains(t, s.app.must("REDISCLI_AUTH=a-password-of-the-shop redis-cli --user shop GET greeting"), "hello")

	s.servers[2].must("sudo ip link set eth0 down")
	first.runAdvice(first.await("sudo redoubt cluster status"+withFile, "lost for good"), "sudo redoubt cluster remove")
	testenv.Contains(t, first.must("sudo redoubt cluster status"+withFile), "of 2 voters")
}
