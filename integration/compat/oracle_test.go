package compat

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/scripted"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write redis-server's replies into the scripts")

// checkOracle checks that a script expects what a real server replies, or rewrites it.
func checkOracle(t *testing.T, s *replytest.Script, target scripted.Target) {
	s = s.ForOracle()
	if !*rewrite {
		scripted.CheckReplies(t, s, target)
		return
	}
	res, err := s.Run(target)
	testenv.Must(t, err)
	testenv.Must(t, os.WriteFile(filepath.Join(scripted.Dir, s.Name), res.Rewritten, 0o644))
}

//test:rewrite
func TestScriptsOnRedis(t *testing.T) {
	t.Parallel()
	scripts := scripted.Load(t, func(s *replytest.Script) bool { return s.Since == "" })
	scripted.Run(t, scripts, func(mode string) string { return oracle.Start(t, "redis-server", mode) }, checkOracle)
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
		start := func(mode string) string { return oracle.Start(t, program, mode) }
		addr := start("")
		valkey := serverField(t, addr, "valkey_version")
		version := cmp.Or(valkey, versionOf(t, addr))
		scripted.Run(t, scripted.Load(t, func(s *replytest.Script) bool {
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
	scripted.Run(t, scripted.Load(t, func(*replytest.Script) bool { return true }), func(mode string) string {
		o := testcluster.Options{Nodes: 1}
		if mode == "cluster" {
			o.Flags = []string{"--cluster-enabled", "yes"}
		}
		return testcluster.Start(t, o).Nodes[0].RespAddr
	}, scripted.CheckReplies)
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
	return respclient.ParseInfo(talk.MustDo(t, c, "INFO", "server").Str)[name]
}
