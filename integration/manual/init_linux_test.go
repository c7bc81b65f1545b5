package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fleet has the machines of the getting-started guide.
type fleet struct {
	servers       []*machine
	spare, laptop *machine
}

func bootFleet(t *testing.T, shell string) fleet {
	all := bootServers(t, "server1", "server2", "server3", "server4", "laptop")
	for _, m := range all[3:] {
		m.must("sudo apt install ./redoubt_*.deb")
	}
	all[4].logIn(shell)
	return fleet{all[:3], all[3], all[4]}
}

// follow is followText for a page on which "all" means only the three servers.
func (f fleet) follow(text string) {
	f.laptop.t.Helper()
	byPrompt := map[string][]*machine{"all": f.servers}
	for _, m := range append(slices.Clip(f.servers), f.spare, f.laptop) {
		byPrompt[m.name] = []*machine{m}
	}
	followPrompts(f.laptop.t, text, byPrompt)
}

func followPrompts(t *testing.T, text string, byPrompt map[string][]*machine) {
	t.Helper()
	steps := pageSteps(t, text)
	if len(steps) == 0 {
		t.Fatalf("there are no commands in %.80q", text)
	}
	for _, s := range steps {
		if byPrompt[s.server] == nil {
			t.Fatalf("there is no machine %s", s.server)
		}
		for _, m := range byPrompt[s.server] {
			m.follow(s)
		}
	}
}

// The guide's cluster then renews its certificates, and gets its fourth node after its secrets have changed.
func TestPageGettingStarted(t *testing.T) {
	testenv.FullOnly(t, "TestInitWithHostNames; it waits for a restart")
	inEachShell(t, followGettingStarted)
}

func followGettingStarted(t *testing.T, shell string) {
	f := bootFleet(t, shell)
	guide := testenv.ReadText(t, guidePage)
	f.follow(guide)
	f.checkAccess()
	f.checkRenewal(guide)
	f.checkOutdatedSecrets()
	f.checkOutdatedSettings()
	f.laptop.must("redoubt cluster acl setuser reports on +get") // The fourth node's file does not have this user.
	f.follow(section(t, testenv.ReadText(t, operatingPage), "Adding a node", "Replacing a node"))
	f.laptop.must("redoubt cluster transfer-leader 10.0.0.4")
	testenv.Contains(t, f.servers[1].must("REDISCLI_AUTH=new-requirepass redis-cli SET greeting fourth GET"), "nothing was lost")
}

func (f fleet) checkAccess() {
	t := f.laptop.t
	const lax = `sudo find /etc/$u -type f \( ! -perm 600 ! \( -name 'redoubt.conf*' -perm 660 -group $u \) -o ! -user $u \)`
	if files := f.servers[1].must("for u in redoubt redoubt-proxy; do " + lax + "; done"); files != "" {
		t.Errorf("these files have another owner or mode:\n%s", files)
	}
	const asProxy = "REDISCLI_AUTH=$(cat redoubt-cluster/secrets/proxy-password) cli --user proxy -h 10.0.0.1 GET greeting"
	testenv.Contains(t, f.laptop.must(asProxy), "NOPERM")
	const metrics = `curl -sS -o /dev/null -w '%{http_code}' --cacert $REDOUBT_CACERT https://10.0.0.1:8379/metrics`
	testenv.Contains(t, f.laptop.must(metrics), "401")
	testenv.Contains(t, f.laptop.must(metrics+" -u default:$REDISCLI_AUTH"), "200")
}

func (f fleet) checkRenewal(guide string) {
	const unchanged = "sudo cat /run/redoubt.pid /etc/redoubt/{redoubt.conf,tls/node.key}"
	f.servers[0].must("echo '# edited' | sudo tee -a /etc/redoubt/redoubt.conf; " + unchanged + " >before")
	_, start, _ := strings.Cut(guide, "\n## 2. ")
	start, _, _ = strings.Cut(start, "Clients see the leader")
	old := f.laptop.must("cat redoubt-cluster/tls/*.crt")
	f.follow(strings.NewReplacer("redoubt init", "redoubt init --renew", "redoubt install", "redoubt install --renew").Replace(start))
	for _, host := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		renewed := f.laptop.must("cat redoubt-cluster/tls/" + host + ".crt")
		if strings.Contains(old, renewed) {
			f.laptop.t.Errorf("%s has no new certificate", host)
		}
		f.laptop.await(`/usr/bin/python3 -c 'import ssl; print(ssl.get_server_certificate(("`+host+`", 6379)))'`, renewed)
	}
	f.servers[0].must(unchanged + " | cmp - before")
}

// installAndUndo puts the package's settings back, so that the next installation counts as the first.
const installAndUndo = "sudo redoubt install redoubt.node 2>&1 && sudo mv /etc/redoubt/redoubt.conf{.packaged,}"

