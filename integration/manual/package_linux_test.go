package manual

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// An upgrade must respect what the operator has done, and must not trust what the service may have done.
func TestUpgradeOfThePackage(t *testing.T) {
	const conf, upgrade = "/etc/redoubt/redoubt.conf", "sudo dpkg -i redoubt.deb </dev/null"
	m := bootMachines(t, "server")[0]
	m.give(buildPackage(t), "redoubt.deb")
	expect := func(command, want string) {
		t.Helper()
		if got := strings.Join(strings.Fields(m.must(command)), " "); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
	const modes = "sudo stat -c '%U:%G %a' "
	const paths = "/etc/redoubt " + conf + " /etc/redoubt-proxy"
	m.must(upgrade)
	expect(modes+paths, "root:redoubt 770 root:redoubt 660 redoubt-proxy:root 500")

	// The operator has chosen other owners and modes.
	m.must("for path in " + paths + "; do sudo dpkg-statoverride --update --add root adm 750 $path; done")
	m.must(upgrade)
	expect(modes+paths, "root:adm 750 root:adm 750 root:adm 750")
	m.must("for path in " + paths + "; do sudo dpkg-statoverride --remove $path; done")

	// The file is a link to one of root's.
	m.must("sudo install -m 600 " + conf + " /etc/private")
	for _, link := range []string{"ln -sf", "ln -f"} {
		m.must("sudo rm " + conf + "; sudo " + link + " /etc/private " + conf)
		m.must(upgrade)
		expect(modes+"/etc/private", "root:root 600")
	}

	m.must("sudo rm " + conf)
	m.must(upgrade)
	expect("sudo ls /etc/redoubt", "")

	// Both the operator and the next package have changed the file.
	m.must("sudo rm -f /etc/dpkg/dpkg.cfg /etc/dpkg/dpkg.cfg.d/*") // The host may answer dpkg's questions in advance.
	m.must("echo mine | sudo tee " + conf)
	m.must("dpkg-deb -R redoubt.deb next && echo '# new' >>next" + conf)
	m.must("rm -f redoubt.deb && dpkg-deb -Znone --root-owner-group -b next redoubt.deb")
	if output, ok := m.run(upgrade); ok {
		t.Errorf("dpkg does not ask:\n%s", output)
	}
	unattended := regexp.MustCompile(`(?m)^ +sudo dpkg .*`).FindString(testenv.ReadText(t, "../../docs/operate/UPGRADING.md"))
	m.must(unattended + " </dev/null")
	expect("sudo cat "+conf+"; dpkg-query -W -f '${db:Status-Status}' redoubt", "mine installed")
}
