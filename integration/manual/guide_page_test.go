package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// shellSetup makes redis-cli format its output for a terminal, unless a command pipes or captures that.
const shellSetup = `redis-cli() {
	if [ /proc/self/fd/1 -ef /proc/$$/fd/1 ]; then FAKETTY=1 command redis-cli "$@"; else command redis-cli "$@"; fi
}`

// pageRunner runs the commands of a documentation page in a shell and compares their output with the page.
type pageRunner struct {
	t       *testing.T
	page    string
	home    string // the working directory, which contains bin/redoubt
	toLocal *strings.Replacer
	toPage  *strings.Replacer
}

// newPageRunner takes pairs of a string on the page and its local substitute. The substitution is applied to commands
// and reversed in their output.
func newPageRunner(t *testing.T, page string, pairs ...string) *pageRunner {
	t.Helper()
	r := &pageRunner{t: t, page: page, home: t.TempDir()}
	testenv.Must(t, os.Mkdir(filepath.Join(r.home, "bin"), 0o700))
	testenv.Must(t, os.Symlink(testcluster.Binary(t), filepath.Join(r.home, "bin", "redoubt")))
	var back []string
	for i := 0; i < len(pairs); i += 2 {
		back = append(back, pairs[i+1], pairs[i])
	}
	r.toLocal, r.toPage = strings.NewReplacer(pairs...), strings.NewReplacer(back...)
	return r
}

// commands extracts the lines with a $ prompt. A command's expected output extends to the next prompt, empty line or
// end of the block.
func commands(part string) (all []step) {
	prints := false
	for line := range strings.Lines(part) {
		line = strings.TrimPrefix(line, "    ")
		command, begins := strings.CutPrefix(line, "$ ")
		switch {
		case begins:
			all, prints = append(all, step{command: strings.TrimSpace(command)}), true
		case line == "\n" || strings.HasPrefix(line, "```"):
			prints = false
		case prints:
			all[len(all)-1].prints += line
		}
	}
	return all
}

// follow runs the commands that the page has between two markers.
func (r *pageRunner) follow(from, to string) {
	r.t.Helper()
	text := testenv.ReadFile(r.t, r.page)
	_, part, found := strings.Cut(string(text), from)
	part, _, ends := strings.Cut(part, to)
	if !found || !ends || len(commands(part)) == 0 {
		r.t.Fatalf("%s has no commands between %q and %q", r.page, from, to)
	}
	for _, s := range commands(part) {
		var got string
		testcluster.Await(r.t, "$ "+s.command, func() bool { // a follower may lag
			got = r.run(s.command)
			return s.matches(got)
		}, func() string { return fmt.Sprintf("prints\n%s\nbut %s has\n%s", got, r.page, s.prints) })
	}
}

func (r *pageRunner) run(command string) string {
	cmd := exec.Command("bash", "-c", shellSetup+"\nsudo() { \"$@\"; }\n"+r.toLocal.Replace(command))
	cmd.Dir = r.home
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(r.home, "bin")+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if err != nil && len(out) == 0 {
		r.t.Fatalf("%s: %v", command, err)
	}
	return r.toPage.Replace(strings.ReplaceAll(string(out), "\r\n", "\n"))
}

// TestSecurityPage runs the commands of docs/operate/SECURITY.md that create users and reset a lost password, and then
// joins a second node.
func TestSecurityPage(t *testing.T) {
	t.Parallel()
	launcher.NeedDisk(t)
	port, dir := testport.Reserve(t, 4), t.TempDir()
	server := func(name string, at int, more ...string) string {
		log := filepath.Join(dir, name+".log")
		args := []string{testcluster.Binary(t), "server", "--dir", filepath.Join(dir, name), "--port", strconv.Itoa(at), "--raft-addr", fmt.Sprint("127.0.0.1:", at+1),
			"--masterauth", "battery-staple"}
		testcluster.Execute(t, name, log, append(args, more...)...)
		return log
	}
	testnode.AwaitText(t, server("first", port), "serving as the leader")
	r := newPageRunner(t, "../../docs/operate/SECURITY.md", "redis-cli", fmt.Sprint("redis-cli -p ", port), `"6379"`, fmt.Sprintf("%q", strconv.Itoa(port)),
		"/var/lib/redoubt", filepath.Join(dir, "first"))
	r.follow("\n## Users\n", "\n## Permission checks\n")
	testnode.AwaitText(t, server("second", port+2, "--join", fmt.Sprint("127.0.0.1:", port)), "joined the cluster")
}

// TestHAProxyExample runs deploy/haproxy.cfg in front of a leader, a follower and a witness.
func TestHAProxyExample(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{DefaultTimeouts: true, StandalonePorts: true})
	conf := testenv.ReadFile(t, "../../deploy/haproxy.cfg")
	text := string(conf)
	for i, more := range [][]string{{"--bootstrap"}, nil, {"--witness"}} {
		n, http := c.Add(), testport.Reserve(t, 1)
		n.Flags = append(more, "--http-port", strconv.Itoa(http))
		if i > 0 {
			n.Flags = append(n.Flags, "--join", c.Nodes[0].RespAddr)
		}
		n.Launch()
		text = strings.ReplaceAll(text, fmt.Sprintf("10.0.0.%d:6379", i+1), fmt.Sprint(n.RespAddr, " port ", http))
		text = strings.ReplaceAll(text, fmt.Sprintf("10.0.0.%d:6390", i+1), fmt.Sprint(n.StandaloneAddr, " port ", http))
	}
	c.AwaitVoters(3)
	fronts := map[string]string{"master": testcluster.FreeAddr(t), "slave": testcluster.FreeAddr(t)}
	text = strings.NewReplacer("bind :6400", "bind "+fronts["master"], "bind :6401", "bind "+fronts["slave"]).Replace(text)
	standalone := testcluster.FreeAddr(t)
	text = strings.Replace(text, "bind :6402", "bind "+standalone, 1)
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	testenv.Must(t, os.WriteFile(file, []byte(text), 0o600))
	testcluster.Execute(t, "haproxy", file+".log", operator.LookPath(t, "haproxy"), "-db", "-f", file)
	role := func(addr string) string {
		v, err := testcluster.Ask(addr, "ROLE")
		if err != nil || len(v.Elems) == 0 {
			return fmt.Sprint(v.Text(), err)
		}
		return v.Elems[0].Str
	}
	for want, addr := range fronts {
		// HAProxy balances over all servers until its first health checks have finished.
		c.Await("every client that wants a "+want+" is at one", func() bool {
			for range 2 * len(c.Nodes) {
				if role(addr) != want {
					return false
				}
			}
			return true
		})
	}
	c.Await("a client of the standalone ports is at a master", func() bool { return role(standalone) == "master" })
}

func TestHTTPPage(t *testing.T) {
	t.Parallel()
	n := testcluster.Start(t, testcluster.Options{Nodes: 1, HTTPAPIPorts: true}).Nodes[0]
	newPageRunner(t, "../../docs/build/HTTP.md", "127.0.0.1:8079", n.HTTPAPIAddr).follow("## With curl", "## A rate limiter")
}