func (f fleet) checkOutdatedSecrets() {
	refused := func(advice string) {
		output := f.spare.must("! sudo redoubt install redoubt.node --start && sudo test ! -e /etc/redoubt/tls")
		testenv.Contains(f.spare.t, output, advice)
	}
	f.laptop.must("redoubt init 10.0.0.{2,3,4} --dir other && scp other/10.0.0.4.node 10.0.0.4:redoubt.node")
	refused("has another authority")

	const set = "redoubt cluster config set --rewrite "
	f.laptop.must(set + "masterauth new-masterauth masterauth-alternate $(cat redoubt-cluster/secrets/masterauth)")
	f.laptop.must(set + "masterauth-alternate ''")
	f.laptop.must("redoubt cluster acl setuser default '>new-requirepass' && export REDISCLI_AUTH=new-requirepass")
	f.laptop.must(set + "requirepass new-requirepass")
	f.laptop.must(`redoubt cluster acl setuser default "<$(cat redoubt-cluster/secrets/requirepass)"`)
	const copyFile = "redoubt init 10.0.0.4 --add && scp redoubt-cluster/10.0.0.4.node 10.0.0.4:redoubt.node"
	f.laptop.must(copyFile)
	refused("put the current one into secrets/masterauth")
	f.laptop.must("echo new-masterauth >redoubt-cluster/secrets/masterauth && " + copyFile)
	testenv.Contains(f.spare.t, f.spare.must(installAndUndo), "can join without it", "put the current one into secrets/requirepass")
	f.laptop.must("echo new-requirepass >redoubt-cluster/secrets/requirepass")
}

// checkOutdatedSettings leaves the fourth server with the package's settings.
func (f fleet) checkOutdatedSettings() {
	f.laptop.must("redoubt init 10.0.0.4 --add && scp redoubt-cluster/10.0.0.4.node 10.0.0.4:redoubt.node")
	f.laptop.must("redoubt cluster config set maxmemory-evict-keys 'cache:*' follower-writes forward")
	// The stand-in for systemd gives the running nodes their profile.
	testenv.Contains(f.spare.t, f.spare.must(installAndUndo),
		"the node takes maxmemory-evict-keys cache:* from the cluster",
		"the service:\n  follower-writes forward\n  raft-profile wan\nto start it")
	f.laptop.must("redoubt cluster config set maxmemory-evict-keys '' follower-writes refuse")
}

// This follows the lines that "redoubt init" prints.
func TestInitWithHostNames(t *testing.T) { inEachShell(t, followInit) }

func followInit(t *testing.T, shell string) {
	servers := bootServers(t, "server1", "server2", "server3")
	first := servers[0]
	first.logIn(shell)
	for _, m := range servers {
		m.must("sudo apt install ./redoubt_*.deb && for i in 1 2 3; do echo 10.0.0.$i db$i; done | sudo tee -a /etc/hosts")
	}
	first.must("for i in 1 2 3; do sudo ln -s 10.0.0.$i /run/homes/db$i; done") // The stand-in for scp resolves no names.
	var typed []string
	for line := range strings.Lines(first.must("redoubt init db1 db2 db3 --zones a,b,c --archive-url file:///mnt/archive")) {
		if strings.HasPrefix(line, "  ") {
			typed = append(typed, line)
		}
	}
	if len(typed) != 3 {
		t.Fatalf("the next steps are %q", typed)
	}
	first.must(typed[0])
	for _, m := range servers {
		m.must(typed[1])
	}
	testenv.Contains(t, first.must(typed[2]), " 0 warnings")

	const again = "sudo redoubt install redoubt-cluster/db1.node --start"
	first.must("redoubt cluster config set slowlog-max-len 256 --rewrite")
	testenv.Contains(t, first.must(again), "kept /etc/redoubt/redoubt.conf", "\nnothing was changed\n")
	testenv.Contains(t, first.must("! sudo redoubt cluster status"), "--config /etc/redoubt/redoubt.conf")
	testenv.Contains(t, first.must("sudo rm /etc/redoubt/redoubt.conf && ! "+again), "stop that node first")
}

// Two servers wait for a third whose address was mistyped.
func TestPageMistypedHost(t *testing.T) {
	testenv.FullOnly(t, "TestCorrectedRunKeepsTheFounders of package provision")
	inEachShell(t, func(t *testing.T, shell string) {
		f := bootFleet(t, shell)
		install, start, _ := strings.Cut(testenv.ReadText(t, guidePage), "\n## 2. ")
		start, _, _ = strings.Cut(start, "Clients see the leader")
		f.follow(install)
		f.laptop.must("redoubt init 10.0.0.{1,2,33} && for h in 10.0.0.{1,2}; do scp redoubt-cluster/$h.node ${h}:redoubt.node; done")
		for _, m := range f.servers[:2] {
			m.must("sudo redoubt install redoubt.node --start")
		}
		testenv.Contains(t, f.laptop.must("! redoubt init 10.0.0.{1,2,3}"), "start again")
		steps := section(t, testenv.ReadText(t, machinesPage), "If a first host was mistyped", "")
		followPrompts(t, steps, map[string][]*machine{"old": f.servers[:2], "laptop": {f.laptop}})
		f.follow(start)
	})
}
