package packages

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	nodeConf  = "/etc/redoubt/redoubt.conf"
	proxyConf = "/etc/redoubt-proxy/proxy.env"
	settings  = nodeConf + " " + proxyConf
	folders   = "/etc/redoubt /etc/redoubt-proxy"

	modes     = "stat -c '%U:%G %a' "
	asService = "setpriv --reuid redoubt --regid redoubt --clear-groups "
	mayStart  = asService + "redoubt server --config " + nodeConf + " --check-config"
	edit      = "echo '# mine' | tee -a " + settings
	lastLines = "tail -qn1 " + settings
	edited    = "# mine # mine"
	// initAlone names peers to which no route leads, so that "redoubt install" does not wait for their answers.
	initAlone   = "redoubt init 10.0.0.1 10.0.1.2 10.0.1.3"
	areDefaults = "for file in " + settings + "; do cmp $file /usr/share/redoubt/defaults/${file##*/}; done"
)

func TestPackages(t *testing.T) {
	skipWithoutMachines(t)
	packages := buildPackages(t)
	for _, p := range []manager{dpkg, rpm} {
		t.Run(p.format+"/cluster", func(t *testing.T) {
			t.Parallel()
			upgradeAndRollBack(bootMachines(t, p, packages, 4))
		})
		for name, try := range map[string]func(*machine){
			"new server": newServer, "edited files": editedFiles, "repair": repair, "links": plantedLinks,
		} {
			t.Run(p.format+"/"+name, func(t *testing.T) {
				t.Parallel()
				try(bootMachines(t, p, packages, 1)[0])
			})
		}
	}
	t.Run("deb/choices of the operator", func(t *testing.T) {
		t.Parallel()
		choicesOfTheOperator(bootMachines(t, dpkg, packages, 1)[0])
	})
}

// upgradeAndRollBack takes three nodes and a proxy from 1.2.0 to this release and back.
func upgradeAndRollBack(all []*machine) {
	nodes, app := all[:3], all[3]
	const (
		login   = ". redoubt-cluster/env; "
		healthy = login + "redoubt cluster check --voters 3 --patience 2m"
		viaApp  = login + "redis-cli "
	)
	for _, m := range all {
		m.run("INSTALL OLD")
	}
	app.run("redoubt init 10.0.0.1 10.0.0.2 10.0.0.3")
	for _, m := range nodes {
		m.run("redoubt install redoubt-cluster/" + m.address + ".node; echo 'auto-finalize-upgrade no' >>" + nodeConf)
		m.run("systemctl enable --now redoubt")
	}
	app.run(healthy + "; redoubt install redoubt-cluster/app.proxy --start")
	app.expect(viaApp+"RPUSH steps OLD", "1")

	for i, release := range []string{"NEW", "OLD"} {
		for _, m := range all {
			const contents = "cat " + settings + "; ls " + folders
			before := m.run(contents)
			m.run("INSTALL " + release + "; rm -f /etc/redoubt*/*.rpmnew")
			if after := m.run(contents); after != before {
				m.t.Fatalf("the settings of %s have changed from\n%s\nto\n%s", m.address, before, after)
			}
			if version := m.run("redoubt version"); strings.Contains(version, "1.2.0") != (release == "OLD") {
				m.t.Fatalf("%s has the wrong program: %s", m.address, version)
			}
		}
		for _, m := range nodes {
			m.run(mayStart + "; systemctl restart redoubt; " + healthy)
			m.expect(login+"redis-cli --tls --cacert $REDOUBT_CACERT -h "+m.address+" CONFIG REWRITE", "OK")
			m.expect(modes+nodeConf, "redoubt:redoubt 660")
		}
		app.run("systemctl restart redoubt-proxy")
		app.expect(viaApp+"RPUSH steps "+release, fmt.Sprint(i+2))
	}
	app.expect(viaApp+"LRANGE steps 0 -1", app.manager.expand("OLD NEW OLD"))
}

// newServer has never had another release.
func newServer(m *machine) {
	m.run("UNPACK NEW")
	if out := m.run("INSTALL NEW"); strings.Contains(out, "warning") {
		m.t.Errorf("the installation warns:\n%s", out)
	}
	m.run(areDefaults + "; " + mayStart)
	m.expect(modes+folders+" "+settings, "root:redoubt 770 redoubt-proxy:root 500 root:redoubt 660 root:root 600")
	checkManual(m)

	m.run(initAlone + "; redoubt install redoubt-cluster/10.0.0.1.node; redoubt install redoubt-cluster/app.proxy")
	m.expect(modes+settings+" /etc/redoubt/tls/node.key", "redoubt:redoubt 660 redoubt-proxy:root 600 redoubt:redoubt 600")

	// The advice for files that root has copied must survive a rollback too.
	refusal := m.run("chown -R root: /etc/redoubt; ! redoubt install redoubt-cluster/10.0.0.1.node")
	_, advice, _ := strings.Cut(refusal, "run this again after: ")
	m.run(advice + mayStart)

	// dpkg has never seen these files as conffiles, so it would ask about them.
	m.run(edit + "; DPKG_FORCE=confold,downgrade INSTALL OLD; " + mayStart)
	m.expect(lastLines, edited)
}

