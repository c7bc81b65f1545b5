package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
)

const violationsShow = 20 // printed per workload; the file has all of them

// report prints the outcome and returns the exit status.
func (r *run) report() int {
	acks := merge(r.reports)
	fmt.Fprintln(r.out)
	printFaults(r.out, summarize(r.windows, acks))
	fmt.Fprintln(r.out)
	printWorkloads(r.out, r.reports)
	if r.o.sharded() {
		fmt.Fprintf(r.out, "\nmigrations: %s\n", r.migrations)
		r.problems = append(r.problems, r.migrations.Problems()...)
	}
	if r.o.zoneRoundTrip > 0 {
		r.reportShortWay()
	}
	r.checkAllInjected()
	for _, rep := range r.reports {
		r.printViolations(rep)
	}
	for _, p := range r.problems {
		fmt.Fprintln(r.out, "PROBLEM:", p)
	}
	result, code := r.verdict()
	fmt.Fprintf(r.out, "\n%s\n%s\n", result, r.summary(code != 0))
	return code
}

// reportShortWay fails a run that had the time and the cluster for the short way, and yet proves nothing about it.
func (r *run) reportShortWay() {
	var sum int64
	for _, commands := range r.shortWay {
		sum += commands
	}
	fmt.Fprintf(r.out, "\nshort way: %d commands; by zone %v\n", sum, r.shortWay)
	const voters = 3 // The leader and one follower are a majority of no more.
	possible := r.o.nodes == voters && !r.o.evicts && !r.o.namesCache
	if sum == 0 && possible && r.o.minutes >= 1 && !r.o.once && !r.interrupted {
		r.problems = append(r.problems, "no proxy has taken the short way")
	}
}

// summary returns a line of the same form as that of the simulations, which scripts/soak.sh reads.
func (r *run) summary(failed bool) string {
	operations, injected, failures := 0, 0, 0
	for _, rep := range r.reports {
		operations += rep.Operations
	}
	for _, w := range r.windows {
		if !w.failed {
			injected++
		}
	}
	if failed {
		failures = 1
	}
	violations, _ := r.count()
	return fmt.Sprintf("chaos: 1 seeds, %d failed, %d violations; %d operations; %d faults", failures, violations, operations, injected)
}

// verdict returns the summary line and the exit status.
func (r *run) verdict() (string, int) {
	violations, undecided := r.count()
	text := fmt.Sprintf("%d violations, %d undecided checks, %d other problems", violations, undecided, len(r.problems))
	switch c := r.o.selectedControl(); {
	case c != nil && violations > 0:
		return fmt.Sprintf("control %s: caught (%s)", c.name, text), 0
	case c != nil:
		return fmt.Sprintf("control %s: NOT CAUGHT (%s)", c.name, text), 1
	case violations+undecided+len(r.problems) > 0:
		return "FAILED: " + text, 1
	}
	if r.interrupted {
		return "passed, but interrupted: no violation", 0
	}
	return "passed: no violation", 0
}

func (r *run) count() (violations, undecided int) {
	for _, rep := range r.reports {
		violations += len(rep.Violations)
		undecided += rep.Undecided
	}
	return violations, undecided
}

// checkAllInjected reports each kind whose injection always failed, because the run proves nothing about it.
func (r *run) checkAllInjected() {
	begun := make(map[string]bool)
	for _, w := range r.windows {
		begun[w.kind] = begun[w.kind] || !w.failed
	}
	for kind, ok := range begun {
		if !ok {
			r.problem("%s could never be injected", kind)
		}
	}
}

func (r *run) printViolations(rep workload.Report) {
	if len(rep.Violations) == 0 {
		return
	}
	path := filepath.Join(r.o.dir, rep.Workload+".violations")
	if err := os.WriteFile(path, []byte(strings.Join(rep.Violations, "\n")+"\n"), 0o600); err != nil {
		r.problem("%v", err)
	}
	for i, v := range rep.Violations {
		if i == violationsShow {
			fmt.Fprintf(r.out, "%s: and %d more\n", rep.Workload, len(rep.Violations)-i)
			break
		}
		fmt.Fprintf(r.out, "VIOLATION (%s): %s\n", rep.Workload, v)
	}
}

// merge returns the acknowledgement times of all workloads, sorted.
func merge(reports []workload.Report) []time.Time {
	var out []time.Time
	for _, rep := range reports {
		out = append(out, rep.Acks...)
	}
	slices.SortFunc(out, time.Time.Compare)
	return out
}

// longestGap returns the longest interval between from and to without an acknowledged write.
func longestGap(acks []time.Time, from, to time.Time) time.Duration {
	i, _ := slices.BinarySearchFunc(acks, from, time.Time.Compare)
	longest, last := time.Duration(0), from
	for ; i < len(acks) && acks[i].Before(to); i++ {
		longest = max(longest, acks[i].Sub(last))
		last = acks[i]
	}
	return max(longest, to.Sub(last))
}

// kindSummary holds the statistics for one kind of fault.
type kindSummary struct {
	kind          string
	times, failed int
	gap           time.Duration // longest time without an acknowledged write, during or after a fault
	gapHealed     time.Duration // the same, counted only after healing
	settle        time.Duration // longest time from healing until all nodes were healthy
}

func summarize(windows []window, acks []time.Time) []kindSummary {
	var out []kindSummary
	for _, w := range windows {
		i := slices.IndexFunc(out, func(s kindSummary) bool { return s.kind == w.kind })
		if i < 0 {
			i = len(out)
			out = append(out, kindSummary{kind: w.kind})
		}
		s := &out[i]
		s.times++
		if w.failed {
			s.failed++
		}
		s.gap = max(s.gap, longestGap(acks, w.begun, w.over))
		s.gapHealed = max(s.gapHealed, longestGap(acks, w.healed, w.over))
		s.settle = max(s.settle, w.settled.Sub(w.healed))
	}
	slices.SortFunc(out, func(a, b kindSummary) int { return strings.Compare(a.kind, b.kind) })
	return out
}

func printFaults(out io.Writer, kinds []kindSummary) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "fault\ttimes\tnot injected\tlongest without an acknowledged write\tthe same once healed\tlongest to settle")
	for _, s := range kinds {
		fmt.Fprintf(t, "%s\t%d\t%d\t%s\t%s\t%s\n", s.kind, s.times, s.failed, short(s.gap), short(s.gapHealed), short(s.settle))
	}
	_ = t.Flush()
}

func short(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

func printWorkloads(out io.Writer, reports []workload.Report) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "workload\toperations\tacknowledged\trefused\tunknown\treads\tundecided\tviolations")
	for _, r := range reports {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n",
			r.Workload, r.Operations, r.Acked, r.Refused, r.Unknown, r.Reads, r.Undecided, len(r.Violations))
	}
	_ = t.Flush()
}
