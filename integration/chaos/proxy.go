package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// proxiedWorkloads have clients that do not care which node serves them.
var proxiedWorkloads = []string{
	"monotonic", "register", "counter", "append", "bank", "lock", "queue", "contention", "shared", "resend", "cache",
	"impatient", "subscribe",
}

// sidecar is a "redoubt proxy" of a run. It lives where the clients do.
type sidecar struct {
	run     *run
	name    string // in the log, and of its files
	wrapper []string
	program *testcluster.Program
	proxy   atomic.Pointer[testcluster.Proxy]
	// These belong to tend while it runs.
	nodes    []string // the cluster had when the proxy was last given its addresses
	given    []string // the running proxy has as --nodes
	starts   uint64
	shortWay int64 // counts the commands that the ended processes have sent the short way
	err      error
	harm     [3]int64 // as noteHarm has last logged it
}

// startSidecars starts the proxy of the mode "proxy", or one proxy in each zone.
func (r *run) startSidecars() error {
	if !r.o.proxied() {
		return nil
	}
	if r.o.zoneRoundTrip == 0 {
		return r.startSidecar("proxy", nil)
	}
	for zone := 1; zone <= fault.ZoneCount; zone++ {
		if err := r.startSidecar("proxy"+strconv.Itoa(zone), fault.InZone(zone)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) startSidecar(name string, wrapper []string) error {
	s := &sidecar{run: r, name: name, wrapper: wrapper, program: testcluster.NewProgram(r.o.dir, io.Discard)}
	s.starts = uint64(len(r.sidecars)) // The proxies thus begin with different flags.
	r.sidecars = append(r.sidecars, s)
	r.shards.ProxyAddr = s.addr
	err := s.program.Do(func() {
		s.start()
		s.proxy.Load().AwaitNodes(r.o.nodes)
	})
	if err != nil {
		return fmt.Errorf("start the %s: %w", name, err)
	}
	return nil
}

func (r *run) closeSidecars() {
	for _, s := range r.sidecars {
		s.close()
		r.shortWay = append(r.shortWay, s.shortWay)
	}
}

func (s *sidecar) logf(format string, args ...any) { s.run.logf(s.name+": "+format, args...) }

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
		s.logf("starts with dedicated connections")
	}
	if s.run.o.sharded() && (s.run.o.seed+s.starts)%2 == 0 {
		flags = append(slices.Clip(flags), "--split-without-atomicity-or-order")
	} else if (s.run.o.seed+s.starts)%4 == 1 {
		flags = append(slices.Clip(flags), "--pipeline-order", "slot")
	}
	s.starts++
	return testcluster.StartProxy(s.program, testcluster.ProxyOptions{
		// An earlier release would refuse the flag for the state directory.
		Wrapper: append([]string{"env", "STATE_DIRECTORY=" + s.stateDir()}, s.wrapper...),
		Nodes:   nodes, Flags: flags, Binary: s.run.o.binary, Log: filepath.Join(s.run.o.dir, s.name+".log"),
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
		s.logf("so far %d timeouts, %d unknown writes, %d dismissed clients", harm[0], harm[1], harm[2])
	}
}

func (s *sidecar) stop() {
	p := s.proxy.Load()
	s.logf("%d batches, %d settled, %d replies recovered, %d unknown, %d fenced", p.Metric("batches_total"),
		p.Metric("batches_settled_total"), p.Metric("replies_recovered_total"), p.Metric("writes_unknown_total"),
		p.Metric("batches_fenced_total"))
	s.logf("%d reads confirmed, %d repeated", p.Metric("reads_confirmed_total"), p.Metric("reads_repeated_total"))
	s.examine(p)
	if exit := p.Term(); exit.Code != 0 {
		s.program.Errorf("it has exited with status %d", exit.Code)
	}
}

// examine checks and counts the work of a process that is about to end.
func (s *sidecar) examine(p *testcluster.Proxy) {
	if !p.Running() {
		s.program.Fatal("it has crashed")
	}
	if n := p.Metric("writes_unprotected_total"); n != 0 {
		s.program.Errorf("it has passed %d writes through unprotected", n)
	}
	s.shortWay += max(0, p.Metric("short_way_commands_total")) // An earlier release lacks the metric.
}

func (s *sidecar) close() {
	if s.proxy.Load() != nil {
		s.err = errors.Join(s.err, s.program.Do(s.stop))
	}
	if err := errors.Join(s.err, s.program.End()); err != nil {
		s.run.problem("the %s: %v", s.name, err)
	}
}