var relativeLink = regexp.MustCompile(`\]\(([\w./-]+\.\w+)[#)]`)

func checkManual(m *machine) {
	m.run("cd /usr/share/doc/redoubt/manual; ls docs/operate/TROUBLESHOOTING.md deploy/prometheus/redoubt{,-proxy}.rules.yml")
	shipped := os.DirFS("/proc/" + m.pid + "/root/usr/share/redoubt")
	testenv.Must(m.t, fs.WalkDir(shipped, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(shipped, page)
		for _, link := range relativeLink.FindAllStringSubmatch(string(text), -1) {
			if _, err := fs.Stat(shipped, path.Join(path.Dir(page), link[1])); err != nil {
				m.t.Errorf("%s has a dead link: %v", page, err)
			}
		}
		return err
	}))
}

// editedFiles belong to a server that was set up by hand with 1.2.0.
func editedFiles(m *machine) {
	m.run("INSTALL OLD; " + edit + "; UNPACK NEW")
	m.expect(modes+folders, "root:redoubt 770 redoubt-proxy:root 500")
	m.expect(lastLines, edited)
	for _, step := range []string{"INSTALL NEW", "INSTALL OLD", "INSTALL NEW", "REMOVE", "INSTALL NEW"} {
		m.run(step)
		m.expect(lastLines, edited)
		m.expect(modes+settings, "root:redoubt 660 root:root 600")
	}
	if m.manager == rpm {
		m.run("REMOVE --nopostun; INSTALL NEW") // The removal is interrupted.
		m.expect(lastLines, edited)
		return
	}
	// The second purge is of files that were never conffiles.
	for range 2 {
		m.run("dpkg --no-triggers --purge redoubt")
		m.expect("find /etc -path '/etc/redoubt*'", "")
		m.run("INSTALL NEW; " + areDefaults)
	}
}

// repair begins with a server on which the package of 1.2.0 was installed after "redoubt install".
func repair(m *machine) {
	m.run("INSTALL OLD; " + initAlone + "; redoubt install redoubt-cluster/10.0.0.1.node; INSTALL OLD")
	testenv.Contains(m.t, m.run("! "+mayStart), "permission denied")
	m.run("INSTALL NEW; " + mayStart)
	m.expect(modes+"/etc/redoubt "+nodeConf, "root:redoubt 770 root:redoubt 660")
}

// plantedLinks lead to a file of root's that looks like settings in need of repair.
func plantedLinks(m *machine) {
	const replace = "rm -f " + nodeConf + "; "
	m.run("INSTALL NEW; install -g redoubt -m 600 /dev/null /etc/private")
	for _, link := range []string{"ln -s /etc/private ", "ln /etc/private ", "ln -s /etc/absent "} {
		m.run(replace + link + nodeConf + "; INSTALL NEW; test ! -e /etc/absent")
		m.expect(modes+"/etc/private", "root:redoubt 600")
	}

	// The service wins every race: it tries to plant its link just before each change of a group or a mode.
	m.run(replace + "cp -p /etc/private " + nodeConf + `
		cp /usr/bin/chmod /usr/bin/chgrp /tmp
		for tool in chmod chgrp; do cat >/usr/bin/$tool <<-END; done
			#!/bin/sh
			case "\$*" in *redoubt.conf) ` + asService + `ln -sf /etc/private ` + nodeConf + ` 2>>/run/refusals ;; esac
			exec /tmp/$tool "\$@"
		END
		INSTALL NEW`)
	m.expect("grep -c 'Permission denied' /run/refusals", "2")
	m.expect(modes+"/etc/private /etc/redoubt "+nodeConf, "root:redoubt 600 root:redoubt 770 root:redoubt 660")
}

// choicesOfTheOperator are owners and modes that dpkg-statoverride records, and a deleted file.
func choicesOfTheOperator(m *machine) {
	const override = "dpkg-statoverride --update --add redoubt adm 700 "
	m.run("INSTALL NEW; for path in " + folders + " " + nodeConf + "; do " + override + "$path; done; INSTALL NEW")
	m.expect(modes+folders+" "+nodeConf, "redoubt:adm 700 redoubt:adm 700 redoubt:adm 700")

	m.run("dpkg-statoverride --remove " + nodeConf + "; INSTALL NEW")
	m.expect(modes+"/etc/redoubt "+nodeConf, "redoubt:adm 700 redoubt:redoubt 760")

	m.run("rm " + nodeConf + "; INSTALL NEW")
	m.expect("ls -A /etc/redoubt", "")
}
