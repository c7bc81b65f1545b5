package security

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	// pingMax limits the latency of a well-behaved client's PING during an attack. Normally it is far below 1 ms.
	pingMax = 100 * time.Millisecond
	// pingAttemptsMax limits the repetitions of an attack after a slow PING, which a busy machine may have caused.
	pingAttemptsMax = 4
	// rssSlack is the number of bytes that an attack may cost beyond the permitted connection buffers.
	rssSlack = 64 << 20
	// cpuMax is the CPU time that a short attack may cost the server.
	cpuMax = time.Second
)

// usage is the resource usage of a process according to /proc.
type usage struct {
	rss, peak int64 // bytes; peak is since resetPeak
	cpu       time.Duration
}

func usageOf(t *testing.T, pid int) usage {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skip("no /proc on this system")
	}
	var u usage
	for line := range strings.Lines(string(status)) {
		f := strings.Fields(line)
		into := map[string]*int64{"VmRSS:": &u.rss, "VmHWM:": &u.peak}[f[0]]
		if into == nil {
			continue
		}
		kb, err := strconv.ParseInt(f[1], 10, 64)
		testenv.Must(t, err)
		*into = kb << 10
	}
	stat := testenv.ReadFile(t, fmt.Sprintf("/proc/%d/stat", pid))
	f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])) // from the third field on
	for _, s := range f[11:13] {
		ticks, err := strconv.ParseInt(s, 10, 64)
		testenv.Must(t, err)
		u.cpu += time.Duration(ticks) * 10 * time.Millisecond
	}
	return u
}

// resetPeak resets the peak RSS of a process, so that even short-lived allocations from now on show in usage.peak.
func resetPeak(t *testing.T, pid int) {
	t.Helper()
	testenv.Must(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0))
}

// pinger is a well-behaved client that measures latency. It sends at least one PING.
type pinger struct {
	stop chan struct{}
	wg   sync.WaitGroup
	took []time.Duration
	err  error
}

func startPinger(conn *respclient.Conn) *pinger {
	p := &pinger{stop: make(chan struct{})}
	p.wg.Go(func() {
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for {
			start := time.Now()
			v, err := conn.Do("PING")
			if err != nil || v.Str != "PONG" {
				p.err = fmt.Errorf("PING: %q, %w", v.Str, err)
				return
			}
			p.took = append(p.took, time.Since(start))
			select {
			case <-tick.C:
			case <-p.stop:
				return
			}
		}
	})
	return p
}

// pings summarizes the latencies that a pinger measured.
type pings struct {
	n        int
	p50, max time.Duration
}

func (p pings) String() string { return fmt.Sprintf("%d PINGs, p50 %s, max %s", p.n, p.p50, p.max) }

// end stops the pinger. Every PING must have been answered.
func (p *pinger) end(t *testing.T) pings {
	t.Helper()
	close(p.stop)
	p.wg.Wait()
	if p.err != nil {
		t.Error(p.err)
	}
	if len(p.took) == 0 {
		return pings{}
	}
	slices.Sort(p.took)
	return pings{len(p.took), p.took[len(p.took)/2], p.took[len(p.took)-1]}
}

// measureAttack runs an attack on a single node while another client sends PINGs. The attack may cost at most rssSlack
// of memory and cpuMax of CPU time, and the node must be idle afterwards. Every PING must be answered. In the full run,
// one of a few attempts must also keep all of them within pingMax.
func measureAttack(t *testing.T, c *testcluster.Cluster, cpuMax time.Duration, attack func()) {
	t.Helper()
	n := c.Nodes[0]
	for attempt := 1; ; attempt++ {
		resetPeak(t, n.Pid())
		before := usageOf(t, n.Pid())
		ping := startPinger(n.Dial())
		start := time.Now()
		attack()
		took := time.Since(start)
		seen := ping.end(t)
		now := awaitSteady(t, n, "the server is idle", func(from, to usage) bool { return to.cpu != from.cpu })
		t.Logf("it took %s, at most %d MiB more and %s of a processor; %s",
			took.Round(time.Millisecond), (now.peak-before.rss)>>20, now.cpu-before.cpu, seen)
		if now.peak > before.rss+rssSlack || now.cpu > before.cpu+cpuMax {
			t.Errorf("it cost %d MiB and %s of a processor", (now.peak-before.rss)>>20, now.cpu-before.cpu)
		}
		if t.Failed() || !pace.TooSlow(seen.max, pingMax) {
			return
		}
		if attempt == pingAttemptsMax {
			t.Errorf("in each of %d attempts a PING took more than %s", attempt, pingMax)
			return
		}
	}
}

// awaitSteady waits until a node's resource usage has not changed for a while, and returns it.
func awaitSteady(t *testing.T, n *testcluster.Node, what string, changed func(from, to usage) bool) (now usage) {
	t.Helper()
	last, since := usageOf(t, n.Pid()), time.Now()
	testcluster.Await(t, what, func() bool {
		if now = usageOf(t, n.Pid()); changed(last, now) {
			last, since = now, time.Now()
		}
		return time.Since(since) > testenv.Size(100*time.Millisecond, 200*time.Millisecond)
	})
	return now
}
