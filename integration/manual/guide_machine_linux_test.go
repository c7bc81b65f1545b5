package manual

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A machine is what the reader of a page has: a Debian system with a network of its own, and a shell of an ordinary user
// who may use sudo, and ssh to the other machines.
//
// It lives in namespaces and leaves the host unchanged. testdata/machine has its first process, and
// the stand-ins for the few programs that cannot run in it.
type machine struct {
	t    *testing.T
	name string
	home string // the user's home directory, as the host sees it
	pid  string // of the first process
	in   io.Writer
	out  *os.File
	read *bufio.Reader
}

// commandTimeout is longer than the patience of any command of a page.
const commandTimeout = 5 * time.Minute

// bootMachines returns machines that have the addresses 10.0.0.1, 10.0.0.2 and so on, and reach only each other.
func bootMachines(t *testing.T, names ...string) []*machine {
	t.Helper()
	if os.Getuid() != 0 {
		testenv.Skipf(t, "needs root")
	}
	for _, program := range []string{"sudo", "dpkg-deb", "ip", "nft", "nsenter", "setpriv", "/usr/bin/python3", "/usr/sbin/sshd", "ssh"} {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Skipf(t, "%v", err)
		}
	}
	if out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "true").CombinedOutput(); err != nil {
		testenv.Skipf(t, "needs namespaces: %s", out)
	}
	launcher.Reserve(t, len(names))
	shared := t.TempDir()
	testenv.Must(t, os.Mkdir(filepath.Join(shared, "homes"), 0o755))
	var all []*machine
	for i, name := range names {
		address := fmt.Sprint("10.0.0.", i+1)
		m := &machine{t: t, name: name, home: filepath.Join(shared, "homes", address)}
		m.boot(shared, address)
		m.logIn("bash")
		if i == 0 { // The first machine has the switch.
			m.must("sudo ip link add eth0 type bridge")
		} else {
			wire := fmt.Sprintf("ip link add %s up master eth0 type veth peer name eth0 netns %s", name, m.pid)
			if out, err := exec.Command("nsenter", strings.Fields("--net --target "+all[0].pid+" "+wire)...).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", wire, err, out)
			}
		}
		// A bridge would otherwise change its hardware address with each machine that is added.
		m.must(fmt.Sprintf("sudo ip link set eth0 up address 02:00:00:00:00:%02x", i+1))
		m.must("sudo ip address add " + address + "/24 dev eth0")
		all = append(all, m)
	}
	return all
}

func (m *machine) boot(shared, address string) {
	script, err := filepath.Abs("testdata/machine/boot")
	testenv.Must(m.t, err)
	first := exec.Command(script, shared, m.name, address)
	first.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
	}
	out := new(testenv.Output)
	first.Stdout, first.Stderr = out, out
	power, err := first.StdinPipe()
	testenv.Must(m.t, err)
	testenv.Must(m.t, first.Start())
	ended := make(chan struct{})
	go func() {
		_ = first.Wait() // Its output says what went wrong.
		close(ended)
	}()
	m.t.Cleanup(func() {
		if logs, _ := filepath.Glob("/proc/" + m.pid + "/root/run/*.log"); m.t.Failed() {
			for _, log := range logs {
				m.t.Logf("%s of %s:\n%s", filepath.Base(log), m.name, testenv.ReadFile(m.t, log))
			}
		}
		_ = power.Close()
		<-ended
	})
	m.pid = strconv.Itoa(first.Process.Pid)
	testcluster.Await(m.t, m.name+" has booted", func() bool {
		select {
		case <-ended:
			m.t.Fatalf("%s did not boot: %s", m.name, out)
		default:
		}
		return out.Has("booted\n")
	})
}

// logIn starts a shell of the user, which takes all further commands. These read from a terminal, at which the user
// says yes to every question.
func (m *machine) logIn(name string) {
	shell := exec.Command("nsenter", strings.Fields("--target "+m.pid+" --mount --net --pid --uts --root --wd "+
		"setpriv --reuid reader --regid reader --init-groups --reset-env "+shells[name])...)
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // It must not find the terminal of the tests.
	in, err := shell.StdinPipe()
	testenv.Must(m.t, err)
	out, w, err := os.Pipe()
	testenv.Must(m.t, err)
	defer w.Close()
	shell.Stdout, shell.Stderr = w, w
	shell.ExtraFiles = []*os.File{terminalWith(m.t, strings.Repeat("yes\n", 20))}
	testenv.Must(m.t, shell.Start())
	go func() { _ = shell.Wait() }() // It ends with the machine.
	m.t.Cleanup(func() { _ = out.Close() })
	m.in, m.out, m.read = in, out, bufio.NewReader(out)
	m.must("cd; umask 022; " + shellSetup)
}

