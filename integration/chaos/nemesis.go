package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// How long a fault is held, how long injecting it may take, and how long a settled cluster rests between faults.
const (
	holdMin  = 2 * time.Second
	holdMax  = 8 * time.Second
	beginMax = 30 * time.Second
	calmMin  = 1 * time.Second
	calmMax  = 4 * time.Second
)

// window is the period from the start of one fault to the start of the next.
type window struct {
	kind, description            string
	stops                        bool // nodes may stop by themselves
	failed                       bool // the fault could not be injected
	begun, healed, settled, over time.Time
}

// injectFaults injects faults until timed is done. Each round uses every kind once, in random order.
func (r *run) injectFaults(timed, after context.Context, rnd *rand.Rand) {
	if c := r.o.selectedControl(); c != nil {
		tick.Sleep(timed, c.delay)
	}
	r.wait(timed, rnd, calmMin, calmMax)
	for timed.Err() == nil {
		for _, i := range rnd.Perm(len(r.kinds)) {
			if timed.Err() != nil {
				return
			}
			w := r.runFault(timed, after, r.kinds[i], rnd)
			r.windows = append(r.windows, w)
			if r.broken {
				return
			}
		}
		if r.o.once {
			return
		}
	}
}

// runFault injects one fault, heals it, and waits for the cluster to settle.
func (r *run) runFault(timed, after context.Context, k *fault.Kind, rnd *rand.Rand) window {
	cluster, leader := r.shards.Aim(after, rnd), "none"
	if n := cluster.Leader(after); n != nil {
		leader = n.ID
	}
	w := window{kind: k.Name, stops: k.MayStopNodes, begun: time.Now()}
	f := k.New(cluster, rnd)
	beginning, cancel := context.WithTimeout(after, max(beginMax, k.BeginTimeout))
	var err error
	w.description, err = f.Begin(beginning)
	cancel()
	if errors.Is(err, fault.ErrFinding) {
		r.problem("%v", err)
	} else if err != nil {
		r.logf("%v", err)
		w.failed = true
	}
	r.logf("%s: %s (leader: %s)", w.kind, w.description, leader)
	r.wait(timed, rnd, holdMin, max(holdMax, k.Duration))
	w.healed = time.Now()
	if err := f.End(); err != nil {
		r.problem("%v", err)
	}
	if err := r.shards.Settle(after); err != nil {
		r.problem("after %s (%s): %v", w.kind, w.description, err)
		r.broken = true
	}
	w.settled = time.Now()
	r.logf("healed, and settled after %s", w.settled.Sub(w.healed).Round(time.Millisecond))
	r.wait(timed, rnd, calmMin, calmMax)
	w.over = time.Now()
	return w
}

// wait sleeps for a random time between low and high, or for low with -once. It returns early if ctx is done.
func (r *run) wait(ctx context.Context, rnd *rand.Rand, low, high time.Duration) {
	if !r.o.once {
		low += time.Duration(rnd.Int64N(int64(high - low)))
	}
	tick.Sleep(ctx, low)
}

// exitPanic is the exit status of a Go program that panics.
const exitPanic = 2

// checkExits reports each unrequested exit that the fault active at the time does not explain.
func (r *run) checkExits(exits []fault.Exit) {
	for _, e := range exits {
		allowed := false
		for _, w := range r.windows {
			if !e.At.Before(w.begun) && !e.At.After(w.over) {
				allowed = w.stops
			}
		}
		if !allowed || e.Code == exitPanic || e.Code < 0 {
			r.problem("%s", e)
		}
	}
}

// crashPrefixes are the line prefixes with which the Go runtime reports a crash or a data race.
var crashPrefixes = []string{"panic: ", "fatal error: ", "WARNING: DATA RACE", "unexpected fault address"}

// checkLogs reports crashes and data races in the node logs.
func (r *run) checkLogs() {
	logs, err := filepath.Glob(filepath.Join(r.o.dir, "n*.log"))
	if err != nil {
		r.problem("%v", err)
	}
	for _, path := range logs {
		lines, err := findCrashes(path)
		if err != nil {
			r.problem("%v", err)
		}
		for _, line := range lines {
			r.problem("%s: %s", filepath.Base(path), line)
		}
	}
}

const logLineMax = 1 << 20 // bytes

func findCrashes(path string) (found []string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, logLineMax)
	for number := 1; lines.Scan(); number++ {
		for _, o := range crashPrefixes {
			if strings.HasPrefix(lines.Text(), o) {
				found = append(found, fmt.Sprintf("line %d: %s", number, lines.Text()))
			}
		}
	}
	return found, lines.Err()
}
