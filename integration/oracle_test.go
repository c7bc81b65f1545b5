package integration

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write redis-server's replies into the scripts")

const scriptDir = "../fsm/testdata/script"

// serverTarget runs scripts on a server.
type serverTarget struct{ addr string }

// Open connects with a long timeout, because PFSELFTEST computes for seconds on a processor that other tests share.
func (s serverTarget) Open() (replytest.Conn, error) {
	c, err := respclient.Dial(s.addr)
	if err != nil {
		return nil, err
	}
	c.Timeout = testcluster.AwaitTimeout
	return c, nil
}

// Wait sleeps, because a server's clock cannot be advanced.
func (serverTarget) Wait(d time.Duration) { time.Sleep(d) }

// scriptServers is the number of servers that share the scripts, which spend most of their time waiting.
const scriptServers = 3

// loadScripts returns the scripts that keep selects.
func loadScripts(t *testing.T, keep func(*replytest.Script) bool) []*replytest.Script {
	scripts, err := replytest.Load(scriptDir)
	scripts = slices.DeleteFunc(scripts, func(s *replytest.Script) bool { return !keep(s) })
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts in %s: %v", scriptDir, err)
	}
	return scripts
}

// runScripts runs test as a subtest for each script. Each server runs one script at a time.
func runScripts(t *testing.T, scripts []*replytest.Script, start func(mode string) (addr string),
	test func(*testing.T, *replytest.Script, serverTarget),
) {
	byMode := map[string][]*replytest.Script{}
	for _, s := range scripts {
		byMode[s.Mode] = append(byMode[s.Mode], s)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, mode := range slices.Sorted(maps.Keys(byMode)) {
		scripts, servers := byMode[mode], 1
		if mode == "" {
			servers = scriptServers
		}
		for first := range servers {
			target := serverTarget{start(mode)}
			wg.Go(func() {
				for i := first; i < len(scripts); i += servers {
					t.Run(scripts[i].Name, func(t *testing.T) { test(t, scripts[i], target) })
				}
			})
		}
	}
}

func checkReplies(t *testing.T, s *replytest.Script, target serverTarget) {
	res, err := s.Run(target)
	for _, d := range res.Differences {
		t.Error(d)
	}
	testenv.Must(t, err)
}

// checkOracle checks that a script expects what a real server replies, or rewrites it.
func checkOracle(t *testing.T, s *replytest.Script, target serverTarget) {
	s = s.ForOracle()
	if !*rewrite {
		checkReplies(t, s, target)
		return
	}
	res, err := s.Run(target)
	testenv.Must(t, err)
	testenv.Must(t, os.WriteFile(filepath.Join(scriptDir, s.Name), res.Rewritten, 0o644))
}

// startOracle starts a redis-server or valkey-server in a script's mode. In cluster mode it owns all slots.
func startOracle(t *testing.T, program, mode string) string {
	if mode == "sentinel" {
		return startSentinel(t, startRedis(t))
	}
	addr := runOracle(t, program, func(host, port, dir string) []string {
		args := []string{"--port", port, "--bind", host, "--dir", dir, "--save", ""}
		if mode == "cluster" {
			_, bus := splitAddr(t, testcluster.FreeAddr(t))
			args = append(args, "--cluster-enabled", "yes", "--cluster-port", bus)
		}
		return args
	})
	if mode == "cluster" {
		c := dial(t, addr)
		sendAll(t, c, []string{"CLUSTER", "ADDSLOTSRANGE", "0", "16383"})
		testcluster.Await(t, "the cluster is up", func() bool {
			return strings.Contains(mustDo(t, c, "CLUSTER", "INFO").Str, "cluster_state:ok")
		})
	}
	return addr
}

//test:rewrite
func TestScriptsOnRedis(t *testing.T) {
	t.Parallel()
	scripts := loadScripts(t, func(s *replytest.Script) bool { return s.Since == "" })
	runScripts(t, scripts, func(mode string) string { return startOracle(t, "redis-server", mode) }, checkOracle)
}

// isValkeys reports whether Valkey, and not Redis, is the reference for a script.
func isValkeys(s *replytest.Script) bool { return strings.HasPrefix(s.Name, "valkey_") }

// isModules reports whether a script needs a module, which none of the servers that the tests can install has.
func isModules(s *replytest.Script) bool { return strings.HasPrefix(s.Name, "module_") }

// TestScriptsOnNewerServer checks the scripts that Redis 7.0 cannot run. REDOUBT_ORACLE has the paths of a newer
// redis-server, a valkey-server or both, separated by a colon.
//
//test:rewrite
func TestScriptsOnNewerServer(t *testing.T) {
	programs := filepath.SplitList(os.Getenv("REDOUBT_ORACLE"))
	if len(programs) == 0 {
		testenv.FullOnly(t, "TestScriptsOnRedoubt")
		testenv.Skipf(t, "REDOUBT_ORACLE names no newer server; see scripts/newer-servers.sh")
	}
	t.Parallel()
	for _, program := range programs {
		start := func(mode string) string { return startOracle(t, program, mode) }
		addr := start("")
		valkey := serverField(t, addr, "valkey_version")
		version := cmp.Or(valkey, versionOf(t, addr))
		runScripts(t, loadScripts(t, func(s *replytest.Script) bool {
			return s.Since != "" && !isModules(s) && isValkeys(s) == (valkey != "") &&
				!replytest.Newer(s.Since, version)
		}), start, checkOracle)
	}
}

// TestScriptsOnRedoubt runs the same scripts on Redoubt, which compares it with Redis.
//
//test:core
func TestScriptsOnRedoubt(t *testing.T) {
	t.Parallel()
	runScripts(t, loadScripts(t, func(*replytest.Script) bool { return true }), func(mode string) string {
		o := testcluster.Options{Nodes: 1}
		if mode == "cluster" {
			o.Flags = []string{"--cluster-enabled", "yes"}
		}
		return testcluster.Start(t, o).Nodes[0].RespAddr
	}, checkReplies)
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
	return respclient.ParseInfo(mustDo(t, c, "INFO", "server").Str)[name]
}
