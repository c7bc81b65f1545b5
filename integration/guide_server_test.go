package integration

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// guide simulates the servers 10.0.0.x of a page. Each consists of a loopback address, a directory and a shell.
type guide struct {
	t       *testing.T
	network string // replaces "10.0.0."
	dir     string
	servers map[string]*guideServer
}

type guideServer struct {
	g          *guide
	name, root string
	in         io.Writer
	out        *bufio.Reader
	node       *exec.Cmd // nil while the node is down
	exited     chan struct{}
	supervised bool // systemd would restart it
}

const unitFile = "../deploy/systemd/redoubt.service"

// shellStubs replaces the commands that would modify this machine. It also makes redis-cli format its output for a
// terminal unless that is piped.
const shellStubs = `
sudo() { "$@"; }
chown() { test -f "$2"; }
scp() { local to=${!#} host; host=${to%%:*}; cp "${@:1:$#-1}" "$GUIDE/server${host##*.}/${to#*:"$GUIDE"/server?/}"; }
redis-cli() {
	if [ /proc/$BASHPID/fd/1 -ef /proc/$$/fd/1 ]; then FAKETTY=1 command redis-cli "$@"; else command redis-cli "$@"; fi
}
`

func newGuide(t *testing.T) *guide {
	g := &guide{t: t, dir: t.TempDir(), servers: make(map[string]*guideServer)}
	g.network = fmt.Sprintf("127.%d.%d.", 1+os.Getpid()%250, 1+os.Getpid()/250%250)
	t.Cleanup(g.end)
	testenv.Must(t, os.Mkdir(filepath.Join(g.dir, "bin"), 0o700))
	testenv.Must(t, os.Symlink(testcluster.Binary(t), filepath.Join(g.dir, "bin", "redoubt")))
	return g
}

// server returns the named server, creating it on first use.
func (g *guide) server(name string) *guideServer {
	if s := g.servers[name]; s != nil {
		return s
	}
	s := &guideServer{g: g, name: name, root: filepath.Join(g.dir, name)}
	testenv.Must(g.t, os.MkdirAll(filepath.Join(s.root, "etc", "redoubt"), 0o700))
	testenv.Must(g.t, os.MkdirAll(filepath.Join(s.root, "var", "lib", "redoubt"), 0o700))
	shell := exec.Command("bash", "--norc", "--noprofile")
	shell.Env = append(os.Environ(), "GUIDE="+g.dir, "PATH="+filepath.Join(g.dir, "bin")+":"+os.Getenv("PATH"))
	in, err := shell.StdinPipe()
	testenv.Must(g.t, err)
	out, w := io.Pipe()
	shell.Stdout, shell.Stderr = w, w
	testenv.Must(g.t, shell.Start())
	g.t.Cleanup(func() { _ = in.Close(); _ = out.Close(); _ = shell.Wait() })
	s.in, s.out = in, bufio.NewReader(out)
	g.servers[name] = s
	s.shell(shellStubs)
	return s
}

// toLocal replaces the page's paths and addresses with those of this server.
func (s *guideServer) toLocal(text string) string {
	for _, dir := range []string{"/etc/redoubt", "/var/lib/redoubt"} {
		text = strings.ReplaceAll(text, dir, s.root+dir)
	}
	return strings.ReplaceAll(text, "10.0.0.", s.g.network)
}

func (s *guideServer) toPage(text string) string {
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), s.root, "")
	return strings.ReplaceAll(text, s.g.network, "10.0.0.")
}

func (s *guideServer) write(path, text string) {
	testenv.Must(s.g.t, os.WriteFile(s.toLocal(path), []byte(s.toLocal(text)), 0o600))
}

// run executes or simulates a command of the page and returns its output.
func (s *guideServer) run(command string) string {
	switch {
	case strings.HasPrefix(command, "sudo apt install ./redoubt_"):
		return ""
	case command == "sudo systemctl enable --now redoubt":
		s.supervised = true
		s.start()
		return ""
	case command == "sudo systemctl restart redoubt":
		terminate(s.node.Process, s.exited)
		s.node = nil
		s.start()
		return ""
	case command == "sudo systemctl kill --signal=KILL redoubt":
		_ = s.node.Process.Kill() // fails if it has ended
		<-s.exited
		s.node = nil
		return ""
	}
	if s.supervised { // systemd would have restarted it by now
		s.start()
	}
	return s.toPage(s.shell(s.toLocal(command)))
}

const endMark = "-- the command has ended --"

func (s *guideServer) shell(command string) string {
	if _, err := fmt.Fprintf(s.in, "%s\necho '%s'\n", command, endMark); err != nil {
		s.g.t.Fatal(err)
	}
	var text strings.Builder
	for {
		line, err := s.out.ReadString('\n')
		if before, ok := strings.CutSuffix(line, endMark+"\n"); ok {
			return text.String() + before
		}
		text.WriteString(line)
		if err != nil {
			s.g.t.Fatalf("%s: %s: %v\n%s", s.name, command, err, &text)
		}
	}
}

// start runs the ExecStart command of the systemd unit and waits for the readiness notification.
func (s *guideServer) start() {
	if s.node != nil {
		return
	}
	unit := testenv.ReadFile(s.g.t, unitFile)
	line := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/redoubt (.*)$`).FindSubmatch(unit)
	if line == nil {
		s.g.t.Fatalf("%s starts no redoubt", unitFile)
	}
	// The longer timeouts keep a busy machine from causing elections that the page does not expect.
	args := append(strings.Fields(s.toLocal(string(line[1]))), "--raft-profile", "wan")
	socket := filepath.Join(s.g.dir, s.name+".notify")
	_ = os.Remove(socket) // left by the previous start
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	testenv.Must(s.g.t, err)
	defer l.Close()
	log, err := os.OpenFile(s.root+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	testenv.Must(s.g.t, err)
	defer log.Close()
	node := exec.Command(filepath.Join(s.g.dir, "bin", "redoubt"), args...)
	node.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	node.Stdout, node.Stderr = log, log
	testenv.Must(s.g.t, node.Start())
	s.node, s.exited = node, make(chan struct{})
	go func(exited chan struct{}) {
		_ = node.Wait() // the exit status does not matter
		close(exited)
	}(s.exited)
	_ = l.SetReadDeadline(time.Now().Add(testcluster.AwaitTimeout))
	b := make([]byte, 1<<10)
	if n, err := l.Read(b); err != nil || !strings.HasPrefix(string(b[:n]), "READY=1") {
		s.g.t.Fatalf("%s: systemd was told %q, %v", s.name, b[:n], err)
	}
}

func (g *guide) end() {
	for _, s := range g.servers {
		if s.node != nil {
			terminate(s.node.Process, s.exited)
		}
		if log, err := os.ReadFile(s.root + ".log"); err == nil && g.t.Failed() {
			g.t.Logf("log of %s:\n%s", s.name, log)
		}
	}
}

// terminate stops a process with SIGTERM, or kills it if that does not work.
func terminate(p *os.Process, exited <-chan struct{}) {
	_ = p.Signal(syscall.SIGTERM) // fails if it has already exited
	select {
	case <-exited:
	case <-time.After(testcluster.AwaitTimeout):
		_ = p.Kill()
		<-exited
	}
}
