package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// proxiedWorkloads have clients that do not care which node serves them.
var proxiedWorkloads = []string{
	"monotonic", "register", "counter", "append", "bank", "lock", "queue", "contention", "shared", "resend", "cache",
	"impatient", "subscribe",
}

// sidecar is the "redoubt proxy" of a run. It lives where the clients do.
type sidecar struct {
	run     *run
	program *testcluster.Program
	proxy   atomic.Pointer[testcluster.Proxy]
	// These belong to tend while it runs.
	nodes  []string // the cluster had when the proxy was last given its addresses
	given  []string // the running proxy has as --nodes
	starts uint64
	err    error
	harm   [3]int64 // as noteHarm has last logged it
}

func (r *run) startSidecar() (*sidecar, error) {
	s := &sidecar{run: r, program: testcluster.NewProgram(r.o.dir, io.Discard)}
	return s, s.program.Do(func() {
		s.start()
		s.proxy.Load().AwaitNodes(r.o.nodes)
	})
}

func (s *sidecar) addr() string { return s.proxy.Load().Addr }

func (s *sidecar) currentNodes() (addrs []string) {
	for _, addr := range s.run.shards.Addrs() {
		addrs = append(addrs, s.run.shards.StandaloneAddr(addr))
	}
	return addrs
}

func (s *sidecar) start() {
	s.nodes = s.currentNodes()
	s.given = s.nodes
	s.proxy.Store(s.launch(s.nodes))
}

func (s *sidecar) launch(nodes []string) *testcluster.Proxy {
	flags := s.run.shards.ToolFlags()
	if (s.run.o.seed+s.starts)%3 == 0 {
		flags = append(slices.Clip(flags), "--dedicated-connections")
		s.run.logf("proxy: starts with dedicated connections")
	}
	if s.run.o.sharded() && (s.run.o.seed+s.starts)%2 == 0 {
		flags = append(slices.Clip(flags), "--split-without-atomicity-or-order")
	} else if (s.run.o.seed+s.starts)%4 == 1 {
		flags = append(slices.Clip(flags), "--pipeline-order", "slot")
	}
	s.starts++
	return testcluster.StartProxy(s.program, testcluster.ProxyOptions{
		Wrapper: []string{"env", "STATE_DIRECTORY=" + s.stateDir()}, // An earlier release would refuse the flag.
		Nodes:   nodes, Flags: flags, Binary: s.run.o.binary, Log: filepath.Join(s.run.o.dir, "proxy.log"),
	})
}

// tend gives the proxy new addresses, as an operator would, if the nodes have moved and it reaches none. It also
// restarts a proxy that asks for it, because a new cluster has replaced its own.
func (s *sidecar) tend(ctx context.Context) {
	for tick.Sleep(ctx, time.Second) {
		s.noteHarm()
		nodes := s.currentNodes()
		status, reason := s.proxy.Load().Get("/readyz")
		outdated := !slices.Equal(nodes, s.nodes) || strings.Contains(reason, "restart the proxy")
		if len(nodes) == 0 || status != http.StatusServiceUnavailable || !outdated {
			continue
		}
		s.err = errors.Join(s.err, s.program.Do(s.stop), s.program.Do(s.start))
	}
}

// noteHarm logs what the proxy's clients have noticed, so that it stands beside the fault that has caused it.
func (s *sidecar) noteHarm() {
	p := s.proxy.Load()
	harm := [...]int64{p.Metric("timeouts_total"), p.Metric("writes_unknown_total"), p.Metric("clients_dismissed_total")}
	if harm != s.harm {
		s.harm = harm
		s.run.logf("proxy: so far %d timeouts, %d unknown writes, %d dismissed clients", harm[0], harm[1], harm[2])
	}
}

func (s *sidecar) stop() {
	p := s.proxy.Load()
	s.run.logf("proxy: %d batches, %d settled, %d replies recovered, %d unknown, %d fenced", p.Metric("batches_total"),
		p.Metric("batches_settled_total"), p.Metric("replies_recovered_total"), p.Metric("writes_unknown_total"),
		p.Metric("batches_fenced_total"))
	s.run.logf("proxy: %d reads confirmed, %d repeated", p.Metric("reads_confirmed_total"), p.Metric("reads_repeated_total"))
	if !p.Running() {
		s.program.Fatal("it has crashed")
	}
	if n := p.Metric("writes_unprotected_total"); n != 0 {
		s.program.Errorf("it has passed %d writes through unprotected", n)
	}
	if exit := p.Term(); exit.Code != 0 {
		s.program.Errorf("it has exited with status %d", exit.Code)
	}
}

func (s *sidecar) close() {
	if s.proxy.Load() != nil {
		s.err = errors.Join(s.err, s.program.Do(s.stop))
	}
	if err := errors.Join(s.err, s.program.End()); err != nil {
		s.run.problem("the proxy: %v", err)
	}
}
