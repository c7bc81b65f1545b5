package integration

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/replytest"
	"github.com/redoubtdb/redoubt/internal/respclient"
	"github.com/redoubtdb/redoubt/internal/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write redis-server's replies into the scripts")

var allScripts = flag.Bool("all-scripts", false, "also run the scripts of other versions on REDOUBT_ORACLE, to list how it differs")

const scriptDir = "../fsm/testdata/script"

// serverTarget runs scripts on a server.
type serverTarget struct{ addr string }

func (s serverTarget) Open() (replytest.Conn, error) { return respclient.Dial(s.addr) }

// Wait sleeps, because a server's clock cannot be advanced.
func (serverTarget) Wait(d time.Duration) { time.Sleep(d) }

// scriptServers is the number of servers that share the scripts, which spend most of their time waiting.
const scriptServers = 3

// forEachScript runs test as a subtest for every script. Each server runs one script at a time.
func forEachScript(t *testing.T, start func() (addr string), test func(*testing.T, *replytest.Script, serverTarget)) {
	scripts, err := replytest.Load(scriptDir)
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts in %s: %v", scriptDir, err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for first := range scriptServers {
		target := serverTarget{start()}
		wg.Go(func() {
			for i := first; i < len(scripts); i += scriptServers {
				t.Run(scripts[i].Name, func(t *testing.T) { test(t, scripts[i], target) })
			}
		})
	}
}

func checkReplies(t *testing.T, s *replytest.Script, target serverTarget) {
	res, err := s.Run(target)
	for _, d := range res.Differences {
		t.Error(d)
	}
	testenv.Must(t, err)
}

// TestScriptsOnRedis checks that the scripts expect what real Redis replies.
func TestScriptsOnRedis(t *testing.T) {
	t.Parallel()
	forEachScript(t, func() string { return startRedis(t) }, func(t *testing.T, s *replytest.Script, target serverTarget) {
		if version := versionOf(t, target.addr); replytest.Newer(s.Since, version) {
			t.Skipf("of Redis %s, the server is %s", s.Since, version)
		}
		if !*rewrite {
			checkReplies(t, s, target)
			return
		}
		res, err := s.Run(target)
		if err == nil {
			err = os.WriteFile(filepath.Join(scriptDir, s.Name), res.Rewritten, 0o644)
		}
		testenv.Must(t, err)
	})
}

// TestScriptsOnNewerServer checks the scripts that Redis 7.0 cannot run against the redis-server or valkey-server that
// REDOUBT_ORACLE names. Valkey is the reference for the scripts named valkey_*, and Redis for the others.
func TestScriptsOnNewerServer(t *testing.T) {
	program := os.Getenv("REDOUBT_ORACLE")
	if program == "" {
		t.Skip("set REDOUBT_ORACLE to the path of a newer redis-server or valkey-server")
	}
	t.Parallel()
	start := func() string {
		return runOracle(t, program, func(host, port, dir string) []string {
			return []string{"--port", port, "--bind", host, "--dir", dir, "--save", ""}
		})
	}
	forEachScript(t, start, func(t *testing.T, s *replytest.Script, target serverTarget) {
		valkey := serverField(t, target.addr, "valkey_version")
		switch version := cmp.Or(valkey, versionOf(t, target.addr)); {
		case *allScripts:
		case s.Since == "" || strings.HasPrefix(s.Name, "valkey_") != (valkey != ""):
			t.Skip("another server is the reference")
		case replytest.Newer(s.Since, version):
			t.Skipf("needs version %s, the server is %s", s.Since, version)
		}
		checkReplies(t, s, target)
	})
}

// TestScriptsOnRedoubt runs the same scripts on Redoubt, which compares it with Redis.
func TestScriptsOnRedoubt(t *testing.T) {
	t.Parallel()
	forEachScript(t, func() string { return startRedoubt(t) }, checkReplies)
}

// versionOf asks a redis-server for its version.
func versionOf(t *testing.T, addr string) string {
	t.Helper()
	version := serverField(t, addr, "redis_version")
	if version == "" {
		t.Fatalf("the server at %s reports no version", addr)
	}
	return version
}

// serverField returns a field of INFO server, or "" if there is none.
func serverField(t *testing.T, addr, name string) string {
	t.Helper()
	c, err := respclient.Dial(addr)
	testenv.Must(t, err)
	defer c.Close()
	_, rest, _ := strings.Cut(mustDo(t, c, "INFO", "server").Str, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}
