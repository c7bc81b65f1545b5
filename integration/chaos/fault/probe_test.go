package fault

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// probeEnv turns the test binary into a small stand-in for a node. Its value is an action and its arguments.
const probeEnv = "REDOUBT_CHAOS_PROBE"

// TestMain runs the tests inside namespaces if they are available, as the chaos command does.
func TestMain(m *testing.M) {
	if what := os.Getenv(probeEnv); what != "" {
		probe(strings.Fields(what))
	}
	if Inside() {
		if err := Enter(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	} else if Isolation() == nil {
		os.Exit(isolated())
	}
	os.Exit(m.Run())
}

func isolated() int {
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	code, err := Isolated(context.Background(), cmd)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// needsIsolation skips a test on machines that have no namespaces.
func needsIsolation(t *testing.T) {
	t.Helper()
	if err := Isolation(); err != nil {
		testenv.Skipf(t, "%v", err)
	}
}

// probe does not return.
func probe(words []string) {
	switch words[0] {
	case "hear": // Print the datagrams that arrive at an address.
		conn, err := net.ListenPacket("udp", words[1])
		if err != nil {
			fail(err)
		}
		fmt.Println("listening")
		for buf := make([]byte, 100); ; {
			n, _, err := conn.ReadFrom(buf)
			if err != nil {
				fail(err)
			}
			fmt.Printf("%s\n", buf[:n])
		}
	case "tell": // Send a word to an address.
		conn, err := net.Dial("udp", words[1])
		if err == nil {
			_, err = conn.Write([]byte(words[2]))
		}
		if err != nil {
			fail(err)
		}
		os.Exit(0)
	case "sync": // Sync a file repeatedly and print each result.
		f, err := os.Create(words[1])
		if err != nil {
			fail(err)
		}
		for {
			_, _ = f.Write([]byte("x"))
			fmt.Println("sync:", f.Sync())
			time.Sleep(time.Millisecond) // Limit the rate.
		}
	case "end": // Exit at once.
		fmt.Println("the last words")
		os.Exit(3)
	}
	fail(fmt.Errorf("no probe %q", words))
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// newTestCluster returns a cluster without nodes.
func newTestCluster(t *testing.T) *Cluster {
	t.Helper()
	return &Cluster{ctx: t.Context(), net: loopback{}, o: Options{Dir: t.TempDir(), Log: t.Logf}}
}

// launchProbe runs a probe as if it were a node.
func launchProbe(t *testing.T, c *Cluster, id, what string) *Node {
	t.Helper()
	t.Setenv(probeEnv, what)
	c.o.Binary = os.Args[0]
	n := &Node{ID: id, netns: id, c: c}
	testenv.Must(t, n.Launch())
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	t.Cleanup(n.Kill9)
	return n
}

// output returns everything that a probe has printed.
func output(t *testing.T, n *Node) string {
	t.Helper()
	b := testenv.ReadFile(t, n.logPath())
	return string(b)
}

// awaitOutput waits until text appears in the output that a probe prints after this call.
func awaitOutput(t *testing.T, n *Node, text string) {
	t.Helper()
	from := len(output(t, n))
	err := await(t.Context(), toolTimeout, n.ID+" says "+text, func() bool { return strings.Contains(output(t, n)[from:], text) })
	if err != nil {
		t.Fatalf("%v; it said %q", err, output(t, n)[from:])
	}
}

func TestExitsAreRecorded(t *testing.T) {
	c := newTestCluster(t)
	quick := launchProbe(t, c, "n1", "end")
	testenv.Must(t, await(t.Context(), toolTimeout, "it ends", func() bool { return !quick.Running() }))
	killed := launchProbe(t, c, "n2", "sync "+filepath.Join(t.TempDir(), "f"))
	killed.Kill9()
	if killed.Running() {
		t.Error("it runs after Kill9")
	}
	c.wg.Wait()
	exits := c.Exits()
	if len(exits) != 1 || exits[0].Node != "n1" || exits[0].Code != 3 || exits[0].LastLogLine != "the last words" {
		t.Errorf("%+v", exits)
	}
}

func TestPauseStopsAProcess(t *testing.T) {
	c := newTestCluster(t)
	n := launchProbe(t, c, "n1", "sync "+filepath.Join(t.TempDir(), "f"))
	awaitOutput(t, n, "sync: <nil>")
	testenv.Must(t, n.Pause())
	before := output(t, n)
	if !testcluster.Stopped(n.current().cmd.Process.Pid) || len(c.Up()) != 0 {
		t.Error("it has not stopped")
	}
	if after := output(t, n); after != before {
		t.Error("it goes on")
	}
	testenv.Must(t, n.Continue())
	awaitOutput(t, n, "sync: <nil>")
	if len(c.Up()) != 1 {
		t.Error("it is not up")
	}
}

func TestInjectionReachesSyncs(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	if err := byName("fsync-error").Available(); err != nil {
		testenv.Skipf(t, "%v", err)
	}
	c := newTestCluster(t)
	n := launchProbe(t, c, "n1", "sync "+filepath.Join(t.TempDir(), "f"))
	awaitOutput(t, n, "sync: <nil>")
	inject := func(how string) *injector {
		t.Helper()
		i, err := c.inject(t.Context(), n, how)
		testenv.Must(t, err)
		return i
	}
	i := inject("error=EIO:when=1+")
	awaitOutput(t, n, "input/output error")
	i.detach()
	awaitOutput(t, n, "sync: <nil>")

	i = inject(syncHang(nil))
	err := await(t.Context(), toolTimeout, "a sync hangs", func() bool {
		before := len(output(t, n))
		tick.Sleep(t.Context(), 50*time.Millisecond) // long enough for fifty syncs
		return len(output(t, n)) == before
	})
	if err != nil {
		t.Error(err)
	}
	i.detach()
	awaitOutput(t, n, "sync: <nil>")

	inject(syncHang(nil))
	if err := n.stop(syscall.SIGKILL); err != nil {
		t.Errorf("the kill waited for the hanging sync: %v", err)
	}
}
