package rollout

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	lockFile = "/run/redoubt-apply.lock"
	// notesDir has a file for each service that is due for a restart, named as its unit. The file is written before the
	// change that needs the restart, and removed once the restart is complete. The file "package" has the digests of the
	// last package and of the program that it has brought.
	notesDir = "/var/lib/redoubt-apply"

	nodeUnit, proxyUnit = "redoubt", "redoubt-proxy"
	nodeSettings        = "/etc/redoubt/redoubt.conf"
)

// A machine is a host, as the last survey has seen it.
type machine struct {
	host  string
	shell *shell

	files provision.Files
	// version is empty without the package. packageDigest is empty unless the program is still that of a known package.
	version, packageDigest string
	node, proxy            service
	// identity is that of the data directory. hasMark is set if a node has once been a member here.
	identity storage.Identity
	hasMark  bool
}

// service is the state of a unit.
type service struct {
	// state is what "systemctl is-active" prints.
	state            string
	isEnabled, isDue bool
}

func (s service) isActive() bool { return s.state == "active" }

// hasProcess is also true for a service that is starting, since that has read its files already.
func (s service) hasProcess() bool { return strings.HasPrefix(s.state, "activ") }

func (m *machine) hasData() bool { return m.identity.ClusterID != "" || m.identity.HasState }

// hasNodeFiles is also true after a purge of the package, which leaves the mark.
func (m *machine) hasNodeFiles() bool { return m.files[nodeSettings] != "" || m.hasMark }

// surveyScript needs no program of ours, because a machine may have none yet, or that of the last release.
const surveyScript = `for unit in ` + nodeUnit + ` ` + proxyUnit + `; do
	echo "$unit $(systemctl is-active $unit 2>/dev/null)"
	echo "$unit.life $(cut -d' ' -f1 /proc/uptime)" \
		$(for name in NRestarts ActiveEnterTimestampMonotonic; do systemctl show $unit -p $name --value 2>/dev/null; done)
	if systemctl is-enabled --quiet $unit 2>/dev/null; then echo "$unit.enabled yes"; fi
	if [ -e ` + notesDir + `/$unit ]; then echo "$unit.due yes"; fi
done
if [ -x /usr/bin/redoubt ]; then
	echo "version $(/usr/bin/redoubt version 2>/dev/null | cut -d' ' -f2)"
	if [ -f ` + notesDir + `/package ] && read -r package program <` + notesDir + `/package &&
		[ "$program" = "$(sha256sum </usr/bin/redoubt)" ]; then echo "package $package"; fi
fi
if ls /etc/redoubt/cluster-id-* >/dev/null 2>&1; then echo "mark yes"; fi`

func (m *machine) survey() error {
	output, err := m.shell.run(surveyScript, nil)
	if err != nil {
		return err
	}
	facts := fields(output)
	m.version, m.packageDigest, m.hasMark = facts["version"], facts["package"], facts["mark"] != ""
	for unit, s := range map[string]*service{nodeUnit: &m.node, proxyUnit: &m.proxy} {
		*s = service{state: facts[unit], isEnabled: facts[unit+".enabled"] != "", isDue: facts[unit+".due"] != ""}
		if s.isActive() && keepsExiting(facts[unit+".life"]) {
			s.state = "activating"
		}
	}
	if m.files, err = m.readFiles(provision.Paths()...); err != nil {
		return err
	}
	path := filepath.Join(m.files.DataDir(), "identity")
	identity, err := m.readFiles(path)
	if err != nil || identity[path] == "" {
		return err
	}
	if _, body, _ := strings.Cut(identity[path], "\n"); json.Unmarshal([]byte(body), &m.identity) != nil {
		m.identity.HasState = true // A damaged directory is not an empty one.
	}
	return nil
}

// steadySeconds is how long a service that systemd has restarted several times must have run to count as running.
const steadySeconds = 30

// keepsExiting reports whether a service is only between two failures, like a node that was put back to a release which
// cannot read the log. Such a node needs its package now, and could never take part in a rolling restart. life has the
// machine's uptime in seconds, the count of automatic restarts, and the uptime of the last start in microseconds.
func keepsExiting(life string) bool {
	var uptime, restarts, startedMicros float64
	_, err := fmt.Sscan(life, &uptime, &restarts, &startedMicros)
	return err == nil && restarts > 1 && uptime-startedMicros/1e6 < steadySeconds
}

// fields returns the rest of each line by its first word.
func fields(output string) map[string]string {
	values := make(map[string]string)
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[name] = value
	}
	return values
}

