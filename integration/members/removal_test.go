package members

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// askPatiently is testcluster.Ask with a timeout that outlasts the test's own waits.
func askPatiently(addr string, args ...string) (respclient.Value, error) {
	conn, err := respclient.Dial(addr)
	if err != nil {
		return respclient.Value{}, err
	}
	defer conn.Close()
	conn.Timeout = 2 * testcluster.AwaitTimeout
	return respclient.Check(conn.Do(args...))
}

// The clients write at the standalone port of the leader, or through a proxy, while the leader is removed.
func TestClientsOfARemovedNodeLearnTheirOutcomes(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	leaving, staying := c.Leader(), c.Followers()[0]
	proxy := c.StartProxy()
	proxy.AwaitNodes(3)
	var clients sync.WaitGroup
	var applied atomic.Int64
	var over atomic.Bool
	write := func(addr string, mayFail bool) {
		for !over.Load() {
			_, err := askPatiently(addr, "INCR", "n")
			if err == nil {
				applied.Add(1)
				continue
			}
			if !mayFail || strings.Contains(err.Error(), "UNKNOWN") {
				t.Errorf("a write at %s: %v", addr, err)
			}
			return
		}
	}
	for range 4 {
		clients.Go(func() { write(leaving.StandaloneAddr, true) })
		clients.Go(func() { write(proxy.Addr, false) })
	}
	var job string
	clients.Go(func() {
		if v, err := askPatiently(proxy.Addr, "BLMOVE", "jobs", "taken", "LEFT", "LEFT", "0"); err == nil {
			job = v.Str
		}
	})
	clients.Go(func() { _, _ = askPatiently(leaving.StandaloneAddr, "BLPOP", "jobs", "0") })
	c.Await("writes and waits", func() bool { return applied.Load() > 50 && leaving.InfoInt("clients", "blocked_clients") == 2 })
	staying.Do("REDOUBT", "ADMIN", "remove", leaving.ID)
	c.Do("RPUSH", "jobs", "job")
	before := applied.Load()
	c.Await("further writes", func() bool { return applied.Load() > before+50 })
	over.Store(true)
	clients.Wait()
	if n := c.Do("GET", "n").Str; n != strconv.FormatInt(applied.Load(), 10) || job != "job" {
		t.Errorf("%d acknowledged writes have counted to %s, and the worker has got %q", applied.Load(), n, job)
	}
}

func TestBlockedReadOfARemovedNodeEnds(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	leaving := c.Followers()[0]
	var ended atomic.Bool
	go func() {
		_, _ = askPatiently(leaving.RespAddr, "XREAD", "BLOCK", "0", "STREAMS", "s", "$")
		ended.Store(true)
	}()
	blocked := func() uint64 { return leaving.InfoInt("clients", "blocked_clients") }
	c.Await("the wait", func() bool { return blocked() == 1 })
	c.Do("REDOUBT", "ADMIN", "remove", leaving.ID)
	c.Await("the end of the wait", ended.Load)
}
