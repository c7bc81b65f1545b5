package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/chaos/workload"
)

const (
	drainMax = 60 * time.Second // for the clients to stop
	finalMax = 60 * time.Second // for the last reads of one workload
)

// run holds the state of one chaos run.
type run struct {
	o         options
	out       io.Writer
	started   time.Time
	kinds     []*fault.Kind
	shards    *fault.Shards
	sidecars  []*sidecar
	workloads []workload.Workload

	histories []*history
	elle      io.Writer // is nil without -elle
	outcome
	// broken is set if the cluster could not be healed, so the final reads are skipped.
	broken bool
	// interrupted is set if a signal ended the run early.
	interrupted bool

	mu sync.Mutex // guards out
}

// outcome holds the results of a run.
type outcome struct {
	windows    []window
	reports    []workload.Report
	migrations fault.Migrations
	// shortWay has the commands that the proxies of each zone have sent the short way.
	shortWay []int64
	// problems are the failures found by the harness rather than by the checkers.
	problems []string
}

// execute performs a run, prints the report, and returns the exit status.
func execute(ctx context.Context, o options, out io.Writer) (int, error) {
	log, err := os.Create(filepath.Join(o.dir, "chaos.log"))
	if err != nil {
		return 1, err
	}
	defer log.Close()
	r := &run{o: o, out: io.MultiWriter(out, log), started: time.Now()}
	fmt.Fprintln(r.out, o.command())
	r.logf("modes: %q", o.modes)
	// Canceling ctx stops only the faults and clients. Healing, the final reads and shutdown still happen.
	if err := r.do(ctx, context.WithoutCancel(ctx)); err != nil {
		return 1, err
	}
	return r.report(), nil
}

func (r *run) do(ctx, after context.Context) (err error) {
	var unavailable []string
	if r.kinds, unavailable, err = fault.Choose(r.o.faults, r.o.sharded()); err != nil {
		return err
	}
	for _, why := range unavailable {
		r.logf("unavailable: %s", why)
	}
	if len(r.kinds) == 0 {
		return errors.New("none of the faults is available on this machine")
	}
	if r.o.memoryMiB > 0 && fault.Cgroups() != nil {
		r.logf("no cgroups here (%v): the memory limit is imitated", fault.Cgroups())
	}
	r.shards, err = fault.Start(after, fault.Options{
		Binary: r.o.binary, Dir: r.o.dir, Nodes: r.o.nodes, Shards: r.o.shards, Tags: r.o.tags(), Flags: r.o.flags,
		Zones: r.o.zones(), ZoneRoundTrip: r.o.zoneRoundTrip, ToolBinary: r.o.toolBinary,
		Standalone: r.o.standalone(), Secured: r.o.secured(), Tuned: r.o.tuned(),
		Isolated: fault.Inside(), Disk: fault.DiskFor(r.kinds), MemoryLimit: r.o.memoryMiB << 20, Log: r.logf,
	})
	if err != nil {
		return fmt.Errorf("start the cluster: %w", err)
	}
	defer func() {
		if err := r.shards.Close(); err != nil {
			r.problem("%v", err)
		}
	}()
	if err := r.shards.Prepare(r.kinds); err != nil {
		return err
	}
	defer r.closeSidecars()
	if err := r.startSidecars(); err != nil {
		return err
	}
	if r.o.elle {
		closeElle, err := r.createElleHistory()
		if err != nil {
			return err
		}
		defer closeElle()
	}
	defer r.closeHistories()
	if err := r.createWorkloads(); err != nil {
		return err
	}
	r.runWorkloads(ctx, after)
	r.interrupted = ctx.Err() != nil
	r.finish(after)
	return nil
}

