package manual

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// countingLoad counts through the proxy until the file "stop" exists, with a new connection for each write.
const countingLoad = `(until [ -e stop ]; do command redis-cli --user app INCR count; sleep 0.05; done)`

// writeMeanwhile starts an application. The function that it returns stops that, and fails if the cluster has refused,
// lost or repeated a write. A restart of the proxy may cut a connection, because the machines have no socket unit.
func (s *site) writeMeanwhile() (check func()) {
	s.app.must("rm -f stop; redis-cli --user app DEL count")
	s.app.start(countingLoad, "^1$")
	return func() {
		s.t.Helper()
		count := 0
		for reply := range strings.Lines(s.app.must("touch stop; wait $!; cat $log")) {
			switch reply = strings.TrimSpace(reply); {
			case reply == fmt.Sprint(count+1):
				count++
			case !regexp.MustCompile(`^$|Connection (refused|reset)|closed the connection|I/O error|the proxy is stopping`).MatchString(reply):
				s.t.Fatalf("after %d writes, the application has got %q", count, reply)
			}
		}
		s.t.Logf("%d writes meanwhile", count)
	}
}

func (s *site) checkNothingIsLeft() {
	s.t.Helper()
	testenv.Contains(s.t, s.laptop.must("redoubt apply --yes"), "the machines match the folder; nothing was changed", " 0 warnings")
}

// killedAtEachStep runs a command again and again. Each run is killed within a step that no run has begun before, until
// one comes to its end.
func (s *site) killedAtEachStep(command string) {
	s.t.Helper()
	const script = `: >run.log; %s >run.log 2>&1 </dev/null & pid=$!
		while kill -0 $pid 2>/dev/null; do
			if step=$(grep '^==>\| is back after' run.log | cut -d' ' -f1-9 | sed 's/ after .*//' | grep -vxFf steps | head -n 1); [ -n "$step" ]; then
				echo "$step" >>steps; sleep 0.$((RANDOM %% 3))$((RANDOM %% 10)); kill -9 $pid; break
			fi
			sleep 0.02
		done 2>/dev/null; wait $pid 2>/dev/null; echo "status $?"; cat run.log`
	s.laptop.must("echo none >steps")
	for kills := 0; ; kills++ {
		switch output := s.laptop.must(fmt.Sprintf(script, command)); {
		case strings.Contains(output, "status 137\n"):
		case strings.Contains(output, "status 0\n") && kills > 0:
			s.t.Logf("%s was killed %d times", command, kills)
			return
		default:
			s.t.Fatalf("after %d kills, %s ends with\n%s", kills, command, output)
		}
	}
}

func TestInterruptedRunsGoOn(t *testing.T) {
	testenv.FullOnly(t, "TestApplyWithHostNames; it waits for restarts")
	t.Parallel()
	s := bootBareSite(t, "bash")
	s.laptop.must("redoubt init 10.0.0.{1,2,3} --zones a,b,c --proxies 10.0.0.7 --archive-url file:///mnt/archive")
	s.killedAtEachStep(applyPackage)
	s.givePassword()
	s.app.must("redis-cli --user app SET greeting hello")
	check := s.writeMeanwhile()

	// The new host and the changed settings come in one run. Another package's bytes make it an upgrade too.
	s.laptop.must("redoubt init 10.0.0.4 --add --zones c && redoubt init 10.0.0.3 --retire && redoubt init 10.0.0.1 --zones z --maxmemory 900mb")
	s.laptop.must("dpkg-deb -R redoubt_*.deb tree && echo >tree/news && dpkg-deb --root-owner-group -Znone -b tree next.deb")
	s.killedAtEachStep("redoubt apply --yes --package next.deb")
	s.laptop.must(". redoubt-cluster/env")
	testenv.Contains(t, s.laptop.must("redoubt cluster config get maxmemory zone"), "943718400", "z")
	for _, m := range []*machine{s.servers[0], s.servers[1], s.servers[3], s.app} {
		m.must(`test -e /news && ! sudo sh -c 'ls -l /proc/$(cat /run/redoubt*.pid)/exe' | grep deleted`)
	}

	s.laptop.must("cp -r redoubt-cluster before")
	for _, secret := range []string{"ca", "nodes", "proxy --unused-for 1s", "admin --unused-for 1s"} {
		s.killedAtEachStep("redoubt rotate --yes " + secret)
	}
	check()
	s.laptop.must("for f in ca.crt secrets/{masterauth,proxy-password,requirepass}; do ! cmp -s {before,redoubt-cluster}/$f || echo $f; done | cmp - /dev/null")
	testenv.Contains(t, s.laptop.must("! redoubt cluster status"), "WRONGPASS")
	s.checkNothingIsLeft()
	s.checkApplication()
	for _, m := range append(s.servers, s.app) {
		m.checkNoSecretLiesAbout()
	}
}

