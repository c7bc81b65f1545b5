package nodesim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/sharedconn"
)

// A third application shares each of its connections among many callers (package sharedconn). It has one to the proxy,
// one to a leader, and one to a follower. Steady traffic would take too long to simulate, so the calls come in bursts,
// most of which begin just before a fault.

const (
	burstPeriod    = 7 * time.Second
	burstCalls     = 24
	burstsPerTrial = 4
	// checkAttempts is how often the journals are asked for. A cluster may be down for good.
	checkAttempts = 20
)

// sharing is that application.
type sharing struct {
	w       *world
	proxied *proxied
	random  *rand.Rand    // belongs to run
	hurry   chan struct{} // starts the next burst at once
	// stop returns when the last trial has been checked.
	stop func()
	// checked counts the calls of the trials that were checked.
	checked atomic.Int64
}

// sharedClient is one of its connections. machine and node are nil if that leads to the proxy.
type sharedClient struct {
	conn    *respclient.Conn // is nil unless it is open
	callers *sharedconn.Conn
	machine *machine
	node    *cluster.Node
}

func (a *proxied) startSharing(seed uint64) *sharing {
	s := &sharing{w: a.w, proxied: a, random: rand.New(rand.NewPCG(seed, 6)), hurry: make(chan struct{})}
	ctx, cancel := context.WithCancel(a.w.ctx)
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx) })
	s.stop = func() {
		cancel()
		running.Wait()
	}
	return s
}

// provoke reports whether it has started a burst.
func (s *sharing) provoke() bool {
	select {
	case s.hurry <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s *sharing) run(ctx context.Context) {
	for number := 0; tick.Wait(ctx, pollPeriod); number++ {
		if history := s.proxied.history(); history != "" {
			s.runTrial(ctx, fmt.Sprintf("s:{%d}:", number), history)
		}
	}
}

// runTrial checks nothing if a client may have met another history.
func (s *sharing) runTrial(ctx context.Context, prefix, history string) {
	shards := strings.Split(history, "+")
	trial := sharedconn.NewTrial(prefix, len(shards) > 1)
	var viaProxy, atLeader, atFollower sharedClient
	clients := []*sharedClient{&viaProxy, &atLeader, &atFollower}
	for _, c := range clients {
		defer c.close()
	}
	strayed := func(c *sharedClient) bool {
		return c.node != nil && !slices.Contains(shards, s.w.historyAt(c.machine, c.node))
	}
	isSpoiled := func() bool { return s.proxied.history() != history || slices.ContainsFunc(clients, strayed) }
	for i := 0; i < burstsPerTrial && s.awaitBurst(ctx); i++ {
		s.dialProxy(&viaProxy)
		s.dialNode(&atLeader, true)
		s.dialNode(&atFollower, false)
		if isSpoiled() {
			return
		}
		s.burst(trial, clients)
		if isSpoiled() {
			return
		}
	}
	s.check(trial, history)
}

func (s *sharing) awaitBurst(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-s.hurry:
	case <-time.After(burstPeriod):
	}
	return ctx.Err() == nil
}

func (s *sharing) dialProxy(c *sharedClient) {
	if c.conn == nil {
		c.conn, _ = s.proxied.newConn().connect() // The next burst tries again.
	}
}

// dialNode chooses either port of any node in that role.
func (s *sharing) dialNode(c *sharedClient, leading bool) {
	if c.conn != nil {
		return
	}
	w := s.w
	w.mu.Lock()
	machines := slices.Clone(w.machines)
	w.mu.Unlock()
	for _, i := range s.random.Perm(len(machines)) {
		m := machines[i]
		if n := w.nodeOf(m); n != nil && n.Leading() == leading && !w.isSpare(m.shard) && w.historyAt(m, n) != "" {
			c.machine = m
			c.conn, c.node = w.dialAt(m, []string{m.respAddr(), m.standaloneAddr()}[s.random.IntN(2)])
			return
		}
	}
}

func (s *sharing) burst(trial *sharedconn.Trial, clients []*sharedClient) {
	var calling sync.WaitGroup
	defer calling.Wait()
	for _, c := range clients {
		if c.conn == nil {
			continue
		}
		if c.callers == nil {
			c.callers = trial.Share(c.conn, s.random.Uint64())
			s.w.notef("%s leads to %s", c.callers, c)
		}
		calling.Go(func() { s.call(c) })
	}
}

func (s *sharing) call(c *sharedClient) {
	sent := time.Now()
	c.callers.OnError = func(command []string, reply respclient.Value) {
		if c.machine == nil && (s.proxied.flawless.Load() || s.proxied.expectsNoErrors(sent)) {
			s.w.violatef("an error behind the proxy for one death: %s on %s gets %q", command[0], c.callers, reply.Str)
		}
	}
	if c.callers.Call(burstCalls) != nil {
		c.close()
	}
}

func (s *sharing) check(trial *sharedconn.Trial, history string) {
	for range checkAttempts {
		violations, err := s.checkOnce(trial)
		if s.proxied.history() != history {
			return
		}
		for _, violation := range violations {
			s.w.violatef("on a shared connection, %s", violation)
		}
		if err == nil {
			s.checked.Add(int64(trial.Calls()))
			return
		}
		time.Sleep(time.Second)
	}
}

func (s *sharing) checkOnce(trial *sharedconn.Trial) (violations []string, err error) {
	conn, err := s.proxied.newConn().connect()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return trial.Check(conn)
}

func (c *sharedClient) String() string {
	if c.machine == nil {
		return "the proxy"
	}
	return c.machine.String()
}

func (c *sharedClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn = nil
	c.callers = nil
}