func (m *machine) readFiles(paths ...string) (provision.Files, error) {
	var script strings.Builder
	for i, path := range paths {
		fmt.Fprintf(&script, `if [ -f %[2]s ]; then printf '%[1]d '; head -c 1048576 %[2]s | base64 -w0; echo; fi`+"\n",
			i, terminal.ShellQuote(path))
	}
	output, err := m.shell.run(script.String(), nil)
	if err != nil {
		return nil, err
	}
	files, encoded := make(provision.Files), fields(output)
	for i, path := range paths {
		data, err := base64.StdEncoding.DecodeString(encoded[fmt.Sprint(i)])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		files[path] = string(data)
	}
	return files, nil
}

// do runs a script, and names the machine if that fails.
func (m *machine) do(script string, input []byte) (string, error) {
	output, err := m.shell.run(script, input)
	if err != nil {
		return "", fmt.Errorf("%s: %w", m.host, err)
	}
	return output, nil
}

func (m *machine) doQuietly(script string) error {
	_, err := m.do(script, nil)
	return err
}

// noteRestart returns a script that marks a service as due for a restart.
func noteRestart(unit string) string {
	return fmt.Sprintf("mkdir -p %[1]s; touch %[1]s/%[2]s; sync %[1]s\n", notesDir, unit)
}

// noteRestartIfRunning leaves out a service that will read its files anyway when it is started.
func noteRestartIfRunning(unit string) string {
	return fmt.Sprintf("case $(systemctl is-active %s 2>/dev/null) in activ*) %s;; esac\n", unit, noteRestart(unit))
}

func forgetRestart(unit string) string { return fmt.Sprintf("rm -f %s/%s\n", notesDir, unit) }

// explainFailure returns a script that adds the end of a service's log if a command fails.
func explainFailure(command, unit string) string {
	return fmt.Sprintf("%s || { journalctl -q -u %s -n 8 -o cat 2>/dev/null; exit 1; }\n", command, unit)
}

// install runs "redoubt install", and passes its warnings on. noted is a script to run before it.
func (m *machine) install(ui *terminal.UI, noted, bundle string, flags ...string) error {
	output, err := m.do(noted+"redoubt install /dev/stdin "+quoteAll(flags)+" 2>&1 >/dev/null", []byte(bundle))
	for line := range strings.Lines(output) {
		ui.Printf("  %s: %s", m.host, strings.TrimSpace(line))
	}
	return err
}

func quoteAll(words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, terminal.ShellQuote(word))
	}
	return strings.Join(quoted, " ")
}

// asService returns a script that runs redoubt as a node would see its archive.
func asService(f *provision.Folder, args ...string) string {
	script := "cd /\n"
	for _, variable := range f.ArchiveEnvironment() {
		script += "export " + terminal.ShellQuote(variable) + "\n"
	}
	return script + "runuser -u redoubt -- redoubt " + quoteAll(args)
}

// packageFile is a package of Redoubt on the operator's machine.
type packageFile struct {
	name, digest string
	data         []byte
	// installer takes the file's path. It replaces any version, and keeps the machine's settings without a question.
	// reader takes the path too, and prints the package's version.
	installer, reader string
}

var packageKinds = map[string]packageFile{
	".deb": {installer: "DEBIAN_FRONTEND=noninteractive dpkg --force-confold --install", reader: "dpkg-deb --show --showformat '${Version}'"},
	".rpm": {installer: "rpm --upgrade --replacepkgs --oldpackage", reader: "rpm --query --queryformat '%{VERSION}' --package"},
}

func readPackage(path string) (*packageFile, error) {
	p := new(packageKinds[filepath.Ext(path)])
	p.name = filepath.Base(path)
	if p.installer == "" {
		return nil, fmt.Errorf("--package takes a .deb or .rpm file, but got %s", path)
	}
	var err error
	p.data, err = os.ReadFile(path)
	p.digest = fmt.Sprintf("%x", sha256.Sum256(p.data))
	return p, err
}

// installPackage refuses a release before releaseMin, which is one such as "1.3", or empty.
func (m *machine) installPackage(p *packageFile, releaseMin string) error {
	script := fmt.Sprintf(`file=$(mktemp /var/tmp/redoubt.XXXXXX); trap 'rm -f "$file"' EXIT
cat >"$file"
[ "$(sha256sum <"$file")" = "%[1]s  -" ] || { echo "the package has not arrived whole"; exit 1; }
version=$(%[5]s "$file"); least=%[6]s
printf '%%s\n' "$least" "$version" | sort -C -V ||
	{ echo "the package has release $version, but the upgrade to $least is final; see docs/operate/UPGRADING.md"; exit 1; }
%[2]s
%[3]s "$file"
/usr/bin/redoubt version
mkdir -p %[4]s; echo "%[1]s $(sha256sum </usr/bin/redoubt)" >%[4]s/package`,
		p.digest, noteRestartIfRunning(nodeUnit)+noteRestartIfRunning(proxyUnit), p.installer, notesDir,
		p.reader, terminal.ShellQuote(releaseMin))
	_, err := m.do(script, p.data)
	return err
}