func (r *run) createWorkloads() error {
	for i, name := range r.o.workloads {
		h, err := newHistory(r.o.dir, name, r.started, r.dial)
		if err != nil {
			return err
		}
		r.histories = append(r.histories, h)
		o := workload.Options{
			Nodes: r.shards.Addrs, Dial: h.dial, Clients: r.o.clients, Rate: r.o.rate,
			Seed: r.o.seed + uint64(i), Started: r.started, AnyNode: r.o.anyNode(), NamedCache: r.o.namesCache, Elle: r.elle,
			ClockJumps: slices.ContainsFunc(r.kinds, func(k *fault.Kind) bool { return k.JumpsClocks }),
		}
		if r.o.sharded() {
			o.Owners = r.shards.OwnerAddrs
		}
		if r.o.secured() {
			o.User, o.Password = fault.AppUser, fault.AppPassword
		}
		if r.o.standalone() && !r.o.sharded() {
			o.Standalone = r.shards.StandaloneAddr
			o.HTTP = r.shards.HTTPAPIAddr
		}
		if slices.Contains(proxiedWorkloads, name) {
			for _, s := range r.sidecars {
				o.Proxies = append(o.Proxies, s.addr)
			}
		}
		if c := r.o.selectedControl(); c != nil && c.sabotage != nil {
			c.sabotage(&o)
		}
		w, err := workload.New(name, o)
		if err != nil {
			return err
		}
		r.workloads = append(r.workloads, w)
	}
	if r.o.secured() {
		r.workloads = append(r.workloads, newLocksmith(r.shards, r.o))
	}
	if r.o.tuned() {
		r.workloads = append(r.workloads, newTuner(r.shards, r.o.seed, r.started))
	}
	return nil
}

// dial connects a client. The proxy runs on the clients' host, so it has no TLS.
func (r *run) dial(ctx context.Context, addr string) (net.Conn, error) {
	if slices.ContainsFunc(r.sidecars, func(s *sidecar) bool { return s.addr() == addr }) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return r.shards.Dial(ctx, addr)
}

// runWorkloads runs the workloads and migrations for as long as faults are being injected.
func (r *run) runWorkloads(ctx, after context.Context) {
	loading, stop := context.WithCancel(after)
	defer stop()
	var wg sync.WaitGroup
	for _, w := range r.workloads {
		wg.Go(func() { w.Run(loading) })
	}
	if r.o.sharded() {
		wg.Go(func() { r.migrations = r.shards.Migrate(loading, rand.New(rand.NewPCG(r.o.seed, 0))) })
	}
	for i, s := range r.sidecars {
		wg.Go(func() { s.tendAndKill(loading, rand.New(rand.NewPCG(r.o.seed, uint64(1+i)))) })
	}
	timed, cancel := context.WithTimeout(ctx, r.o.duration())
	defer cancel()
	r.injectFaults(timed, after, rand.New(rand.NewPCG(r.o.seed, r.o.seed)))
	stop()
	ended := make(chan struct{})
	go func() {
		wg.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(drainMax):
		r.problem("the clients did not end within %s", drainMax)
		<-ended
	}
}

// finish checks the healed cluster and the histories.
func (r *run) finish(ctx context.Context) {
	if !r.broken {
		if err := r.shards.Check(ctx); err != nil {
			r.problem("%v", err)
		}
	}
	for _, w := range r.workloads {
		if !r.broken {
			final, cancel := context.WithTimeout(ctx, finalMax)
			if err := w.Final(final); err != nil {
				r.problem("%s: final reads: %v", w.Name(), err)
			}
			cancel()
		}
		began := time.Now()
		report := w.Check()
		r.reports = append(r.reports, report)
		r.logf("checked %s (%s) %s", w.Name(), time.Since(began).Round(time.Millisecond), report.Details)
	}
	if !r.broken {
		if err := r.shards.CheckKeys(ctx); err != nil {
			r.problem("%v", err)
		}
	}
	r.checkExits(r.shards.Exits())
	r.checkLogs()
	checked, problems := r.shards.AuditResult()
	r.logf("checked the audit trail for %d commands", checked)
	for _, p := range problems {
		r.problem("%s", p)
	}
}

// elleFile is the history that -elle writes into the directory of the run.
const elleFile = "append.edn"

// createElleHistory sets r.elle. A history with missing lines would mislead Elle, so a failed write fails the run.
func (r *run) createElleHistory() (closeFile func(), err error) {
	file, err := os.Create(filepath.Join(r.o.dir, elleFile))
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewWriter(file)
	r.elle = buffered
	return func() {
		if err := errors.Join(buffered.Flush(), file.Close()); err != nil {
			r.problem("%s is incomplete: %v", elleFile, err)
		}
	}, nil
}

func (r *run) closeHistories() {
	for _, h := range r.histories {
		if err := h.close(); err != nil {
			r.logf("history: %v", err)
		}
	}
}

func (r *run) problem(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.problems = append(r.problems, text)
	r.logf("PROBLEM: %s", text)
}

// logf prints a line with the elapsed time. It is safe for concurrent use.
func (r *run) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "%7.1fs  %s\n", time.Since(r.started).Seconds(), fmt.Sprintf(format, args...))
}