func (m *machine) checkNoSecretLiesAbout() {
	m.t.Helper()
	m.must(`! sudo grep -rls -D skip 'redoubt bundle\|^masterauth' /tmp /var/tmp /home /run/redoubt* /var/lib/redoubt-apply --exclude='*.deb' | grep .`)
}

func TestRotationWaitsForTheApplication(t *testing.T) {
	withSite(t, testRotationWaitsForTheApplication)
}

func testRotationWaitsForTheApplication(t *testing.T, s *site) {
	const rotate = "redoubt rotate app --yes --unused-for 1s --patience 2s"
	s.app.start("command redis-cli --user app SUBSCRIBE news", "subscribe")
	testenv.Contains(t, s.laptop.must("! "+rotate), "10.0.0.7", "both passwords work")
	testenv.Contains(t, s.app.must("redis-cli --user app PING; kill $!; former=$REDISCLI_AUTH"), "PONG")
	s.givePassword()
	s.laptop.must(rotate + " --patience 1m")
	testenv.Contains(t, s.app.must("REDISCLI_AUTH=$former redis-cli --user app PING"), "WRONGPASS")
	s.checkApplication()
}

// awaitArchive returns once the archive has all that was written before.
func (s *site) awaitArchive() {
	s.laptop.must("redoubt archive base && redoubt cluster check --production --patience 1m")
}

// wipe leaves the servers as a new machine with the package is.
const wipe = "sudo systemctl disable --now redoubt; sudo rm -rf /var/lib/redoubt /var/lib/redoubt-apply; sudo dpkg --purge redoubt; sudo rm -rf /etc/redoubt"

func TestPageRebuild(t *testing.T) { withSite(t, testPageRebuild) }

func testPageRebuild(t *testing.T, s *site) {
	s.laptop.must("redoubt cluster acl setuser shop on '>a-password-of-the-shop' '~*' +@read && redoubt cluster config set maxmemory 800mb")
	s.awaitArchive()
	testenv.Contains(t, s.laptop.must("! redoubt rebuild --yes"), "runs, and has a leader", "nothing was changed")
	s.checkRebuildSparesALivingCluster()
	isBack := func(greeting string) {
		t.Helper()
		testenv.Contains(t, s.app.must("REDISCLI_AUTH=a-password-of-the-shop redis-cli --user shop GET greeting"), greeting)
		testenv.Contains(t, s.laptop.must("redoubt cluster config get maxmemory"), "838860800")
		s.checkNothingIsLeft()
	}

	// First only the volumes are lost, while the nodes come up again and the application keeps asking.
	for _, step := range []string{"systemctl disable --now redoubt", "rm -r /var/lib/redoubt", "systemctl enable --now redoubt"} {
		s.follow("```\nall$ sudo " + step + "\n```")
	}
	testenv.Contains(t, s.laptop.must("! redoubt apply --yes"), "redoubt rebuild", "nothing was changed")
	s.app.must("rm stop")
	s.app.start("(echo asking; until [ -e stop ]; do timeout 2 redis-cli --user app EXISTS greeting; sleep 0.05; done)", "asking")
	s.killedAtEachStep("redoubt rebuild --yes")
	if replies := s.app.must("touch stop; wait $!; cat $log"); strings.Contains(replies, "\n0\n") {
		t.Errorf("the empty cluster has served the application:\n%s", replies)
	}
	isBack("hello")

	// Then new machines have the old addresses, and the folder has no record, as if apply had never run.
	s.app.must("redis-cli --user app SET greeting newer")
	s.awaitArchive()
	s.follow("```\nall$ " + wipe + "\n…\n```")
	testenv.Contains(t, s.laptop.must("! "+applyPackage), "no server has the data", "nothing was changed")
	s.laptop.must(`cp -r redoubt-cluster blank && sed -i '/"cluster":/d' blank/cluster.json`)
	testenv.Contains(t, s.laptop.must("! "+applyPackage+" --dir blank"), "the archive has a cluster already")

	for _, m := range s.servers[1:3] { // The first machine has the switch.
		m.must("sudo ip link set eth0 down")
	}
	s.followSection(machinesPage, "After the loss of all nodes", "When a removed node comes back")
	isBack("newer")
}

