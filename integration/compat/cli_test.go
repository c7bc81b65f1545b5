package compat

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/dataset"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startRedisFrom starts a redis-server on an RDB file.
func startRedisFrom(t *testing.T, file string) *respclient.Conn {
	t.Helper()
	dir := t.TempDir()
	b := testenv.ReadFile(t, file)
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), b, 0o600))
	return talk.Dial(t, oracle.StartRedis(t, "--dir", dir, "--enable-debug-command", "yes"))
}

// TestRedisCLI runs the special modes of redis-cli, such as --bigkeys and --rdb, and redoubt export.
func TestRedisCLI(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 2})
	writeRandomly(t, c, 9)
	c.Do("RPUSH", "biggest", strings.Repeat("x", 2000), "b", "c")
	leader, follower := c.Leader(), c.Followers()[0]
	var commands strings.Builder
	keys := testenv.Size(50, 1000)
	for i := range keys {
		fmt.Fprintf(&commands, "SET piped:%d %d\r\n", i, i)
	}
	if output := operator.RedisCLI(t, leader, commands.String(), "--pipe"); !strings.Contains(output, fmt.Sprint("errors: 0, replies: ", keys)) {
		t.Errorf("--pipe: %s", output)
	}
	c.CheckDigests()
	c.Await("expired keys are removed", func() bool { return allRemoved(t, c) })
	for _, n := range testenv.Size([]*testcluster.Node{follower}, c.Nodes) {
		for mode, want := range map[string]string{
			"--bigkeys": `Biggest   list found '"biggest"' has 3 items`, "--memkeys": `Biggest string found`, "--latency": "",
		} {
			if output := operator.RedisCLI(t, n, "", mode); !strings.Contains(output, want) || output == "" {
				t.Errorf("%s of %s: %s", mode, n.ID, output)
			}
		}
		if lines := strings.Fields(operator.RedisCLI(t, n, "", "--scan", "--pattern", "piped:*")); len(lines) != keys {
			t.Errorf("--scan of %s: %d keys", n.ID, len(lines))
		}
		checkStat(t, n)
		file := filepath.Join(t.TempDir(), "cli.rdb")
		operator.RedisCLI(t, n, "", "--rdb", file)
		redis, redoubt := startRedisFrom(t, file), n.Dial()
		if dataset.Same(t, redis, redoubt) < keys {
			t.Errorf("--rdb of %s: keys are missing", n.ID)
		}
		library := "#!lua name=cli\nredis.register_function('of_cli', function() return 1 end)"
		c.Do("FUNCTION", "LOAD", "REPLACE", library)
		n.AwaitCaughtUp()
		operator.RedisCLI(t, n, "", "--functions-rdb", file)
		redis = startRedisFrom(t, file)
		if size, list := talk.MustDo(t, redis, "DBSIZE").Text(), replytest.Render(talk.MustDo(t, redis, "FUNCTION", "LIST", "WITHCODE")); size != "0" || !strings.Contains(list, "of_cli") {
			t.Errorf("--functions-rdb of %s: %s keys, functions %s", n.ID, size, list)
		}
		_ = redoubt.Close()
		testExport(t, n)
	}
}

// checkStat checks the first data line of redis-cli --stat. The interval is short because redis-cli buffers its output.
func checkStat(t *testing.T, n *testcluster.Node) {
	t.Helper()
	host, port, _ := net.SplitHostPort(n.RespAddr)
	cmd := exec.Command("redis-cli", "-h", host, "-p", port, "--stat", "-i", "0.01")
	out, err := cmd.StdoutPipe()
	testenv.Must(t, err)
	testenv.Must(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	}()
	lines := bufio.NewScanner(out)
	for range 3 {
		if !lines.Scan() {
			t.Errorf("--stat of %s ends: %v", n.ID, lines.Err())
			return
		}
	}
	if f := strings.Fields(lines.Text()); len(f) < 6 {
		t.Errorf("--stat of %s: %q", n.ID, lines.Text())
	}
}

// testExport checks redoubt export, both to a file and to standard output.
func testExport(t *testing.T, n *testcluster.Node) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "export.rdb")
	output := operator.MustRun(t, "export", "--addr", n.RespAddr, "-o", file)
	testenv.Contains(t, output, "log index ", fmt.Sprintf("%d bytes", len(testenv.ReadFile(t, file))))
	cmd := exec.Command(testcluster.Binary(t), "export", "--addr", n.RespAddr, "-o", "-")
	out, err := cmd.Output()
	if err != nil || !bytes.HasPrefix(out, []byte("REDIS0010")) {
		t.Errorf("export to the standard output: %v, %d bytes", err, len(out))
	}
	redoubt := n.Dial()
	dataset.Same(t, startRedisFrom(t, file), redoubt)
}
