package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A machine is a throwaway view of this system with a network of its own, as in the tests of the manual. Its stand-in
// for systemctl runs the command of the installed unit as the unit's user.
type machine struct {
	t       *testing.T
	manager manager
	address string
	pid     string // of the first process
}

const (
	bootScript    = "../testdata/machine/boot"
	scriptTimeout = 3 * time.Minute
)

func skipWithoutMachines(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		testenv.Skipf(t, "needs root")
	}
	for _, program := range []string{"dpkg", "rpm", "ip", "nsenter", "setpriv", "sudo", "redis-cli", "/usr/bin/python3", "/usr/sbin/sshd", "ssh-keygen"} {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Skipf(t, "%v", err)
		}
	}
	if out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "true").CombinedOutput(); err != nil {
		testenv.Skipf(t, "needs namespaces: %s", out)
	}
}

// bootMachines returns machines that have the addresses 10.0.0.1, 10.0.0.2 and so on, and reach only each other. They
// share the folder /run/homes, which has the packages.
func bootMachines(t *testing.T, p manager, packages string, count int) []*machine {
	t.Helper()
	launcher.Reserve(t, count)
	shared := t.TempDir()
	testenv.Must(t, os.CopyFS(filepath.Join(shared, "homes"), os.DirFS(packages)))
	var all []*machine
	for i := range count {
		m := &machine{t: t, manager: p, address: fmt.Sprint("10.0.0.", i+1)}
		m.boot(shared, fmt.Sprint("server", i+1))
		if i == 0 { // The first machine has the switch.
			m.run("ip link add eth0 address 02:00:00:00:00:01 type bridge")
		} else {
			wire := exec.Command("nsenter", strings.Fields(fmt.Sprintf(
				"--net --target %s ip link add port%d up master eth0 type veth peer name eth0 netns %s", all[0].pid, i, m.pid))...)
			if out, err := wire.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", wire, err, out)
			}
		}
		m.run("ip link set eth0 up; ip address add " + m.address + "/24 dev eth0")
		m.run("rm -f /etc/dpkg/dpkg.cfg /etc/dpkg/dpkg.cfg.d/*") // The host may answer dpkg's questions in advance.
		all = append(all, m)
	}
	return all
}

func (m *machine) boot(shared, name string) {
	script, err := filepath.Abs(bootScript)
	testenv.Must(m.t, err)
	first := exec.Command(script, shared, name, m.address)
	first.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
	}
	out := new(testenv.Output)
	first.Stdout, first.Stderr = out, out
	power, err := first.StdinPipe()
	testenv.Must(m.t, err)
	testenv.Must(m.t, first.Start())
	m.pid = strconv.Itoa(first.Process.Pid)
	m.t.Cleanup(func() {
		if logs, _ := filepath.Glob("/proc/" + m.pid + "/root/run/*.log"); m.t.Failed() {
			for _, log := range logs {
				m.t.Logf("%s of %s:\n%s", filepath.Base(log), name, testenv.ReadFile(m.t, log))
			}
		}
		_ = power.Close()
		if err := first.Wait(); err != nil {
			m.t.Errorf("%s: %v\n%s", name, err, out)
		}
	})
	testcluster.Await(m.t, name+" has booted", func() bool { return out.Has("booted\n") })
}

// run runs a script as root in /run/homes, and returns its output. The test ends if a command of the script fails.
func (m *machine) run(script string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), scriptTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "nsenter", "--target", m.pid, "--mount", "--net", "--pid", "--uts", "--root", "--wd",
		"bash", "-eo", "pipefail", "-c", "cd /run/homes\n"+m.manager.expand(script))
	shell.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/run", "AWS_EC2_METADATA_DISABLED=true"}
	shell.WaitDelay = 10 * time.Second
	out, err := shell.CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s# %s\n%v\n%s", m.address, script, err, out)
	}
	return string(out)
}

// expect runs a script, and compares the words of its output.
func (m *machine) expect(script, want string) {
	m.t.Helper()
	if got := strings.Join(strings.Fields(m.run(script)), " "); got != want {
		m.t.Errorf("%s# %s\nprints %q, want %q", m.address, script, got, want)
	}
}