// checkRebuildSparesALivingCluster cuts the laptop off from the nodes. The new servers notice the cluster by its port, and
// if they are cut off too, by its archive.
func (s *site) checkRebuildSparesALivingCluster() {
	const rebuild = "! redoubt rebuild 10.0.0.{4,5,6} --yes --package redoubt_*.deb"
	route := func(verb string, machines ...*machine) {
		for _, m := range machines {
			m.must("sudo ip route " + verb + " unreachable 10.0.0.0/30")
		}
	}
	check := s.writeMeanwhile()
	route("add", s.laptop)
	testenv.Contains(s.t, s.laptop.must(rebuild), "a node still runs on 10.0.0.1", "nothing was changed")
	route("add", s.servers[3:]...)
	testenv.Contains(s.t, s.laptop.must("redoubt init --proxies '' && "+rebuild), "the archive still grows")
	route("del", append(s.servers[3:6:6], s.laptop)...)
	s.laptop.must("redoubt init --proxies 10.0.0.7")
	check()
	s.awaitArchive()
}

func TestRolloutWithShards(t *testing.T) { withSite(t, testRolloutWithShards) }

func testRolloutWithShards(t *testing.T, s *site) {
	const both = " --yes --dir redoubt-cluster --dir second"
	s.laptop.must("mkdir second && cp -r redoubt-cluster/{secrets,ca.crt,ca.key} second && " +
		"redoubt init 10.0.0.{4,5,6} --dir second --zones a,b,c --archive-url file:///mnt/archive")
	s.laptop.must(applyPackage + " --dir second --new-cluster --except archive")
	s.laptop.must("redoubt cluster add-shard --yes 10.0.0.4 && redoubt cluster rebalance --yes && redoubt apply" + both)
	s.app.must("redis-cli --user app SET a 1; redis-cli --user app SET b 2")
	check := s.writeMeanwhile()
	testenv.Contains(t, s.laptop.must("! redoubt rotate ca --yes"), "one --dir for each", "nothing was changed")
	testenv.Contains(t, s.laptop.must("redoubt init --proxies '' && ! redoubt rotate ca"+both), "proxies run on 10.0.0.7")
	s.laptop.must("redoubt init --proxies 10.0.0.7")
	for _, secret := range []string{"ca", "nodes", "admin --cut-off-clients"} {
		s.laptop.must("redoubt rotate " + secret + both)
	}
	check()
	s.laptop.must(". redoubt-cluster/env")
	s.awaitArchive()
	for _, m := range s.servers {
		m.must(wipe)
	}
	testenv.Contains(t, s.laptop.must("! redoubt rebuild --yes"), "had 2 shards")
	s.laptop.must("redoubt rebuild --package redoubt_*.deb" + both)
	testenv.Contains(t, s.app.must("redis-cli --user app GET a; redis-cli --user app GET b"), "\"1\"\n\"2\"")
}
