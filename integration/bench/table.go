//go:build linux

package main

import (
	"fmt"
	"math"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
)

// table holds the results, with one row for each measurement and system.
type table struct {
	columns []string
	ratios  int // number of leading columns that are also shown as a ratio
	rows    []*row
	before  *table // is printed first, unless it is nil
	summary string // is printed last
}

type row struct {
	what, system string
	rounds       [][]float64 // by column
}

// add records one round. A round without values has failed.
func (t *table) add(what, system string, values ...float64) {
	r := t.row(what, system)
	if r == nil {
		r = &row{what: what, system: system, rounds: make([][]float64, len(t.columns))}
		t.rows = append(t.rows, r)
	}
	for i, f := range values {
		r.rounds[i] = append(r.rounds[i], f)
	}
}

func (t *table) row(what, system string) *row {
	i := slices.IndexFunc(t.rows, func(r *row) bool { return r.what == what && r.system == system })
	if i < 0 {
		return nil
	}
	return t.rows[i]
}

// String renders the table in Markdown, with the rows of each measurement grouped together.
func (t *table) String() string {
	var b strings.Builder
	if t.before != nil && len(t.before.rows) > 0 {
		b.WriteString(t.before.String() + "\n")
	}
	b.WriteString("| what | system |")
	for _, name := range t.columns[:t.ratios] {
		fmt.Fprintf(&b, " ratio, %s |", name)
	}
	fmt.Fprintf(&b, " %s |\n| --- | --- |%s\n", strings.Join(t.columns, " | "), strings.Repeat(" ---: |", t.ratios+len(t.columns)))
	for i, first := range t.rows {
		if slices.ContainsFunc(t.rows[:i], func(r *row) bool { return r.what == first.what }) {
			continue
		}
		for _, r := range t.rows[i:] {
			if r.what == first.what {
				t.write(&b, r)
			}
		}
	}
	if t.summary != "" {
		b.WriteString("\n" + t.summary)
	}
	return b.String()
}

func (t *table) write(b *strings.Builder, r *row) {
	fmt.Fprintf(b, "| %s | %s |", r.what, r.system)
	for i := range t.ratios {
		ratio := math.NaN()
		if own := t.row(r.what, redoubt); own != nil && own != r {
			ratio = medianRatio(own.rounds[i], r.rounds[i])
		}
		fmt.Fprintf(b, " %s |", formatNumber(ratio))
	}
	for _, rounds := range r.rounds {
		fmt.Fprintf(b, " %s |", formatNumber(median(rounds)))
	}
	b.WriteString("\n")
}

// medianRatio compares round by round, because the speed of a shared machine drifts. If a round has failed, the pairs
// are unknown, and it compares the medians.
func medianRatio(a, b []float64) float64 {
	if len(a) != len(b) {
		return median(a) / median(b)
	}
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return median(ratios)
}

// median returns the upper median, or NaN for an empty slice.
func median(v []float64) float64 {
	if len(v) == 0 {
		return math.NaN()
	}
	return slices.Sorted(slices.Values(v))[len(v)/2]
}

// formatNumber keeps about three significant digits, and all digits before the point.
func formatNumber(v float64) string {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return ""
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	text := fmt.Sprintf("%.0f", v)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Magic numbers of statfs(2): file systems that live in memory.
const (
	tmpfsMagic = 0x01021994
	ramfsMagic = 0x858458f6
)

// describe returns the table's heading: the command line, the machine and the versions.
func (b *bench) describe(command string) string {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(b.dir, &fs); err != nil {
		b.Fatal(err)
	}
	if kind := uint32(fs.Type); kind == tmpfsMagic || kind == ramfsMagic {
		b.Fatalf("%s lives in memory, where a sync costs nothing: name a directory on a real disk with -dir", b.dir)
	}
	cpu := "unknown processor"
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if info, err := proc.CPUInfo(); err == nil && len(info) > 0 {
			cpu = info[0].ModelName
		}
	}
	return fmt.Sprintf("`%s`\n\n%s, %d cores; %.2f ms for an append of 4 KiB and fdatasync; %s; redoubt %s\n\n", command, cpu, runtime.NumCPU(),
		b.syncTime(), b.output("redis-server", "--version"), b.output("git", "describe", "--always", "--dirty"))
}

func (b *bench) output(program string, args ...string) string {
	out, err := exec.CommandContext(b.ctx, program, args...).Output()
	if err != nil {
		b.Fatalf("%s: %v", program, err)
	}
	return strings.TrimSpace(string(out))
}
