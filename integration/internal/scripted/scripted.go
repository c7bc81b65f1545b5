// Package scripted runs the scripts of fsm/testdata/script on servers.
package scripted

import (
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Dir has the scripts. It is relative to the test's package.
const Dir = "../../fsm/testdata/script"

// Target runs scripts on a server.
type Target struct{ Addr string }

// Open connects with a long timeout, because PFSELFTEST computes for seconds on a processor that other tests share.
func (s Target) Open() (replytest.Conn, error) {
	c, err := respclient.Dial(s.Addr)
	if err != nil {
		return nil, err
	}
	c.Timeout = testcluster.AwaitTimeout
	return c, nil
}

// Wait sleeps, because a server's clock cannot be advanced.
func (Target) Wait(d time.Duration) { time.Sleep(d) }

// scriptServers is the number of servers that share the scripts, which spend most of their time waiting.
const scriptServers = 3

// Load returns the scripts that keep selects.
func Load(t *testing.T, keep func(*replytest.Script) bool) []*replytest.Script {
	scripts, err := replytest.Load(Dir)
	scripts = slices.DeleteFunc(scripts, func(s *replytest.Script) bool { return !keep(s) })
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts in %s: %v", Dir, err)
	}
	return scripts
}

// Run runs test as a subtest for each script. Each server runs one script at a time.
func Run(t *testing.T, scripts []*replytest.Script, start func(mode string) (addr string),
	test func(*testing.T, *replytest.Script, Target),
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
			target := Target{start(mode)}
			wg.Go(func() {
				for i := first; i < len(scripts); i += servers {
					t.Run(scripts[i].Name, func(t *testing.T) { test(t, scripts[i], target) })
				}
			})
		}
	}
}

// CheckReplies runs a script, and reports each reply that differs from it.
func CheckReplies(t *testing.T, s *replytest.Script, target Target) {
	res, err := s.Run(target)
	for _, d := range res.Differences {
		t.Error(d)
	}
	testenv.Must(t, err)
}
