package nodesim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Producers and workers behind the proxy give up after one second, as redis-rb does (docs/adr/0099). A producer then
// sends its job again on a new connection. Each job that was acknowledged must reach one worker, and none may reach two.

const (
	shortPatience = time.Second
	taskQueue     = "p:tasks"
)

// taskBook is what the producers and the workers know.
type taskBook struct {
	mu sync.Mutex
	// last is the number of the newest job. resends and abandonedPops count the timeouts of producers and of workers.
	last, resends, abandonedPops int
	// pushed has the reply to the last try of each job, and taken says how many workers have got the job.
	pushed map[string]respclient.Value
	taken  map[string]int
}

func (b *taskBook) note(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

// askBriefly sends a command on a new connection. A reply that is on its way when the time is up counts as received,
// since no proxy could take that reply back.
func (w *world) askBriefly(args ...string) (reply respclient.Value, timedOut bool) {
	nc, err := w.outside.Dial(w.ctx, proxyAddr)
	w.must(err)
	c, err := w.login().at(respclient.NewConn(nc), nil)
	if err != nil {
		return respclient.Value{Kind: respclient.Error, Str: "NOTAPPLIED " + err.Error()}, false
	}
	defer c.Close()
	c.Timeout = shortPatience
	reply, err = c.Do(args...)
	for errors.Is(err, os.ErrDeadlineExceeded) {
		if nc.(*conn).closeIfIdle() {
			return unknown, true
		}
		reply, err = c.Receive()
	}
	if err != nil {
		return unknown, false
	}
	return reply, false
}

func (c *conn) closeIfIdle() bool {
	c.host.board.mu.Lock()
	defer c.host.board.mu.Unlock()
	if len(c.inbox) > 0 {
		return false
	}
	c.closeLocked()
	return true
}

func (b *taskBook) produce(w *world) {
	var job string
	b.note(func() { b.last++; job = strconv.Itoa(b.last) })
	reply, timedOut := w.askBriefly("RPUSH", taskQueue, job)
	if timedOut {
		b.note(func() { b.resends++ })
		if reply, _ = w.askBriefly("RPUSH", taskQueue, job); reply.IsError() {
			reply = unknown // A refusal says nothing of the first try.
		}
	}
	b.note(func() { b.pushed[job] = reply })
}

// work reports whether the queue was empty.
func (b *taskBook) work(w *world, pop ...string) bool {
	reply, timedOut := w.askBriefly(pop...)
	b.note(func() {
		switch {
		case timedOut:
			b.abandonedPops++
		case len(reply.Elems) == 2:
			b.taken[reply.Elems[1].Str]++
		case !reply.IsError() && !reply.IsNull():
			b.taken[reply.Str]++
		}
	})
	return reply.IsNull()
}

func (b *taskBook) judge(w *world) {
	for job, reply := range b.pushed {
		switch taken := b.taken[job]; {
		case taken > 1:
			w.violatef("job %s has reached %d workers", job, taken)
		case taken == 0 && !reply.IsError():
			w.violatef("job %s has reached no worker", job)
		}
	}
}

// outages each last longer than shortPatience. In the first two, the leader has writes in its log that commit later.
var outages = []func(w *world, lead *machine){
	func(w *world, lead *machine) {
		for _, m := range without(w.machinesOn(lead.shard), lead) {
			w.freezeFor(w.processOf(m), 4*time.Second)
		}
	},
	func(w *world, lead *machine) { w.freezeFor(w.processOf(lead), 3*time.Second) },
	(*world).cutOffBriefly,
	func(w *world, lead *machine) {
		all := w.machinesOn(lead.shard)
		w.kill(all...)
		time.Sleep(5 * time.Second)
		w.start(all...)
	},
}

func runShortPatience(t *testing.T, seed, rounds int, tamper func(network.Network) network.Network) (*taskBook, Result) {
	b := &taskBook{pushed: map[string]respclient.Value{}, taken: map[string]int{}}
	moves = append(moves, move{name: "outlast", make: func(w *world, m *machine) {
		w.await(settleLimit, w.proxied.proxy.Load().Protected)
		defer w.suspendSteps()()
		for round := range rounds * len(outages) {
			ctx, stop := context.WithCancel(w.ctx)
			var clients sync.WaitGroup
			for _, turn := range []func(){
				func() { b.produce(w) }, func() { b.produce(w) }, func() { b.produce(w) },
				func() { b.work(w, "LPOP", taskQueue) }, func() { b.work(w, "BRPOP", taskQueue, "0.2") },
			} {
				clients.Go(func() {
					for tick.Sleep(ctx, delayMin) {
						turn()
					}
				})
			}
			time.Sleep(2*flightTimeMax + time.Duration(w.random.Int64N(int64(flightTimeMax))))
			outages[round%len(outages)](w, w.leader(m.shard))
			time.Sleep(shortPatience)
			stop()
			clients.Wait()
			w.settle()
			time.Sleep(15 * time.Second) // The proxy has then returned what nobody has received.
		}
		w.await(settleLimit, func() bool {
			for range b.last {
				if b.work(w, "LPOP", taskQueue) {
					return true
				}
			}
			return false
		})
		b.judge(w)
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	s := Scenario{Beginning: "chart", Moves: []string{"outlast:first"}, Seed: uint64(seed), Brief: true, proxied: true, tamper: tamper}
	return b, s.Run(t)
}

func TestClientsThatTimeOutLoseAndDoubleNothing(t *testing.T) {
	first := numberFromEnv(t, "REDOUBT_SIM_SEED", 0)
	for seed := range numberFromEnv(t, "REDOUBT_SIM_RUNS", testenv.Size(1, 6)) {
		b, r := runShortPatience(t, first+seed, testenv.Size(1, 5), nil)
		summary := fmt.Sprintf("seed %d: %d jobs, %d resends, %d abandoned pops", first+seed, b.last, b.resends, b.abandonedPops)
		if len(r.Violations) > 0 || b.resends == 0 || b.abandonedPops == 0 {
			t.Errorf("%s: %q\n%s", summary, r.Violations, strings.Join(r.Trace, "\n"))
		}
		t.Log(summary)
	}
}

// unreturning makes nodes refuse RETURN. The proxy then only fences, as it does at a node that can put nothing back.
type unreturning struct{ network.Network }

type unreturningConn struct{ net.Conn }

func (u unreturning) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := u.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return unreturningConn{c}, nil
}

func (c unreturningConn) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(b, []byte("RETURN"), []byte("RETAIN")))
}

func TestChecksNoticeAProxyThatReturnsNothing(t *testing.T) {
	testenv.FullOnly(t, "TestClientsThatTimeOutLoseAndDoubleNothing")
	_, r := runShortPatience(t, 0, 5, func(n network.Network) network.Network { return unreturning{n} })
	testenv.Contains(t, strings.Join(r.Violations, "\n"), "has reached no worker")
}