// terminalWith returns a terminal at which a text has been typed.
func terminalWith(t *testing.T, typed string) *os.File {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = keyboard.Close() })
	testenv.Must(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	testenv.Must(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	testenv.Must(t, err)
	t.Cleanup(func() { _ = terminal.Close() })
	_, err = keyboard.WriteString(typed)
	testenv.Must(t, err)
	return terminal
}

var exitLine = regexp.MustCompile(`(?s)^(.*)-- exit status (\d+) --\n$`)

// run types a command into the user's shell, and returns its output and whether it has succeeded.
func (m *machine) run(command string) (output string, ok bool) {
	m.t.Helper()
	_, err := fmt.Fprintf(m.in, "{ %s\n} <&3; echo \"-- exit status $? --\"\n", command)
	testenv.Must(m.t, err)
	testenv.Must(m.t, m.out.SetReadDeadline(time.Now().Add(commandTimeout)))
	for {
		line, err := m.read.ReadString('\n')
		if end := exitLine.FindStringSubmatch(line); end != nil {
			return strings.ReplaceAll(output+end[1], "\r\n", "\n"), end[2] == "0"
		}
		output += line
		if err != nil {
			m.t.Fatalf("%s$ %s: %v\n%s", m.name, command, err, output)
		}
	}
}

func (m *machine) must(command string) string {
	m.t.Helper()
	output, ok := m.run(command)
	if !ok {
		m.t.Fatalf("%s$ %s\nfails with\n%s", m.name, command, output)
	}
	return output
}

// start runs a command that goes on, as in another terminal, and returns its output once that has a text.
func (m *machine) start(command, ready string) string {
	m.t.Helper()
	return m.must(fmt.Sprintf(`log=$(mktemp); %s >$log 2>&1 </dev/null &
		until grep -q %q $log || ! kill -0 $!; do sleep 0.05; done; cat $log; kill -0 $!`, command, ready))
}

// give puts a file of the host into the user's home directory.
func (m *machine) give(from, name string) {
	m.t.Helper()
	if out, err := exec.Command("install", "-D", "-m", "755", from, filepath.Join(m.home, name)).CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
}

var (
	packagedFile = regexp.MustCompile(`(?m)^  - (?:src: (\S+)\n(?: {4}expand.*\n)? {4})?dst: (\S+)\n(?: {4}type: (\S+)\n)? {4}file_info: \{mode: (\d+)\}`)
	packagedHook = regexp.MustCompile(`(?m)^  (postinst|prerm|postrm): (\S+)$`)
)

// buildPackage makes a .deb of the program under test with the files, modes and scripts that nfpm.yaml names. It leaves
// out the manual pages and completions, and spares the tests the build of nfpm.
func buildPackage(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	definition := strings.NewReplacer("postinstall:", "postinst:", "preremove:", "prerm:", "postremove:", "postrm:").
		Replace(testenv.ReadText(t, "../../deploy/package/nfpm.yaml"))
	script, configFiles := "set -e; umask 022\n", ""
	for _, f := range packagedFile.FindAllStringSubmatch(definition, -1) {
		from, to, kind, mode := f[1], f[2], f[3], f[4]
		switch {
		case kind == "dir":
			script += fmt.Sprintf("install -d -m %s $1/root%s\n", mode, to)
		case kind == "symlink":
			script += fmt.Sprintf("mkdir -p $1/root%s; ln -s %s $1/root%s\n", filepath.Dir(to), from, to)
		case to == "/usr/bin/redoubt":
			script += fmt.Sprintf("install -D -m %s $2 $1/root%s\n", mode, to)
		case !strings.HasPrefix(from, "${DIST}"):
			script += fmt.Sprintf("install -D -m %s ../../%s $1/root%s\n", mode, from, to)
		}
		if strings.HasPrefix(kind, "config") {
			configFiles += to + "\n"
		}
	}
	for _, hook := range packagedHook.FindAllStringSubmatch(definition, -1) {
		script += fmt.Sprintf("install -m 755 ../../%s $1/root/DEBIAN/%s\n", hook[2], hook[1])
	}
	testenv.WriteFile(t, filepath.Join(dir, "root/DEBIAN/conffiles"), configFiles)
	testenv.WriteFile(t, filepath.Join(dir, "root/DEBIAN/control"),
		"Package: redoubt\nVersion: 99\nArchitecture: all\nMaintainer: none\nDescription: under test\n")
	script += "chmod 755 $1/root $1/root/DEBIAN; dpkg-deb -Znone --build $1/root $1/redoubt.deb\n"
	if out, err := exec.Command("sh", "-c", script, "sh", dir, testcluster.Binary(t)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "redoubt.deb")
}
