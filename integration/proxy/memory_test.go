package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The proxy's only address is that of a shard which is down at its restart.
func TestProxyRemembersTheOtherShards(t *testing.T) {
	s := startShards(t, 2)
	first := s.All[0].Nodes[0]
	dir := t.TempDir()
	options := testcluster.ProxyOptions{Nodes: []string{first.StandaloneAddr}, Wrapper: []string{"env", "STATE_DIRECTORY=" + dir}}
	p := testcluster.StartProxy(t, options)
	testcluster.Await(t, "the proxy has saved both shards", func() bool {
		files, _ := filepath.Glob(filepath.Join(dir, "members-*"))
		return len(files) == 1 && strings.Contains(testenv.ReadText(t, files[0]), s.All[1].Nodes[0].StandaloneAddr)
	})
	p.Kill9()
	first.Kill9()

	p = testcluster.StartProxy(t, options)
	testcluster.Await(t, "the proxy knows both shards", func() bool { return p.Metric("shards") == 2 })
	c := dial(t, p.Addr)
	c.expect("INCR a", "1")
	first.Launch()
	p.AwaitNodes(2)
	c.expect("INCR b", "1")
}
