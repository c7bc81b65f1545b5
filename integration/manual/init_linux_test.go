package manual

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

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

// The guide's cluster then gets its fourth node after its secrets have changed.
func TestPageGettingStarted(t *testing.T) {
	testenv.FullOnly(t, "TestApplyWithHostNames; it waits for a restart")
	inEachShell(t, followGettingStarted)
}

func followGettingStarted(t *testing.T, shell string) {
	s := bootBareSite(t, shell)
	s.follow(testenv.ReadText(t, guidePage))
	f := fleet{s.servers[:3], s.servers[3], s.laptop}
	f.checkAccess(s.app)
	f.spare.must("sudo apt install ./redoubt_*.deb")
	f.checkOutdatedSecrets()
	f.checkOutdatedSettings()
	f.laptop.must("redoubt cluster acl setuser reports on +get") // The fourth node's file does not have this user.
	f.spare.must("sudo rm -r /etc/redoubt/{tls,installed}")
	s.followSection(machinesPage, "Adding a node", "Replacing a node")
	f.laptop.must("redoubt cluster transfer-leader 10.0.0.4")
	testenv.Contains(t, s.app.must("redis-cli --user app SET greeting fourth GET"), "nothing was lost")
}

// fleet has the machines of a site that "redoubt install" is tried on.
type fleet struct {
	servers       []*machine
	spare, laptop *machine
}

func (f fleet) checkAccess(app *machine) {
	t := f.laptop.t
	const lax = `sudo find /etc/$u -type f \( ! -perm 600 ! \( -name 'redoubt.conf*' -perm 660 -group $u \) -o ! -user $u \)`
	if files := f.servers[1].must("u=redoubt; "+lax) + app.must("u=redoubt-proxy; "+lax); files != "" {
		t.Errorf("these files have another owner or mode:\n%s", files)
	}
	testenv.Contains(t, app.must("redis-cli --user app CONFIG GET masterauth"), "NOPERM")
	const asProxy = "REDISCLI_AUTH=$(cat redoubt-cluster/secrets/proxy-password) cli --user proxy -h 10.0.0.1 GET greeting"
	testenv.Contains(t, f.laptop.must(asProxy), "NOPERM")
	const metrics = `curl -sS -o /dev/null -w '%{http_code}' --cacert $REDOUBT_CACERT https://10.0.0.1:8379/metrics`
	testenv.Contains(t, f.laptop.must(metrics), "401")
	testenv.Contains(t, f.laptop.must(metrics+" -u monitor:$(cat redoubt-cluster/secrets/monitor-password)"), "200")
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

// This follows the line that "redoubt init" prints. The first server is the operator's machine, and has a proxy too.
func TestApplyWithHostNames(t *testing.T) {
	t.Parallel()
	servers := bootServers(t, "server1", "server2", "server3")
	first := servers[0]
	for _, m := range servers {
		m.must("for i in 1 2 3; do echo 10.0.0.$i db$i; done | sudo tee -a /etc/hosts")
	}
	first.must("sudo apt install ./redoubt_*.deb")
	printed := first.must("redoubt init db1 db2 db3 --zones a,b,c --proxies db1 --archive-url file:///mnt/archive")
	testenv.Contains(t, printed, "\n  redoubt apply\n")
	testenv.Contains(t, first.must("! redoubt apply"), "db2: it lacks Redoubt", "nothing was changed")
	testenv.Contains(t, first.must(applyPackage), " 0 warnings")
	testenv.Contains(t, first.must(applyPackage), "the machines match the folder; nothing was changed")
	testenv.Contains(t, first.must(`REDISCLI_AUTH=$(cat redoubt-cluster/secrets/app-password) redis-cli --user app SET a b`), "OK")
	servers[1].checkNoSecretLiesAbout()
	first.must("dpkg-deb -R redoubt_*.deb tree && sed -i 's/^Version.*/Version: 1.2.0/' tree/DEBIAN/control && dpkg-deb -Znone -b tree old.deb")
	testenv.Contains(t, first.must("! redoubt apply --yes --package old.deb"), "the package has release 1.2.0, but the upgrade to")
	first.must(". redoubt-cluster/env")

	const again = "sudo redoubt install redoubt-cluster/db1.node --start"
	first.must("redoubt cluster config set slowlog-max-len 256 --rewrite")
	testenv.Contains(t, first.must(again), "kept /etc/redoubt/redoubt.conf", "\nnothing was changed\n")
	testenv.Contains(t, servers[1].must("! sudo redoubt cluster status"), "--config /etc/redoubt/redoubt.conf")
	testenv.Contains(t, first.must("sudo rm /etc/redoubt/redoubt.conf && ! "+again), "stop that node first")
}

// Two servers wait for a third whose address was mistyped.
func TestPageMistypedHost(t *testing.T) {
	testenv.FullOnly(t, "TestCorrectedRunKeepsTheFounders of package provision")
	t.Parallel()
	s := bootBareSite(t, "bash")
	s.laptop.must("redoubt init 10.0.0.{1,2,33} && for h in 10.0.0.{1,2}; do scp redoubt-cluster/$h.node ${h}:redoubt.node; done")
	testenv.Contains(t, s.laptop.must("! "+applyPackage), "10.0.0.33 is out of reach", "nothing was changed")
	s.byPrompt["old"] = s.servers[:2]
	for _, m := range s.byPrompt["old"] {
		m.must("! test -e /usr/bin/redoubt && sudo apt install ./redoubt_*.deb && sudo redoubt install redoubt.node --start")
	}
	testenv.Contains(t, s.laptop.must("! redoubt init 10.0.0.{1,2,3}"), "start again")
	s.followSection(machinesPage, "If a first host was mistyped", "")
	s.begin()
}
