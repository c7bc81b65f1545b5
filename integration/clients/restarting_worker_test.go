package clients

import (
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRestartingWorker pushes jobs to a worker that hangs up every 35 ms. No job may arrive twice. How many are lost
// depends on timing, on Redis too, so that is only logged.
func TestRestartingWorker(t *testing.T) {
	testenv.FullOnly(t, "TestBlockedClientDisconnects")
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Flags: []string{"--follower-writes", "forward"}})
	redis, syncing, leader := oracle.StartRedis(t), oracle.StartRedis(t), c.Leader().RespAddr
	talk.MustDo(t, talk.Dial(t, syncing), "CONFIG", "SET", "appendonly", "yes", "appendfsync", "always")
	proxy := c.StartProxy().Addr
	dedicated := c.StartProxy("--dedicated-connections").Addr
	for _, gap := range []time.Duration{50 * time.Millisecond, 2 * time.Millisecond} {
		for _, at := range []struct{ name, worker, producer string }{
			{"redis", redis, redis}, {"redis with appendfsync always", syncing, syncing},
			{"leader", leader, leader}, {"follower", c.Followers()[0].RespAddr, leader},
			{"proxy", proxy, proxy}, {"proxy with dedicated connections", dedicated, dedicated},
		} {
			jobs := int(8 * time.Second / gap)
			lost, restarts := feedRestartingWorker(t, at.worker, at.producer, jobs, gap)
			t.Logf("a job every %v, %s: %d of %d lost in %d restarts", gap, at.name, lost, jobs, restarts)
		}
	}
}

func feedRestartingWorker(t *testing.T, workerAddr, producerAddr string, jobs int, gap time.Duration) (lost, restarts int) {
	var received []string
	var stop atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; !stop.Load(); restarts++ {
			received = append(received, workUntil(workerAddr, time.Now().Add(20*time.Millisecond+rand.N(30*time.Millisecond)))...)
		}
	})
	producer := talk.Dial(t, producerAddr)
	for job := range jobs {
		time.Sleep(gap/2 + rand.N(gap))
		talk.MustDo(t, producer, "RPUSH", "jobs", strconv.Itoa(job))
	}
	stop.Store(true)
	wg.Wait()
	time.Sleep(100 * time.Millisecond) // Looking at the queue would prevent a last put-back.
	found := map[string]bool{}
	for _, job := range append(received, talk.MustDo(t, producer, "LRANGE", "jobs", "0", "-1").Strings()...) {
		if found[job] {
			t.Errorf("job %s arrived twice", job)
		}
		found[job] = true
	}
	talk.MustDo(t, producer, "DEL", "jobs")
	return jobs - len(found), restarts
}

// workUntil takes jobs, and closes its connection in the middle of a wait.
func workUntil(addr string, end time.Time) (jobs []string) {
	conn, err := respclient.Dial(addr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	for conn.Timeout = time.Until(end); conn.Timeout > 0; conn.Timeout = time.Until(end) {
		v, err := conn.Do("BLPOP", "jobs", "0")
		if err != nil || len(v.Elems) != 2 {
			break
		}
		jobs = append(jobs, v.Elems[1].Str)
	}
	return jobs
}
